"""Makes seeded random system calls, and prints each with its result.

Usage: random_calls.py FIRST_SEED END_SEED PAUSE_SECONDS. The output is the same wherever Linux
runs it, so the test compares it with the output in the box. It needs a network namespace of its
own. It leaves out the calls for which the box reports a difference from Linux.
"""

from __future__ import annotations

import ctypes
import errno
import fcntl
import json
import os
import random
import select
import signal
import socket
import struct
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from select import POLLERR, POLLHUP, POLLIN, POLLOUT, POLLRDHUP
from socket import AF_INET, AF_INET6, SOCK_DGRAM, SOCK_STREAM, SOL_SOCKET

STEPS = 60
LIBC = ctypes.CDLL(None, use_errno=True)
REQUEST_CALL = 0x7E57
EVENTS = {"IN": POLLIN, "OUT": POLLOUT, "RDHUP": POLLRDHUP, "ERR": POLLERR, "HUP": POLLHUP}
SIGNALS = [signal.SIGUSR1, signal.SIGUSR2, signal.SIGALRM]
ADDRESSES = {
    AF_INET: ["127.0.0.1", "127.0.0.1", "127.0.0.2", "0.0.0.0"],
    AF_INET6: ["::1", "::1", "::", "::ffff:127.0.0.1"],
}
# A timer either expires within one pause, or never does.
SOON, LATE = 1e-6, 5000.0


def named(events: int) -> str:
    return "|".join(name for name, bit in EVENTS.items() if events & bit) or "none"


def checked(result: int) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), "")
    return result


def poll(number: int, events: int) -> int:
    poller = select.poll()
    poller.register(number, events)
    return sum(found for _, found in poller.poll(0))


@dataclass
class File:
    name: str
    kind: str
    number: int
    socket: socket.socket = field(default=None)  # type: ignore[assignment]
    # The events that the edge-triggered epoll watches, and those that it owes no report of.
    edge_events: int | None = None
    reported: int = 0
    is_in_level_epoll: bool = False
    # Whether a TCP socket has begun a connection, and whether that was made or shut down.
    has_begun: bool = False
    is_used: bool = False


def has_peer(file: File) -> bool:
    try:
        file.socket.getpeername()
    except OSError:
        return False
    return True


