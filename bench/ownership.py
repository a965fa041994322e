#!/usr/bin/env python3
"""How long slots have no owner in a group, beside a lock on etcd's shortest lease.

  bench/ownership.py --bin build/release/bin [--trials 5]

Five members with the default options lose each one in turn, and a new member takes its place.
Three nodes of etcd with the default options serve two `etcdctl lock`, of which the holder is
struck; the nodes of etcd never are. A planned move counts from the release.
"""

import argparse
import contextlib
import os
import pathlib
import random
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Callable, Iterator

import etcd_cluster

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "scripts"))

import kvtools  # noqa: E402

Process = subprocess.Popen[bytes]
STRIKES = (signal.SIGTERM, signal.SIGKILL, signal.SIGSTOP)


def wait_until(holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not holds():
        if time.monotonic() > deadline:
            raise SystemExit("no owner within a minute")
        time.sleep(0.05)


class Folder:
    """Starts processes, each with its output in a file."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self.started: list[Process] = []

    def start(self, name: object, *command: str) -> Process:
        with open(self.path / f"{name}.out", "wb") as output:
            self.started.append(subprocess.Popen(command, cwd=self.path, stdout=output,
                                                 stderr=subprocess.DEVNULL))
        return self.started[-1]

    def calls(self, member: int) -> list[tuple[float, int]]:
        lines = (self.path / f"{member}.out").read_text().splitlines()
        return [(float(at), int(slots)) for at, slots in map(str.split, lines)]


@contextlib.contextmanager
def new_folder() -> Iterator[Folder]:
    with tempfile.TemporaryDirectory(prefix="ownership-") as path:
        folder = Folder(pathlib.Path(path))
        try:
            yield folder
        finally:
            for process in folder.started:
                process.kill()
                process.wait()


def used(process: Process) -> tuple[int, int]:
    """The bytes that a process has written, and its processor time in nanoseconds."""
    own = pathlib.Path(f"/proc/{process.pid}")
    written = int((own / "io").read_text().splitlines()[1].split()[1])
    return written, sum(int((task / "schedstat").read_text().split()[0])
                        for task in (own / "task").iterdir())


def say_idle(name: str, processes: list[Process]) -> None:
    before = [used(process) for process in processes]
    time.sleep(10)
    rates = [[(now - then) / 10 for now, then in zip(used(process), first)]
             for process, first in zip(processes, before)]
    print(f"{name}, idle, in a second: {max(rate[0] for rate in rates):.0f} bytes and "
          f"{max(rate[1] for rate in rates) / 1e6:.1f} ms at most", flush=True)


def group_gaps(program: str, mode: str, strike: signal.Signals, trials: int) -> list[float]:
    ports = kvtools.free_ports(5)
    seeds = "--seeds=" + ",".join(map(str, ports[:3]))
    gaps = []
    with new_folder() as folder:
        def shared_by(members: list[int]) -> bool:
            shares = [sum(slots for _, slots in folder.calls(port)) for port in members]
            return sum(shares) == kvtools.SLOTS and max(shares) - min(shares) <= 1

        running = {port: folder.start(port, program, mode, str(port), seeds) for port in ports}
        for trial in range(trials):
            wait_until(lambda: shared_by(ports))
            time.sleep(3 + random.random())  # The voters are chosen.
            if trial == 0 and strike == signal.SIGTERM:
                say_idle("a member", list(running.values()))
            port = ports[trial % len(ports)]
            others = [other for other in ports if other != port]
            began = time.monotonic()
            running[port].send_signal(strike)
            wait_until(lambda: shared_by(others))
            if strike == signal.SIGTERM:
                running[port].wait()
                began = folder.calls(port)[-1][0]
            gaps.append(max(folder.calls(other)[-1][0] for other in others) - began)
            running[port].kill()
            running[port].wait()
            (folder.path / f"nodes-{port}.conf").unlink()
            running[port] = folder.start(port, program, mode, str(port), seeds)
    return gaps


def etcd_gaps(strike: signal.Signals, trials: int) -> list[float]:
    members = [etcd_cluster.Member("127.0.0.1", port, port + 10000)
               for port in kvtools.free_ports(3)]
    endpoints = ",".join(f"{member.host}:{member.client_port}" for member in members)
    gaps = []
    with new_folder() as folder:
        nodes = [folder.start(member.name, *etcd_cluster.command("etcd", member, members))
                 for member in members]

        def lock(name: int) -> Process:  # etcd raises the lease to its minimum.
            folder.started.append(subprocess.Popen(
                ["etcdctl", f"--endpoints={endpoints}", "lock", "--ttl=1", str(name)],
                stdout=subprocess.PIPE, env=dict(os.environ, ETCDCTL_API="3")))
            return folder.started[-1]

        def await_lock(process: Process) -> None:
            if process.stdout is None or not process.stdout.readline():
                raise SystemExit("etcdctl has got no lock")

        time.sleep(3)
        for trial in range(trials):
            holder = lock(trial)
            await_lock(holder)
            waiter = lock(trial)
            time.sleep(3 + random.random())
            if trial == 0 and strike == signal.SIGTERM:
                say_idle("a node of etcd", nodes)
            began = time.monotonic()
            holder.send_signal(strike)
            await_lock(waiter)
            gaps.append(time.monotonic() - began)
            holder.kill()
            waiter.kill()
    return gaps


def say(name: str, strike: signal.Signals, gaps: list[float]) -> None:
    print(f"{strike.name}, {name}: {statistics.median(gaps):.3f} s "
          f"({min(gaps):.3f} to {max(gaps):.3f})", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--trials", type=int, default=5)
    arguments = parser.parse_args()
    program = str((arguments.bin / "ownership").resolve())
    for strike in STRIKES:
        say("a group", strike, group_gaps(program, "waits", strike, arguments.trials))
        say("etcd", strike, etcd_gaps(strike, arguments.trials))
    say("a group that waits for no lease", signal.SIGSTOP,
        group_gaps(program, "hurries", signal.SIGSTOP, arguments.trials))
    with new_folder() as folder:
        port = kvtools.free_ports(1)[0]
        subprocess.run([program, "token", str(port), f"--seeds={port}"], cwd=folder.path,
                       stderr=subprocess.DEVNULL, check=True)
    subprocess.run([program, "shares"], check=True)


if __name__ == "__main__":
    main()
