"""Keeps each list of the workloads `log` and `txn` in one document of a MongoDB replica set."""

from __future__ import annotations

import os

from pymongo import MongoClient, WriteConcern
from pymongo.client_session import ClientSession
from pymongo.errors import PyMongoError
from pymongo.read_concern import ReadConcern

from testimony_client import Elsewhere, Failed, Node, serve

# The mistake: the primary acknowledges a write that no other node has.
WRITES = WriteConcern(w=1 if os.getenv("MISTAKE") == "1" else "majority")


class Mongo:
    def __init__(self, node: Node) -> None:
        self.connect(node)

    def connect(self, node: Node) -> None:
        self.node = node
        # The driver must not look for the primary or repeat a write: Testimony picks the node.
        self.server: MongoClient[dict[str, list[int]]] = MongoClient(
            node.host,
            node.port,
            directConnection=True,
            retryWrites=False,
            timeoutMS=node.timeout * 1000,
        )
        self.lists = self.server.test.get_collection(
            "lists", write_concern=WRITES, read_concern=ReadConcern("linearizable")
        )

    def close(self) -> None:
        self.server.close()

    def status(self) -> bool:
        hello = self.server.admin.command("hello")
        if not (hello["isWritablePrimary"] or hello.get("secondary")):
            # A connection to a member that is still starting would never get sessions.
            self.close()
            self.connect(self.node)
            raise Elsewhere("neither primary nor secondary")
        return bool(hello["isWritablePrimary"])

    def require_primary(self) -> None:
        """The error "not primary" may also follow a write, so only asking first is certain."""
        try:
            if not self.status():
                raise Elsewhere("not the primary")
        except PyMongoError as error:
            raise Elsewhere(error) from error

    def step(self, verb: str, key: str, value: int, session: ClientSession | None = None) -> object:
        if verb == "r":
            found = self.lists.find_one({"_id": key}, session=session)
            return found["values"] if found else []
        push = {"$push": {"values": value}}
        self.lists.update_one({"_id": key}, push, upsert=True, session=session)
        return None

    def read(self, key: str) -> object:
        self.require_primary()
        return self.step("r", key, 0)

    def append(self, key: str, value: int) -> None:
        self.require_primary()
        self.step("append", key, value)

    def txn(self, steps: list[tuple[str, str, int]]) -> list[object]:
        self.require_primary()
        with self.server.start_session(causal_consistency=False) as session:
            session.start_transaction(ReadConcern("snapshot"), WRITES)
            try:
                results = [self.step(*step, session) for step in steps]
            except PyMongoError as error:
                raise Failed(error) from error
            session.commit_transaction()  # Any error here leaves the outcome unknown.
            return results


serve(Mongo)
