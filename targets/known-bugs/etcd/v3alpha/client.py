"""Calls the JSON gateway of etcd 3.2. Every error leaves the outcome unknown."""

from __future__ import annotations

import json
import queue
import socket
import threading
from base64 import b64decode, b64encode
from collections.abc import Iterator
from contextlib import suppress
from http.client import HTTPConnection, HTTPException, HTTPResponse
from typing import Any

from testimony_client import Node, serve


def encode(value: object) -> str:
    return b64encode(str(value).encode()).decode()


def post(connection: HTTPConnection, path: str, body: object) -> HTTPResponse:
    connection.request("POST", f"/v3alpha/{path}", json.dumps(body).encode())
    response = connection.getresponse()
    if response.status != 200:
        raise ConnectionError(response.read().decode())
    return response


def results(stream: HTTPResponse) -> Iterator[Any]:
    """This gateway puts nothing between the messages of a stream."""
    unread = ""
    while piece := stream.read1():
        unread += piece.decode()
        with suppress(json.JSONDecodeError):
            while True:
                message, end = json.JSONDecoder().raw_decode(unread)
                unread = unread[end:]
                yield message["result"]


def step(key: str, value: int | None) -> object:
    if value is None:
        return {"request_delete_range": {"key": encode(key)}}
    return {"request_put": {"key": encode(key), "value": encode(value)}}


def event(change: dict[str, str]) -> list[object]:
    value = int(b64decode(change["value"])) if "value" in change else None
    return [change["mod_revision"], b64decode(change["key"]).decode(), value]


class Watch:
    """A stream that stays open from one call to the next."""

    def __init__(self, node: Node, prefix: str, first: int) -> None:
        self.place = (prefix, first)
        self.batches: queue.SimpleQueue[list[Any] | None] = queue.SimpleQueue()
        self.connection = HTTPConnection(node.host, node.port, node.timeout / 2)
        end = encode(prefix + "\x7f")
        request = {"key": encode(prefix), "range_end": end, "start_revision": first}
        stream = post(self.connection, "watch", {"create_request": request})
        self.connection.sock.settimeout(None)
        threading.Thread(target=self.receive, args=(stream,), daemon=True).start()

    def receive(self, stream: HTTPResponse) -> None:
        with suppress(OSError, HTTPException, KeyError):
            for result in results(stream):
                if "events" in result:
                    self.batches.put([event(it["kv"]) for it in result["events"]])
        self.batches.put(None)
        self.connection.close()

    def read(self, timeout: float) -> list[Any]:
        """All events that have come, or else the next ones that come in time."""
        events: list[Any] = []
        with suppress(queue.Empty):
            while batch := self.batches.get(timeout=0 if events else timeout):
                events += batch
            self.place = ("", 0)
            if not events:
                raise ConnectionError("the watch has ended")
            return events
        if events:
            self.place = (self.place[0], int(events[-1][0]) + 1)
        return events

    def close(self) -> None:
        with suppress(OSError, AttributeError):
            self.connection.sock.shutdown(socket.SHUT_RDWR)


class Store:
    def __init__(self, node: Node) -> None:
        self.node = node
        self.connection = HTTPConnection(node.host, node.port, node.timeout)
        self.connection.connect()
        self.open: Watch | None = None

    def close(self) -> None:
        if self.open:
            self.open.close()
        self.open = None

    def ask(self, path: str, body: object) -> Any:
        return json.load(post(self.connection, path, body))

    def write(self, key: str, value: int) -> object:
        return self.batch({key: value})

    def remove(self, key: str) -> object:
        answer = self.ask("kv/deleterange", {"key": encode(key)})
        return "deleted" in answer and answer["header"]

    def batch(self, value: dict[str, int | None]) -> object:
        return self.ask("kv/txn", {"success": [step(*it) for it in value.items()]})["header"]

    def watch(self, key: str, value: int) -> object:
        if self.open and self.open.place != (key, value):
            self.close()
        self.open = self.open or Watch(self.node, key, value)
        return self.open.read(self.node.timeout / 3)

    def status(self) -> bool:
        answer = self.ask("maintenance/status", {})
        return bool(answer.get("leader") == answer["header"]["member_id"])


serve(Store)
