#!/usr/bin/env python3
"""Three servers that run until this program is ended (Ctrl-C, `kill`, or the end of its input).

A cluster to try `lab = "external"` on: `external.toml` beside this file says where it is. Each
server's process number is in `cluster/NODE.pid`, which the commands in that scenario use.
"""

import argparse
import os
import signal
import socket
import subprocess
import sys
import time

NODES = ["n1", "n2", "n3"]


def start(number: int, ports: list[str], options: list[str]) -> "subprocess.Popen[bytes]":
    node = NODES[number]
    clients, peers = ports[: len(NODES)], ports[len(NODES) :]
    others = [
        f"{other}=127.0.0.1:{peers[place]}"
        for place, other in enumerate(NODES)
        if place != number
    ]
    data = os.path.join("cluster", node)
    os.makedirs(data, exist_ok=True)
    command = [
        sys.executable,
        os.path.join(os.path.dirname(os.path.abspath(__file__)), "server.py"),
        "--node=" + node,
        f"--clients=127.0.0.1:{clients[number]}",
        f"--listen=127.0.0.1:{peers[number]}",
        "--peers=" + ",".join(others),
        "--data=" + data,
    ]
    server = subprocess.Popen(command + options, stdin=subprocess.DEVNULL)
    with open(os.path.join("cluster", node + ".pid"), "w") as file:
        file.write(str(server.pid))
    return server


def is_taken(port: str) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", int(port))) == 0


def announce(node: str, port: str, server: "subprocess.Popen[bytes]") -> None:
    while not is_taken(port):
        if server.poll() is not None:
            sys.exit(f"{node} ended with {server.returncode} before it answered")
        time.sleep(0.02)
    print(f"{node} answers clients at http://127.0.0.1:{port}", flush=True)


def wait_for_the_end() -> None:
    # A script gives `cluster.py &` /dev/null to read, whose end means nothing.
    if os.path.samestat(os.fstat(0), os.stat(os.devnull)):
        signal.pause()
    else:
        sys.stdin.read()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    usual = "8001,8002,8003,9001,9002,9003"
    parser.add_argument("--ports", default=usual, help="for clients, then for the nodes")
    parser.add_argument("--stale", action="store_true")
    options = parser.parse_args()
    ports = options.ports.split(",")
    extra = ["--stale"] if options.stale else []
    for port in filter(is_taken, ports):
        sys.exit(f"port {port} is taken: end what listens there, or give --ports")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    servers = [start(number, ports, extra) for number in range(len(NODES))]
    try:
        for node, port, server in zip(NODES, ports, servers):
            announce(node, port, server)
        wait_for_the_end()
    except KeyboardInterrupt:
        pass
    finally:
        for server in servers:
            server.kill()
            server.wait()


if __name__ == "__main__":
    main()
