"""An adapter for a node that speaks lines over TCP: `GET key`, `SET key value`."""

import socket

from adapter import NODE, serve


def ask(line: str) -> str:
    with socket.create_connection(NODE, 1) as node:
        node.sendall(f"{line}\n".encode())
        answer = node.makefile().readline()
    # A node that is killed closes the connection, which is no empty value.
    if not (answer.startswith("OK ") and answer.endswith("\n")):
        raise ConnectionError(answer)
    return answer[3:-1]


serve(read=lambda key: ask(f"GET {key}"), write=lambda key, value: ask(f"SET {key} {value}"))
