"""A queue that loses nothing, and tells of its first delivery only after the call's timeout."""

import json
import sys
import threading

elements: list[object] = []
lateness = [0.8]


def answer(call: dict[str, object], value: object) -> None:
    sys.stdout.write(json.dumps({"id": call["id"], "type": "ok", "value": value}) + "\n")
    sys.stdout.flush()


for line in sys.stdin:
    request = json.loads(line)
    if request["f"] == "init":
        answer(request, ["enqueue", "dequeue"])
    elif request["f"] == "enqueue":
        elements.append(request["value"])
        answer(request, None)
    elif elements and lateness:
        threading.Timer(lateness.pop(), answer, [request, elements.pop(0)]).start()
    else:
        answer(request, elements.pop(0) if elements else None)
