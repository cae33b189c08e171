"""A client program that holds its store itself: `offers.py MISTAKE OPERATION...`."""

import json
import sys

mistake, *operations = sys.argv[1:]
store = {}


def execute(f, key=None, value=None, old=None, new=None, **_):
    if f == "init":
        return operations
    if f == "read":
        return store.get(key)
    if f == "cas" and store.get(key) != old and mistake != "cas":
        return False
    if f in ("write", "cas"):
        store[key] = value if f == "write" else new
    elif f == "remove":
        return store.pop(key, None) is not None
    elif f == "enqueue":
        store.setdefault(key, []).append(value)
    elif f == "dequeue":
        return store[key].pop(-1 if mistake == "queue" else 0) if store.get(key) else None
    return True


for line in sys.stdin:
    call = json.loads(line)
    print(json.dumps({"id": call["id"], "type": "ok", "value": execute(**call)}), flush=True)
