"""Shows that etcd loses a received snapshot in a power loss: docs/etcd-snapshot-rename.md.

    python3 lose_snapshot.py [--sync]

It needs root for a loop mount, and `etcd` in the PATH. It exits with 1 if it has shown the bug.
With --sync it syncs the folder as etcd should, and the bug does not show.
"""

from __future__ import annotations

import base64
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from urllib.request import ProxyHandler, build_opener

# A try misses the bug if ext4 commits the rename before the copy.
TRIES = 8
PORT = 23790
MEMBERS = ",".join(f"n{node}=http://127.0.0.1:{PORT + 10 + node}" for node in (1, 2, 3))


def start(node: int, folder: Path, cleanup: ExitStack) -> subprocess.Popen[bytes]:
    """Starts a node. Only the log of n3 is kept, in a pipe."""
    clients, peers = (f"http://127.0.0.1:{port + node}" for port in (PORT, PORT + 10))
    process = subprocess.Popen(
        f"etcd --name=n{node} --data-dir={folder} --snapshot-count=100 --logger=zap"
        f" --listen-client-urls={clients} --advertise-client-urls={clients}"
        f" --listen-peer-urls={peers} --initial-advertise-peer-urls={peers}"
        f" --initial-cluster={MEMBERS}".split(),
        stderr=subprocess.PIPE if node == 3 else subprocess.DEVNULL,
    )
    cleanup.callback(kill, process)
    return process


def kill(process: subprocess.Popen[bytes]) -> None:
    process.kill()
    process.wait()


def call(node: int, request: str, **fields: str) -> Any:
    """Repeats a request until the node answers it."""
    body = {name: base64.b64encode(text.encode()).decode() for name, text in fields.items()}
    url = f"http://127.0.0.1:{PORT + node}/v3/kv/{request}"
    for _ in range(100):
        try:
            return json.load(build_opener(ProxyHandler({})).open(url, json.dumps(body).encode(), 3))
        except OSError:
            time.sleep(0.2)
    sys.exit(f"n{node} does not answer")


def read(node: int) -> str:
    return base64.b64decode(call(node, "range", key="k")["kvs"][0]["value"]).decode()


def mount(image: Path, cleanup: ExitStack) -> Path:
    folder = image.with_suffix("")
    folder.mkdir()
    subprocess.run(["mount", "-o", "loop", image, folder], check=True)
    cleanup.callback(lambda: subprocess.run(["umount", folder], check=True))
    return folder / "n3"


def main(cleanup: ExitStack) -> bool:
    top = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
    disk, copy = top / "disk.img", top / "copy.img"
    subprocess.run(["mkfs.ext4", "-q", disk, "400M"], stdout=subprocess.DEVNULL, check=True)
    data = mount(disk, cleanup)
    start(1, top / "n1", cleanup)
    start(2, top / "n2", cleanup)
    n3 = start(3, data, cleanup)
    for _ in range(20):
        call(3, "put", key="k", value="old")
        time.sleep(0.05)
    kill(n3)
    # etcd keeps 5,000 entries for a slow follower. After more, it has to send a snapshot.
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda _: call(1, "put", key="k", value="new"), range(6000)))

    n3 = start(3, data, cleanup)
    if not any(b"closed old backend file" in line for line in n3.stderr or []):
        sys.exit("n3 has ended before it got a snapshot")
    n3.send_signal(signal.SIGSTOP)
    if "--sync" in sys.argv:
        folder = os.open(data / "member/snap", os.O_RDONLY)
        os.fsync(folder)
        os.close(folder)
    # The image holds what the disk would hold after a power loss at this moment.
    subprocess.run(["cp", "--sparse=always", disk, copy], check=True)
    kill(n3)

    start(3, mount(copy, cleanup), cleanup)
    values = read(1), read(3)
    print("linearizable reads: n1 has {}, n3 has {}".format(*values))
    return values[0] != values[1]


for _ in range(TRIES):
    with ExitStack() as stack:
        if main(stack):
            sys.exit(1)
