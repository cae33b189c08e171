"""Makes every kind of write beside the example's server, and prints those that do not succeed."""

from __future__ import annotations

import ctypes
import errno
import os
import struct
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path

DATA = Path(sys.argv[-1].split("=")[1])
LIBC = ctypes.CDLL(None, use_errno=True)
BYTES = b"0123456789"


def new_file(path: Path) -> int:
    return os.open(path, os.O_CREAT | os.O_RDWR | os.O_TRUNC)


def attempt(name: str, call: Callable[[], int | None]) -> int:
    """Returns how many bytes the call has written."""
    try:
        written = call() or 0
    except OSError as error:
        print(name, errno.errorcode[error.errno or 0], flush=True)
        return 0
    if 0 < written < len(BYTES):
        print(name, "short", written, flush=True)
    return written


def submit(queue: ctypes.c_long, file: int) -> None:
    """Writes through `io_submit` on x86-64, and waits for the result."""
    address = ctypes.cast(ctypes.c_char_p(BYTES), ctypes.c_void_p).value
    request = struct.pack("QIiHhIQQ24x", 0, 0, 0, 1, 0, file, address, len(BYTES))
    if LIBC.syscall(209, queue, 1, (ctypes.c_char_p * 1)(request)) < 0:
        raise OSError(ctypes.get_errno(), "io_submit")
    LIBC.syscall(208, queue, 1, 1, (ctypes.c_long * 4)(), None)


def write_in_turn() -> None:
    log, vector, reserved, grown, sparse = (new_file(DATA / name) for name in "abcde")
    os.ftruncate(sparse, 1 << 26)
    holes = iter(range(0, 1 << 26, 1 << 16))
    outside = new_file(Path(tempfile.mkdtemp(dir=DATA.parent), "outside"))
    os.posix_fallocate(reserved, 0, 8192)
    queue = ctypes.c_long()
    has_queue = Path("async").exists() and LIBC.syscall(206, 1, ctypes.byref(queue)) == 0

    in_log = in_vector = b""
    while True:
        in_log += BYTES[: attempt("write", lambda: os.write(log, BYTES))]
        in_vector += BYTES[: attempt("writev", lambda: os.writev(vector, [b"", b"012", BYTES[3:]]))]
        attempt("reserved", lambda: os.pwrite(reserved, BYTES, 4093))
        attempt("fallocate", lambda: os.posix_fallocate(reserved, 0, 4096))
        attempt("hole", lambda: os.pwrite(sparse, BYTES, next(holes, 0)))
        attempt("grow", lambda: os.ftruncate(grown, 1))
        attempt("shrink", lambda: os.ftruncate(grown, 0))
        attempt("outside", lambda: os.write(outside, BYTES))
        if has_queue:
            attempt("async", lambda: submit(queue, reserved))
        if os.pread(log, 1 << 20, 0) != in_log or os.pread(vector, 1 << 20, 0) != in_vector:
            print("wrong content", flush=True)
        time.sleep(0.02)


threading.Thread(target=write_in_turn, daemon=True).start()
