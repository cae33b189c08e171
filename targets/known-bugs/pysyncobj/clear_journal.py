"""Shows that PySyncObj clears its journal after a kill: docs/pysyncobj-journal-cleared.md.

    python3 clear_journal.py [--late-kill]

It exits with 1 if it has shown the bug. With --late-kill the node ends its compaction before it
dies, and the bug does not show.
"""

import sys
import tempfile

from in_memory import Cluster
from pysyncobj import FAIL_REASON


def main(cluster: Cluster) -> bool:
    cluster.add("a", 0)
    cluster.run("abc")
    reasons = cluster.add("a", 1)
    # `b` acknowledges the entry, and does not learn that it is committed.
    cluster.run("ab", rounds=2)
    cluster.nodes["b"].forceLogCompaction()
    cluster.nodes["b"].doTick()  # It writes the dump.
    if "--late-kill" in sys.argv:
        cluster.nodes["b"].doTick()
    cluster.start("b")
    cluster.nodes["b"].doTick()
    cluster.elect("bc")
    cluster.add("b", 2)
    cluster.run("bc")
    succeeded = reasons == [FAIL_REASON.SUCCESS]
    print(f"add(1) succeeded: {succeeded}. The nodes have {cluster.numbers()}")
    return succeeded and cluster.numbers()["b"] == [0, 2]


with tempfile.TemporaryDirectory() as folder:
    has_bug = main(Cluster(folder))
sys.exit(has_bug)
