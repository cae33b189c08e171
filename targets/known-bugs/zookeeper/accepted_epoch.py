"""Shows that one failed write keeps ZooKeeper from starting: docs/zookeeper-accepted-epoch.md.

    python3 accepted_epoch.py CLASSPATH [--control]

CLASSPATH names the jars of ZooKeeper and of a logger that prints to the console, such as 'lib/*'
after `install`. It needs root to mount a small tmpfs. It exits with 1 if it has shown the bug.
With `--control` the disk is never full.
"""

import signal
import socket
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from threading import Thread

# A try misses the bug if another node wins the election, or if the leader's own thread writes.
TRIES = 3
ADDRESS = "127.0.0.1"
JAVA = ["java", "-Xmx64m", "-XX:-UsePerfData", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
MAIN = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
LOOKING = "New election"
LEADING = "leading - broadcast"
FOLLOWING = "following - broadcast"
REFUSAL = "is less than the current epoch"


class Node:
    """A running server. Its log is kept in memory."""

    def __init__(self, config: Path, cleanup: ExitStack) -> None:
        command = [*JAVA, "-cp", sys.argv[1], MAIN, str(config)]
        self.process = subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )
        cleanup.callback(self.kill)
        self.log: list[str] = []
        Thread(target=self.log.extend, args=[self.process.stdout], daemon=True).start()

    def wait_for(self, *texts: str) -> str:
        """Returns the first line of the log that contains one of the texts."""
        for _ in range(600):
            for line in self.log:
                if any(text in line for text in texts):
                    return line.strip()
            time.sleep(0.05)
        print(*self.log[-20:], f"the server has logged none of {texts}", sep="", file=sys.stderr)
        sys.exit(2)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


def configure(top: Path, cleanup: ExitStack) -> list[Path]:
    """Writes the configurations of three nodes, with free ports and a small disk for n3."""
    with ExitStack() as held:
        listeners = [held.enter_context(socket.create_server((ADDRESS, 0))) for _ in range(9)]
        ports = [listener.getsockname()[1] for listener in listeners]
    shared = "tickTime=500\ninitLimit=10\nsyncLimit=10\nadmin.enableServer=false\n"
    for node in (1, 2, 3):
        shared += f"server.{node}={ADDRESS}:{ports.pop()}:{ports.pop()};{ADDRESS}:{ports.pop()}\n"
    for node in (1, 2, 3):
        data = top / f"n{node}"
        data.mkdir()
        if node == 3:
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1M", "tmpfs", data], check=True)
            cleanup.callback(subprocess.check_call, ["umount", str(data)])
        (data / "myid").write_text(str(node))
        data.with_suffix(".cfg").write_text(f"{shared}dataDir={data}\n")
    return sorted(top.glob("*.cfg"))


def shows_bug(cleanup: ExitStack) -> bool:
    top = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
    configs = configure(top, cleanup)
    # Each node is paused once it is up, so that all take part in one election, which n3 wins.
    nodes = []
    for config in configs:
        nodes.append(Node(config, cleanup))
        nodes[-1].wait_for(LOOKING)
        nodes[-1].process.send_signal(signal.SIGSTOP)

    n3 = nodes[-1]
    filler = top / "n3/filler"
    if "--control" not in sys.argv:
        with suppress(OSError):
            filler.write_bytes(bytes(2**20))
    for node in reversed(nodes):
        node.process.send_signal(signal.SIGCONT)
    if "setAcceptedEpoch" in n3.wait_for("setAcceptedEpoch", LEADING, FOLLOWING):
        print("n3 has failed to write acceptedEpoch")
    filler.unlink(missing_ok=True)

    print("n3", "leads" if LEADING in n3.wait_for(LEADING, FOLLOWING) else "follows")
    n3.kill()
    for name in ("acceptedEpoch", "currentEpoch"):
        print(f"{name}:", (top / "n3/version-2" / name).read_text())

    n3 = Node(configs[-1], cleanup)
    line = n3.wait_for(REFUSAL, LOOKING)
    if REFUSAL not in line:
        print("n3 has started again")
        return False
    print(f"n3 has ended with {n3.process.wait(timeout=30)}: {line}")
    return True


def main() -> int:
    for _ in range(1 if "--control" in sys.argv else TRIES):
        with ExitStack() as cleanup:
            if shows_bug(cleanup):
                return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
