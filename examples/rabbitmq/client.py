"""Publishes to RabbitMQ's quorum queues with confirms, and consumes with acknowledgements."""

import os
import time
from contextlib import suppress

import pika
from pika.exceptions import AMQPError

from testimony_client import Node, serve

# By default, a queue drops a message that it has delivered 20 times without an acknowledgement.
QUEUE = {"x-queue-type": "quorum", "x-delivery-limit": -1}


class Rabbit:
    def __init__(self, node: Node) -> None:
        deadline = time.monotonic() + node.timeout / 4
        # Nothing would answer heartbeats between two calls.
        address = pika.ConnectionParameters(node.host, node.port, heartbeat=0)
        self.connection = pika.BlockingConnection(address)
        self.channel, self.timeout = self.connection.channel(), node.timeout
        self.declared: set[str] = set()
        if os.getenv("MISTAKE") != "1":  # The mistake: a message counts as stored once it is sent.
            self.channel.confirm_delivery()
        if time.monotonic() > deadline:
            # Connecting is part of a call's time, and `dequeue` counts on having the rest.
            self.close()
            raise TimeoutError("connecting took too long")

    def close(self) -> None:
        self.connection.close()

    def status(self) -> None:
        self.channel.basic_qos()

    def declare(self, key: str) -> None:
        if key not in self.declared:
            self.channel.queue_declare(key, durable=True, arguments=QUEUE)
            self.declared.add(key)

    def enqueue(self, key: str, value: int) -> None:
        self.declare(key)
        persistent = pika.BasicProperties(delivery_mode=pika.DeliveryMode.Persistent)
        self.channel.basic_publish("", key, str(value), persistent, mandatory=True)

    def dequeue(self, key: str) -> object:
        deadline = time.monotonic() + self.timeout / 2
        self.declare(key)
        delivery, _, body = self.channel.basic_get(key)
        if time.monotonic() > deadline:
            # Testimony may never record this answer. Closing the connection returns the message.
            raise TimeoutError("the delivery came too late to acknowledge it")
        if delivery and delivery.delivery_tag:
            with suppress(AMQPError):  # The message has arrived, and may now arrive again.
                self.channel.basic_ack(delivery.delivery_tag)
        return body


serve(Rabbit)
