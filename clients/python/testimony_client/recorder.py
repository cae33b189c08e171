"""Records a history in your own test: one clock, and every outcome unknown until you report it."""

from __future__ import annotations

import json
import os
import threading
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from datetime import datetime, timezone
from pathlib import Path
from types import TracebackType

from ._updates import UNREPORTED
from ._values import plain, starts_inside_a_character, with_each_byte_escaped

_NOTHING = object()
_OBSERVERS = ("read", "get", "dequeue", "drain", "txn")
_QUESTIONS = (*_OBSERVERS, "cas", "contains", "acquire")


class Recorder:
    """The history of one test. Threads and asyncio tasks may share it; OS processes may not."""

    def __init__(self, model: str, *, initial: object = _NOTHING) -> None:
        self.model = model
        self.completed = 0
        """The number of operations that were reported with `ok`."""
        header = {"testimony": 1, "model": model, "initial": plain(initial)}
        if "TESTIMONY_HISTORY" in os.environ:
            # A run places the operations of its workload program among its faults by this time.
            header["started"] = datetime.now(timezone.utc).isoformat()
        self._lines = [_line(header)]
        self._lock = threading.Lock()
        self._pid = os.getpid()
        self._start = time.monotonic_ns()
        self._time = 0
        self._processes = 0
        self._idle: list[Process] = []
        self._joins_bytes = False

    def process(self) -> Process:
        """Returns a new sequential client, for locks and for session guarantees."""
        return Process(self)

    def call(self, f: str, key: object = None, value: object = _NOTHING) -> Call:
        """Like `Process.call`, on any idle process."""
        return Call(self._call(f, key, value))

    @contextmanager
    def _call(self, f: str, key: object, value: object) -> Iterator[Operation]:
        if self.model == "mutex":
            raise ValueError("a lock belongs to a process: use recorder.process().call(...)")
        try:
            process = self._idle.pop()
        except IndexError:
            process = self.process()
        try:
            with process.call(f, key, value) as operation:
                yield operation
        finally:
            self._idle.append(process)

    def text(self) -> str:
        """Returns the history so far as JSON lines. Open operations count as unknown."""
        with self._lock:
            if not self._joins_bytes:
                return "".join(self._lines)
            # The checker joins appended strings by their spelling, which must then not depend on
            # where the bytes of a character were split.
            events = (with_each_byte_escaped(json.loads(line)) for line in self._lines)
            return "".join(json.dumps(event) + "\n" for event in events)

    def save(self, path: str | os.PathLike[str]) -> None:
        """Writes the history to a file for `testimony check`."""
        Path(path).write_text(self.text(), encoding="utf-8")

    def _number(self) -> int:
        with self._lock:
            self._processes += 1
            return self._processes - 1

    def _record(self, event: dict[str, object]) -> None:
        if os.getpid() != self._pid:
            raise RuntimeError("a forked process cannot record: its operations would be lost")
        with self._lock:
            # Equal times mean "concurrent", so a coarse clock would hide violations.
            self._time = max(self._time + 1, time.monotonic_ns() - self._start)
            self._lines.append(_line({"time": self._time, **event}))
            self.completed += event["type"] == "ok"
            if self.model == "kv" and event["f"] == "append":
                self._joins_bytes |= starts_inside_a_character(event.get("value"))


class Process:
    """A client that runs one operation at a time."""

    def __init__(self, recorder: Recorder) -> None:
        self._recorder = recorder
        self._number = recorder._number()
        self._busy = threading.Lock()

    def call(self, f: str, key: object = None, value: object = _NOTHING) -> Call:
        """Records an invocation. Call your system inside the `with` or `async with` block.

        The outcome is unknown unless the block calls `ok` or `fail`. Exceptions propagate.
        """
        return Call(self._call(f, key, value))

    @contextmanager
    def _call(self, f: str, key: object, value: object) -> Iterator[Operation]:
        if not self._busy.acquire(blocking=False):
            raise RuntimeError("this process has an open operation: use one for each thread")
        try:
            # The block may reuse the key's buffer.
            key = _NOTHING if key is None else plain(key)
            event = {"process": self._number, "f": f, "key": key}
            operation = Operation(self._recorder, event, value)
            error = UNREPORTED
            try:
                yield operation
            except BaseException as raised:
                error = type(raised).__name__
                raise
            finally:
                if operation._open:
                    operation._end("info", {"error": error})
                    # After a timeout, a process may hold the lock and must be able to release it.
                    if self._recorder.model != "mutex":
                        self._number = self._recorder._number()
        finally:
            self._busy.release()


class Call(AbstractContextManager["Operation"]):
    """An operation for `with` or `async with`. Recording never waits, so both do the same."""

    def __init__(self, block: AbstractContextManager[Operation]) -> None:
        self._block = block

    def __enter__(self) -> Operation:
        return self._block.__enter__()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._block.__exit__(kind, error, traceback)

    async def __aenter__(self) -> Operation:
        return self.__enter__()

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.__exit__(kind, error, traceback)


class Operation:
    """An invoked operation that awaits its outcome."""

    def __init__(self, recorder: Recorder, event: dict[str, object], value: object) -> None:
        self._recorder = recorder
        self._event = event
        self._has_argument = value is not _NOTHING and value is not None
        self._open = True
        recorder._record({"type": "invoke", **event, "value": plain(value)})

    def ok(self, answer: object = _NOTHING) -> None:
        """Reports that it happened: with the value read, or whether a `cas` matched."""
        f = self._event["f"]
        if f in _QUESTIONS and answer is _NOTHING:
            raise TypeError(f"`{f}` needs its answer: ok(answer)")
        if answer is None and f not in _QUESTIONS:
            answer = _NOTHING
        self._end("ok", {self._answer_field(): answer})

    def fail(self, reason: str) -> None:
        """Reports that it did not happen and never will. A timeout does not prove that."""
        self._end("fail", {"error": reason})

    def _answer_field(self) -> str:
        """The field in which the model expects this operation's answer."""
        f = self._event["f"]
        model = self._recorder.model
        if f == "cas":
            return "swapped"
        if self._has_argument and model in ("log", "watch", "own"):
            return "result"
        return "value" if f in _OBSERVERS or model == "unique-ids" else "result"

    def _end(self, outcome: str, answer: dict[str, object]) -> None:
        if not self._open:
            raise RuntimeError("this operation already has an outcome")
        told = {name: plain(value) for name, value in answer.items()}
        self._recorder._record({"type": outcome, **self._event, **told})
        self._open = False


def _line(fields: dict[str, object]) -> str:
    present = {name: value for name, value in fields.items() if value is not _NOTHING}
    return json.dumps(present, allow_nan=False, default=_refuse) + "\n"


def _refuse(value: object) -> object:
    raise TypeError(
        f"a {type(value).__name__} cannot be recorded: pass numbers, strings, bytes or None, "
        "or lists, sets or dicts of them"
    )
