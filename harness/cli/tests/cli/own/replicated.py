"""The example server, with copies on the followers that no client reads.

GET /digest/ and GET /local/KEY show a node's copy. With WRONG=1, that of n2 silently differs.
"""

import json
import os
import sys

import server

save, serve, start = server.Store.save, server.Handler.serve, server.Node.__init__
IS_WRONG = os.environ.get("WRONG") == "1" and "--node=n2" in sys.argv


def start_with_copies(node, options):
    start(node, options)
    node.store.applied = 0
    node.store.copies = server.Copies(node.peers if node.role == "leader" else {})


def save_and_tell(store, key, value):
    save(store, key, -1 if IS_WRONG else value)
    store.applied += 1
    store.copies.tell(key, value)


def serve_the_copy(handler):
    store, (_, kind, *key) = handler.server.node.store, handler.path.split("/", 2)
    if kind not in ("digest", "local"):
        return serve(handler)
    with store.lock:
        whole = {"keys": store.values, "applied": store.applied}
        body = json.dumps(whole if kind == "digest" else store.values.get(key[0]))
    return handler.answer(200, body.encode())


server.LAG = 0
server.Node.__init__ = start_with_copies
server.Store.save = save_and_tell
server.Handler.do_GET = serve_the_copy
server.main()
