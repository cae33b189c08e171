"""The standard library's HTTP server and client, as drive.py describes them."""

import http.server
import sys
import urllib.error
import urllib.request
from pathlib import Path


class Capitals(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        answer = self.rfile.read(int(self.headers["Content-Length"])).upper()
        self.send_response(200)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, format: str, *args: object) -> None:
        pass


if sys.argv[1] == "serve":
    # Like `python3 -m http.server`, this asks the resolver for the wildcard address.
    http.server.test(Capitals, protocol="HTTP/1.1", port=int(sys.argv[2]))  # type: ignore[attr-defined]
for url in sys.argv[2:]:
    for _ in range(2):
        try:
            text = urllib.request.urlopen(url, Path("body").read_bytes(), 60).read().decode()
            print(len(text), text[:8])
        except urllib.error.URLError:
            print("refused")
