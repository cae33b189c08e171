#!/usr/bin/env python3
"""Decides whether the red run in the current folder shows a bug: `evidence.py BUG`."""

import json
import math
import re
import sys
from collections import Counter
from collections.abc import Callable, Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

Record = dict[str, Any]


def records(file: str) -> list[Record]:
    path = Path(file)
    lines = path.read_text().splitlines() if path.exists() else []
    return [json.loads(line) for line in lines]


def nodes() -> set[str]:
    return {folder.name for folder in Path("nodes").iterdir()}


def log(node: str) -> str:
    return Path("nodes", node, "stderr").read_text()


def timed_log(node: str) -> list[tuple[float, str]]:
    """The node's lines, each with its time on the clock of the history."""
    started = datetime.fromisoformat(records("history.jsonl")[0]["started"]).timestamp()
    lines = re.findall(r"^(\d+\.\d+) (.*)", log(node), re.MULTILINE)
    return [((float(time) - started) * 1e9, text) for time, text in lines]


def log_before(finding: Record, node: str) -> str:
    """What the node logged in the last five seconds before a finding."""
    end = finding["time"]
    return "\n".join(text for time, text in timed_log(node) if end - 5e9 <= time <= end)


def findings(*causes: str) -> list[Record]:
    """The violations whose cause contains one of these texts."""
    found = [it for it in records("findings.jsonl") if it["severity"] == "violation"]
    return [it for it in found if any(cause in it["cause"] for cause in causes)]


def cut_links(start: int, end: int) -> set[str]:
    """The links that were cut during all of this time."""
    return {
        link
        for it in records("injections.jsonl")
        if it["action"]["do"] == "cut" and it["verified"]
        if it["started_at"] <= start and end <= (it.get("ended_at") or end)
        for link in it["action"]["links"]
    }


def leaders(time: int) -> list[str]:
    """The nodes that said at this time that they lead, the latest term first."""
    said = [it for it in records("status.jsonl") if it["time"] <= time][-1]["nodes"]
    leading = [node for node in said if said[node].get("role") == "leader"]
    return sorted(leading, key=lambda node: -said[node]["term"])


def read_without_any_peer() -> bool:
    """A read of the counterexample was answered by a node that was cut off from every peer.

    A deposed leader that reaches a peer proves nothing, because another bug lets it count that
    peer's refusal as a confirmation.
    """
    history = records("history.jsonl")[1:]
    for shown in records("counterexample.jsonl")[1:]:
        own = [it for it in history if it.get("process") == shown["process"]]
        earlier: list[Record] = [{}, {}, *(it for it in own if it["time"] <= shown["time"])]
        call, answer = earlier[-2:]
        if (answer.get("type"), answer.get("f")) != ("ok", "read"):
            continue
        node, cut = answer["node"], cut_links(call["time"], answer["time"])
        if all({f"{node}>{peer}", f"{peer}>{node}"} & cut for peer in nodes() - {node}):
            return True
    return False


def same_conflict_for_ever() -> bool:
    """A node that stays behind keeps answering a conflict with the end of its own log."""
    refusal = r"refused the entries after \((\d+), (\d+)\) with the hint \((\d+), (\d+)\)"
    for finding in findings("no convergence", "no progress", "no recovery"):
        for node in finding["nodes"]:
            for numbers, times in Counter(re.findall(refusal, log_before(finding, node))).items():
                term, index, hinted_term, hinted_index = map(int, numbers)
                if times >= 30 and hinted_term != term and hinted_index >= index:
                    return True
    return False


def newer_log_refused() -> bool:
    """A node of a stalled majority refused, in many terms, a log that is newer but shorter."""
    refusal = r"refused a vote in term (\d+): .* is newer and shorter"
    return any(
        len(set(re.findall(refusal, log_before(finding, node)))) >= 3
        and not has_leader_within(finding)
        for finding in findings("no progress", "no recovery")
        for node in finding["nodes"]
    )


def logged_numbers(pattern: str) -> Iterator[tuple[float, tuple[int, ...]]]:
    """The time and the captured numbers of each matching line of any node."""
    for node in nodes():
        for time, text in timed_log(node):
            if found := re.search(pattern, text):
                yield time, tuple(map(int, found.groups()))


def forks() -> list[tuple[int, int, int]]:
    """Where nodes applied entries of two terms: the index, the earlier term and the later one."""
    applied = sorted(it for _, it in logged_numbers(r"applied the entries up to \((\d+), (\d+)\)"))
    ends = {it[0]: it[1] for it in applied}
    # A leader applies its first entry alone.
    starts = {it[0]: it[1] for it in reversed(applied)}
    return [
        (start, earlier, later)
        for earlier, end in ends.items()
        for later, start in starts.items()
        if earlier < later and start <= end
    ]


def committed_entry_deleted() -> bool:
    """A later term replaced an applied entry, which a node had deleted before that term's vote."""
    votes = sorted(logged_numbers(r"granted a vote in term (\d+)"), reverse=True)
    first_vote = {term: time for time, (term,) in votes}
    deletions = list(logged_numbers(r"deleting the entries from (\d+) to \((\d+), (\d+)\)"))
    return any(
        first <= index <= last and earlier <= term < later and time < first_vote.get(later, 0)
        for index, earlier, later in forks()
        for time, (first, term, last) in deletions
    )


