#!/usr/bin/env python3
"""Replication alone, beside the same bytes over bare sockets.

  bench/replication.py --bin build/release/bin [rate] [cores]

  rate     twelve shards with three copies, whose primaries are on all three nodes, and the floor
  cores    one node with twelve shards, and a state machine that costs processor time

The rows of a table take turns, and each shows its median trial. Processor time is that of all
processes together.
"""

import argparse
import contextlib
import dataclasses
import functools
import pathlib
import resource
import socket
import subprocess
import sys
from typing import Callable, Iterator, Sequence

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "scripts"))

import fleet  # noqa: E402
import kvtools  # noqa: E402

SHAPES = ((64, 256), (1024, 16))  # Writes in flight, and the bytes of each.
WORK = 4000  # Steps of the costly state machine for each record.


@dataclasses.dataclass(order=True)
class Trial:
    rate: float
    p50: int
    p99: int
    processor_micros: float  # For each write.


# Takes the writes in flight, their bytes, and the milliseconds of the trial.
Row = Callable[[int, int, int], Trial]


def trial_of(summaries: Sequence[str], processor_seconds: float) -> Trial:
    done, took, p50, p99, failed = zip(*(map(int, summary.split()) for summary in summaries))
    if any(failed):
        sys.exit(f"{sum(failed)} writes have failed")
    return Trial(sum(done) / max(took) * 1e6, max(p50), max(p99),
                 processor_seconds * 1e6 / sum(done))


def processor_seconds(nodes: fleet.Fleet) -> float:
    return sum(int(path.read_text().split()[0]) for process in nodes.running.values()
               for path in pathlib.Path(f"/proc/{process.pid}/task").glob("*/schedstat")) / 1e9


def led_slots(port: int) -> int:
    return int(fleet.ask(port, "LEADS") or 0)


def load(nodes: fleet.Fleet, in_flight: int, size: int, millis: int) -> Trial:
    leaders = [port for port in nodes.running if led_slots(port) > 0]
    with contextlib.ExitStack() as stack:
        lines = [stack.enter_context(socket.create_connection((kvtools.HOST, port), timeout=60))
                 for port in leaders]
        before = processor_seconds(nodes)
        for index, line in enumerate(lines):
            line.sendall(f"LOAD {(in_flight + index) // len(lines)} {size} {millis}\n".encode())
        summaries = [line.makefile().readline() for line in lines]
    return trial_of(summaries, processor_seconds(nodes) - before)


@contextlib.contextmanager
def many_shards(program: pathlib.Path, count: int, options: Sequence[str] = ()) -> Iterator[Row]:
    with fleet.running(program, count, options, zones=False) as nodes:
        nodes.start(*nodes.ports)
        nodes.settle()
        yield functools.partial(load, nodes)


def floor(program: pathlib.Path, answer: str, in_flight: int, size: int, millis: int) -> Trial:
    def spent() -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime

    before, ports = spent(), list(map(str, kvtools.free_ports(2)))
    peers = [kvtools.spawn([str(program), "--peer", port], stdout=subprocess.PIPE)
             for port in ports]
    if not all(peer.stdout and peer.stdout.readline() for peer in peers):
        sys.exit("a peer of the floor has not started")
    sender = subprocess.run(
        [str(program), "--floor", answer, *map(str, (in_flight, size, millis)), *ports],
        stdout=subprocess.PIPE, text=True, check=True)
    for peer in peers:
        peer.communicate(timeout=60)
    return trial_of([sender.stdout], spent() - before)


def table(rows: dict[str, Row], shape: tuple[int, int], arguments: argparse.Namespace) -> None:
    for row in rows.values():
        row(*shape, arguments.millis // 2)  # Logs fill up, and memory is mapped.
    rounds = [[row(*shape, arguments.millis) for row in rows.values()]
              for _ in range(arguments.trials)]
    medians = [sorted(trials)[len(trials) // 2] for trials in zip(*rounds)]
    title = f"{shape[0]} in flight, {shape[1]} bytes"
    print(f"{title:32}   writes/s  first row / this  p50 us  p99 us  processor us/write")
    for name, trial in zip(rows, medians):
        print(f"  {name:30} {trial.rate:10,.0f} {medians[0].rate / trial.rate:17.2f}"
              f" {trial.p50:7} {trial.p99:7} {trial.processor_micros:19.2f}", flush=True)


def rates(program: pathlib.Path, arguments: argparse.Namespace) -> None:
    with many_shards(program, 3) as row:
        rows: dict[str, Row] = {
            "twelve shards": row,
            "floor: bare sockets, echo": functools.partial(floor, program, "echo"),
            "floor: bare sockets, ack": functools.partial(floor, program, "ack")}
        for shape in SHAPES:
            table(rows, shape, arguments)


def cores(program: pathlib.Path, arguments: argparse.Namespace) -> None:
    with contextlib.ExitStack() as stack:
        table({f"costly records, {threads} thread(s)": stack.enter_context(
            many_shards(program, 1, [f"--work={WORK}", f"--threads={threads}"]))
            for threads in (arguments.threads, 1)}, (256, 256), arguments)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--millis", type=int, default=1000, help="of one trial")
    parser.add_argument("--trials", type=int, default=3)
    parser.add_argument("--threads", type=int, default=2, help="for `cores`")
    parser.add_argument("measures", nargs="*", metavar="rate|cores",
                        default=["rate", "cores"])
    arguments = parser.parse_args()
    measures = set(arguments.measures)
    if min(arguments.trials, arguments.millis) < 1 or not measures <= {"rate", "cores"}:
        parser.error("say rate, shards or cores, and one trial of a millisecond at least")
    program = arguments.bin.resolve() / "replication"
    if "rate" in measures:
        rates(program, arguments)
    if "cores" in measures:
        cores(program, arguments)


if __name__ == "__main__":
    main()
