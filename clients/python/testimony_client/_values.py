"""Turns what drivers return into JSON, without making different values equal."""

from __future__ import annotations

import json
import re
from collections.abc import Callable

# JSON holds only text, so a byte that is not part of any is written as this mark and two hex
# digits. Unicode reserves U+FDD0 for a program's internal use. Where it occurs all the same, its
# own bytes are escaped, so that two different strings never get the same spelling.
_MARK = "\ufdd0"
_NOT_TEXT = re.compile(f"[{_MARK}\udc80-\udcff]")
_ESCAPED = re.compile(_MARK.encode() + rb"([0-9a-f]{2})")


def plain(value: object) -> object:
    """Bytes become the string that they hold, and sets become lists, at any depth."""
    return _with_strings(value, lambda text: _escape(_bytes_of(text)))


def restored(value: object) -> object:
    """Undoes the escapes. A byte that is not text becomes a surrogate, as in `os.fsdecode`."""
    return _with_strings(value, lambda text: _unescape(text).decode(errors="surrogateescape"))


def with_each_byte_escaped(value: object) -> object:
    """Respells a plain value so that the spelling of two joined strings is their spellings joined."""
    return _with_strings(value, lambda text: _escape_each_byte(_unescape(text)))


def starts_inside_a_character(value: object) -> bool:
    """Whether a plain value may complete a character that another has begun."""
    return isinstance(value, str) and b"\x80" <= _unescape(value)[:1] < b"\xc0"


def _with_strings(value: object, spell: Callable[[str], str]) -> object:
    if isinstance(value, (bytes, bytearray, memoryview)):
        value = bytes(value).decode(errors="surrogateescape")
    if isinstance(value, str):
        return value if value.isascii() else spell(value)
    if isinstance(value, dict):
        return {_with_strings(k, spell): _with_strings(v, spell) for k, v in value.items()}
    if isinstance(value, (list, tuple)):
        return [_with_strings(element, spell) for element in value]
    if isinstance(value, (set, frozenset)):
        # Equal sets may iterate in different orders.
        return sorted((_with_strings(element, spell) for element in value), key=_order)
    return value


def _order(element: object) -> tuple[bool, float, str]:
    if isinstance(element, (int, float)):
        return False, element, ""
    return True, 0, json.dumps(element)


def _bytes_of(text: str) -> bytes:
    try:
        return text.encode(errors="surrogateescape")
    except UnicodeEncodeError:
        return text.encode(errors="surrogatepass")


def _escape(data: bytes) -> str:
    text = data.decode(errors="surrogateescape")
    return _NOT_TEXT.sub(lambda found: _escape_each_byte(_bytes_of(found[0])), text)


def _escape_each_byte(data: bytes) -> str:
    return "".join(chr(byte) if byte < 0x80 else f"{_MARK}{byte:02x}" for byte in data)


def _unescape(text: str) -> bytes:
    return _ESCAPED.sub(lambda found: bytes([int(found[1], 16)]), _bytes_of(text))
