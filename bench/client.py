#!/usr/bin/env python3
"""Writes a second through one Client, and its pause when a leader is killed or stopped.

  bench/client.py --bin build/release/bin [rate] [pause] [--trials 5]

Three nodes of bench/client_load.cc on 127.0.0.1, with three copies and a node timeout of 1 s.
"""

import argparse
import contextlib
import pathlib
import signal
import socket
import statistics
import subprocess
import sys
import time
from typing import Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "scripts"))

import fleet  # noqa: E402
import kvtools  # noqa: E402

SECONDS = 4


@contextlib.contextmanager
def cluster(program: pathlib.Path) -> Iterator[tuple[fleet.Fleet, int]]:
    """Three nodes, and the port of one that leads."""
    with fleet.running(program, 3, ["--copies=3"], zones=False) as nodes:
        nodes.start(*nodes.ports)
        nodes.settle()
        yield nodes, nodes.ports[0]


def start_client(nodes: fleet.Fleet, in_flight: int) -> "subprocess.Popen[str]":
    arguments = map(str, (nodes.program, "put", in_flight, SECONDS, *nodes.ports))
    return kvtools.spawn(list(arguments), stdout=subprocess.PIPE, text=True)


def figures(summary: str) -> list[int]:
    *numbers, failed = map(int, summary.split())
    if failed:
        sys.exit(f"{failed} writes have failed")
    return numbers


def rate(program: pathlib.Path, trials: int) -> None:
    print("in flight  through a Client (p50, p99)   inside the leader   share")
    with cluster(program) as (nodes, leader):
        for in_flight in (1, 64, 1024):
            inside, outside = [], []
            for _ in range(trials):
                with socket.create_connection((kvtools.HOST, leader), timeout=60) as line:
                    line.sendall(f"LOAD {in_flight} {SECONDS}\n".encode())
                    inside.append(figures(line.makefile().readline())[0])
                outside.append(figures(start_client(nodes, in_flight).communicate(timeout=60)[0]))
            writes, p50, p99, _ = sorted(outside)[trials // 2]
            alone = sorted(inside)[trials // 2]
            print(f"{in_flight:9}  {writes:8}/s ({p50:5}, {p99:5} us)  {alone:16}/s"
                  f"  {writes / alone:6.0%}", flush=True)


def pause(program: pathlib.Path, trials: int) -> None:
    for fault in (signal.SIGKILL, signal.SIGSTOP):
        pauses = []
        for _ in range(trials):
            with cluster(program) as (nodes, leader):
                client = start_client(nodes, 64)
                time.sleep(1)
                nodes.running[leader].send_signal(fault)
                pauses.append(figures(client.communicate(timeout=60)[0])[3])
        print(f"{fault.name}: the longest call takes {statistics.median(pauses):.0f} ms in the "
              f"median, {max(pauses)} ms at most", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--trials", type=int, default=5)
    parser.add_argument("measures", nargs="*", metavar="rate|pause", default=["rate", "pause"])
    arguments = parser.parse_args()
    measures = {"rate": rate, "pause": pause}
    if arguments.trials < 1 or not set(arguments.measures) <= set(measures):
        parser.error("say rate or pause, and one trial at least")
    for name in arguments.measures:
        measures[name](arguments.bin / "client_load", arguments.trials)


if __name__ == "__main__":
    main()
