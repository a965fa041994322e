#!/usr/bin/env python3
"""How long kvserver acknowledges no write when a node of the shard dies, hangs or comes back.

  bench/safe_write_pauses.py --bin build/release/bin [--trials 3]

Three shards of three copies, whose node-timeout is 1 s, and one client that writes one key. With
fast and with safe writes.
"""

import argparse
import pathlib
import signal
import statistics
import sys
import tempfile
import threading
import time
from typing import Callable, Dict, List

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "scripts"))

import kvtools  # noqa: E402


class Writer(threading.Thread):
    """Goes on whatever happens, at whichever server takes the key."""

    def __init__(self, servers: List[kvtools.Server], key: str) -> None:
        super().__init__(daemon=True)
        self.servers, self.key = servers, key
        self.acknowledged: List[float] = []
        self.stopped = False

    def run(self) -> None:
        turn = 0
        while not self.stopped:
            try:
                with self.servers[turn].connect(timeout=0.2) as connection:
                    while not self.stopped:
                        if connection.call("SET", self.key, "x") == "OK":
                            self.acknowledged.append(time.monotonic())
            except (OSError, EOFError, kvtools.RespError):
                turn = (turn + 1) % len(self.servers)
                time.sleep(0.001)

    def longest_gap_since(self, moment: float) -> float:
        times = [moment, *(t for t in self.acknowledged if t > moment)]
        return max(after - before for before, after in zip(times, times[1:]))


def trial(program: str, safe: str) -> Dict[str, float]:
    with tempfile.TemporaryDirectory(prefix="safe-write-pauses-") as directory:
        cluster = kvtools.Cluster(program, pathlib.Path(directory), 9, 1000,
                                  ["--safe-writes", safe])
        try:
            cluster.start()
            cluster.form(2)
            primary = cluster.primaries()[0]
            replicas = cluster.replicas_of(primary)
            key = f"{{{kvtools.tag_in(primary.myself().slots)}}}"
            writer = Writer([primary, *replicas], key)
            writer.start()
            time.sleep(3)
            gaps: Dict[str, float] = {}

            def after(what: str, strike: Callable[[], None], seconds: float = 5) -> None:
                moment = time.monotonic()
                strike()
                time.sleep(seconds)
                gaps[what] = writer.longest_gap_since(moment)

            after("nothing happens", lambda: None)
            after("a replica hangs", lambda: replicas[0].signal(signal.SIGSTOP))
            after("it goes on", lambda: replicas[0].signal(signal.SIGCONT))
            after("a replica dies", replicas[1].kill)
            after("it comes back", lambda: replicas[1].start(wait=0))
            after("the primary dies", primary.kill)
            writer.stopped = True
            return gaps
        finally:
            cluster.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--trials", type=int, default=3)
    arguments = parser.parse_args()
    program = str((arguments.bin / "kvserver").resolve())
    for safe in ("no", "yes"):
        trials = [trial(program, safe) for _ in range(arguments.trials)]
        print("safe writes:" if safe == "yes" else "fast writes:", flush=True)
        for what in trials[0]:
            gaps = [each[what] for each in trials]
            print(f"  {what:18} {statistics.median(gaps):.3f} s "
                  f"({min(gaps):.3f} to {max(gaps):.3f})", flush=True)


if __name__ == "__main__":
    main()
