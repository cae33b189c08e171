"""Speaks Testimony's client protocol for a class that calls your system."""

from __future__ import annotations

import inspect
import json
import os
import sys
import threading
import traceback
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, TextIO

from ._values import plain

_PROTOCOL = 1
_FUNCTIONS = (
    *("read", "write", "cas", "create", "contains", "remove", "append", "add", "read_at"),
    *("enqueue", "dequeue", "acquire", "release", "txn", "status", "digest"),
)
# Only their workload offers these, since a class may have a `send` or a `poll` for another purpose.
_OF_WORKLOAD = {
    "lease": ("renew",),
    "unique-ids": ("generate",),
    "echo": ("echo",),
    "stream": ("send", "poll", "commit-offset", "committed-offset"),
    "watch": ("batch", "watch"),
}
_ARGUMENTS = ("key", "value", "old", "new")


class Failed(Exception):
    """The operation did not take effect, and never will. A timeout does not prove that."""


class Elsewhere(Failed):
    """Like `Failed`, and Testimony tries the next node."""


@dataclass(frozen=True)
class Node:
    """The node to connect to."""

    name: str
    host: str
    port: int
    timeout: float
    """The seconds after which Testimony stops waiting for an answer."""
    workload: str
    isolation: str | None
    """What `--isolation` asks of the database."""


def serve(connect: Callable[[Node], object]) -> None:
    """Answers Testimony's calls until standard input ends.

    `connect` is a class with a method for each operation. An instance is one connection to one
    node and serves one call at a time. Any exception but `Failed` makes the outcome unknown and
    discards the instance, because its connection may still deliver the late answer.
    """
    functions = _offered(connect, _FUNCTIONS)
    # From here on, a stray print() goes to standard error and cannot break the protocol.
    answers = os.fdopen(os.dup(1), "w", encoding="utf-8")
    os.dup2(2, 1)
    sys.stdout.flush()
    sys.stdout = sys.stderr
    init = json.loads(sys.stdin.readline())
    if init["protocol"] != _PROTOCOL:
        raise RuntimeError(f"Testimony speaks protocol {init['protocol']}: upgrade this package")
    functions += _offered(connect, _OF_WORKLOAD.get(init["workload"], ()))
    functions += _offered(connect, tuple(init.get("operations", ())))
    server = _Server(connect, init, answers)
    server.send(json.dumps({"id": init["id"], "type": "ok", "value": functions}))
    for line in sys.stdin:
        threading.Thread(target=server.answer, args=(json.loads(line),), daemon=True).start()


def _offered(connect: object, names: tuple[str, ...]) -> list[str]:
    """Those of the operations for which the class has a method."""
    functions = [name for name in names if hasattr(connect, name.replace("-", "_"))]
    for name in functions:
        # Calling such a method runs none of its body, which would look like a success.
        method = getattr(connect, name.replace("-", "_"))
        if inspect.iscoroutinefunction(method) or inspect.isgeneratorfunction(method):
            raise TypeError(f"`{name}` must be a plain method that waits for its answer")
    return functions


class _Server:
    def __init__(self, connect: Callable[[Node], object], init: dict[str, Any], out: TextIO):
        self._connect = connect
        self._clients = init["clients"]
        self._run = (init["timeout_ms"] / 1000, init["workload"], init.get("isolation"))
        self._out = out
        self._lock = threading.Lock()
        self._idle: dict[tuple[int | None, Node], object] = {}
        self._traced: set[type] = set()

    def send(self, line: str) -> None:
        with self._lock:
            print(line, file=self._out, flush=True)

    def answer(self, call: dict[str, Any]) -> None:
        try:
            value = plain(self._perform(call))
            line = json.dumps({"id": call["id"], "type": "ok", "value": value}, default=_refuse)
        except Failed as error:
            outcome = "elsewhere" if isinstance(error, Elsewhere) else "fail"
            line = json.dumps({"id": call["id"], "type": outcome, "error": str(error)})
        except BaseException as error:  # noqa: BLE001
            line = json.dumps({"id": call["id"], "type": "unknown", "error": self._name(error)})
        self.send(line)

    def _perform(self, call: dict[str, Any]) -> object:
        node = Node(call["node"], call["host"], call["port"], *self._run)
        # A retired process hands its connections to its successor, so they do not pile up.
        place = (call["process"] % self._clients if "process" in call else None, node)
        connection = self._idle.pop(place, None)
        if connection is None:
            try:
                connection = self._connect(node)
            except Exception as error:
                raise Elsewhere(self._name(error)) from error
        reusable = False
        try:
            method = getattr(connection, call["f"].replace("-", "_"))
            value = method(*(call[n] for n in _ARGUMENTS if n in call))
            if inspect.isawaitable(value) or hasattr(value, "add_done_callback"):
                raise TypeError(f"`{call['f']}` returned a future: wait for its result")
            reusable = True
            return value
        except Failed:
            reusable = True
            raise
        finally:
            if not reusable or self._idle.setdefault(place, connection) is not connection:
                with suppress(Exception):
                    getattr(connection, "close", lambda: None)()

    def _name(self, error: BaseException) -> str:
        """Describes the error, and prints the traceback of the first of its type."""
        if type(error) not in self._traced:
            self._traced.add(type(error))
            traceback.print_exc()
        return f"{type(error).__name__}: {error}"


def _refuse(value: object) -> object:
    raise TypeError(f"the method returned a {type(value).__name__}, which is not JSON")
