"""Shows that PySyncObj commits stale entries: docs/pysyncobj-snapshot-commit.md.

    python3 commit_stale.py [--no-compaction]

It exits with 1 if it has shown the bug. With --no-compaction the old leader needs no snapshot, and
the bug does not show.
"""

import sys
import tempfile

from in_memory import Cluster
from pysyncobj import FAIL_REASON


def main(cluster: Cluster) -> bool:
    reasons = cluster.add("a", 1)
    cluster.run("a")  # Only the leader has the entry.
    cluster.elect("bc")
    for number in 2, 3, 4:
        cluster.add("b", number)
    cluster.run("bc")
    if "--no-compaction" not in sys.argv:
        cluster.nodes["b"].forceLogCompaction()
    cluster.run("bc")
    cluster.run("bac")  # The cut ends, and `a` needs the snapshot.
    succeeded = reasons == [FAIL_REASON.SUCCESS]
    print(f"add(1) succeeded: {succeeded}. The nodes have {cluster.numbers()}")
    return succeeded and 1 not in cluster.numbers()["b"]


with tempfile.TemporaryDirectory() as folder:
    has_bug = main(Cluster(folder))
sys.exit(has_bug)
