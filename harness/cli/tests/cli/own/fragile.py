"""Registers in a folder that all nodes share. Each node also keeps one byte of its own.

If that byte is damaged or gone, a careful node exits, and a careless one finds no key any more.
"""

import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

NODE, PORT, DATA, MODE = sys.argv[1:]
own, installed = Path(DATA, "own"), Path(f"{NODE}.installed")
if not installed.exists():
    own.write_bytes(b"+")
    installed.touch()
is_intact = own.exists() and own.read_bytes() == b"+"
if not is_intact and MODE == "careful":
    sys.exit("the data are damaged")


class Handler(BaseHTTPRequestHandler):
    def answer(self, status: int, body: bytes = b"") -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        register = Path(f"key-{self.path[1:]}")
        if is_intact and register.exists():
            self.answer(200, register.read_bytes())
        else:
            self.answer(404)

    def do_PUT(self) -> None:
        key, value = self.path[1:].split("?")
        Path(NODE).write_text(value)
        os.replace(NODE, f"key-{key}")
        self.answer(200)


HTTPServer(("127.0.0.1", int(PORT)), Handler).serve_forever()
