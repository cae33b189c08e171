"""Calls node.c. Every error leaves the outcome unknown."""

import json
import socket

from testimony_client import Elsewhere, Node, serve


class Lists:
    def __init__(self, node: Node) -> None:
        self.stream = socket.create_connection((node.host, node.port), node.timeout).makefile("rw")

    def ask(self, line: str) -> object:
        print(line, file=self.stream, flush=True)
        answer = json.loads(self.stream.readline())
        if "elsewhere" in answer:
            raise Elsewhere("not the leader")
        if "ok" not in answer:
            raise ConnectionError(answer["error"])
        return answer["ok"]

    def read(self, key: str) -> object:
        return self.ask(f"read {key}")

    def append(self, key: str, value: int) -> object:
        return self.ask(f"append {key} {value}")

    def status(self) -> object:
        return self.ask("status")

    def digest(self) -> object:
        return self.ask("digest")


serve(Lists)
