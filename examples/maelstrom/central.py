#!/usr/bin/env python3
"""Streams, locks and transactions that the first node decides; the others ask it. Right.

With --impatient a node that hears nothing from the first one decides by itself, which is wrong.
With --ignore-renewals a lease ends on time although its renewal was acknowledged.
"""

import argparse
import math
import threading
import time
from collections import defaultdict
from typing import Any

from maelstrom import PRECONDITION_FAILED, Node

Message = dict[str, Any]

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--permits", type=int, default=1)
parser.add_argument("--reentrant", action="store_true")
parser.add_argument("--lease", type=float, default=math.inf, metavar="SECONDS")
parser.add_argument("--impatient", action="store_true")
parser.add_argument("--ignore-renewals", action="store_true")
options = parser.parse_args()

node = Node()
streams: dict[str, list[int]] = defaultdict(list)
committed: dict[str, int] = {}
# What transactions read and write: lists or registers.
store: dict[int, Any] = {}
# For each lock: the owner of each hold, and when the hold expires.
locks: dict[int, list[tuple[str, float]]] = defaultdict(list)
# Requests of clients that were passed on, by the number they were passed on with.
waiting: dict[int, Message] = {}
deciding = threading.Lock()


def on_stream(body: Message) -> Message:
    if body["type"] == "send":
        streams[body["key"]].append(body["msg"])
        return {"offset": len(streams[body["key"]]) - 1}
    if body["type"] == "poll":
        starts = body["offsets"].items()
        return {"msgs": {key: list(enumerate(streams[key]))[at : at + 50] for key, at in starts}}
    if body["type"] == "commit_offsets":
        for key, offset in body["offsets"].items():
            committed[key] = max(offset, committed.get(key, 0))
        return {}
    return {"offsets": {key: committed[key] for key in body["keys"] if key in committed}}


def on_lock(body: Message) -> bool:
    """Whether the request succeeds."""
    now, owner, holds = time.monotonic(), body["owner"], locks[body["key"]]
    holds[:] = [hold for hold in holds if hold[1] > now]
    own = [hold for hold in holds if hold[0] == owner]
    if body["type"] == "acquire":
        is_free = len(holds) < options.permits or (options.reentrant and bool(own))
        if is_free:
            holds.append((owner, now + options.lease))
        return is_free
    if body["type"] == "release":
        if own:
            holds.remove(own[0])
        return True
    if own and not options.ignore_renewals:
        holds[holds.index(own[0])] = (owner, now + options.lease)
    return bool(own)


def on_step(f: str, key: int, value: Any) -> list[Any]:
    if f != "r":
        store[key] = store.get(key, []) + [value] if f == "append" else value
    return [f, key, store.get(key) if f == "r" else value]


def decide(body: Message) -> Message:
    with deciding:
        if body["type"] == "txn":
            return {"type": "txn_ok", "txn": [on_step(*step) for step in body["txn"]]}
        if "owner" not in body:
            return dict(on_stream(body), type=body["type"] + "_ok")
        if on_lock(body):
            return {"type": body["type"] + "_ok"}
        return {"type": "error", "code": PRECONDITION_FAILED, "text": "it is not yours"}


def ask(request: Message) -> None:
    if node.id == node.everyone[0]:
        node.reply(request, decide(request["body"]))
        return
    number = node.send(node.everyone[0], {"type": "forward", "request": request["body"]})
    waiting[number] = request
    if options.impatient:
        threading.Timer(0.2, give_up, [number]).start()


def give_up(number: int) -> None:
    if request := waiting.pop(number, None):
        node.reply(request, decide(request["body"]))


def forward(request: Message) -> None:
    node.reply(request, {"type": "forwarded", "answer": decide(request["body"]["request"])})


def forwarded(message: Message) -> None:
    if request := waiting.pop(message["body"]["in_reply_to"], None):
        node.reply(request, message["body"]["answer"])


for kind in ("send", "poll", "commit_offsets", "list_committed_offsets"):
    node.on(kind, ask)
for kind in ("acquire", "release", "renew", "txn"):
    node.on(kind, ask)
node.on("forward", forward)
node.on("forwarded", forwarded)
node.run()
