#!/usr/bin/env python3
"""What overload, mass expiry and many shards cost three nodes of examples/session_store.

  bench/limits.py --bin build/release/bin [overload] [expiry] [shards]

The nodes run on 127.0.0.1 with seeds and the default options.
"""

import argparse
import contextlib
import json
import pathlib
import subprocess
import sys
import time
from typing import Any, Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "scripts"))

import fleet  # noqa: E402
import kvtools  # noqa: E402


class Cluster:
    def __init__(self, programs: pathlib.Path, nodes: fleet.Fleet) -> None:
        self.programs, self.nodes = programs, nodes

    def status(self) -> dict[str, Any]:
        command = [str(self.programs / "clusterkit-ctl"), str(self.nodes.ports[0]), "status",
                   "--json"]
        text = subprocess.run(command, capture_output=True, text=True, check=False).stdout
        answer: dict[str, Any] = json.loads(text or "{}")
        return answer

    def is_at_rest(self, shards: int) -> bool:
        now = self.status()
        return now.get("state") == "ok" and len(now["shards"]) == shards and not now["moves"]

    def primaries(self) -> set[tuple[str, str]]:
        return {(shard["id"], shard["primary"]) for shard in self.status().get("shards", [])}

    def write(self, *arguments: object) -> "subprocess.Popen[str]":
        """See session_load.cc."""
        command = (self.programs / "session_load", self.nodes.ports[0], *arguments)
        return kvtools.spawn(list(map(str, command)), stdout=subprocess.PIPE, text=True,
                             preexec_fn=kvtools.die_with_parent)

    def watch(self, *clients: "subprocess.Popen[str]") -> tuple[int, int, int, int]:
        """Writes that were done and that failed, the longest latency, and the new leaders."""
        before = self.primaries()
        seen = set(before)
        while any(client.poll() is None for client in clients):
            time.sleep(2)
            seen |= self.primaries()
        done, failed, longest = zip(*(map(int, one.communicate()[0].split()) for one in clients))
        return sum(done), sum(failed), max(longest), len(seen - before)

    def processes(self) -> list[pathlib.Path]:
        return [pathlib.Path(f"/proc/{node.pid}") for node in self.nodes.running.values()]


@contextlib.contextmanager
def started(programs: pathlib.Path, shards: int = 12) -> Iterator[Cluster]:
    with fleet.running(programs / "session_store", 3, [f"--shards={shards}"], zones=False) as nodes:
        nodes.start(*nodes.ports)
        cluster = Cluster(programs, nodes)
        kvtools.wait_until(lambda: cluster.is_at_rest(shards), 300, "all shards are at rest")
        yield cluster


def overload(programs: pathlib.Path) -> None:
    for size, keys, windows in ((256, 10000, (256, 1024, 4000)), (400000, 40, (4, 16, 64))):
        with started(programs) as cluster:
            best, window = max((cluster.watch(cluster.write("k", n, size, keys, 10))[0] / 10, n)
                               for n in windows)
            clients = [cluster.write(f"c{n}k", window, size, keys // 10, 60) for n in range(10)]
            done, failed, longest, leaders = cluster.watch(*clients)
            print(f"{size} bytes: at best {best:.0f}/s, with {window} in flight; ten such clients "
                  f"{done / 60:.0f}/s ({done / 60 / best:.2f}), {failed} failed, longest {longest} "
                  f"ms, {cluster.nodes.peak_mebibytes()} MiB, {leaders} leaders replaced",
                  flush=True)
            if leaders:
                print(cluster.nodes.logs())


def expiry(programs: pathlib.Path) -> None:
    with started(programs) as cluster:
        end = int(time.time()) + 150
        written = cluster.watch(cluster.write("s", 1024, 40, 1000000, 0, end))[0]
        if time.time() > end - 15:
            sys.exit("the sessions were not written in time")
        time.sleep(end - 12 - time.time())
        before = cluster.watch(cluster.write("other", 1, 40, 1000, 8))[2]
        _, failed, longest, leaders = cluster.watch(cluster.write("other", 1, 40, 1000, 60))
        print(f"{written} sessions end: another key waits {longest} ms at most ({before} ms "
              f"before), {failed} failed, {leaders} leaders replaced", flush=True)


def many_shards(programs: pathlib.Path) -> None:
    for shards in (12, 128, 512):
        began = time.monotonic()
        with started(programs, shards) as cluster:
            took = time.monotonic() - began
            _, failed, _, leaders = cluster.watch(cluster.write("k", 256, 256, 100000, 0))
            files = max(len(list((process / "fd").iterdir())) for process in cluster.processes())
            print(f"{shards} shards: at rest after {took:.1f} s; with 100,000 sessions "
                  f"{cluster.nodes.peak_mebibytes()} MiB, {files} open files, {failed} failed, "
                  f"{leaders} leaders replaced", flush=True)


def main() -> None:
    measures = {"overload": overload, "expiry": expiry, "shards": many_shards}
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("measures", nargs="*", metavar="|".join(measures), default=list(measures))
    arguments = parser.parse_args()
    if not set(arguments.measures) <= set(measures):
        parser.error("say overload, expiry or shards")
    for name in arguments.measures:
        measures[name](arguments.bin.resolve())


if __name__ == "__main__":
    main()
