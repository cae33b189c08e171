"""An adapter for a node that speaks gRPC, here etcd: `pip install grpcio grpcio-tools`."""

import grpc
from adapter import NODE, serve

messages, services = grpc.protos_and_services("etcd.proto")
# A call that gRPC repeats by itself may take effect twice.
OPTIONS = [("grpc.enable_retries", 0), ("grpc.enable_http_proxy", 0)]
node = services.KVStub(grpc.insecure_channel(f"{NODE[0]}:{NODE[1]}", OPTIONS))


def read(key: str) -> str:
    found = node.Range(messages.Key(key=key), timeout=1).pairs
    return str(found[0].value) if found else ""


def write(key: str, value: str) -> None:
    node.Put(messages.Update(key=key, value=value), timeout=1)


serve(read, write)
