#!/usr/bin/env python3
"""How soon a watcher tells of a failover, beside a client that asks for CLUSTER SLOTS each second.

  bench/topology_watch.py --bin build/release/bin [--trials 5] [--servers redis-server]

Counted from the moment in which the new primary says itself that it is one.
"""

import argparse
import pathlib
import statistics
import subprocess
import sys
import tempfile
import threading
import time

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "scripts"))

import kvtools  # noqa: E402


def trial(program: str, cluster: kvtools.Cluster) -> tuple:
    victim = cluster.primaries()[0]
    heir, other = cluster.replicas_of(victim)[0], cluster.primaries()[1]
    said: dict = {}
    watch = kvtools.spawn([program, f"127.0.0.1:{other.port}"], stdout=subprocess.PIPE,
                          text=True)

    def read() -> None:
        for line in watch.stdout:  # type: ignore[union-attr]
            if f":{heir.port} is primary" in line:
                said["watcher"] = time.monotonic()

    def poll() -> None:
        while "client" not in said:
            slots = other.connect().call("CLUSTER", "SLOTS")
            if any(entry[2][1] == heir.port for entry in slots):
                said["client"] = time.monotonic()
            time.sleep(1)

    threads = [threading.Thread(target=each, daemon=True) for each in (read, poll)]
    for thread in threads:
        thread.start()
    time.sleep(3)
    victim.kill()
    connection = heir.connect(timeout=30)
    while connection.call("ROLE")[0] != b"master":
        time.sleep(0.001)
    elected = time.monotonic()
    kvtools.wait_until(lambda: len(said) == 2, 30, "both have told")
    watch.kill()
    victim.start()
    cluster.wait_healthy()
    return said["watcher"] - elected, said["client"] - elected


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--trials", type=int, default=5)
    parser.add_argument("--servers", default="redis-server")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="topology-watch-") as directory:
        cluster = kvtools.Cluster(arguments.servers, pathlib.Path(directory), 6, 1000)
        try:
            cluster.start()
            cluster.form(1)
            program = str(arguments.bin.resolve() / "topology_watch")
            times = [trial(program, cluster) for _ in range(arguments.trials)]
        finally:
            cluster.stop()
    for name, each in zip(("watcher", "client that polls"), zip(*times)):
        print(f"{name:18} median {statistics.median(each) * 1000:6.0f} ms, "
              f"from {min(each) * 1000:.0f} to {max(each) * 1000:.0f}")


if __name__ == "__main__":
    main()
