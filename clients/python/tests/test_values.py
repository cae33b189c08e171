"""Bytes are recorded exactly."""

from __future__ import annotations

from itertools import product

import pytest

from testimony_client import Recorder, Violation, check
from testimony_client._values import plain, restored, with_each_byte_escaped

MARK = "\ufdd0"


def test_every_short_string_has_a_spelling_of_its_own() -> None:
    pieces = [b"", b"e", b"9", b"\xe9", b"\xc3", b"\xa9", b"\xef\xb7", b"\x90", MARK.encode()]
    for parts in product(pieces, repeat=4):
        data = b"".join(parts)
        text, spelt = data.decode(errors="surrogateescape"), plain(data)
        assert isinstance(spelt, str) and spelt.encode().decode() == spelt
        assert plain(text) == spelt
        assert restored(spelt) == restored(with_each_byte_escaped(spelt)) == text


def test_text_stays_and_bytes_are_text_at_any_depth() -> None:
    value = {b"k\x80": (bytearray("é\ufffd".encode()), {b"b", 16, "a", 8}), 1: "\ud800"}
    assert plain(value) == {
        f"k{MARK}80": ["é\ufffd", [8, 16, "a", "b"]],
        1: f"{MARK}ed{MARK}a0{MARK}80",
    }


@pytest.mark.parametrize(
    ("updates", "right", "wrong"),
    [
        ([("write", b"\xf0"), ("write", b"\xf1")], b"\xf1", b"\xf0"),
        ([("write", "7"), ("cas", (b"7", b"\xf1"))], memoryview(b"\xf1"), f"{MARK}f1"),
        ([("append", b"\xc3"), ("append", b"\xa9")], "é", "è"),
    ],
)
def test_a_store_of_bytes_gets_the_verdict_that_it_deserves(
    updates: list[tuple[str, object]], right: object, wrong: object
) -> None:
    def read(answer: object) -> Recorder:
        history = Recorder("kv")
        for f, value in updates:
            with history.call(f, b"\xfe", value) as operation:
                operation.ok(True if f == "cas" else None)
        for key, found in ((b"\xff", None), (b"\xfe", answer)):
            with history.call("read", key) as operation:
                operation.ok(found)
        return history

    check(read(right))
    with pytest.raises(Violation):
        check(read(wrong))
