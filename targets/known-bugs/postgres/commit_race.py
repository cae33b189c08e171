"""Shows a write skew of PostgreSQL at serializable: docs/postgres-commit-race.md.

    python3 commit_race.py [--no-stop]

It needs root and gdb, and PostgreSQL's programs in the PATH. It exits with 1 if it has shown the
bug. With --no-stop the commit of B is not held up, and C gets a serialization failure.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from subprocess import DEVNULL, PIPE, STDOUT


class Talk:
    """A program that takes commands, and can print a line on request."""

    def __init__(self, command: list[str], echo: str, cleanup: ExitStack) -> None:
        process = subprocess.Popen(command, stdin=PIPE, stdout=PIPE, stderr=STDOUT, text=True)
        cleanup.enter_context(process)
        assert process.stdin and process.stdout
        self.input, self.output, self.echo = process.stdin, process.stdout, echo

    def send(self, command: str) -> None:
        print(command, self.echo, sep="\n", file=self.input, flush=True)

    def answer(self) -> str:
        lines = []
        for line in self.output:
            if line.endswith("done\n"):
                break
            lines.append(line)
        return "".join(lines).strip()

    def ask(self, command: str) -> str:
        self.send(command)
        return self.answer()


def main(cleanup: ExitStack) -> bool:
    top = cleanup.enter_context(tempfile.TemporaryDirectory())
    shutil.chown(top, "nobody")

    def as_nobody(*command: str) -> None:
        subprocess.run(command, user="nobody", cwd=top, stdout=DEVNULL, check=True)

    as_nobody("initdb", "--no-sync", "--auth=trust", "--username=test", "data")
    as_nobody("pg_ctl", "-D", "data", "-o", f"-h '' -k {top}", "start")
    cleanup.callback(as_nobody, "pg_ctl", "-D", "data", "-m", "immediate", "stop")
    psql = ["psql", "-XAtq", "-h", top, "-U", "test", "postgres"]
    a, b, c = (Talk(psql, r"\echo done", cleanup) for _ in range(3))
    begin = "BEGIN ISOLATION LEVEL SERIALIZABLE;"

    a.ask("CREATE TABLE x (v int); CREATE TABLE y (v int);")
    a_counts = a.ask(f"{begin} SELECT count(*) FROM x; INSERT INTO y VALUES (1);")
    backend = b.ask(f"{begin} INSERT INTO x VALUES (1); SELECT pg_backend_pid();")
    gdb = Talk(["gdb", "-q", "-nx", "-p", backend], r"echo done\n", cleanup)
    gdb.ask("break ReleasePredicateLocks")
    b.send("COMMIT;")
    if "Breakpoint 1," not in gdb.ask("continue"):
        sys.exit("gdb has not stopped the commit of B")
    if "--no-stop" in sys.argv:
        gdb.ask("detach")
        b.answer()
    c_counts_x = c.ask(f"{begin} SELECT count(*) FROM x;")
    errors = a.ask("COMMIT;")
    if "--no-stop" not in sys.argv:
        gdb.ask("detach")
        errors += b.answer()
    c_counts_y = c.ask("SELECT count(*) FROM y; COMMIT;")
    print(f"A counts {a_counts} in x. C counts {c_counts_x} in x, and in y: {c_counts_y} {errors}")
    return (a_counts, c_counts_x, c_counts_y, errors) == ("0", "1", "0", "")


with ExitStack() as stack:
    has_bug = main(stack)
sys.exit(has_bug)
