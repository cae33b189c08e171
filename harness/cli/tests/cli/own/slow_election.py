"""A store that acknowledges writes before it replicates them, and elects only after a long silence.

The leader sends its whole state to the others as a heartbeat. A leader that is cut off goes on
taking writes, and loses them only if another node takes over before the cut is healed.
"""

import http.client
import json
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

ELECTION_TIMEOUT = 5
name, clients, listen, peers = sys.argv[1:]
peers = dict(peer.split("=") for peer in peers.split(","))
lock = threading.Lock()
state = {"term": 1, "leader": "n1", "values": {}}
heard = time.monotonic()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length") or 0)) or "{}")
        with lock:
            status, answer = self.perform(body)
        text = json.dumps(answer).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_PUT = serve

    def perform(self, body):
        global heard
        leads = state["leader"] == name
        if self.path == "/status":
            return 200, {"role": "leader" if leads else "follower"}
        if self.path == "/heartbeat":
            if (body["term"], body["leader"]) >= (state["term"], state["leader"]):
                state.update(body)
                heard = time.monotonic()
            return 200, {}
        if not leads:
            return 503, {}
        if self.command == "PUT":
            state["values"][self.path] = body["value"]
        return 200, {"value": state["values"].get(self.path)}

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, *_):
        pass  # Cuts break connections.


def send_heartbeats(address):
    while True:
        time.sleep(0.2)
        with lock:
            body = json.dumps(state) if state["leader"] == name else None
        connection = http.client.HTTPConnection(address, timeout=1)
        try:
            if body:
                connection.request("PUT", "/heartbeat", body)
                connection.getresponse().read()
        except (OSError, http.client.HTTPException):
            pass
        connection.close()


for address in (clients, listen):
    host, port = address.rsplit(":", 1)
    threading.Thread(target=Server((host, int(port)), Handler).serve_forever).start()
for address in peers.values():
    threading.Thread(target=send_heartbeats, args=(address,)).start()
while True:
    time.sleep(0.1)
    with lock:
        # The nodes take over one second apart.
        if state["leader"] != name and time.monotonic() - heard > ELECTION_TIMEOUT + int(name[1:]):
            state.update(term=state["term"] + 1, leader=name)
