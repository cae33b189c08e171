"""Three nodes of PySyncObj, of which only the network and the clock are replaced."""

from __future__ import annotations

import random
from collections import deque
from typing import Any

from pysyncobj import SyncObj, SyncObjConf, replicated, syncobj
from pysyncobj.node import Node
from pysyncobj.transport import Transport

NAMES = "abc"


class Wire(Transport):
    def __init__(self, me: Node, mail: deque[tuple[Node, str, Any]]) -> None:
        super().__init__(None, me, [])
        self.me = me
        self.mail = mail

    def send(self, node: Node, message: Any) -> None:
        self.mail.append((self.me, node.id, message))


class Numbers(SyncObj):
    """A replicated list."""

    def __init__(self, wire: Wire, folder: str) -> None:
        journal = f"{folder}/{wire.me.id}"
        conf = SyncObjConf(
            autoTick=False, useFork=False, journalFile=journal, fullDumpFile=f"{journal}.dump"
        )
        others = [Node(name) for name in NAMES if name != wire.me.id]
        super().__init__(wire.me, others, conf, nodeClass=Node, transport=wire)
        for other in others:
            wire._onNodeConnected(other)
        self.numbers: list[int] = []

    @replicated
    def add(self, number: int) -> None:
        self.numbers.append(number)


class Cluster:
    """The nodes `a`, `b` and `c`, of which `a` leads at first."""

    def __init__(self, folder: str) -> None:
        random.seed(1)  # The nodes draw their election timeouts.
        self.folder = folder
        self.now = 0.0
        syncobj.monotonicTime = lambda: self.now
        self.mail: deque[tuple[Node, str, Any]] = deque()
        self.wires: dict[str, Wire] = {}
        self.nodes: dict[str, Numbers] = {}
        for name in NAMES:
            self.start(name)
        self.elect(NAMES)

    def start(self, name: str) -> None:
        """Starts a node from its files. If it was running, that is as good as a kill."""
        self.wires[name] = Wire(Node(name), self.mail)
        self.nodes[name] = Numbers(self.wires[name], self.folder)

    def run(self, names: str, rounds: int = 5) -> None:
        """The first of these nodes ticks. They exchange messages, and a tick follows each."""
        for _ in range(rounds):
            self.now += 0.2
            self.nodes[names[0]].doTick()
            while self.mail:
                sender, receiver, message = self.mail.popleft()
                if sender.id in names and receiver in names:
                    self.wires[receiver]._onMessageReceived(sender, message)
                    self.nodes[receiver].doTick()

    def elect(self, names: str) -> None:
        """These nodes elect the first of them."""
        self.now += 2
        self.run(names)

    def add(self, name: str, number: int) -> list[int]:
        """Calls a node. The result gets the call's `FAIL_REASON` when the call ends."""
        reasons: list[int] = []
        self.nodes[name].add(number, callback=lambda _, reason: reasons.append(reason))
        return reasons

    def numbers(self) -> dict[str, list[int]]:
        return {name: node.numbers for name, node in self.nodes.items()}
