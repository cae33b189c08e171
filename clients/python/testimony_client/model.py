"""Serves a model of your own to `testimony check --model-program`."""

from __future__ import annotations

import json
import sys
from collections.abc import Callable, Iterable
from contextlib import redirect_stdout
from typing import Any

from ._values import plain, restored


def serve_model(
    step: Callable[[Any, str, Any], list[tuple[Any, Any]]],
    *,
    initial: object,
    reads: Iterable[str] = (),
    overwrites: Iterable[str] = (),
) -> None:
    """Answers the checker's questions until standard input ends.

    `step(state, f, value)` returns a list of every `(answer, next_state)` that is possible; `None`
    is no answer. `reads` never change the state, and `overwrites` do not depend on it.
    """
    out = sys.stdout

    def say(**fields: object) -> None:
        print(json.dumps(plain(fields), allow_nan=False), file=out, flush=True)

    say(initial=initial, reads=list(reads), overwrites=list(overwrites))
    with redirect_stdout(sys.stderr):
        for line in sys.stdin.buffer:
            asked: Any = restored(json.loads(line))
            outcomes = step(asked["state"], asked["f"], asked["value"])
            # A forgotten function must not look like a call that can never take effect.
            if not isinstance(outcomes, list):
                raise TypeError(f"for `{asked['f']}`, return [(answer, state)], not {outcomes!r}")
            say(id=asked["id"], outcomes=outcomes)
