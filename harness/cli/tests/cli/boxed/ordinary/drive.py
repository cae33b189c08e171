"""Lets every client call every server, and prints what the clients say.

Usage: drive.py NAME... Each name is a key of CLIENTS, or `rsync`. A server answers a
POST with the body in capitals. A client posts the file `body` twice to each address, prints the
length of each answer and its first bytes, and prints `refused` if nothing listens.
"""

from __future__ import annotations

import ctypes
import fcntl
import json
import os
import pathlib
import socket
import struct
import subprocess
import sys
import tempfile
import time

REQUEST_CALL = 0x7E57
CLOSED_PORT = 7999
CURL = """for url in "$@"; do for _ in 1 2; do
    answer=$(curl -sS --data-binary @body "$url" 2>/dev/null) || { echo refused; continue; }
    printf '%s %.8s\\n' "${#answer}" "$answer"
done; done"""
PROGRAMS = {
    "python": [sys.executable, "web.py"],
    "go": ["./web"],
    "java": ["java", "-Xshare:auto", "-XX:TieredStopAtLevel=1", "-cp", ".", "Web"],
    "node": ["node", "web.js"],
}
SERVERS = {name: [*command, "serve"] for name, command in PROGRAMS.items()}
CLIENTS = {name: [*command, "call"] for name, command in PROGRAMS.items()}
CLIENTS["curl"] = ["sh", "-c", CURL, "curl"]


def start(host: int, command: list[str]) -> subprocess.Popen[str]:
    """Starts a program on a host of the box. Linux ignores that request."""
    request = json.dumps({"MoveTo": host}).encode()
    ctypes.CDLL(None).syscall(REQUEST_CALL, request, len(request))
    return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)


def serve(port: int, command: list[str]) -> None:
    servers.append(start(1, command))
    while socket.socket().connect_ex(("127.0.0.1", port)) != 0:
        assert servers[-1].poll() is None, command
        time.sleep(0.05)


def copy_with_rsync(folder: pathlib.Path) -> None:
    config = folder / "rsyncd.conf"
    config.write_text(f"use chroot = no\nlog file = /dev/null\n[here]\npath = {os.getcwd()}\n")
    serve(7100, ["rsync", "--daemon", "--no-detach", "--port=7100", f"--config={config}"])
    client = start(2, ["rsync", "rsync://127.0.0.1:7100/here/body", str(folder)])
    print(
        "rsync", client.wait(), (folder / "body").read_bytes() == pathlib.Path("body").read_bytes()
    )


if "TESTIMONY_BOX" not in os.environ:
    set_flags, up = 0x8914, 1
    fcntl.ioctl(socket.socket(), set_flags, struct.pack("16sH22x", b"lo", up))
names = sys.argv[1:]
servers: list[subprocess.Popen[str]] = []
ports = [CLOSED_PORT]
try:
    for port, name in enumerate([name for name in SERVERS if name in names], 7000):
        serve(port, [*SERVERS[name], str(port)])
        ports.append(port)
    urls = [f"http://127.0.0.1:{port}/" for port in ports]
    for name in [name for name in CLIENTS if name in names]:
        print(name, start(2, CLIENTS[name] + urls).communicate()[0].splitlines())
    if "rsync" in names:
        with tempfile.TemporaryDirectory() as scratch:
            copy_with_rsync(pathlib.Path(scratch))
finally:
    for server in servers:
        server.kill()
