"""Checks that what processes share and learn about each other behaves as on Linux."""

from __future__ import annotations

import ctypes
import errno
import fcntl
import mmap
import os
import resource
import select
import signal
import struct
import sys
import tempfile
import threading
import time
from collections.abc import Callable

libc = ctypes.CDLL(None, use_errno=True)


def forked(act: Callable[[], int | None]) -> int:
    """Starts a child, whose exit code is the result of `act`."""
    if child := os.fork():
        return child
    code = 99
    try:
        code = act() or 0
    finally:
        os._exit(code)


def code_of(child: int) -> int:
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def a_waiter_learns_that_the_owner_of_a_robust_mutex_is_gone() -> None:
    for end in [
        lambda: None,
        lambda: os.kill(os.getpid(), signal.SIGKILL),
        lambda: os.execv("/bin/sleep", ["sleep", "60"]),
    ]:
        mutex = (ctypes.c_char * 64).from_buffer(mmap.mmap(-1, 64))
        attributes, (reader, writer) = ctypes.create_string_buffer(8), os.pipe()
        libc.pthread_mutexattr_setpshared(attributes, 1)
        libc.pthread_mutexattr_setrobust(attributes, 1)
        assert libc.pthread_mutex_init(mutex, attributes) == 0

        def own(mutex=mutex, writer=writer, end=end) -> None:
            libc.pthread_mutex_lock(mutex)
            os.write(writer, b"x")
            time.sleep(0.05)
            end()

        child = forked(own)
        os.read(reader, 1)
        deadline = struct.pack("qq", int(time.time()) + 30, 0)
        assert libc.pthread_mutex_timedlock(mutex, deadline) == errno.EOWNERDEAD
        libc.pthread_mutex_consistent(mutex)
        libc.pthread_mutex_unlock(mutex)
        os.kill(child, signal.SIGKILL)
        code_of(child)


def copies_of_a_timerfd_are_one_timer() -> None:
    def arm(timer: int) -> int:
        return libc.timerfd_settime(timer, 0, struct.pack("4q", 0, 0, 0, 10**7), None)

    timer = libc.timerfd_create(time.CLOCK_MONOTONIC, 0)
    for duplicate in [libc.dup, os.dup, lambda timer: os.dup2(timer, 200)]:
        copy = duplicate(timer)
        assert arm(copy) == 0
        os.close(timer)
        timer = copy
        assert os.read(timer, 8) == struct.pack("q", 1)
    assert code_of(forked(lambda: arm(timer))) == 0
    assert os.read(timer, 8) == struct.pack("q", 1)
    program = (
        "import ctypes, os\n"
        "os._exit(ctypes.CDLL(None).timerfd_gettime(200, ctypes.create_string_buffer(32)))"
    )
    assert code_of(forked(lambda: os.execl(sys.executable, "python", "-Sc", program))) == 0
    poller = select.epoll()
    poller.register(timer)
    assert arm(timer) == 0 and poller.poll(20)
    os.close(timer)
    assert poller.poll(0) == []


def one_of_two_processes_that_wait_for_each_others_locks_fails() -> None:
    # Each holds a byte and wants the other's, or both read one byte and want to write it.
    for kind, bytes_held in [(fcntl.LOCK_EX, [0, 1]), (fcntl.LOCK_SH, [0, 0])]:
        with tempfile.TemporaryFile() as file:
            pipes = [os.pipe(), os.pipe()]

            def contend(me: int, file=file, kind=kind, held=bytes_held, pipes=pipes) -> int | None:
                fcntl.lockf(file, kind, 1, held[me])
                os.write(pipes[me][1], b"x")
                os.read(pipes[1 - me][0], 1)
                try:
                    return fcntl.lockf(file, fcntl.LOCK_EX, 1, held[1 - me])
                except OSError as error:
                    return error.errno

            children = [forked(lambda me=me: contend(me)) for me in [0, 1]]
            assert sorted(map(code_of, children)) == [0, errno.EDEADLK]


def processes_that_take_turns_with_two_locks_do_not_deadlock() -> None:
    with tempfile.TemporaryFile() as file:

        def take_turns() -> None:
            for round in range(40):
                fcntl.lockf(file, fcntl.LOCK_EX, 1, round % 2)
                fcntl.lockf(file, fcntl.LOCK_UN, 1, round % 2)

        assert list(map(code_of, [forked(take_turns) for _ in range(3)])) == [0, 0, 0]


def a_parent_hears_that_its_child_stops_and_continues() -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCHLD])
    child = forked(lambda: (os.kill(os.getpid(), signal.SIGSTOP), signal.pause())[0])
    assert signal.sigtimedwait([signal.SIGCHLD], 20)
    told = os.waitid(os.P_PID, child, os.WSTOPPED | os.WNOWAIT)
    assert (told.si_pid, told.si_code, told.si_status) == (child, os.CLD_STOPPED, signal.SIGSTOP)
    assert os.WSTOPSIG(os.waitpid(child, os.WUNTRACED)[1]) == signal.SIGSTOP
    assert os.waitpid(child, os.WUNTRACED | os.WNOHANG) == (0, 0)
    os.kill(child, signal.SIGCONT)
    assert os.WIFCONTINUED(os.waitpid(child, os.WCONTINUED)[1])
    assert signal.sigtimedwait([signal.SIGCHLD], 20)
    no_signal_for_stops = struct.pack("Q128xi12x", 0, 1)
    assert libc.sigaction(signal.SIGCHLD, no_signal_for_stops, None) == 0
    threading.Timer(0.05, os.kill, [child, signal.SIGSTOP]).start()
    assert os.WIFSTOPPED(os.waitpid(-1, os.WUNTRACED)[1]) and not signal.sigpending()
    os.kill(child, signal.SIGKILL)
    assert code_of(child) == -signal.SIGKILL


def processor_time_grows_only_while_a_thread_runs() -> list[float]:
    def readings() -> list[float]:
        own = time.pthread_getcpuclockid(threading.get_ident())
        usage = resource.getrusage(resource.RUSAGE_SELF)
        clocks = [time.process_time(), time.thread_time(), time.clock_gettime(own)]
        return [*clocks, usage.ru_utime + usage.ru_stime, sum(os.times()[:2])]

    before = readings()
    time.sleep(0.5)
    rested = readings()
    assert all(0 <= new - old < 0.2 for old, new in zip(before, rested)), (before, rested)
    while time.thread_time() < rested[1] + 0.04:
        pass
    assert all(new - old > 0.01 for old, new in zip(rested, readings()))
    return readings()


for part in [
    a_waiter_learns_that_the_owner_of_a_robust_mutex_is_gone,
    copies_of_a_timerfd_are_one_timer,
    one_of_two_processes_that_wait_for_each_others_locks_fails,
    processes_that_take_turns_with_two_locks_do_not_deadlock,
    a_parent_hears_that_its_child_stops_and_continues,
    processor_time_grows_only_while_a_thread_runs,
]:
    print(part.__name__, part(), flush=True)
