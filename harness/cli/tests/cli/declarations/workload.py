"""Writes and reads the register until the run tells it to stop, and records a history."""

import json
import os
import socket
import sys
import time
from contextlib import suppress

from testimony_client import Recorder

host, port = os.environ["TESTIMONY_NODES"].split(",")[0].split(":")


def ask(path):
    with socket.create_connection((host, int(port)), 5) as connection:
        connection.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
        return json.loads(connection.makefile().read().splitlines()[-1])


time.sleep(4 if "late" in sys.argv else 0)
history, number = Recorder("register"), 0
while number < 30 or not os.path.exists(os.environ["TESTIMONY_STOP"]):
    number += 1
    with suppress(OSError), history.call("write", value=number) as call:
        ask(f"/write/{number}")
        call.ok()
    with suppress(OSError), history.call("read") as call:
        status = ask("/status")
        call.ok(1 if status["jammed"] and os.environ["MISTAKE"] == "stale" else status["v"])
    time.sleep(0.05)
history.save(os.environ["TESTIMONY_HISTORY"])
