"""Counters in files, each guarded by portalocker. MISTAKE=1 loads the release that has the race."""

import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import quote

sys.path.insert(0, "buggy" if os.getenv("MISTAKE") == "1" else "fixed")

from portalocker.utils import TemporaryFileLock

ip, port, data = sys.argv[1:]


def add(key: str, amount: int) -> int:
    file = Path(data, quote(key, safe=""))
    # The settings are those of the report.
    with TemporaryFileLock(f"{file}.lock", check_interval=0.01, fail_when_locked=False):
        total = amount + (int(file.read_text()) if file.exists() else 0)
        if amount:
            file.write_text(str(total))
        return total


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        self.answer(add(self.path, 0))

    def do_POST(self) -> None:
        key, amount = self.path.split("?")
        self.answer(add(key, int(amount)))

    def answer(self, total: int) -> None:
        body = str(total).encode()
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Server(ThreadingHTTPServer):
    request_queue_size = 128


Server((ip, int(port)), Handler).serve_forever()
