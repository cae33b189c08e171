"""Shows that etcd cannot start again after one failed write: docs/etcd-failed-write.md.

    python3 failed_write.py [--control]

It needs `etcd` in the PATH, and exits with 1 if it has shown the bug. With --control the same write
fails, but no snapshot is under way, and etcd starts again.
"""

from __future__ import annotations

import fcntl
import json
import os
import resource
import signal
import socket
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

SNAPSHOT_COUNT = 10
# A new node leads in term 2, and takes its first snapshot one entry after the count.
FIRST_SNAPSHOT = f"member/snap/{2:016x}-{SNAPSHOT_COUNT + 1:016x}.snap"


def free_url() -> str:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"http://127.0.0.1:{listener.getsockname()[1]}"


def start(data: Path, url: str, log: Path, cleanup: ExitStack) -> subprocess.Popen[bytes]:
    with log.open("wb") as stderr:
        process = subprocess.Popen(
            f"etcd --data-dir={data} --snapshot-count={SNAPSHOT_COUNT} --logger=zap"
            f" --listen-client-urls={url} --advertise-client-urls={url}"
            f" --listen-peer-urls={free_url()}".split(),
            stderr=stderr,
        )
    cleanup.callback(process.wait)
    cleanup.callback(process.kill)
    return process


def put(url: str) -> bool:
    """Says whether etcd has acknowledged a put within a second."""
    try:
        build_opener(ProxyHandler({})).open(f"{url}/v3/kv/put", b'{"key": "aw=="}', 1).close()
    except OSError:
        return False
    return True


def serves(etcd: subprocess.Popen[bytes], url: str) -> bool:
    """Waits until etcd has acknowledged a put or has ended."""
    for _ in range(100):
        if put(url):
            return True
        if etcd.poll() is not None:
            return False
        time.sleep(0.2)
    raise TimeoutError("etcd does not answer")


def limit_file_size(process: int, size: int) -> None:
    resource.prlimit(process, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))


def print_fatal(log: bytes) -> None:
    for line in log.splitlines():
        if b'"level":"fatal"' in line:
            print("etcd ends with: {msg}: {error}".format(**json.loads(line)))


def main(cleanup: ExitStack) -> int:
    top = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
    data, pipe, log, url = top / "data", top / "pipe", top / "log", free_url()
    os.mkfifo(pipe)
    reader = cleanup.enter_context(os.fdopen(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb"))
    etcd = start(data, url, pipe, cleanup)
    if not serves(etcd, url):
        print_fatal(reader.read())
        return 2

    # A lease on the snapshot's file makes etcd wait when it opens the file, as a slow disk would.
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    lease = os.open(data / FIRST_SNAPSHOT, os.O_RDONLY | os.O_CREAT)
    fcntl.fcntl(lease, fcntl.F_SETLEASE, fcntl.F_RDLCK)
    for _ in range(SNAPSHOT_COUNT):
        put(url)
    time.sleep(1)
    if fcntl.fcntl(lease, fcntl.F_GETLEASE) != fcntl.F_UNLCK:
        print("etcd has not begun the expected snapshot")
        return 2
    if "--control" in sys.argv:
        fcntl.fcntl(lease, fcntl.F_SETLEASE, fcntl.F_UNLCK)
        time.sleep(1)

    # A full pipe makes etcd wait between the failed write and its exit, as a slow log reader would.
    filler = os.open(pipe, os.O_WRONLY | os.O_NONBLOCK)
    with suppress(BlockingIOError):
        while True:
            os.write(filler, b"\n")
    os.close(filler)

    limit_file_size(etcd.pid, 0)
    print("the put is", "acknowledged" if put(url) else "not acknowledged")
    limit_file_size(etcd.pid, resource.RLIM_INFINITY)
    os.close(lease)
    time.sleep(1)
    os.set_blocking(reader.fileno(), True)
    print_fatal(reader.read())
    etcd.wait()

    if serves(start(data, url, log, cleanup), url):
        print("etcd has started again")
        return 0
    print_fatal(log.read_bytes())
    return 1 if b"crc mismatch" in log.read_bytes() else 2


if __name__ == "__main__":
    with ExitStack() as stack:
        sys.exit(main(stack))
