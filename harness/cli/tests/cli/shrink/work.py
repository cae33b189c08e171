"""A slow workload. Its argument says how it shows its work: history, lines or assertions."""

import json
import os
import socket
import sys
import time

began = time.monotonic_ns()
host, port = os.environ["TESTIMONY_URLS"].removeprefix("http://").split(":")


def write(value: int) -> bool:
    try:
        with socket.create_connection((host, int(port))) as connection:
            connection.sendall(f"GET /write/k/{value} HTTP/1.0\r\n\r\n".encode())
            return b" 200 " in connection.recv(4096)
    except OSError:
        return False


def append(variable: str, line: object) -> None:
    with open(os.environ[variable], "a") as file:
        print(json.dumps(line), file=file)


def record(kind: str, value: int) -> None:
    if sys.argv[1] == "history":
        call = {"process": value, "type": kind, "f": "write", "key": "k", "value": value}
        append("TESTIMONY_HISTORY", {"time": time.monotonic_ns() - began, **call})


if sys.argv[1] == "history":
    append("TESTIMONY_HISTORY", {"testimony": 1, "model": "kv"})
value = 0
while not os.path.exists(os.environ["TESTIMONY_STOP"]):
    value += 1
    record("invoke", value)
    is_written = write(value)
    record("ok" if is_written else "info", value)
    if is_written:
        print("written", flush=True)
    if is_written and sys.argv[1] == "assertions":
        met = {"hit": True, "must_hit": True, "condition": True, "assert_type": "always"}
        names = {"id": "written", "message": "written", "display_type": "Always"}
        append("ANTITHESIS_SDK_LOCAL_OUTPUT", {"antithesis_assert": {**met, **names}})
    time.sleep(1.5)
