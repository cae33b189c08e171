"""Shows that libraft crashes five seconds after a failed append: docs/libraft-failed-append.md.

    python3 failed_append.py SERVER

SERVER is node.c, built as `install` does. Exits with 1 if the server has crashed. With `--control`
no write fails.
"""

import os
import resource
import signal
import socket
import subprocess
import sys
import tempfile
import time

PORT = 18_470
ADDRESS = "127.0.0.1"


def limit_file_size(process: int, size: int) -> None:
    resource.prlimit(process, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))


def main() -> int:
    # The server inherits this, so a write beyond the limit fails and does not kill it.
    signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
    settings = {"SNAPSHOT_EVERY": "1024", "ENTRIES_KEPT": "128", "PRE_VOTE": "0"}
    with tempfile.TemporaryDirectory() as data:
        command = [sys.argv[1], "1", ADDRESS, str(PORT), data, f"{ADDRESS}:{PORT + 1}"]
        server = subprocess.Popen(command, env=os.environ | settings, restore_signals=False)
        try:
            time.sleep(1)
            client = socket.create_connection((ADDRESS, PORT), timeout=10)
            client.sendall(b"append k 1\n")
            print("first append:", client.recv(100).decode().strip())

            if "--control" not in sys.argv:
                limit_file_size(server.pid, 0)
            client.sendall(b"append k 2\n")
            time.sleep(0.5)
            limit_file_size(server.pid, resource.RLIM_INFINITY)

            code = server.wait(timeout=8)
        except subprocess.TimeoutExpired:
            print("second append:", client.recv(100).decode().strip())
            return 0
        finally:
            server.kill()
    print("the server has ended with", signal.Signals(-code).name if code < 0 else code)
    return 1 if code == -signal.SIGSEGV else 2


if __name__ == "__main__":
    sys.exit(main())
