"""Calls the JSON gateway of etcd 3.2. Every error leaves the outcome unknown."""

from __future__ import annotations

import json
from base64 import b64decode, b64encode
from collections.abc import Iterator
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPResponse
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


class Store:
    def __init__(self, node: Node) -> None:
        self.node = node
        self.connection = HTTPConnection(node.host, node.port, node.timeout)
        self.connection.connect()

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
        """The first events that come in half of the call's time."""
        request = {"key": encode(key), "range_end": encode(key + "\x7f"), "start_revision": value}
        stream = HTTPConnection(self.node.host, self.node.port, self.node.timeout / 2)
        with closing(stream), suppress(TimeoutError):
            for result in results(post(stream, "watch", {"create_request": request})):
                if "events" in result:
                    return [event(it["kv"]) for it in result["events"]]
        return []

    def status(self) -> bool:
        answer = self.ask("maintenance/status", {})
        return bool(answer.get("leader") == answer["header"]["member_id"])


serve(Store)
