#!/usr/bin/env python3
"""What the record costs kvserver with safe writes, beside the rules of release 0.1.

  bench/record.py --bin build/release/bin [--trials 3]

Three shards of three copies, whose node-timeout is 1 s. Measures for how long a client gets no safe
write after SIGKILL of a primary, and how long redis-cli takes to reshard 1,000 empty slots.
"""

import argparse
import contextlib
import pathlib
import statistics
import sys
import tempfile
import time
from typing import Dict, Iterator, List

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "scripts"))

import kvtools  # noqa: E402
from safe_write_pauses import Writer  # noqa: E402

SLOTS = 1000


@contextlib.contextmanager
def running(program: str, record: str) -> Iterator[kvtools.Cluster]:
    with tempfile.TemporaryDirectory(prefix="record-") as directory:
        cluster = kvtools.Cluster(program, pathlib.Path(directory), 9, 1000,
                                  ["--safe-writes", "yes", "--safe-writes-record", record])
        try:
            cluster.start()
            cluster.form(2)
            time.sleep(3)  # Until all copies are in sync, and the voters are chosen.
            yield cluster
        finally:
            cluster.stop()


def field(server: kvtools.Server, name: str) -> int:
    """Of CLUSTER INFO; zero if it is not there."""
    return int(server.cluster_info().get(name, 0))


def pause_after_kill(cluster: kvtools.Cluster, controller: bool) -> float:
    def chosen() -> List[kvtools.Server]:
        return [server for server in cluster.primaries()
                if bool(field(server, "cluster_is_controller")) == controller]
    if not chosen():
        next(server for server in cluster.servers
             if field(server, "cluster_is_controller")).call("CLUSTER", "FAILOVER")
        kvtools.wait_until(chosen, 10, "the controller is a primary")
    primary = chosen()[0]
    writer = Writer([primary, *cluster.replicas_of(primary)],
                    f"{{{kvtools.tag_in(primary.myself().slots)}}}")
    writer.start()
    time.sleep(1)
    moment = time.monotonic()
    primary.kill()
    time.sleep(2)
    writer.stopped = True
    return writer.longest_gap_since(moment)


def reshard(cluster: kvtools.Cluster) -> str:
    source, target = cluster.primaries()[:2]
    version, began = field(source, "cluster_record_version"), time.monotonic()
    kvtools.redis_cli("--cluster", "reshard", f"127.0.0.1:{source.port}", "--cluster-yes",
                      "--cluster-from", source.myself().id, "--cluster-to", target.myself().id,
                      "--cluster-slots", str(SLOTS), timeout=600)
    commits = field(source, "cluster_record_version") - version
    return f"{time.monotonic() - began:.1f} s, {commits} commits"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--trials", type=int, default=3)
    arguments = parser.parse_args()
    program = str((arguments.bin / "kvserver").resolve())
    cases = {"release 0.1, a primary dies": ("no", False), "record, a primary dies": ("yes", False),
             "record, it is the controller": ("yes", True)}
    pauses: Dict[str, List[float]] = {name: [] for name in cases}
    for _ in range(arguments.trials):
        for name, (record, controller) in cases.items():
            with running(program, record) as cluster:
                pauses[name].append(pause_after_kill(cluster, controller))
    for name, gaps in pauses.items():
        print(f"{name:30} {statistics.median(gaps):.3f} s ({min(gaps):.3f} to {max(gaps):.3f})")
    for name, record in ("release 0.1", "no"), ("record", "yes"):
        with running(program, record) as cluster:
            print(f"{name}, reshard of {SLOTS} slots: {reshard(cluster)}", flush=True)


if __name__ == "__main__":
    main()
