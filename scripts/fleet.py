"""Processes of an example with seeds on 127.0.0.1, and clients that count the pauses they meet."""

import contextlib
import dataclasses
import pathlib
import socket
import tempfile
import threading
import time
from typing import Callable, Iterator, Optional, Sequence

import kvtools
from launcher import Launcher


def ask(port: int, line: str) -> str:
    """The answer; empty if there is none."""
    with contextlib.suppress(OSError):
        with socket.create_connection((kvtools.HOST, port), timeout=5) as client:
            client.sendall(line.encode() + b"\n")
            return client.makefile().readline().strip()
    return ""


@dataclasses.dataclass
class Shard:
    name: str
    first_slot: int
    roles: dict[int, str]  # By port.


class Fleet(Launcher[int]):
    """The first three ports are the seeds. Node n is in zone n modulo 3 if there are zones."""

    def __init__(self, program: pathlib.Path, directory: pathlib.Path, nodes: int,
                 options: Sequence[str], zones: bool) -> None:
        super().__init__(directory)
        self.program = program.resolve()
        self.options, self.zones = options, zones
        self.ports = sorted(kvtools.free_ports(nodes))

    def zone(self, port: int) -> str:
        return "abc"[self.ports.index(port) % 3]

    def start(self, *ports: int) -> None:
        """A cluster begins by itself, unless the options say --bootstrap=manual."""
        peers = ["--seeds=" + ",".join(map(str, self.ports[:3])), "--bootstrap=automatic"]
        for port in ports:
            zone = [f"--zone={self.zone(port)}"] if self.zones else []
            self.launch(port, [self.program, port, *peers, *zone, *self.options])

    def logs(self) -> str:
        return "".join(path.read_text(errors="replace") for path in self.directory.glob("*.log"))

    def shards(self) -> list[Shard]:
        shards = []
        for text in filter(None, ask(min(self.running), "SHARDS").split("; ")):
            name, *copies = text.split()
            slots = "0" if "=" in copies[0] else copies.pop(0)  # A split begins without slots.
            roles = {int(address.rpartition(":")[2]): role
                     for address, _, role in (copy.partition("=") for copy in copies)}
            shards.append(Shard(name, int(slots.partition("-")[0]), roles))
        return sorted(shards, key=lambda shard: shard.first_slot)

    def is_balanced(self, busy: bool = False) -> bool:
        """Each shard has three copies in sync on running nodes, and primaries are even.

        Pass `busy` while clients send a shard 40 requests a second or more. Placement spreads
        such primaries by their requests and not by their number, so each node need only have one.
        """
        shards = self.shards()
        roles = [(port, role) for shard in shards for port, role in shard.roles.items()]
        led = [roles.count((port, "primary")) for port in self.running]
        return (bool(shards) and all(len(shard.roles) == min(3, len(led)) for shard in shards)
                and all(port in self.running and role in ("primary", "in-sync")
                        for port, role in roles)
                and (min(led) > 0 if busy else max(led) - min(led) <= 1))

    def settle(self, seconds: float = 120, busy: bool = False) -> float:
        """Waits until the cluster is balanced and stays so, and returns how long that took."""
        began = time.monotonic()
        while True:
            kvtools.wait_until(lambda: self.is_balanced(busy), began + seconds - time.monotonic(),
                               "the shards are balanced")
            took, before = time.monotonic() - began, self.shards()
            time.sleep(1.5)  # A node gets its share when it has been there for a node timeout.
            if self.shards() == before and self.is_balanced(busy):
                return took


@contextlib.contextmanager
def running(program: pathlib.Path, nodes: int, options: Sequence[str] = (),
            zones: bool = True) -> Iterator[Fleet]:
    """No node is started yet."""
    with tempfile.TemporaryDirectory(prefix="clusterkit-fleet-") as directory:
        with Fleet(program, pathlib.Path(directory), nodes, options, zones) as fleet:
            yield fleet


def key_in(shard: Shard) -> str:
    return next(key for key in map(str, range(10**7)) if kvtools.slot_of(key) == shard.first_slot)


class Client(threading.Thread):
    """Sends one write after the other, the n-th being `line(n)`, to whichever node takes it."""

    def __init__(self, fleet: Fleet, line: Callable[[int], str], pace: float = 0.002) -> None:
        super().__init__(daemon=True)
        self.fleet, self.line, self.pace = fleet, line, pace
        self.port = min(fleet.running)
        self.links: dict[int, socket.socket] = {}
        self.acknowledged: list[float] = []
        self.unknown = 0  # Writes that may have been done.
        self.stopping = threading.Event()

    def run(self) -> None:
        while not self.stopping.wait(self.pace):
            if self.attempt(self.line(len(self.acknowledged))) is not None:
                self.acknowledged.append(time.monotonic())

    def stop(self) -> None:
        self.stopping.set()
        self.join()

    def attempt(self, line: str) -> Optional[str]:
        try:
            if self.port not in self.links:
                self.links[self.port] = socket.create_connection((kvtools.HOST, self.port), 10)
        except OSError:
            self.try_another()
            return None
        answer = ""
        with contextlib.suppress(OSError):
            self.links[self.port].sendall(line.encode() + b"\n")
            # One request is open at a time, so the reader buffers nothing beyond its answer.
            with self.links[self.port].makefile() as answers:
                answer = answers.readline().strip()
        if answer.startswith("MOVED"):
            self.port = int(answer.split()[2])
        elif not answer or answer.startswith(("UNKNOWN", "REFUSED")):
            self.unknown += not answer.startswith("REFUSED")
            self.links.pop(self.port).close()
            self.try_another()
        else:
            return answer
        return None

    def try_another(self) -> None:
        ports = self.fleet.ports
        self.port = ports[(ports.index(self.port) + 1) % len(ports)]

    def answer(self, line: str) -> Optional[str]:
        """After stop(): asks until a node answers."""
        deadline = time.monotonic() + 20
        while (answer := self.attempt(line)) is None and time.monotonic() < deadline:
            time.sleep(self.pace)
        return answer

    def longest_pause(self, since: float) -> float:
        times = [since, *(at for at in self.acknowledged if at > since), time.monotonic()]
        return max(later - earlier for earlier, later in zip(times, times[1:]))
