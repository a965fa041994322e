#!/usr/bin/env python3
"""Workers share the jobs of a database. One is frozen and thawed, and its late write is refused.

  scripts/demo_workers.py build/release/bin/workers

Exit status 0 only if the database refused that write, and no job was finished twice.
"""

import argparse
import contextlib
import pathlib
import re
import signal
import sqlite3
import sys
import time

import fleet
import kvtools

SLOTS = 16384


def log_of(workers: fleet.Fleet, port: int) -> str:
    return (workers.directory / f"{port}.log").read_text(errors="replace")


def slots_of(workers: fleet.Fleet, port: int) -> int:
    changes = re.findall(r"^(gains|loses|is to release) (\d+) slots", log_of(workers, port), re.M)
    return sum(int(count) * (1 if verb == "gains" else -1) for verb, count in changes)


def await_shares(workers: fleet.Fleet, ports: list[int], since: float) -> None:
    def even() -> bool:
        shares = [slots_of(workers, port) for port in ports]
        return sum(shares) == SLOTS and max(shares) - min(shares) <= 1
    kvtools.wait_until(even, 60, "the slots are shared evenly")
    print(f"  After {time.monotonic() - since:.1f} s: "
          + ", ".join(f"{port} has {slots_of(workers, port)} slots" for port in ports), flush=True)


def await_line(workers: fleet.Fleet, ports: list[int], pattern: str) -> str:
    def found() -> list[str]:
        return [f"{port} says: {line}" for port in ports
                for line in log_of(workers, port).splitlines() if re.match(pattern, line)]
    kvtools.wait_until(lambda: bool(found()), 60, f"a worker says '{pattern}'")
    print("  " + found()[0], flush=True)
    return found()[0]


def freeze_in_a_job(workers: fleet.Fleet, port: int) -> str:
    """Returns the job. Amid a job a worker holds no lock of the database."""
    process = workers.running[port]
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        seen = len(log_of(workers, port))
        time.sleep(0.01)
        if begun := re.search(r"begins job (\d+)", log_of(workers, port)[seen:]):
            process.send_signal(signal.SIGSTOP)
            if f"job {begun[1]} is" not in log_of(workers, port):
                return begun[1]
            process.send_signal(signal.SIGCONT)
    raise kvtools.Timeout(f"{port} begins no job")


def show(workers: fleet.Fleet) -> bool:
    ports = workers.ports
    print("\nThree workers with the same --seeds share the jobs of one SQLite file.")
    workers.start(*ports[:3])
    await_shares(workers, ports[:3], time.monotonic())
    print("A fourth one joins. The others finish the job in hand, and release its share.")
    workers.start(ports[3])
    await_shares(workers, ports, time.monotonic())

    frozen, others = ports[0], ports[1:]
    job = freeze_in_a_job(workers, frozen)
    print(f"SIGSTOP to {frozen}, in the middle of job {job}.")
    await_shares(workers, others, time.monotonic())
    await_line(workers, others, f"job {job} is finished")
    print(f"SIGCONT to {frozen}, which goes on with job {job} as if nothing had happened.")
    workers.running[frozen].send_signal(signal.SIGCONT)
    refused = "refuses token" in await_line(workers, [frozen], f"job {job} is")
    await_shares(workers, ports, time.monotonic())
    print(f"SIGTERM to {ports[3]}.")
    workers.running[ports[3]].terminate()
    await_shares(workers, ports[:3], time.monotonic())

    with contextlib.closing(sqlite3.connect(workers.directory / "jobs.db")) as db:
        once, twice = db.execute("SELECT sum(finished = 1), sum(finished > 1) FROM jobs").fetchone()
    print(f"{once} jobs were finished once, and {twice} more than once.")
    return refused and once > 0 and twice == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=pathlib.Path)
    with fleet.running(parser.parse_args().program, 4, zones=False) as workers:
        try:
            if show(workers):
                return 0
        except kvtools.Timeout as timeout:
            print(f"\nThe demo could not go on: {timeout}")
        print("The end of the logs:\n" + workers.logs()[-4000:])
        return 1


if __name__ == "__main__":
    sys.exit(main())
