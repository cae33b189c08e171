"""Runs the transactions of the workloads `txn`, `rw-register`, `long-fork` and `bank` in SQL."""

import os

import pymysql

from testimony_client import Failed, Node, serve

NEW = {"append": "CONCAT(v, ',', VALUE(v))", "add": "v + VALUE(v)", "w": "VALUE(v)"}


class Sql:
    def __init__(self, node: Node) -> None:
        self.db = pymysql.connect(
            host=node.host, port=node.port, user="root", read_timeout=2, ssl_disabled=True
        )
        self.sql, self.has_lists = self.db.cursor(), node.workload == "txn"
        self.sql.execute("SET autocommit = 1, tx_isolation = %s", [node.isolation])

    def status(self) -> None:
        # A node of Galera accepts connections long before it has joined the others.
        self.sql.execute("SHOW STATUS WHERE Variable_name = 'wsrep_ready' AND @@wsrep_on")
        if self.sql.fetchone() == ("wsrep_ready", "OFF"):
            raise Failed("the node is not part of a primary component")

    def digest(self) -> str:
        self.sql.execute("SELECT COUNT(*), BIT_XOR(CRC32(CONCAT(k, '=', v))) FROM t.kv")
        return str(self.sql.fetchone())

    def step(self, verb: str, key: str, value: int) -> object:
        if verb == "delete":
            return self.sql.execute("DELETE FROM t.kv WHERE k = %s", [key])
        if verb != "r":
            upsert = f"INSERT t.kv VALUES (%s, %s) ON DUPLICATE KEY UPDATE v = {NEW[verb]}"
            return self.sql.execute(upsert, [key, value])
        self.sql.execute("SELECT v FROM t.kv WHERE k = %s", [key])
        row = self.sql.fetchone()
        return row and (row[0].split(",") if self.has_lists else row[0])

    def txn(self, steps: list[tuple[str, str, int]]) -> list[object]:
        if len(steps) == 1 or os.getenv("MISTAKE") == "1":  # The mistake: every statement commits.
            return [self.step(*step) for step in steps]
        try:
            self.db.begin()
            results = [self.step(*step) for step in steps]
        except pymysql.Error as error:
            self.db.rollback()
            raise Failed(error) from error
        self.db.commit()  # Any error here leaves the outcome unknown.
        return results


serve(Sql)