def conflict_outlives_snapshot() -> bool:
    """A node installed a snapshot over an entry that conflicts with it, and one applied that."""
    installs = list(logged_numbers(r"snapshot at \((\d+), (\d+)\) over .* \((\d+), (\d+)\)"))
    return any(
        index <= covered <= last and earlier <= log_term < later <= snapshot_term
        for index, earlier, later in forks()
        for _, (snapshot_term, covered, log_term, last) in installs
    )


def has_leader_within(finding: Record) -> bool:
    return bool(set(leaders(finding["time"])) & set(finding["nodes"]))


def leader_without_quorum_blocks() -> bool:
    """A majority elected no leader, while a leader outside it still reached one of its nodes."""
    for finding in findings("no progress"):
        time, majority = finding["time"], finding["nodes"]
        if has_leader_within(finding) or any("panicked" in log(node) for node in majority):
            continue
        links = {f"{leader}>{node}" for leader in leaders(time) for node in majority}
        if links - cut_links(time, time):
            return True
    return False


def behind_a_purged_log() -> bool:
    """A follower stayed behind a leader whose log has no entry."""
    for finding in findings("no convergence"):
        if any("panicked" in log(node) for node in nodes()):
            continue
        for leader in leaders(finding["time"])[:1]:
            entries: set[int] = set()
            for line in Path("nodes", leader, "data/journal").read_text().splitlines():
                for change in json.loads(line):
                    entries |= set(change.get("Put", [])[:1])
                    start, end = change.get("Remove", (0, 0))
                    entries = {it for it in entries if not start <= it < end}
            if not entries:
                return True
    return False


def transfers(node: str) -> list[tuple[float, float]]:
    """From when to when the node was handing its leadership over."""
    lines = timed_log(node)
    ending = re.compile("vote is changing|ignore transfer Leader|startup begin")
    return [
        (start, next((time for time, later in lines[at:] if ending.search(later)), math.inf))
        for at, (start, text) in enumerate(lines)
        if "trigger_transfer_leader: to" in text
    ]


def reads_in_transfers() -> Iterator[tuple[Record, Record]]:
    """The calls and answers of the reads that a node served within one of its transfers."""
    spans = {node: transfers(node) for node in nodes()}
    calls: dict[int, Record] = {}
    for event in records("history.jsonl")[1:]:
        if event.get("type") == "invoke":
            calls[event["process"]] = event
        elif (event.get("type"), event.get("f")) == ("ok", "read"):
            call = calls[event["process"]]
            own = spans[event["node"]]
            if any(start < call["time"] <= event["time"] < end for start, end in own):
                yield call, event


def transfer_keeps_reading() -> bool:
    """Such a read is in the counterexample, or such reads went on until the end of a stall."""
    reads = list(reads_in_transfers())
    shown = {(it["process"], it["time"]) for it in records("counterexample.jsonl")[1:]}
    return any((answer["process"], answer["time"]) in shown for _, answer in reads) or any(
        finding["time"] - 2e9 <= call["time"] <= finding["time"]
        for finding in findings("no progress", "no recovery")
        for call, _ in reads
    )


def membership_outlives_snapshot() -> bool:
    """A node's membership is from an entry that an installed snapshot covers, and does not have."""
    kept = r"(n\d+) has /membership = .*? from T\d+-N\d+\.(\d+)"
    installed = r"Done install complete snapshot.*last_log:\S+\.(\d+),.*log_id:\S+\.(\d+),"
    return any(
        int(membership) < int(entry) <= int(last)
        for finding in findings("divergence: status")
        for node, entry in re.findall(kept, finding["text"])
        for last, membership in re.findall(installed, log(node))
    )


def committed_entries() -> set[tuple[int, ...]]:
    """Entries that a node of openraft 0.10 held to be committed: term, leader and index."""
    said = r"(?:committed: |BuildSnapshotDone.*?last_log: ?)T(\d+)-N(\d+)\.(\d+)"
    saved = r'"Set":\["committed","\{\D+(\d+)\D+(\d+)\D+(\d+)'
    return {entry for _, entry in logged_numbers(said)} | {
        tuple(map(int, entry))
        for journal in Path("nodes").glob("*/data/journal")
        for entry in re.findall(saved, journal.read_text())
    }


def committed_by_a_minority() -> bool:
    """Most nodes elected a leader whose log ended before a committed entry of an earlier one.

    So none of them had that entry. The miscount needs a quorum of at least three. A majority of
    all nodes rules out an election under a stale, smaller membership.
    """
    committed = committed_entries()
    tally = r"voting: \{<T(\d+)-N(\d+):.*last_log_id: ?T(\d+)-N(\d+)\.(\d+),? progress:(.*)"
    for node in nodes():
        for *numbers, votes in re.findall(tally, log(node)):
            leader, last = tuple(map(int, numbers[:2])), tuple(map(int, numbers[2:]))
            has_won = votes.count("true") > len(nodes()) // 2 >= 2
            if has_won and any(last < entry and entry[:2] < leader for entry in committed):
                return True
    return False


BUGS: dict[str, Callable[[], bool]] = {
    "async-raft-143": read_without_any_peer,
    "async-raft-6d53aa12": same_conflict_for_ever,
    "async-raft-a48a3282": newer_log_refused,
    "async-raft-9540c904": committed_entry_deleted,
    "openraft-1802": committed_by_a_minority,
    "openraft-21684bbd": conflict_outlives_snapshot,
    "openraft-2080": leader_without_quorum_blocks,
    "openraft-1828": behind_a_purged_log,
    "openraft-1747": transfer_keeps_reading,
    "openraft-1808": membership_outlives_snapshot,
}

if __name__ == "__main__":
    sys.exit(0 if BUGS[sys.argv[1]]() else 1)
