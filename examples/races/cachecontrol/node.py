"""Registers in CacheControl's FileCache. MISTAKE=1 loads the release that has the race."""

import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

sys.path.insert(0, "buggy" if os.getenv("MISTAKE") == "1" else "fixed")

from cachecontrol.caches.file_cache import FileCache

ip, port, data = sys.argv[1:]
cache = FileCache(data)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        value = cache.get(self.path)
        self.answer(404 if value is None else 200, value or b"")

    def do_PUT(self) -> None:
        key, value = self.path.split("?")
        cache.set(key, value.encode())
        self.answer(200, b"")

    def answer(self, status: int, body: bytes) -> None:
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Server(ThreadingHTTPServer):
    request_queue_size = 128


Server((ip, int(port)), Handler).serve_forever()
