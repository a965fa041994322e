#!/usr/bin/env python3
"""How long a server takes to become a replica with all data, from kvserver and from redis-server.

Usage: full_sync.py [kvserver] [keys] [bytes per value] [rounds]

For each pair of a primary and an empty replica: the seconds from REPLICAOF until the link is up,
the median and the range of the rounds, which take the pairs in turns.
"""

import os
import pathlib
import shutil
import statistics
import sys
import tempfile
import time
from typing import Dict, List, Tuple

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "scripts"))

from kvtools import HOST, Server, free_ports  # noqa: E402
from sync_stall import fill  # noqa: E402

ALONE = ("--save", "", "--repl-diskless-sync-delay", "0")


def sync(replica: Server, primary: Server) -> float:
    with replica.connect(600) as client:
        begin = time.perf_counter()
        client.call("REPLICAOF", HOST, primary.port)
        while "master_link_status:up" not in client.text("INFO", "replication"):
            time.sleep(0.01)
        return time.perf_counter() - begin


def main() -> None:
    kvserver = sys.argv[1] if len(sys.argv) > 1 else "build/release/bin/kvserver"
    keys = int(sys.argv[2]) if len(sys.argv) > 2 else 1_000_000
    size = int(sys.argv[3]) if len(sys.argv) > 3 else 16
    rounds = int(sys.argv[4]) if len(sys.argv) > 4 else 5
    programs = {"redis-server": shutil.which("redis-server") or sys.exit("no redis-server"),
                "kvserver": os.path.abspath(shutil.which(kvserver) or kvserver)}
    times: Dict[Tuple[str, str], List[float]] = {}
    with tempfile.TemporaryDirectory() as directory:
        servers: List[Server] = []

        def start(name: str) -> Server:
            server = Server(programs[name], pathlib.Path(directory) / str(len(servers)),
                            free_ports(1)[0], ALONE)
            servers.append(server)
            server.start()
            return server

        try:
            primaries = {name: start(name) for name in programs}
            for primary in primaries.values():
                fill(primary, keys, size)
            for _ in range(rounds):
                for origin, primary in primaries.items():
                    for name in programs:
                        replica = start(name)
                        times.setdefault((origin, name), []).append(sync(replica, primary))
                        assert replica.call("DBSIZE") == keys
                        replica.kill()
        finally:
            for server in servers:
                server.kill()
    for (origin, name), taken in times.items():
        print(f"{origin:>12} -> {name:<12} {statistics.median(taken):6.2f} s   "
              f"{min(taken):.2f} to {max(taken):.2f}")


if __name__ == "__main__":
    if sys.argv[1:2] in (["--help"], ["-h"]):
        print(__doc__)
        sys.exit(0)
    main()
