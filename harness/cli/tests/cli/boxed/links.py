"""Checks the links between two hosts of the box. It makes the requests that the lab makes."""

from __future__ import annotations

import ctypes
import errno
import json
import select
import signal
import socket
import struct
import threading
import time

REQUEST_CALL = 0x7E57
ONE, TWO = "10.99.0.1", "10.99.0.2"


def ask(**request: object) -> int:
    text = json.dumps(request).encode()
    answer: int = ctypes.CDLL(None).syscall(REQUEST_CALL, text, len(text))
    assert answer >= 0, request
    return answer


def on(host: int, kind: int = socket.SOCK_STREAM) -> socket.socket:
    ask(MoveTo=host)
    return socket.socket(type=kind)


def from_one_to_two(cut: bool = False, delay: int = 0, rate: int | None = None) -> None:
    flaws = {"lost": 0, "doubled": 0, "late": 0, "lateness": "0s"}
    link = {"cut": cut, "bytes_per_second": rate, "flaws": flaws}
    ask(SetLinks=[[[1, 2], link | {"delay": [delay, 0], "jitter": [0, 0]}]])


def is_silent(it: socket.socket) -> bool:
    return not select.select([it], [], [], 30)[0]


def is_reset(it: socket.socket) -> bool:
    try:
        it.recv(1)
    except ConnectionResetError:
        return True
    return False


def connected() -> tuple[socket.socket, socket.socket]:
    near = on(1)
    near.connect((TWO, 80))
    far, address = servers[2].accept()
    assert address == near.getsockname() and address[0] == ONE
    return near, far


# Each host has its own ports and its own loopback.
servers = {host: on(host) for host in (1, 2)}
for server in servers.values():
    server.bind(("0.0.0.0", 80))
    server.listen()
assert on(1).connect_ex(("127.0.0.1", 80)) == 0 and is_silent(servers[2])
assert on(1).connect_ex((TWO, 81)) != 0

# A cut holds back bytes and the close behind them, in one direction only.
near, far = connected()
from_one_to_two(cut=True)
far.sendall(b"back")
assert near.recv(9) == b"back"
near.sendall(b"late")
near.close()
assert is_silent(far)
from_one_to_two()
assert (far.recv(9), far.recv(9)) == (b"late", b"")

# A handshake waits for the heal. It then succeeds or is refused, unless its client has given up.
from_one_to_two(cut=True)
patient, misled, impatient, blocked = on(1), on(1), on(1), on(1)
for it, port in [(impatient, 80), (patient, 80), (misled, 81)]:
    it.setblocking(False)
    assert it.connect_ex((TWO, port)) == errno.EINPROGRESS
assert select.select([patient, servers[2]], [patient, misled], [], 30) == ([], [], [])
assert patient.connect_ex((TWO, 80)) == errno.EALREADY
impatient.close()
threading.Timer(5, from_one_to_two).start()
signal.signal(signal.SIGALRM, lambda *_: None)
signal.siginterrupt(signal.SIGALRM, False)
signal.alarm(1)
address = struct.pack("H", socket.AF_INET) + struct.pack("!H4s8x", 80, socket.inet_aton(TWO))
assert ctypes.CDLL(None).connect(blocked.fileno(), address, len(address)) == 0
assert select.select([], [patient, misled], [], 0)[1] == [patient, misled]
assert misled.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == errno.ECONNREFUSED
for it in [patient, blocked]:
    it.sendall(bytes(50_000))
    it.close()
    assert servers[2].accept()[0].makefile("rb").read() == bytes(50_000)
assert is_silent(servers[2])

# Far more than any buffer holds arrives in order, and an answer follows the shutdown.
near, far = connected()
flood = bytes(range(251)) * 20_000
sender = threading.Thread(target=lambda: (near.sendall(flood), near.shutdown(socket.SHUT_WR)))
sender.start()
time.sleep(1)
assert far.makefile("rb").read() == flood
far.sendall(b"thanks")
assert near.recv(9) == b"thanks"
far.close()
assert near.recv(9) == b""

near, far = connected()
from_one_to_two(delay=2, rate=10_000)
began = time.monotonic()
near.sendall(bytes(30_000))
assert len(far.makefile("rb").read(30_000)) == 30_000
assert 4.9 < time.monotonic() - began < 5.1
assert ask(Reset=[[1, 2]]) == 1 and is_reset(near) and is_reset(far)

# A datagram is late on a slow link, and lost on a cut one.
mouth, ear = on(1, socket.SOCK_DGRAM), on(2, socket.SOCK_DGRAM)
ear.bind(("0.0.0.0", 53))
from_one_to_two(cut=True)
mouth.sendto(b"lost", (TWO, 53))
time.sleep(0.01)
from_one_to_two(delay=2)
began = time.monotonic()
mouth.sendto(b"slow", (TWO, 53))
assert ear.recvfrom(9) == (b"slow", (ONE, mouth.getsockname()[1]))
assert 2 <= time.monotonic() - began < 2.1
