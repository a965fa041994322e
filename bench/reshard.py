#!/usr/bin/env python3
"""How long redis-cli takes to move slots between kvservers, and between redis-servers.

  bench/reshard.py --bin build/release/bin [--trials 7]

The first of three primaries gives 1,000 slots to the second. The slots are as full as 200,000 keys
of 100 bytes make them, and no client is at work. The two programs take turns.
"""

import argparse
import pathlib
import statistics
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "scripts"))

import kvtools  # noqa: E402

SLOTS, KEYS, VALUE = 1000, 200_000, "x" * 100


def trial(program: str, slot_of: dict[str, int]) -> float:
    with tempfile.TemporaryDirectory(prefix="reshard-") as directory:
        cluster = kvtools.Cluster(program, pathlib.Path(directory), 3, 5000)
        try:
            cluster.start()
            cluster.form(0)
            source, target = cluster.primaries()[:2]
            moving = set(sorted(source.myself().slots)[:SLOTS])
            keys = [key for key, slot in slot_of.items() if slot in moving]
            with source.connect() as connection:
                connection.pipeline([("SET", key, VALUE) for key in keys])
            ends = ("--cluster-from", source.myself().id, "--cluster-to", target.myself().id)
            began = time.monotonic()
            kvtools.redis_cli("--cluster", "reshard", f"{source.host}:{source.port}", *ends,
                              "--cluster-slots", str(SLOTS), "--cluster-yes", timeout=120)
            took = time.monotonic() - began
            if target.call("DBSIZE") != len(keys):
                sys.exit(f"reshard: the target of {program} lacks some of {len(keys)} keys")
            return took
        finally:
            cluster.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--trials", type=int, default=7)
    arguments = parser.parse_args()
    programs = {"kvserver": str((arguments.bin / "kvserver").resolve()), "Redis": "redis-server"}
    slot_of = {key: kvtools.slot_of(key) for key in (f"k{number}" for number in range(KEYS))}
    times: dict[str, list[float]] = {name: [] for name in programs}
    for _ in range(arguments.trials):
        for name, program in programs.items():
            times[name].append(trial(program, slot_of))
    for name, took in times.items():
        print(f"{name:9} {statistics.median(took):.2f} s ({min(took):.2f} to {max(took):.2f})")


if __name__ == "__main__":
    main()
