"""Recorded histories get the verdict that they deserve from the real binary."""

from __future__ import annotations

import asyncio
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from testimony_client import CheckError, Recorder, Violation, check


def read(history: Recorder, value: int | None) -> None:
    with history.call("read", "x") as operation:
        operation.ok(value)


def test_threads_on_a_correct_store_pass() -> None:
    history = Recorder("kv")
    store: dict[str, int] = {}

    def work(number: int) -> None:
        with history.call("write", "x", number) as operation:
            store["x"] = number
            operation.ok()
        with history.call("read", "x") as operation:
            operation.ok(store["x"])

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(work, range(500)))
    assert history.completed == 1000
    check(history)


def test_tasks_record_with_async_with_and_a_cancelled_one_is_unknown() -> None:
    history = Recorder("counter")

    async def add() -> None:
        async with history.call("add", value=1) as operation:
            await asyncio.sleep(0)
            operation.ok()

    async def main() -> None:
        tasks = [asyncio.create_task(add()) for _ in range(5)]
        await asyncio.sleep(0)
        tasks[0].cancel()
        await asyncio.wait(tasks)
        assert tasks[0].cancelled()
        async with history.process().call("read") as operation:
            operation.ok(5)

    asyncio.run(main())
    passed = check(history)
    assert (passed.completed, passed.unknown) == (5, 1)


def test_a_stale_read_raises_the_contradiction(tmp_path: Path) -> None:
    history = Recorder("kv")
    with history.call("write", "x", 7) as operation:
        operation.ok()
    read(history, None)
    history.save(tmp_path / "history")
    for source in (history, tmp_path / "history"):
        with pytest.raises(Violation, match="read x=null"):
            check(source)


def test_a_write_that_raised_may_take_effect_later() -> None:
    history = Recorder("kv")
    with pytest.raises(TimeoutError), history.call("write", "x", 7) as operation:
        raise TimeoutError
    with pytest.raises(RuntimeError, match="already has an outcome"):
        operation.ok()
    read(history, None)
    read(history, 7)
    check(history)


def test_a_failed_write_must_not_take_effect() -> None:
    history = Recorder("kv")
    with history.call("write", "x", 7) as operation:
        operation.fail("refused")
    read(history, 7)
    with pytest.raises(Violation):
        check(history)


@pytest.mark.parametrize(
    ("model", "f", "value", "right", "wrong"),
    [
        ("kv", "cas", (1, 2), False, True),
        ("set", "contains", 1, False, True),
        ("counter", "add", 2, 2, 3),
        ("queue", "dequeue", None, None, 1),
        ("log", "read", 0, None, 1),
        ("log", "read", None, [], [1]),
        ("mutex", "acquire", None, True, False),
    ],
)
def test_answers_count(model: str, f: str, value: object, right: object, wrong: object) -> None:
    def answered(answer: object) -> Recorder:
        history = Recorder(model)
        with history.process().call(f, "x", value) as operation:
            operation.ok(answer)
        return history

    check(answered(right))
    with pytest.raises(Violation):
        check(answered(wrong))


def test_misuse_is_refused_and_does_not_pass() -> None:
    history = Recorder("kv")
    process = history.process()
    with process.call("read", "x") as operation:
        with pytest.raises(TypeError, match="needs its answer"):
            operation.ok()
        with pytest.raises(RuntimeError, match="open operation"), process.call("read", "x"):
            pass
    with pytest.raises(CheckError, match="nothing was tested"):
        check(history)


def test_a_missing_file_or_binary_is_no_verdict(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(CheckError, match="missing-history"):
        check("missing-history")
    monkeypatch.setenv("TESTIMONY", "./missing-binary")
    with pytest.raises(CheckError, match="install Testimony"):
        check("history")


def test_a_generated_id_that_repeats_is_a_violation() -> None:
    history = Recorder("unique-ids")
    for number in (1, 2, 1):
        with history.call("generate") as operation:
            operation.ok(number)
    with pytest.raises(Violation):
        check(history)


def test_a_wrong_read_at_a_revision_is_a_violation() -> None:
    history = Recorder("watch")
    with history.call("write", "a", 1) as operation:
        operation.ok(5)
    with history.call("read", "a", 5) as operation:
        operation.ok([[5, "a", 2]])
    with pytest.raises(Violation):
        check(history)
