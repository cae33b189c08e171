"""Shows that NATS refuses a conditional publish and stores it: docs/nats-refused-publish.md.

    python3 refused_publish.py SERVER [--control]

SERVER is nats-server. The script needs Python 3.11. It exits with 1 if the first answer to a
publish was a refusal and the stream holds its message, and with 2 if it could not take its steps.
With `--control` all routes recover together, and the bug does not show.
"""

from __future__ import annotations

import asyncio
import base64
import itertools
import json
import subprocess
import sys
import tempfile
import traceback
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress
from functools import partial
from pathlib import Path
from typing import Any

ADDRESS = "127.0.0.1"
CLIENT_PORTS = {"n1": 18_481, "n2": 18_482, "n3": 18_483}
ROUTE_PORTS = {node: port + 10 for node, port in CLIENT_PORTS.items()}
PROXY_PORTS = {node: port + 20 for node, port in CLIENT_PORTS.items()}
# The refusal races with the acknowledgement, so one publish may miss the bug.
TRIES = 5
WRONG_SEQUENCE = (10071, 10164)


class Network:
    """Proxies the routes. A stalled route delays its bytes and loses none, as TCP does."""

    def __init__(self) -> None:
        self.isolated = ""
        self.data_routes_work = False

    def is_stalled(self, greetings: list[Any]) -> bool:
        touches = any(info["server_name"] == self.isolated for info in greetings)
        is_system = any(info.get("route_account") == "$SYS" for info in greetings)
        return touches and (is_system or not self.data_routes_work)

    async def proxy(
        self, port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        greetings: list[Any] = []
        with closing(writer), suppress(OSError, asyncio.CancelledError):
            far_reader, far_writer = await asyncio.open_connection(ADDRESS, port)
            await asyncio.gather(
                self.forward(reader, far_writer, greetings),
                self.forward(far_reader, writer, greetings),
            )

    async def forward(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, greetings: list[Any]
    ) -> None:
        with closing(writer):
            # The first INFO of each side names its server, and the account of a dedicated route.
            while line := await reader.readline():
                writer.write(line)
                if line.startswith(b"INFO "):
                    greetings.append(json.loads(line[5:]))
                    break
            while data := await reader.read(65_536):
                while self.is_stalled(greetings):
                    await asyncio.sleep(0.01)
                writer.write(data)


@asynccontextmanager
async def cluster(network: Network) -> AsyncIterator[None]:
    async with AsyncExitStack() as cleanup:
        top = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        for node, port in PROXY_PORTS.items():
            proxy = partial(network.proxy, ROUTE_PORTS[node])
            cleanup.callback((await asyncio.start_server(proxy, ADDRESS, port)).close)
        for node, client_port in CLIENT_PORTS.items():
            others = [port for other, port in PROXY_PORTS.items() if other != node]
            settings = {
                "server_name": node,
                "listen": f"{ADDRESS}:{client_port}",
                "jetstream": {"store_dir": str(top / node)},
                "cluster": {
                    "name": "c",
                    "listen": f"{ADDRESS}:{ROUTE_PORTS[node]}",
                    "advertise": f"{ADDRESS}:{PROXY_PORTS[node]}",
                    "routes": [f"nats://{ADDRESS}:{port}" for port in others],
                },
            }
            file = top / f"{node}.conf"
            file.write_text(json.dumps(settings, indent=2))
            server = await asyncio.create_subprocess_exec(
                sys.argv[1], "-c", file, stderr=subprocess.DEVNULL
            )
            cleanup.push_async_callback(kill, server)
        yield


async def kill(server: asyncio.subprocess.Process) -> None:
    with suppress(ProcessLookupError):
        server.kill()
    await server.wait()


INBOXES = (f"_INBOX.{number}" for number in itertools.count())


async def request(node: str, subject: str, body: str, expected: int | None = None) -> list[Any]:
    """Publishes once, and returns all answers of the next half second in their order."""
    header = "" if expected is None else f"Nats-Expected-Last-Subject-Sequence: {expected}\r\n"
    head, inbox = f"NATS/1.0\r\n{header}\r\n", next(INBOXES)
    reader, writer = await asyncio.open_connection(ADDRESS, CLIENT_PORTS[node])
    answers = []
    with closing(writer), suppress(TimeoutError):
        writer.write(
            f'CONNECT {{"verbose":false,"headers":true}}\r\nSUB {inbox} 1\r\n'
            f"HPUB {subject} {inbox} {len(head)} {len(head + body)}\r\n{head}{body}\r\n".encode()
        )
        async with asyncio.timeout(0.5):
            while line := await reader.readline():
                if line.startswith(b"MSG "):
                    answers.append(json.loads(await reader.readexactly(int(line.split()[-1]))))
    return answers


async def insist(node: str, subject: str, body: str = "") -> Any:
    """Repeats a request until it succeeds."""
    for _ in range(60):
        try:
            for answer in await request(node, subject, body):
                if "error" not in answer:
                    return answer
        except ConnectionError:
            await asyncio.sleep(0.5)
    raise TimeoutError(f"{node} does not answer {subject}")


async def leader(node: str) -> str:
    for _ in range(60):
        if name := (await insist(node, "$JS.API.STREAM.INFO.s"))["cluster"].get("leader"):
            return str(name)
    raise TimeoutError("the stream has no leader")


async def main() -> int:
    network = Network()
    async with cluster(network):
        stream = {"name": "s", "subjects": ["k"], "num_replicas": 3}
        await insist("n1", "$JS.API.STREAM.CREATE.s", json.dumps(stream))
        await insist("n1", "k", "before the partition")
        old = network.isolated = await leader("n1")
        new = await leader(next(node for node in CLIENT_PORTS if node != old))
        (follower,) = CLIENT_PORTS.keys() - {old, new}
        print(f"{old} led the stream and is isolated; {new} leads it now")
        sequence = (await insist(follower, "k", "during the partition"))["seq"]

        network.data_routes_work = True
        if "--control" in sys.argv:
            network.isolated = ""
        await asyncio.sleep(0.5)

        for number in range(TRIES):
            value = f"update {number}"
            answers = await request(follower, "k", value, expected=sequence)
            print(f"published {value!r} once through {follower}, expecting sequence {sequence}")
            for answer in answers:
                print("  answer:", json.dumps(answer))
            read = await insist(new, "$JS.API.STREAM.MSG.GET.s", '{"last_by_subj":"k"}')
            sequence = read["message"]["seq"]
            stored = base64.b64decode(read["message"]["data"]).decode()
            print(f"  the stream holds {stored!r} at sequence {sequence}")
            refusal = answers[0].get("error", {}).get("err_code") if answers else None
            if refusal in WRONG_SEQUENCE and stored == value:
                return 1
    return 0


if __name__ == "__main__":
    try:
        sys.exit(asyncio.run(main()))
    except Exception:  # noqa: BLE001
        # Python's own code for an exception is 1, which would claim the bug.
        traceback.print_exc()
        sys.exit(2)
