#!/usr/bin/env python3
"""A store with revisions and watches, which the first node keeps for all. Right.

With --short-answers an answer ends after three events, even within a revision, which is wrong.
"""

import sys
from typing import Any

from maelstrom import Node

Message = dict[str, Any]

node = Node()
values: dict[str, int | None] = {}
events: list[tuple[int, str, int | None]] = []
# Requests of clients that were passed on, by the number they were passed on with.
waiting: dict[int, Message] = {}


def decide(body: Message) -> Message:
    if body["type"] == "watch":
        found = [it for it in events if it[0] >= body["from"] and it[1].startswith(body["prefix"])]
        return {"type": "watch_ok", "events": found[:3] if "--short-answers" in sys.argv else found}
    changes = {key: new for key, new in body["changes"].items() if values.get(key) != new}
    revision = events[-1][0] + 1 if events else 1
    values.update(changes)
    events.extend((revision, key, new) for key, new in changes.items())
    return {"type": "batch_ok", "revision": revision if changes else None}


def ask(request: Message) -> None:
    if node.id == node.everyone[0]:
        node.reply(request, decide(request["body"]))
    else:
        number = node.send(node.everyone[0], {"type": "forward", "request": request["body"]})
        waiting[number] = request


def forward(request: Message) -> None:
    node.reply(request, {"type": "forwarded", "answer": decide(request["body"]["request"])})


def forwarded(message: Message) -> None:
    if request := waiting.pop(message["body"]["in_reply_to"], None):
        node.reply(request, message["body"]["answer"])


node.on("batch", ask)
node.on("watch", ask)
node.on("forward", forward)
node.on("forwarded", forwarded)
node.run()
