"""Finds a history that passes only because none of its updates took effect."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

UNREPORTED = "no outcome was reported"
_READS = ("read", "get", "contains", "dequeue", "drain", "txn")


def events(path: Path) -> Iterator[dict[str, Any]]:
    """The lines of a history in the native format, header first; nothing of any other file."""
    try:
        with path.open(encoding="utf-8") as lines:
            header = json.loads(lines.readline(1 << 20))
            if isinstance(header, dict) and "testimony" in header:
                yield header
                yield from (json.loads(line) for line in lines if line.strip())
    except (OSError, ValueError):
        return


def why_untested(path: Path) -> str | None:
    """If no update takes effect, every read of an empty object is right."""
    lines = events(path)
    header = next(lines, {})
    if header.get("model") == "txn":
        # The checker itself refuses transactions in which no read shows a write.
        return None
    updating: set[object] = set()
    called = unreported = 0
    seen = False
    for event in lines:
        kind, process = event.get("type"), event.get("process")
        if kind == "invoke":
            updating.discard(process)
            if _is_update(header, event):
                updating.add(process)
                called += 1
        elif process not in updating:
            answer = event.get("result", event.get("value"))
            seen |= kind == "ok" and bool(answer) and answer != header.get("initial")
        elif kind != "ok":
            unreported += event.get("error") == UNREPORTED
        elif event.get("swapped", event.get("result")) is False:
            called -= 1  # A cas that did not match, for example, is only a read.
        else:
            return None
    # A test may be about what one failed or unknown update does, or about several that reads saw.
    if unreported and not (seen and called == 1):
        return "no update completed, so nothing was tested: call ok() on success"
    if called > 1 and not seen:
        return "no update completed and no read saw one, so nothing was tested"
    return None


def _is_update(header: dict[str, Any], call: dict[str, Any]) -> bool:
    # Only its program knows the functions of the model `own`. Its reads seldom have arguments.
    is_known = header.get("model") != "own" or call.get("value") is not None
    return is_known and call.get("f") not in _READS
