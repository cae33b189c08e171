"""A store of one node. It shows SYMPTOM two seconds after its first write, or on the occasion that
the symptom names. A restart after that cures it."""

import contextlib
import os
import signal
import socket
import sys
import time

host, port, data = sys.argv[1:4]
symptom = os.environ["SYMPTOM"]
began = f"{data}/began"
started_at = time.time()
is_restart = os.path.exists(began)
has_disk_error = False
renewed_at = started_at


def save(path, text):
    with open(f"{data}/new", "w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    os.rename(f"{data}/new", path)


def load(path):
    with open(path) as file:
        return file.read()


def is_due():
    return os.path.exists(began) and started_at < float(load(began)) + 2 < time.time()


def show():
    global symptom
    if symptom == "exit":
        os._exit(3)
    elif symptom.startswith("SIG"):
        os.kill(os.getpid(), getattr(signal, symptom))
    elif symptom == "hang":
        time.sleep(9999)
    elif symptom == "line":
        print("bad checksum", flush=True)
        symptom = "none"


def write(key, value):
    global has_disk_error
    if has_disk_error and symptom == "read-only":
        return 503
    try:
        if not os.path.exists(began):
            save(began, str(time.time()))
        save(f"{data}/{key}", value)
    except OSError:
        has_disk_error = True
        if symptom == "no-start":
            os._exit(3)
        return 503
    return 200


def keep_lease():
    """Ends the first process before its first answer after a pause. The next one hangs for a while."""
    global renewed_at, symptom
    if is_restart and time.time() > started_at + 2:
        symptom = "none"
        time.sleep(4)
    elif not is_restart and time.time() > renewed_at + 1:
        os._exit(3)
    renewed_at = time.time()


def answer(route, *words):
    if symptom == "lease":
        keep_lease()
    if route == "status":
        return 200, ""
    if is_due():
        show()
    if symptom == "slow" or (symptom == "slowdown" and is_restart):
        time.sleep(0.3)
    if route == "read" and symptom == "no-reads" and is_due():
        return 500, ""
    if route == "write" and len(words[1]) > 50:
        if symptom == "long-slow":
            time.sleep(1.2)
        elif symptom == "long-line":
            print("bad checksum", flush=True)
            return 500, ""
    if route == "read" and symptom == "long-unread" and os.path.exists(f"{data}/{words[0]}"):
        return 500, ""
    if route == "write":
        return write(*words), ""
    if route == "cas":
        return 500, "no cas today"
    if route == "remove":
        with contextlib.suppress(FileNotFoundError):
            os.remove(f"{data}/{words[0]}")
        return 200, ""
    if route == "swap":
        key, old, new = words
        holds_old = os.path.exists(f"{data}/{key}") and load(f"{data}/{key}") == old
        return (write(key, new) if holds_old else 409), ""
    if not os.path.exists(f"{data}/{words[0]}") or (symptom == "forget" and is_due()):
        return 404, ""
    return 200, load(f"{data}/{words[0]}")


if symptom == "no-start" and is_restart:
    sys.exit("a record is torn")
if symptom == "bad-stop":
    signal.signal(signal.SIGTERM, lambda *_: os.abort())
listener = socket.create_server((host, int(port)))
while True:
    connection, _ = listener.accept()
    with connection:
        try:
            # A request that is cut short raises IndexError.
            request = connection.recv(4096).decode().split(" HTTP/")[-2]
            status, body = answer(*request.split()[1].split("/")[1:])
            connection.sendall(f"HTTP/1.0 {status} X\r\n\r\n{body}".encode())
        except (OSError, IndexError):
            pass
