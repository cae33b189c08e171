"""A method for each operation that the scenario declares. Each key is a show."""

import json
import socket

from testimony_client import Node, serve


class Client:
    def __init__(self, node: Node) -> None:
        self.stream = socket.create_connection((node.host, node.port), node.timeout).makefile("rw")

    def ask(self, *request: object) -> object:
        print(json.dumps(request), file=self.stream, flush=True)
        return json.loads(self.stream.readline())

    def reserve(self, show: str, wish: dict[str, int]) -> object:
        return self.ask("reserve", show, str(wish["seat"]), wish["guest"])

    def cancel(self, show: str, seat: int) -> object:
        return self.ask("cancel", show, str(seat))

    def guests(self, show: str) -> object:
        return self.ask("guests", show)


serve(Client)
