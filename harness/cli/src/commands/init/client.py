"""Calls your system for Testimony. `testimony manual clients` lists the operations."""

from testimony_client import Node, serve


class Client:
    """One client's connection to one node. An exception means that the outcome is unknown."""

    def __init__(self, node: Node) -> None:
        """Connect to `node.host` and `node.port` here, with `node.timeout` and without retries."""

    def read(self, key: str) -> object:
        """Return the value of the key, or None if there is none."""
        raise NotImplementedError("write `read` in client.py")

    def write(self, key: str, value: object) -> None:
        """Return once the system has acknowledged the write."""
        raise NotImplementedError("write `write` in client.py")


serve(Client)
