#!/usr/bin/env python3
"""Verifies an order of transactions, without any of Testimony's code.

Usage: transactions.py history.jsonl witness.jsonl

It executes the order on the first values of the header and compares every answer. That proves every
form of serializability, snapshot isolation and read committed. Exits with 1 if the order is wrong,
and with 2 for another level or for an excerpt.
"""

import json
import re
import sys
from pathlib import Path
from typing import Any

Json = dict[str, Any]
NEVER = float("inf")
PROVABLE = "strict-.*|(strong-(session-)?)?(serializable|snapshot-isolation|read-committed)"


def text(value: object) -> str:
    return json.dumps(value, sort_keys=True)


def paired(events: list[Json], clock_error: int) -> dict[int, Json]:
    """Transactions by the index of their call. Events with equal times are concurrent."""
    calls: dict[int, Json] = {}
    last: dict[int, Json] = {}
    is_timed = all("time" in event for event in events)
    for place, event in enumerate(events):
        process, now = event["process"], event["time"] if is_timed else place
        if not isinstance(process, int):
            continue
        if event["type"] == "invoke":
            before = last.get(process)
            after = before["after"] if before and before["type"] != "ok" else before
            last[process] = event | {"called": now, "returned": NEVER, "after": after, "stage": 0}
            calls[event.get("index", place)] = last[process]
        elif event["type"] != "info":
            last[process] |= {"type": event["type"], "returned": now + 2 * clock_error}
            if event["f"] in ("txn", "read", "get"):
                last[process]["value"] = event.get("value")
    return calls


def matches(predicate: object, value: object) -> bool:
    if predicate is None or value is None:
        return False
    if not isinstance(predicate, list):
        return True
    if len(predicate) == 2:
        return bool(value == predicate[1])
    return isinstance(value, int) and bool(value % predicate[1] == predicate[2])


def rows(told: Any) -> list[Any]:
    """Pairs of a key and a value. In a map, "7" is the key 7."""
    if not isinstance(told, dict):
        return list(told or [])
    return [[int(k) if re.fullmatch("-?[0-9]+", k) else k, v] for k, v in told.items()]


def execute(txn: Json, database: Json, past: Any, initial: object) -> tuple[Json, set[str]]:
    """The new values of a transaction, and the keys that it used. It may read the `past` too."""
    writes: Json = {}
    keys: set[str] = set()
    own: Json = {}
    is_txn = txn["f"] == "txn"
    place = txn.get("key") if is_txn else None

    def placed(name: object) -> str:
        return text(name if place is None else [place, name])

    steps = txn["value"] if is_txn else [[txn["f"], txn["key"], txn.get("value")]]
    for word, name, *rest in steps:
        verb, key, value = str(word).lstrip(":"), placed(name), rest[0] if rest else None
        if verb in ("append", "w", "write", "set", "put", "insert", "delete", "remove"):
            if verb == "append":
                start = initial if isinstance(initial, list) else []
                value = [*(writes.get(key) or database.get(key) or start), value]
            writes[key] = None if verb in ("delete", "remove") else value
            own.setdefault(key, []).append(writes[key])
        elif txn["type"] == "ok":
            now, answers = database | writes, {key: value}
            if verb == "rp":
                near = (k for k in now if place is None or json.loads(k)[:1] == [place])
                answers = {k: None for k in near if matches(name, now[k])}
                answers |= {placed(k): v for k, v in rows(value)}
            for row, answer in answers.items():
                states = [now.get(row)]
                if past is not None:
                    states += past.get(row, [None]) + own.get(row, [])
                is_absent = answer in (None, [], initial)
                is_left_out = verb == "rp" and answer is None
                fits = (
                    it == answer
                    or (it is None and is_absent)
                    or (is_left_out and not matches(name, it))
                    for it in states
                )
                require(any(fits), txn, f"would read {text(states[0])} from {row}")
            keys.update(answers)
    return writes, keys.union(writes)


def require(condition: bool, txn: Json, problem: str) -> None:
    if not condition:
        sys.exit(f"refused: {text(txn.get('value'))} of process {txn['process']} {problem}")


def verify(calls: dict[int, Json], level: str, order: list[int], header: Json) -> None:
    has_sessions = level.startswith("strong-") or level == "strict-serializable"
    database = {text(key): value for key, value in rows(header.get("initial-by-key"))}
    past = {k: [v] for k, v in database.items()} if level.endswith("read-committed") else None
    locked: set[str] = set()
    latest_call: dict[str, int] = {}
    latest_own: dict[str, int] = {}
    places = {index: place for place, index in enumerate(calls)}
    for index in order:
        txn = calls[index]
        require(txn["type"] != "fail" and txn["stage"] < 2, txn, "failed, or commits twice")
        if txn["stage"] == 0:
            is_early = has_sessions and txn["after"] and txn["after"]["stage"] < 2
            require(not is_early, txn, "overtakes its session")
            txn["writes"], txn["clocks"] = execute(txn, database, past, header.get("initial"))
            require(locked.isdisjoint(txn["writes"]), txn, "overlaps another writer")
            locked.update(txn["writes"])
            if level != "strict-per-key":
                txn["clocks"] = {""} if has_sessions and "session" not in level else set()
            for own in (text([txn["process"], k]) for k in txn["clocks"]):
                latest_own[own] = max(latest_own.get(own, 0), places[index])
                is_overtaken = txn["type"] == "ok" and latest_own[own] > places[index]
                require(not is_overtaken, txn, "is overtaken by its session")
            latest_call |= {k: max(latest_call.get(k, 0), txn["called"]) for k in txn["clocks"]}
        txn["stage"] += 1 if "snapshot" in level else 2
        if txn["stage"] == 2:
            is_late = any(latest_call[k] > txn["returned"] for k in txn["clocks"])
            require(not is_late, txn, "returned before an earlier one was called")
            database |= txn["writes"]
            if past is not None:
                for key, value in txn["writes"].items():
                    past.setdefault(key, [None]).append(value)
            locked.difference_update(txn["writes"])
    for txn in calls.values():
        require(txn["type"] != "ok" or txn["stage"] == 2, txn, "never commits")


def main() -> int:
    if len(sys.argv) != 3:
        print(__doc__, file=sys.stderr)
        return 2
    history, evidence = (Path(name).read_text("utf-8-sig") for name in sys.argv[1:])
    header, *events = (json.loads(line) for line in history.split("\n") if line.strip())
    witness = json.loads(evidence)
    if not re.fullmatch(PROVABLE, witness["level"]):
        print(f"executing an order cannot prove {witness['level']}", file=sys.stderr)
        return 2
    calls = paired(events, header.get("clock-error", 0))
    if header.get("excerpt"):
        print("an excerpt lacks transactions of the order", file=sys.stderr)
        return 2
    verify(calls, witness["level"], witness["order"], header)
    print(f"verified: {witness['level']}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
