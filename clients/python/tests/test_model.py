"""The model of the manual judges recorded histories through the real binary."""

from __future__ import annotations

import shlex
import sys
from pathlib import Path

import pytest

from testimony_client import CheckError, Recorder, Violation, check

PACKAGE = Path(__file__).parents[1]
MANUAL = (PACKAGE / "../../docs/guides/your-model.md").read_text(encoding="utf-8")
STACK = MANUAL.split("```python file=stack.py\n")[1].split("```")[0]
PROGRAM = shlex.join(["env", f"PYTHONPATH={PACKAGE}", sys.executable, "-c", STACK])


def check_after_two_pushes(f: str, answer: int) -> None:
    history = Recorder("own")
    for value in (1, 2):
        with history.call("push", value=value) as operation:
            operation.ok()
    with history.call(f) as operation:
        operation.ok(answer)
    check(history, "--model-program", PROGRAM)


def test_a_stack_passes_and_a_queue_does_not() -> None:
    check_after_two_pushes("pop", 2)
    with pytest.raises(Violation, match=r"pop\(\) and got 1"):
        check_after_two_pushes("pop", 1)


def test_a_forgotten_function_is_no_violation() -> None:
    with pytest.raises(CheckError, match="for `peek`, return"):
        check_after_two_pushes("peek", 2)
