#!/usr/bin/env python3
"""How long slots have no owner in a group, beside a lock on etcd's shortest lease.

  bench/ownership.py --bin build/release/bin [--trials 6]

Six members with the default options lose each one in turn, and a new member takes its place.
Three nodes of etcd with the default options serve two `etcdctl lock`, of which the holder is
struck; the nodes of etcd never are. A planned move counts from the release.

Each process has a network namespace, so the script needs root, iproute2 and nftables.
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
from typing import Iterator

import systems

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(ROOT / "scripts"), str(ROOT / "tests/process")]

import kvtools  # noqa: E402
import network  # noqa: E402
from launcher import Launcher, Process  # noqa: E402

STRIKES = ("SIGTERM", "SIGKILL", "SIGSTOP", "cut off", "rejected")
MEMBERS = 6  # One of them is no voter.


class Folder(Launcher[int]):
    """Processes by their places in the network. The log of a place has its newest one's output."""

    def __init__(self, path: pathlib.Path, net: network.Network) -> None:
        super().__init__(path)
        self.net = net

    def start(self, place: int, *command: str, piped: bool = False) -> Process:
        if place in self.running:  # A process that was cut off must not speak again.
            self.kill(place)
        self.net.join(place)
        self.log(place).unlink(missing_ok=True)
        return self.launch(place, command, self.net.places[place], stderr=subprocess.DEVNULL,
                           env=dict(os.environ, ETCDCTL_API="3"),
                           **({"stdout": subprocess.PIPE} if piped else {}))

    def strike(self, how: str, place: int, process: Process) -> None:
        if how == "cut off":
            self.net.cut(place)
        elif how == "rejected":
            self.net.reject(place)
        else:
            process.send_signal(signal.Signals[how])

    def calls(self, member: int) -> list[tuple[float, int]]:
        lines = self.log(member).read_text().splitlines()
        return [(float(at), int(slots)) for at, slots in map(str.split, lines)]


@contextlib.contextmanager
def new_folder() -> Iterator[Folder]:
    with tempfile.TemporaryDirectory(prefix="ownership-") as path, network.Network(MEMBERS) as net:
        with Folder(pathlib.Path(path), net) as folder:
            yield folder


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
    each = (f"{written:.0f} bytes and {ns / 1e6:.1f} ms" for written, ns in sorted(rates))
    print(f"{name}, idle, in a second: {'; '.join(each)}", flush=True)


def group_gaps(program: str, mode: str, strike: str, trials: int) -> list[float]:
    places = list(range(MEMBERS))
    gaps = []
    with new_folder() as folder:
        def shared_by(members: list[int]) -> bool:
            shares = [sum(slots for _, slots in folder.calls(place)) for place in members]
            return sum(shares) == kvtools.SLOTS and max(shares) - min(shares) <= 1

        def start(place: int) -> Process:
            addresses = [f"{host}:7000" for host in folder.net.hosts]
            return folder.start(place, program, mode, addresses[place], "--open-bus",
                                "--seeds=" + ",".join(addresses[:3]), "--bootstrap=automatic",
                                f"--directory={tempfile.mkdtemp(dir=folder.directory)}")

        running = [start(place) for place in places]
        for trial in range(trials):
            kvtools.wait_until(lambda: shared_by(places), 60, "all members own slots", 0.05)
            time.sleep(3 + random.random())  # The voters are chosen.
            if trial == 0 and strike == "SIGTERM":
                say_idle("the members", running)
            place = trial % MEMBERS
            others = [other for other in places if other != place]
            began = time.monotonic()
            folder.strike(strike, place, running[place])
            kvtools.wait_until(lambda: shared_by(others), 60, "the others own all slots", 0.05)
            if strike == "SIGTERM":
                running[place].wait()
                began = folder.calls(place)[-1][0]
            gaps.append(max(folder.calls(other)[-1][0] for other in others) - began)
            running[place] = start(place)
    return gaps


def etcd_gaps(strike: str, trials: int) -> list[float]:
    gaps = []
    with new_folder() as folder:
        members = [systems.EtcdMember(host) for host in folder.net.hosts[:3]]
        endpoints = ",".join(f"{member.host}:{member.client_port}" for member in members)
        nodes = [folder.start(place, *systems.etcd_command("etcd", member, members))
                 for place, member in enumerate(members)]

        def lock(place: int, name: int) -> Process:  # etcd raises the lease to its minimum.
            return folder.start(place, "etcdctl", f"--endpoints={endpoints}", "lock", "--ttl=1",
                                str(name), piped=True)

        def await_lock(process: Process) -> None:
            if process.stdout is None or not process.stdout.readline():
                raise SystemExit("etcdctl has got no lock")

        time.sleep(3)
        for trial in range(trials):
            holder = lock(3, trial)
            await_lock(holder)
            waiter = lock(4, trial)
            time.sleep(3 + random.random())
            if trial == 0 and strike == "SIGTERM":
                say_idle("the nodes of etcd", nodes)
            began = time.monotonic()
            folder.strike(strike, 3, holder)
            await_lock(waiter)
            gaps.append(time.monotonic() - began)
            holder.kill()
            waiter.kill()
    return gaps


def say(name: str, strike: str, gaps: list[float]) -> None:
    print(f"{strike}, {name}: {statistics.median(gaps):.3f} s "
          f"({min(gaps):.3f} to {max(gaps):.3f})", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--trials", type=int, default=6)
    parser.add_argument("--strikes", nargs="+", choices=STRIKES, default=STRIKES)
    arguments = parser.parse_args()
    program = str((arguments.bin / "ownership").resolve())
    for strike in arguments.strikes:
        say("a group", strike, group_gaps(program, "waits", strike, arguments.trials))
        say("etcd", strike, etcd_gaps(strike, arguments.trials))
    for strike in sorted({"SIGSTOP", "cut off"}.intersection(arguments.strikes)):
        say("a group that waits for no lease", strike,
            group_gaps(program, "hurries", strike, arguments.trials))
    with new_folder() as folder:
        port = kvtools.free_ports(1)[0]
        subprocess.run([program, "token", str(port), f"--seeds={port}"], cwd=folder.directory,
                       stderr=subprocess.DEVNULL, check=True)
    subprocess.run([program, "shares"], check=True)


if __name__ == "__main__":
    try:
        main()
    except network.Unavailable as reason:
        raise SystemExit(reason) from None
