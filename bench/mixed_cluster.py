#!/usr/bin/env python3
"""How long a shard takes no write when its primary dies, if half of the servers are redis-servers.

  bench/mixed_cluster.py --bin build/release/bin [--trials 5] [--node-timeout 1000]

Three shards, each of a primary and a replica, and a client that writes one key. Beside it, the same
with redis-servers alone.
"""

import argparse
import pathlib
import statistics
import sys
import tempfile
import time
from typing import Dict, List, Sequence, Tuple

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "scripts"))

import kvtools  # noqa: E402
from safe_write_pauses import Writer  # noqa: E402

KVSERVER, REDIS = "kvserver", "redis-server"
Shard = Tuple[kvtools.Server, kvtools.Server]


def form(cluster: kvtools.Cluster) -> List[Shard]:
    """The first half of the servers are primaries, each with one of the others as its replica."""
    half = len(cluster.servers) // 2
    shards = list(zip(cluster.servers[:half], cluster.servers[half:]))
    everybody, cluster.servers = cluster.servers, cluster.servers[:half]
    cluster.start()
    cluster.form(0)
    cluster.servers = everybody
    for primary, replica in shards:
        replica.start()
        id = primary.myself().id
        primary.call("CLUSTER", "MEET", replica.host, replica.port)
        kvtools.wait_until(lambda: replica.call("CLUSTER", "REPLICATE", id) == "OK", 20, "follows")
    cluster.wait_healthy()
    cluster.wait_agreed()
    return shards


def trial(kvserver: str, kinds: Sequence[str], timeout: int) -> Dict[str, float]:
    """`kinds`: of the primaries, then of their replicas."""
    with tempfile.TemporaryDirectory(prefix="mixed-cluster-") as directory:
        cluster = kvtools.Cluster(REDIS, pathlib.Path(directory), len(kinds), timeout)
        for server, kind in zip(cluster.servers, kinds):
            if kind == KVSERVER:
                server.program = kvserver
                server.arguments += ["--cluster-bus", "redis"]
        pauses: Dict[str, float] = {}
        try:
            half = len(kinds) // 2
            for (primary, replica), *who in zip(form(cluster), kinds, kinds[half:]):
                key = kvtools.tag_in(primary.myself().slots)
                writer = Writer([primary, replica], key)
                writer.start()
                kvtools.wait_until(lambda: len(writer.acknowledged) > 100, 20, "it writes")
                killed = time.monotonic()
                primary.kill()
                kvtools.wait_until(lambda: writer.acknowledged[-1] > killed + 0.1, 120, "it heals")
                writer.stopped = True
                writer.join()
                pauses[" dies, ".join(who) + " takes over"] = writer.longest_gap_since(killed)
                primary.start()
                cluster.wait_healthy(60)
        finally:
            cluster.stop()
        return pauses


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", default="build/release/bin")
    parser.add_argument("--trials", type=int, default=5)
    parser.add_argument("--node-timeout", type=int, default=1000, help="milliseconds")
    options = parser.parse_args()
    kvserver = str(pathlib.Path(options.bin).resolve() / "kvserver")
    clusters = {
        "mixed": [KVSERVER, REDIS, KVSERVER, REDIS, KVSERVER, REDIS],
        "redis-servers alone": [REDIS] * 6,
    }
    found: Dict[Tuple[str, str], List[float]] = {}
    for number in range(1, options.trials + 1):
        for name, kinds in clusters.items():
            print(f"trial {number} of {options.trials}: {name}", file=sys.stderr, flush=True)
            for who, pause in trial(kvserver, kinds, options.node_timeout).items():
                found.setdefault((name, who), []).append(pause)
    print(f"{'cluster':<20} {'who':<45} {'median s':>8} {'least':>7} {'most':>7}")
    for (name, who), pauses in found.items():
        print(f"{name:<20} {who:<45} {statistics.median(pauses):8.2f} {min(pauses):7.2f} "
              f"{max(pauses):7.2f}")


if __name__ == "__main__":
    main()
