"""A client for a system that speaks gRPC, here etcd."""

import os

import grpc

from testimony_client import Node, serve

messages, services = grpc.protos_and_services("etcd.proto")
OPTIONS = [
    ("grpc.enable_retries", 0),  # A repeated call may take effect twice.
    ("grpc.enable_http_proxy", 0),
    ("grpc.use_local_subchannel_pool", 1),  # A new channel connects at once, without backoff.
]


class Etcd:
    def __init__(self, node: Node) -> None:
        channel = grpc.insecure_channel(f"{node.host}:{node.port}", OPTIONS)
        self.kv, self.close, self.timeout = services.KVStub(channel), channel.close, node.timeout

    def read(self, key: str) -> object:
        # The mistake: a member answers a serializable read without asking the leader.
        request = messages.Key(key=key, serializable=os.getenv("MISTAKE") == "1")
        found = self.kv.Range(request, timeout=self.timeout).pairs
        return found[0].value if found else None

    def write(self, key: str, value: int) -> None:
        self.kv.Put(messages.Update(key=key, value=str(value)), timeout=self.timeout)


serve(Etcd)
