#!/usr/bin/env python3
"""Safe writes of kvserver beside Redis with WAIT 1, on this machine.

  bench/safe_writes.py --bin build/release/bin [--seconds 5] [--only NAME]

Redis is left out if it is not installed. All servers are on one machine, so that their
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
        running = [kvtools.spawn(command, cwd=directory, stdout=subprocess.DEVNULL,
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


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--etcd", help="has no effect: see bench/beside_etcd.py")
    parser.add_argument("--only", default="", help="only what has this in its name")
    arguments = parser.parse_args()
    programs = arguments.bin.resolve()
    server = str(programs / "kvserver")
    rows = [("kvserver, 2 copies, fast", "set", lambda: kvserver(server, "no")),
            ("kvserver, 2 copies, safe", "set", lambda: kvserver(server, "yes"))]
    if shutil.which("redis-server"):
        rows.append(("Redis, 2 copies, no WAIT", "set", redis))
        rows.append(("Redis, 2 copies, WAIT 1", "redis", redis))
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
