"""Uses each kind of call that the supervisor decides, and checks that it behaves as on Linux.

It prints times, random bytes and the order of threads, so two runs print the same only in the box.
"""

import asyncio
import ctypes
import fcntl
import multiprocessing
import os
import select
import signal
import socket
import struct
import subprocess
import tempfile
import threading
import time
from contextlib import suppress

libc = ctypes.CDLL(None, use_errno=True)


def fails(error, act):
    with suppress(error):
        act()
        return False
    return True


def later(act):
    timer = threading.Timer(0.05, act)
    timer.start()
    return timer


def connected(family=socket.AF_INET, host="127.0.0.1"):
    with socket.create_server((host, 0), family=family) as server:
        client = socket.create_connection(server.getsockname()[:2])
        accepted, address = server.accept()
        assert address == client.getsockname() and accepted.getsockname() == client.getpeername()
        return client, accepted


def clocks_and_chance():
    start = time.monotonic()
    time.sleep(0.2)
    assert time.monotonic() - start >= 0.2
    while time.monotonic() - start < 0.201:
        pass
    with open("/dev/urandom", "rb") as device:
        return time.time_ns(), os.urandom(8), device.read(8), hash("x"), id(object()), os.times()


def the_machine():
    with open("/proc/self/stat") as stat:
        facts = os.uname(), os.getuid(), os.getpid(), os.cpu_count(), os.getcwd(), stat.read()
    return facts, socket.gethostbyname("localhost")


def threads():
    order, lock = [], threading.Lock()

    def work(name):
        for _ in range(20):
            with lock:
                order.append(name)
                os.stat("/tmp")
            time.sleep(0)

    workers = [threading.Thread(target=work, args=[name]) for name in "abcd"]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    assert len(order) == 80 and not threading.Event().wait(0.01)
    return "".join(order)


def streams_keep_their_bytes():
    sent = os.urandom(1 << 16) * 48
    for family, host in [(socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")]:
        client, accepted = connected(family, host)
        sender = later(lambda client=client: (client.sendall(sent), client.close()))
        assert accepted.recv(100, socket.MSG_WAITALL) + accepted.makefile("rb").read() == sent
        sender.join()
    assert subprocess.check_output("cat | cat", shell=True, input=sent) == sent


def connections_fail_as_tcp_does():
    client, accepted = connected()
    address = client.getpeername()
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    assert client.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY) == 1
    client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("qq", 0, 20_000))
    assert fails(BlockingIOError, lambda: client.recv(1))
    assert fails(ConnectionRefusedError, lambda: socket.create_connection(address))
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    later(client.close)
    assert fails(ConnectionResetError, lambda: accepted.recv(1))
    assert fails(BrokenPipeError, lambda: accepted.send(b"x"))
    with socket.create_server(("", 0)) as server:
        assert fails(OSError, lambda: socket.create_server(server.getsockname()))
    return address


def datagrams():
    with socket.socket(type=socket.SOCK_DGRAM) as ear, socket.socket(type=socket.SOCK_DGRAM) as it:
        ear.bind(("127.0.0.1", 0))
        later(lambda: it.sendto(b"x", ear.getsockname()))
        return ear.recvfrom(1)


def polls():
    client, accepted = connected()
    assert select.select([client], [client], [], 0.01) == ([], [client], [])
    for poller in [select.poll(), select.epoll()]:
        poller.register(client, select.POLLIN)
        assert poller.poll(0.01) == []
        later(lambda: accepted.send(b"x"))
        assert poller.poll() == [(client.fileno(), select.POLLIN)] and client.recv(1) == b"x"
    asyncio.run(asyncio.sleep(0.01))


def signals_and_timers():
    def ring(*_):
        raise TimeoutError

    signal.signal(signal.SIGALRM, ring)
    reader, _writer = os.pipe()
    for wait in [signal.pause, threading.Event().wait, lambda: os.read(reader, 1)]:
        signal.setitimer(signal.ITIMER_REAL, 0.05)
        assert fails(TimeoutError, wait)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    later(lambda: os.kill(os.getpid(), signal.SIGUSR1))
    assert signal.sigtimedwait([signal.SIGUSR1], 5).si_signo == signal.SIGUSR1
    timer = libc.timerfd_create(time.CLOCK_MONOTONIC, 0)
    assert libc.timerfd_settime(timer, 0, struct.pack("4q", 0, 0, 0, 10**7), None) == 0
    assert os.read(timer, 8) == struct.pack("q", 1)


def signal_descriptors_and_posix_timers():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR2])
    signals = libc.signalfd(-1, struct.pack("Q120x", 1 << signal.SIGUSR2 - 1), 0)
    timer, event = ctypes.c_void_p(), struct.pack("Qii48x", 77, signal.SIGUSR2, 0)
    assert libc.timer_create(time.CLOCK_MONOTONIC, event, ctypes.byref(timer)) == 0
    for wait in [lambda: select.select([signals], [], []), lambda: None]:
        assert select.select([signals], [], [], 0)[0] == []
        assert libc.timer_settime(timer, 0, struct.pack("4q", 0, 0, 0, 10**7), None) == 0
        wait()
        assert struct.unpack("I44xQ72x", os.read(signals, 128)) == (signal.SIGUSR2, 77)


def children():
    child = subprocess.Popen(["sh", "-c", "sleep 0.1; echo woke; exec sleep 100"], stdout=-1)
    child.send_signal(signal.SIGSTOP)
    assert select.select([child.stdout], [], [], 0.3)[0] == []
    child.send_signal(signal.SIGCONT)
    assert child.stdout.readline() == b"woke\n"
    child.kill()
    assert child.wait() == -signal.SIGKILL
    assert subprocess.call(["sh", "-c", "sleep 9 & kill $!; wait $! 2>&-"]) == 128 + signal.SIGTERM
    semaphore = multiprocessing.Semaphore(0)
    releaser = multiprocessing.Process(target=lambda: (time.sleep(0.05), semaphore.release()))
    releaser.start()
    assert semaphore.acquire(timeout=5)
    releaser.join()


def files():
    with tempfile.TemporaryDirectory() as folder:
        for name in range(300):
            open(f"{folder}/{name * 7 % 300}", "w").close()
        assert sorted(os.listdir(folder)) == sorted(map(str, range(300)))
        with open(f"{folder}/0", "w") as one, open(f"{folder}/0") as other:
            fcntl.flock(one, fcntl.LOCK_EX)
            later(one.close)
            fcntl.flock(other, fcntl.LOCK_EX)
            assert one.closed
        return folder, os.listdir(folder)[:5], os.stat(f"{folder}/0"), os.statvfs(folder)


for part in [
    clocks_and_chance,
    the_machine,
    threads,
    streams_keep_their_bytes,
    connections_fail_as_tcp_does,
    datagrams,
    polls,
    signals_and_timers,
    signal_descriptors_and_posix_timers,
    children,
    files,
]:
    print(part.__name__, part(), flush=True)
