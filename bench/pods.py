#!/usr/bin/env python3
"""The life of a group under an orchestrator: starts, rollouts, merges, and deaths with an arbiter.

  bench/pods.py --bin build/release/bin [--trials 3] [start] [rollout] [merge] [arbiter]

Each member has the default options, a network namespace, a new address and an empty folder. Its
seed is one name that lists all members, and the first members have --bootstrap=automatic. The
script needs root and iproute2, and `arbiter` needs PostgreSQL.
"""

import argparse
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import random
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Callable, Iterator, Sequence

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(ROOT / folder) for folder in ("scripts", "tests/process", "tests/examples")]

import kvtools  # noqa: E402
import network  # noqa: E402
import postgres_rounds  # noqa: E402
import postgres_server  # noqa: E402
from launcher import Launcher  # noqa: E402

PROBE_PERIOD = 2  # Seconds between two questions for /readyz.
BY_NAME = "--seeds=members.test:7000"


def wait_until(holds: Callable[[], object], what: str, pause: float = 0.1) -> None:
    kvtools.wait_until(holds, 120, what, pause=pause)


class Pods(Launcher[int]):
    """Members by the numbers of their places in the network."""

    def __init__(self, path: pathlib.Path, net: network.Network, command: list[str]) -> None:
        super().__init__(path)
        self.net, self.command = net, command
        (path / "hosts").touch()

    def publish(self, places: Sequence[int]) -> None:
        lines = "".join(f"{self.net.hosts[place]} members.test\n" for place in places)
        with open(self.directory / "hosts", "r+") as hosts:  # The members have this file mounted.
            hosts.write(lines.ljust(4000, "\n"))

    def start(self, places: Sequence[int], *flags: str) -> None:
        self.publish([*self.running, *places])
        for place in places:
            self.log(place).unlink(missing_ok=True)
            self.launch(place,
                        ["sh", "-c", 'mount --bind hosts /etc/hosts && exec "$@"', "sh",
                         *self.command, f"{self.net.hosts[place]}:7000", "--open-bus",
                         "--http-port=7002", f"--directory={tempfile.mkdtemp(dir=self.directory)}",
                         *(flags or [BY_NAME])],
                        self.net.places[place], stderr=subprocess.DEVNULL,
                        env=dict(os.environ, RESOLV_MULTI="on"))

    def end(self, places: Sequence[int], planned: bool) -> None:
        if not planned:
            for place in places:
                self.net.cut(place)
        self.kill(*places, how=signal.SIGTERM if planned else signal.SIGKILL)
        self.publish(list(self.running))

    def lines(self, place: int) -> list[str]:
        return self.log(place).read_text().split("\n")[:-1]

    def calls(self, place: int) -> list[tuple[float, int]]:
        """The time of each call, and the slots that it has brought or taken."""
        return [(float(at), int(slots)) for at, slots in map(str.split, self.lines(place))]

    def await_even(self, places: Sequence[int]) -> float:
        """Returns the time of the last call."""
        def even() -> bool:
            shares = [sum(slots for _, slots in self.calls(place)) for place in places]
            return sum(shares) == kvtools.SLOTS and max(shares) - min(shares) <= 1
        wait_until(even, "the shares are even")
        return max(self.calls(place)[-1][0] for place in places)

    def get(self, place: int, path: str) -> tuple[int, str]:
        with contextlib.closing(http.client.HTTPConnection(self.net.hosts[place], 7002, 3)) as link:
            try:
                link.request("GET", path)
                answer = link.getresponse()
                return answer.status, answer.read().decode()
            except OSError:
                return 0, ""

    def bytes_sent(self, place: int) -> int:
        lines = pathlib.Path(f"/proc/{self.running[place].pid}/net/dev").read_text().splitlines()
        return next(int(line.split()[9]) for line in lines if "eth0:" in line)

    def seconds_computed(self, place: int) -> float:
        stat = pathlib.Path(f"/proc/{self.running[place].pid}/stat").read_text().split()
        return (int(stat[13]) + int(stat[14])) / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def new_pods(size: int, command: list[str]) -> Iterator[Pods]:
    with tempfile.TemporaryDirectory(prefix="pods-") as path, network.Network(size) as net:
        pods, go_back = Pods(pathlib.Path(path), net, command), network.way_back()
        network.enter(net.hub)
        try:
            yield pods
        finally:
            go_back()
            pods.kill(*pods.running)


def start_together(command: list[str], size: int) -> tuple[float, ...]:
    with new_pods(size, command) as pods:
        began = time.monotonic()
        pods.start(range(size), BY_NAME, "--bootstrap=automatic")
        launched = time.monotonic() - began
        took = pods.await_even(range(size)) - began
        return (took, launched, statistics.mean(map(pods.bytes_sent, range(size))) / 1000,
                statistics.mean(map(pods.seconds_computed, range(size))) * 1000)


