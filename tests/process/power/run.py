#!/usr/bin/env python3
"""Cuts the power of real processes on RocksDB, and looks for each write that was acknowledged.

Each node of sharded_rocksdb has an ext4 of its own on a loop device. A cut takes one, two or all
three nodes, and shuts their file systems down without a flush. Two thirds of the cuts come under
writes, and a third amid a --restore. The seed fixes the draws, but not the timing.

It needs root and loop devices, and touches only mounts and a network of its own. The status is 1
after a problem, whose logs and disk images are kept, and 2 if something is missing.
"""

import argparse
import collections
import multiprocessing
import os
import pathlib
import random
import shutil
import signal
import sys
import tempfile
import time

sys.dont_write_bytecode = True
ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "scripts"))

import disks  # noqa: E402
import kvtools  # noqa: E402
from cluster import PROGRAMS  # noqa: E402
from episode import NODES, Episode  # noqa: E402

CUTS_PER_EPISODE = 9


def positive(text):
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text!r} is no number above zero")
    return int(text)


def parse():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--cuts", type=positive, default=300, help="how many (default: 300)")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    parser.add_argument("--clusters", type=positive, default=3,
                        help="how many run side by side (default: 3)")
    parser.add_argument("--bin", type=pathlib.Path, default=ROOT / "build/release/bin")
    parser.add_argument("--out", type=pathlib.Path, default=tempfile.gettempdir(),
                        help="where the folder for logs and disk images is made")
    arguments = parser.parse_args()
    if not all((arguments.bin / name).exists() for name in PROGRAMS):
        parser.error(f"{arguments.bin} lacks programs: install librocksdb-dev, and run "
                     f"scripts/build.sh release {' '.join(PROGRAMS)}")
    return arguments


def become_worker():
    kvtools.die_with_parent()
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, signal.SIG_DFL)


def play(task):
    programs, parent, seed, number, cuts = task
    directory = parent / f"episode{number}"
    directory.mkdir()
    first_port = 7000 + number % 900 * NODES
    episode = Episode(programs, directory, range(first_port, first_port + NODES),
                      f"{seed} {number}")
    amid_restore = round(cuts / 3)
    episode.run(cuts - amid_restore, amid_restore)
    if not episode.problems:
        shutil.rmtree(directory)
    return number, episode.counts, episode.problems


def summary(counts):
    return (f"{counts['cuts']} cuts ({counts['of 1']} of one node, {counts['of 2']} of two, "
            f"{counts['of 3']} of all; {counts['amid a restore']} amid a restore), "
            f"{counts['acknowledged']} acknowledged writes, {counts['lost']} keys lost, "
            f"{counts['set aside']} databases set aside")


def main():
    arguments = parse()
    try:
        disks.isolate()
    except disks.Unavailable as reason:
        print(f"No power was cut: {reason}", file=sys.stderr)
        return 2
    seed, began = arguments.seed, time.monotonic()
    arguments.out.mkdir(parents=True, exist_ok=True)
    directory = pathlib.Path(tempfile.mkdtemp(prefix=f"power-{seed}-", dir=arguments.out)).resolve()
    print(f"seed {seed}, in {directory}", flush=True)
    tasks = [(arguments.bin.resolve(), directory, seed, number,
              min(CUTS_PER_EPISODE, arguments.cuts - done))
             for number, done in enumerate(range(0, arguments.cuts, CUTS_PER_EPISODE), 1)]
    total, failed = collections.Counter(), False

    # A pool can hang when its workers get the signal too. They end with this process.
    def interrupt(*_):
        print(f"INTERRUPTED after {summary(total)}. The files are in {directory}", flush=True)
        os._exit(1)
    signal.signal(signal.SIGINT, interrupt)
    signal.signal(signal.SIGTERM, interrupt)
    with multiprocessing.Pool(min(arguments.clusters, len(tasks)), become_worker) as pool:
        for number, counts, problems in pool.imap_unordered(play, tasks):
            total.update(counts)
            failed = failed or bool(problems)
            print(f"episode {number} of {len(tasks)}: {summary(counts)}",
                  *(f"  PROBLEM: {problem}" for problem in problems), sep="\n", flush=True)
    print(f"in {time.monotonic() - began:.0f} s: {summary(total)}")
    if failed:
        print(f"FAILED. The logs and disk images are in {directory}. To repeat it: {sys.argv[0]} "
              f"--cuts {arguments.cuts} --seed {seed}")
        return 1
    shutil.rmtree(directory)
    print(f"seed {seed} passed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
