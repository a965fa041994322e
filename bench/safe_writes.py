#!/usr/bin/env python3
"""Safe writes of the examples and of kvserver beside Redis with WAIT 1 and etcd, on this machine.

  bench/safe_writes.py --bin build/release/bin [--seconds 5] [--etcd FILE] [--only NAME]

Redis and etcd are left out if they are not installed. All servers are on one machine, so that their
processors are shared by all copies.
"""

import argparse
import contextlib
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from typing import Callable, Iterator, Optional, Sequence

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "scripts"))

import etcd_cluster  # noqa: E402
import kvtools  # noqa: E402


def ask(port: int, line: str) -> str:
    with contextlib.suppress(OSError):
        with socket.create_connection(("127.0.0.1", port), timeout=5) as client:
            client.sendall(line.encode() + b"\n")
            return client.makefile().readline().strip()
    return ""


@contextlib.contextmanager
def servers(commands: Sequence[Sequence[str]], ready: Callable[[], Optional[int]],
            environment: Optional[dict] = None) -> Iterator[int]:
    """Runs them in a directory of their own; gives the port that takes writes."""
    with tempfile.TemporaryDirectory(prefix="safe-writes-", dir=os.environ.get("DIR")) as directory:
        running = [subprocess.Popen(command, cwd=directory, stdout=subprocess.DEVNULL,
                                    stderr=subprocess.DEVNULL,
                                    env={**os.environ, **(environment or {})})
                   for command in commands]
        try:
            deadline = time.monotonic() + 60
            while not (port := ready()):
                if time.monotonic() > deadline:
                    raise SystemExit(f"{commands[0][0]} does not serve")
                time.sleep(0.1)
            time.sleep(1)
            yield port
        finally:
            for process in running:
                process.kill()
                process.wait()


def example(name: str, copies: int, synced: bool = True):  # type: ignore[no-untyped-def]
    ports = [str(port) for port in kvtools.free_ports(copies)]
    line, answer = ("INCR x", "1") if name.endswith("sharded_counter") else ("SET x y", "OK")

    def ready() -> Optional[int]:
        return next((int(port) for port in ports if ask(int(port), line) >= answer
                     and "MOVED" not in ask(int(port), line)
                     and "REFUSED" not in ask(int(port), line)), None)

    return servers([[name, port, *ports] for port in ports], ready,
                   None if synced else {"NO_SYNC": "1"})


def redis():  # type: ignore[no-untyped-def]
    one, two = kvtools.free_ports(2)
    common = ["--save", "", "--appendonly", "no", "--repl-diskless-sync-delay", "0"]
    return servers([["redis-server", "--port", str(one), *common],
                    ["redis-server", "--port", str(two), *common, "--replicaof", "127.0.0.1",
                     str(one)]],
                   lambda: one if ask(one, "WAIT 1 100") == ":1" else None)


@contextlib.contextmanager
def kvserver(program: str, safe: str) -> Iterator[int]:
    """A primary with all slots, and its replica."""
    with tempfile.TemporaryDirectory(prefix="safe-writes-") as directory:
        cluster = kvtools.Cluster(program, pathlib.Path(directory), 2, 5000,
                                  ["--safe-writes", safe])
        one, two = cluster.servers
        try:
            cluster.start()
            one.call("CLUSTER", "ADDSLOTSRANGE", 0, kvtools.SLOTS - 1)
            two.call("CLUSTER", "MEET", kvtools.HOST, one.port)
            kvtools.wait_until(lambda: two.call("CLUSTER", "REPLICATE", one.myself().id), 30,
                               "the replica knows its primary")
            state = "ready" if safe == "yes" else "off"
            kvtools.wait_until(lambda: one.info("replication")["safe_writes"] == state
                               and one.info("replication")["connected_slaves"] == "1", 30, state)
            kvtools.wait_until(lambda: one.cluster_info()["cluster_state"] == "ok", 30, "it serves")
            yield one.port
        finally:
            cluster.stop()


def etcd(program: str):  # type: ignore[no-untyped-def]
    ports = kvtools.free_ports(6)
    members = [etcd_cluster.Member(kvtools.HOST, ports[i], ports[3 + i]) for i in range(3)]
    commands = [etcd_cluster.command(program, member, members) for member in members]

    def ready() -> Optional[int]:
        with contextlib.suppress(OSError):
            with socket.create_connection(("127.0.0.1", ports[0]), timeout=5) as client:
                client.sendall(b"GET /health HTTP/1.0\r\n\r\n")
                if b'"true"' in client.makefile("rb").read():
                    return ports[0]
        return None

    return servers(commands, ready)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--etcd", default=shutil.which("etcd"))
    parser.add_argument("--only", default="", help="only what has this in its name")
    arguments = parser.parse_args()
    programs = arguments.bin.resolve()
    counter, store = str(programs / "sharded_counter"), str(programs / "sharded_rocksdb")
    rows = [("counters in memory, 2 copies", "counter", lambda: example(counter, 2)),
            ("counters in memory, 3 copies", "counter", lambda: example(counter, 3))]
    if os.path.exists(store):
        rows += [("RocksDB, 3 copies", "store", lambda: example(store, 3, False)),
                 ("RocksDB, 3 copies, synced to disk", "store", lambda: example(store, 3))]
    server = str(programs / "kvserver")
    rows += [("kvserver, 2 copies, fast", "set", lambda: kvserver(server, "no")),
             ("kvserver, 2 copies, safe", "set", lambda: kvserver(server, "yes"))]
    if shutil.which("redis-server"):
        rows.append(("Redis, 2 copies, no WAIT", "set", redis))
        rows.append(("Redis, 2 copies, WAIT 1", "redis", redis))
    if arguments.etcd:
        rows.append(("etcd, 3 members, synced to disk", "etcd", lambda: etcd(arguments.etcd)))
    for what, kind, start in rows:
        if arguments.only not in what:
            continue
        with start() as port:
            for clients in (1, 64):
                measured = subprocess.run(
                    [programs / "safe_writes", kind, str(port), str(clients),
                     str(arguments.seconds)], stdout=subprocess.PIPE, text=True, check=False)
                print(f"{what}, {clients} clients: {measured.stdout.strip()}", flush=True)


if __name__ == "__main__":
    main()