def roll_out(command: list[str], size: int, surge: bool) -> tuple[float, ...]:
    """Replaces one member at a time, and goes on when the new one is ready."""
    with new_pods(2 * size, command) as pods:
        pods.start(range(size), BY_NAME, "--bootstrap=automatic")
        pods.await_even(range(size))
        time.sleep(3)
        began = time.monotonic()
        for old, new in zip(range(size), range(size, 2 * size)):
            if not surge:
                pods.end([old], planned=True)
            pods.start([new])
            wait_until(lambda: pods.get(new, "/readyz")[0] == 200, "it is ready", PROBE_PERIOD)
            if surge:
                pods.end([old], planned=True)
        pods.await_even(range(size, 2 * size))
        gained = (max(slots, 0) for place in range(2 * size) for at, slots in pods.calls(place)
                  if at > began)
        return (sum(gained) / kvtools.SLOTS,)


def merge(command: list[str], ctl: pathlib.Path) -> tuple[float, ...]:
    """Three members found a second group on a bridge of their own, which is then given up."""
    elder, younger = range(3), range(3, 6)
    with new_pods(6, command) as pods:
        def addresses(places: Sequence[int]) -> str:
            return ",".join(f"{pods.net.hosts[place]}:7000" for place in places)

        subprocess.run(["ip", "link", "add", "apart", "up", "type", "bridge"], check=True)
        for place in younger:
            subprocess.run(["ip", "link", "set", f"server{place}", "master", "apart"], check=True)
        for side, other in ((elder, younger), (younger, elder)):
            pods.start(side, f"--seeds={addresses(range(6))}")
            subprocess.run(["ip", "netns", "exec", pods.net.places[side[0]], ctl,
                            addresses(side[:1]), "bootstrap", f"--without={addresses(other)}"],
                           check=True, stdout=subprocess.DEVNULL)
            pods.await_even(side)
        time.sleep(3 + 3 * random.random())
        began = time.monotonic()
        for place in younger:
            pods.net.join(place)
        ended = pods.await_even(range(6))
        losses = (next(at for at, slots in pods.calls(place) if at > began and slots < 0)
                  for place in younger)
        return max(losses) - began, ended - began


def survive(command: list[str], size: int, name: str) -> tuple[float, ...]:
    """All machines but one vanish, among them the controller's."""
    with new_pods(size, command) as pods:
        def rounds(place: int) -> list[postgres_rounds.Round]:
            return postgres_rounds.rounds_in(pods.lines(place))

        def owned(places: Sequence[int]) -> bool:
            shares = [len(one.tokens) for place in places for one in rounds(place)[-1:]]
            return sum(shares) == postgres_rounds.PARTITIONS

        began = time.monotonic()
        pods.start(range(size), BY_NAME, f"--cluster-name={name}")
        wait_until(lambda: owned(range(size)), "the partitions have owners")
        founded = time.monotonic() - began
        time.sleep(6 + 3 * random.random())
        statuses = [json.loads(pods.get(place, "/status.json")[1]) for place in range(size)]
        survivor = next(place for place, status in enumerate(statuses)
                        if status["service"]["record"]["controller"] != status["service"]["self"])
        began = time.monotonic()
        pods.end([place for place in range(size) if place != survivor], planned=False)
        wait_until(lambda: owned([survivor]), "the survivor owns all partitions")
        return next(one.began for one in rounds(survivor) if one.began > began
                    and len(one.tokens) == postgres_rounds.PARTITIONS) - began, founded


def say(name: str, units: Sequence[str], trials: list[tuple[float, ...]]) -> None:
    figures = (f"{statistics.median(values):.2f} ({min(values):.2f} to {max(values):.2f}) {unit}"
               for unit, values in zip(units, zip(*trials)))
    print(f"{name}: {'; '.join(figures)}; at a load of {os.getloadavg()[0]:.1f}", flush=True)


def measure(subject: str, programs: pathlib.Path, trials: range) -> None:
    member = [str(programs / "ownership"), "waits"]
    if subject == "start":
        for size in (5, 50):
            say(f"{size} members start",
                ["s", "s of that to launch them", "kB sent by each", "ms computed by each"],
                [start_together(member, size) for _ in trials])
    elif subject == "rollout":
        for size, surge in itertools.product((3, 10), (True, False)):
            say(f"a rollout of {size} {'with' if surge else 'without'} surge", ["moves of a slot"],
                [roll_out(member, size, surge) for _ in trials])
    elif subject == "merge":
        say("two groups meet", ["s of overlap", "s until the shares are even"],
            [merge(member, programs / "clusterkit-ctl") for _ in trials])
    elif subject == "arbiter":
        folder = postgres_server.find_programs()
        if folder is None:
            raise SystemExit("PostgreSQL is not installed: scripts/install_deps.sh --all")
        with postgres_server.PostgresServer(folder) as server:
            worker = ["env", f"DATABASE_URL={server.url}", str(programs / "postgres_worker")]
            for size in (2, 5):
                say(f"{size - 1} of {size} members vanish", ["s without an owner", "s to found"],
                    [survive(worker, size, f"{size}-{trial}") for trial in trials])
    else:
        raise SystemExit(f"'{subject}' is no subject: see --help")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--trials", type=int, default=3)
    parser.add_argument("subjects", nargs="*", default=["start", "rollout", "merge", "arbiter"])
    arguments = parser.parse_args()
    for subject in arguments.subjects:
        measure(subject, arguments.bin.resolve(), range(arguments.trials))


if __name__ == "__main__":
    try:
        main()
    except network.Unavailable as reason:
        raise SystemExit(reason) from None