class Program:
    def __init__(self, seed: int, pause: float) -> None:
        self.chance = random.Random(seed)
        self.seed = seed
        self.pause = pause
        self.ports = [2000 + 2 * (seed % 8000), 2001 + 2 * (seed % 8000)]
        self.files: list[File] = []
        self.made = 0
        self.level = select.epoll()
        self.edge = select.epoll()
        self.caught: list[str] = []
        for number in SIGNALS:
            signal.signal(number, lambda got, _: self.caught.append(signal.Signals(got).name))

    def step(self, words: str, act: Callable[[], object]) -> None:
        try:
            result = act()
        except OSError as error:
            result = errno.errorcode[error.errno or 0]
        time.sleep(self.pause)
        print(self.seed, words, "->", result)
        for file in self.files:
            if file.edge_events is not None:
                file.reported &= poll(file.number, file.edge_events)

    def add(self, kind: str, number: int) -> File:
        self.made += 1
        self.files.append(File(f"{kind}{self.made}", kind, number))
        return self.files[-1]

    def adopt(self, kind: str, made: socket.socket) -> File:
        made.setblocking(False)
        file = self.add(kind, made.fileno())
        file.socket = made
        return file

    def pick(self, *kinds: str) -> File:
        files = [file for file in self.files if not kinds or file.kind in kinds]
        return self.chance.choice(files[-5:])

    def address(self, file: File) -> tuple[str, int]:
        ips = ADDRESSES[file.socket.family]
        if file.kind == "udp" and has_peer(file):
            is_v4 = "." in file.socket.getpeername()[0]
            ips = [ip for ip in ips if ("." in ip) == is_v4]
        return self.chance.choice(ips), self.chance.choice(self.ports)

    def shown(self, address: tuple[str, int] | None) -> str:
        if address is None:
            return "no address"
        port = address[1] if address[1] in [0, *self.ports] else "any"
        return f"{address[0]} {port}"

    def open_socket(self, kind: str) -> File:
        # Sockets on different hosts of the box talk through its relay. Linux ignores the request.
        request = json.dumps({"MoveTo": self.chance.choice([1, 2])}).encode()
        LIBC.syscall(REQUEST_CALL, request, len(request))
        family = self.chance.choice([AF_INET, AF_INET6])
        made = socket.socket(family, SOCK_STREAM if kind == "tcp" else SOCK_DGRAM)
        if kind == "tcp":
            made.setsockopt(SOL_SOCKET, socket.SO_REUSEADDR, 1)
            made.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        is_only_v6 = family == AF_INET6 and self.chance.random() < 0.2
        if is_only_v6:
            made.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        file = self.adopt(kind, made)
        print(self.seed, "socket", file.name, family.name, "v6only" * is_only_v6)
        return file

    def bind(self, file: File) -> None:
        if file.has_begun:
            return
        address = self.address(file)
        self.step(f"bind {file.name} {address}", lambda: file.socket.bind(address))

    def listen(self, file: File) -> None:
        if file.has_begun:
            return
        self.step(f"listen {file.name}", file.socket.listen)

    def connect(self, file: File, address: tuple[str, int] | None = None) -> None:
        if file.is_used and not has_peer(file):
            return
        to = address or self.address(file)
        self.step(f"connect {file.name} {to}", lambda: file.socket.connect(to))
        if file.kind == "tcp":
            file.has_begun = True
            file.is_used |= has_peer(file)

    def accept(self, file: File) -> None:
        def act() -> str:
            made, address = file.socket.accept()
            accepted = self.adopt("tcp", made)
            accepted.has_begun = accepted.is_used = True
            return f"{accepted.name} {self.shown(address)}"

        self.step(f"accept {file.name}", act)

    def new_client(self) -> None:
        client = self.open_socket("tcp")
        if self.chance.random() < 0.4:
            self.watch_edges(client)
            self.wait_for_edges()
        self.connect(client)

    def new_connection(self) -> None:
        server = self.open_socket("tcp")
        self.bind(server)
        self.listen(server)
        client = self.open_socket("tcp")
        ip, port = server.socket.getsockname()[:2]
        ip = ip.removeprefix("::ffff:")
        if client.socket.family == AF_INET:
            ip = "127.0.0.1" if ":" in ip else ip
        elif ":" not in ip:
            ip = f"::ffff:{ip}"
        if port in self.ports:
            self.connect(client, (ip, port))
        if self.chance.random() < 0.85:
            self.accept(server)

    def new_datagram_socket(self) -> None:
        file = self.open_socket("udp")
        if self.chance.random() < 0.7:
            self.bind(file)

    def disconnect(self, file: File) -> None:
        unspecified = bytes(16)
        self.step(
            f"disconnect {file.name}",
            lambda: checked(LIBC.connect(file.number, unspecified, len(unspecified))),
        )

    def send_to(self, file: File) -> None:
        to = self.address(file)
        self.step(f"sendto {file.name} {to}", lambda: file.socket.sendto(b"datagram", to))

    def write(self, file: File) -> None:
        size = self.chance.choice([0, 1, 8, 700])
        self.step(f"write {file.name} {size}", lambda: os.write(file.number, b"w" * size))

    def read(self, file: File) -> None:
        size = self.chance.choice([1, 8, 128, 4096])
        self.step(f"read {file.name} {size}", lambda: len(os.read(file.number, size)))

    def receive(self, file: File) -> None:
        flags = self.chance.choice([0, socket.MSG_PEEK])

        def act() -> str:
            data, address = file.socket.recvfrom(5, flags)
            return f"{len(data)} {self.shown(address)}"

        self.step(f"recvfrom {file.name} {flags!r}", act)

    def shut_down(self, file: File) -> None:
        file.is_used |= file.has_begun
        self.step(f"shutdown {file.name}", lambda: file.socket.shutdown(socket.SHUT_WR))

    def close(self, file: File) -> None:
        aborts = file.kind == "tcp" and self.chance.random() < 0.25
        if aborts:
            file.socket.setsockopt(SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.files.remove(file)
        close = file.socket.close if file.socket else lambda: os.close(file.number)
        self.step(f"{'abort' if aborts else 'close'} {file.name}", close)

    def ask_address(self, file: File) -> None:
        ask = self.chance.choice([file.socket.getsockname, file.socket.getpeername])
        self.step(f"{ask.__name__} {file.name}", lambda: self.shown(ask()))

    def ask_error(self, file: File) -> None:
        def act() -> str:
            return errno.errorcode.get(file.socket.getsockopt(SOL_SOCKET, socket.SO_ERROR), "0")

        self.step(f"SO_ERROR {file.name}", act)

    def interest(self) -> int:
        return self.chance.choice([POLLIN, POLLOUT, POLLIN | POLLOUT | POLLRDHUP, POLLRDHUP])

    def poll(self, file: File) -> None:
        events = self.interest()
        self.step(f"poll {file.name} {named(events)}", lambda: named(poll(file.number, events)))

    def select(self, file: File) -> None:
        def act() -> list[int]:
            return [len(found) for found in select.select(*[[file.number]] * 3, 0)]

        self.step(f"select {file.name}", act)

    def watch_levels(self, file: File) -> None:
        events = self.interest()
        change = self.level.modify if file.is_in_level_epoll else self.level.register
        file.is_in_level_epoll = True
        self.step(f"epoll_ctl {file.name} {named(events)}", lambda: change(file.number, events))

    def wait_for_levels(self) -> None:
        def act() -> list[str]:
            found = dict(self.level.poll(0))
            ready = [file for file in self.files if file.number in found]
            return [f"{file.name} {named(found[file.number])}" for file in ready]

        self.step("epoll_wait", act)

    def watch_edges(self, file: File) -> None:
        events = self.interest()
        # A refused `connect` wakes only an epoll that watches for room to write.
        if file.kind == "tcp" and not file.is_used:
            events |= POLLOUT
        change = self.edge.register if file.edge_events is None else self.edge.modify
        file.edge_events = events
        file.reported = 0
        words = f"epoll_ctl {file.name} {named(events)} ET"
        self.step(words, lambda: change(file.number, events | select.EPOLLET))

    def wait_for_edges(self) -> None:
        """An edge-triggered epoll may repeat an event, so this prints only the new ones."""

        def act() -> list[str]:
            found = dict(self.edge.poll(0))
            fresh = []
            for file in self.files:
                events = found.get(file.number, 0)
                if events & ~file.reported:
                    fresh.append(f"{file.name} {named(events)}")
                file.reported |= events
            return fresh

        self.step("epoll_wait ET", act)

    def new_pipe(self) -> None:
        for number in os.pipe2(os.O_NONBLOCK):
            self.add("pipe", number)

    def new_timer(self) -> None:
        clock = self.chance.choice([time.CLOCK_MONOTONIC, time.CLOCK_REALTIME])
        self.set_timer(self.add("timer", checked(LIBC.timerfd_create(clock, os.O_NONBLOCK))))

    def set_timer(self, file: File) -> None:
        first, every = self.chance.choice([0, SOON, LATE]), self.chance.choice([0, LATE])

        def act() -> list[int]:
            new = struct.pack("4q", int(every), 0, int(first), round(first % 1 * 1e9))
            old = ctypes.create_string_buffer(32)
            checked(LIBC.timerfd_settime(file.number, 0, new, old))
            return [round(seconds / LATE) for seconds in struct.unpack("4q", old.raw)[::2]]

        self.step(f"timerfd_settime {file.name} {first} {every}", act)

    def set_alarm(self) -> None:
        first, every = self.chance.choice([0, SOON, LATE]), self.chance.choice([0, LATE])

        def act() -> list[int]:
            return [round(old / LATE) for old in signal.setitimer(signal.ITIMER_REAL, first, every)]

        self.step(f"setitimer {first} {every}", act)

    def new_signal_file(self) -> None:
        wanted = self.chance.choice(SIGNALS)
        mask = struct.pack("Q", 1 << (wanted - 1)).ljust(128, b"\0")
        file = self.add("signals", checked(LIBC.signalfd(-1, mask, os.O_NONBLOCK)))
        print(self.seed, "signalfd", file.name, wanted.name)

    def use_signals(self) -> None:
        chosen = self.chance.choice(SIGNALS)
        acts: dict[str, Callable[[], object]] = {
            "block": lambda: signal.pthread_sigmask(signal.SIG_BLOCK, [chosen]) and None,
            "unblock": lambda: signal.pthread_sigmask(signal.SIG_UNBLOCK, [chosen]) and None,
            "kill": lambda: os.kill(os.getpid(), chosen),
            "tgkill": lambda: signal.raise_signal(chosen),
            "sigtimedwait": lambda: signal.sigtimedwait([chosen], 0) is not None,
        }
        name = self.chance.choice([*acts, "block", "kill"])
        self.step(f"{name} {chosen.name}", acts[name])
        print(self.seed, "caught", self.caught, "pending", sorted(signal.sigpending()))
        self.caught.clear()

    def run(self) -> None:
        sockets = ("tcp", "udp")
        # Each step has its weight, and the kinds of files that it applies to. None needs no file.
        steps: list[tuple[int, Callable[..., object], tuple[str, ...] | None]] = [
            (4, self.new_connection, None),
            (3, self.new_client, None),
            (3, self.new_datagram_socket, None),
            (1, self.new_pipe, None),
            (1, self.new_timer, None),
            (1, self.new_signal_file, None),
            (1, self.set_alarm, None),
            (5, self.use_signals, None),
            (4, self.wait_for_levels, None),
            (4, self.wait_for_edges, None),
            (1, self.bind, sockets),
            (1, self.listen, sockets),
            (2, self.accept, sockets),
            (4, self.connect, sockets),
            (1, self.disconnect, ("udp",)),
            (4, self.send_to, ("udp",)),
            (2, self.set_timer, ("timer",)),
            (8, self.write, ()),
            (8, self.read, ()),
            (4, self.receive, sockets),
            (3, self.shut_down, ("tcp",)),
            (4, self.close, ()),
            (4, self.ask_address, sockets),
            (3, self.ask_error, sockets),
            (8, self.poll, ()),
            (2, self.select, ()),
            (4, self.watch_levels, ()),
            (4, self.watch_edges, ()),
        ]
        # Each program leaves out some kinds of steps, so that the others meet more often.
        weights = [weight * (self.chance.random() < 0.7) + 0.01 for weight, _, _ in steps]
        for _, step, kinds in self.chance.choices(steps, weights, k=STEPS):
            if kinds is None:
                step()
            elif any(not kinds or file.kind in kinds for file in self.files):
                step(self.pick(*kinds))


def raise_loopback() -> None:
    set_flags, up = 0x8914, 1
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, set_flags, struct.pack("16sH22x", b"lo", up))


if "TESTIMONY_BOX" not in os.environ:
    raise_loopback()
for seed in range(int(sys.argv[1]), int(sys.argv[2])):
    if os.fork() == 0:
        Program(seed, float(sys.argv[3])).run()
        sys.stdout.flush()
        os._exit(0)
    assert os.wait()[1] == 0
