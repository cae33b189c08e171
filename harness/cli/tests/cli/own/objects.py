"""Every workload's objects in memory: `objects.py PORT` serves them over HTTP, and without a port
this is a client program that holds them itself."""

import json
import sys
import threading
from collections import defaultdict
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

from testimony_client import Node, serve

lists: dict[str, list[Any]] = defaultdict(list)
lock = threading.RLock()


def revise(f: str, key: Any, value: Any) -> Any:
    events = lists["events"]
    if f == "watch":
        return [it for it in events if it[0] >= value and it[1].startswith(key)]
    if f == "remove" and {it[1]: it[2] for it in events}.get(key) is None:
        return False
    revision = len(events) + 1
    events.extend((revision, *it) for it in (key if f == "batch" else {key: value}).items())
    return {"revision": revision}


def execute(workload: str, f: str, key: Any, value: Any = None) -> Any:
    with lock:
        if workload == "watch":
            return revise(f, key, value)
        if f == "txn":
            return [execute(workload, *step) for step in key]
        items = lists[key]
        if f in ("read", "r"):
            return sum(items) if workload == "counter" else list(items)
        if f == "read_at":
            return items[value] if value < len(items) else None
        if f == "dequeue":
            return items.pop(0) if items else None
        if f in ("contains", "remove", "release"):
            found = value in items
            if found and f != "contains":
                items.remove(value)
            return found
        if f == "acquire" and items:
            return False
        items.append(value)
        return {"offset": len(items) - 1} if f == "append" else True


class Objects:
    def __init__(self, node: Node) -> None:
        self.workload = node.workload


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        arguments = json.loads(self.rfile.read(int(self.headers["content-length"])))
        result = execute(self.headers["workload"], self.path[1:], *arguments)
        self.send_response_only(409 if result is False else 200)
        self.end_headers()
        self.wfile.write(json.dumps(result).encode())


if sys.argv[1:]:
    HTTPServer.request_queue_size = 128
    HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
NAMES = "read read_at append add contains remove enqueue dequeue acquire release txn"
for name in [*NAMES.split(), "write", "batch", "watch"]:
    setattr(Objects, name, lambda self, *arguments, f=name: execute(self.workload, f, *arguments))
serve(Objects)
