#!/usr/bin/env python3
"""Safe writes under kills, hangs, cuts and restarts, several at a time.

Usage: [KVSERVER=program] storm.py [seconds, 60] [seed] [--fast]

Nine servers, three copies of each shard, each server in a network of its own. At each server a
client writes new keys, and is cut off with it. Everything may happen to any server at any moment,
but for one thing: a process whose data is only in memory is killed only while its shard has two
other copies. With --fast the writes are usual ones, which do get lost.

At the end every acknowledged write is looked for. Ends with status 1 if one is missing, or if the
cluster does not become whole again; then the logs are kept. Status 77: this machine cannot have
networks of their own.
"""

import functools
import pathlib
import random
import shutil
import signal
import sys
import tempfile
import threading
import time
from collections import Counter
from typing import Callable, Dict, List, Optional, Set, Tuple

import harness  # Finds kvtools.
import network
from kvtools import (SLOTS, Cluster, Connection, RespError, Server, Timeout, die_with_parent,
                     moved_to, slot_of, wait_until)

SIZE, REPLICAS = 9, 2
NODE_TIMEOUT_MS = 1000
PATIENCE = 60.0  # until the cluster is whole again


class Lost(Exception):
    """Acknowledged writes that are not there."""


class Writer(threading.Thread):
    """Writes new keys, one after the other, from the network of one server."""

    def __init__(self, cluster: Cluster, at: int, namespace: str) -> None:
        super().__init__(daemon=True, name=f"writer{at}")
        self.servers, self.at, self.namespace = cluster.servers, at, namespace
        self.owners: List[Server] = [cluster.servers[at]] * SLOTS
        self.connections: Dict[int, Connection] = {}
        self.ended = threading.Event()
        self.keys: List[str] = []  # Acknowledged.
        self.unanswered = self.refused = 0

    def run(self) -> None:
        network.enter(self.namespace)
        rng, number = random.Random(self.name), 0
        while not self.ended.is_set():
            number += 1  # What gets no answer may have been written, so the next key is another.
            key = f"{self.name}:{number}"
            slot = slot_of(key)
            server = self.owners[slot]
            try:
                if server.port not in self.connections:
                    self.connections[server.port] = Connection(server.port, 1.0, server.host)
                self.connections[server.port].call("SET", key, "x")
                self.keys.append(key)
            except RespError as error:
                self.refused += 1
                port = moved_to(error)
                if port is None:
                    self.ended.wait(0.02)
                else:
                    self.owners[slot] = next(s for s in self.servers if s.port == port)
            except (OSError, EOFError):
                self.unanswered += 1
                if connection := self.connections.pop(server.port, None):
                    connection.close()
                self.owners[slot] = rng.choice(self.servers)
                self.ended.wait(0.02)

    def stop(self) -> None:
        self.ended.set()
        self.join()


class Storm:
    """Strikes servers, and lets go of them again."""

    def __init__(self, cluster: Cluster, net: network.Network, rng: random.Random) -> None:
        self.cluster, self.net, self.rng = cluster, net, rng
        # Until when, and how it ends.
        self.struck: Dict[int, Tuple[float, Callable[[], None]]] = {}
        self.count: Counter = Counter()
        self.names = [server.myself().id for server in cluster.servers]
        self.down: Set[str] = set()  # Nodes whose process has ended.

    def turn(self) -> None:
        now = time.monotonic()
        for at in [at for at, (until, _) in self.struck.items() if until <= now]:
            self.let_go(at)
        at = self.rng.randrange(SIZE)
        if at in self.struck or len(self.struck) >= 4:
            return
        strike = self.rng.choice((self.hang, self.cut, self.cut, self.kill, self.stop))
        ends = strike(at)
        if ends is not None:
            self.count[strike.__name__] += 1
            longest = 4 * NODE_TIMEOUT_MS / 1000
            self.struck[at] = (now + self.rng.uniform(0.05, longest), ends)

    def let_go(self, at: int) -> None:
        self.struck.pop(at)[1]()
        self.down.discard(self.names[at])

    def end(self) -> None:
        for at in list(self.struck):
            self.let_go(at)

    def hang(self, at: int) -> Callable[[], None]:
        server = self.cluster.servers[at]
        server.signal(signal.SIGSTOP)
        return functools.partial(server.signal, signal.SIGCONT)

    def cut(self, at: int) -> Callable[[], None]:
        self.net.cut(at)
        return functools.partial(self.net.join, at)

    def kill(self, at: int) -> Optional[Callable[[], None]]:
        return self.lose_data(at, Server.kill)

    def stop(self, at: int) -> Optional[Callable[[], None]]:
        return self.lose_data(at, Server.stop)

    def lose_data(self, at: int, end: Callable[[Server], object]) -> Optional[Callable[[], None]]:
        server = self.cluster.servers[at]
        if not self.has_two_other_copies(at):
            return None
        end(server)
        self.down.add(self.names[at])
        return functools.partial(server.start, wait=0)

    def has_two_other_copies(self, at: int) -> bool:
        try:
            node = self.cluster.servers[at].myself()
            leader = next((other for n, other in enumerate(self.cluster.servers) if
                           n not in self.struck and other.myself().id == (node.primary or node.id)),
                          None)
            if leader is None:
                return False
            info = leader.info("replication")
        except (OSError, EOFError, RespError):
            return False
        # Not safe_writes_copies, which also counts replicas that are only about to be in sync.
        in_sync = set(info["safe_writes_in_sync"].split(",")) - self.down
        return info["safe_writes"] == "ready" and len(in_sync) == REPLICAS + 1


def look_for(cluster: Cluster, keys: List[str]) -> None:
    by_slot: Dict[int, List[str]] = {}
    for key in keys:
        by_slot.setdefault(slot_of(key), []).append(key)
    missing: List[str] = []
    for primary in cluster.primaries():
        mine = [key for slot in primary.myself().slots for key in by_slot.pop(slot, ())]
        with primary.connect(timeout=30) as connection:
            found = connection.pipeline([("EXISTS", key) for key in mine])
        missing += [key for key, there in zip(mine, found) if there != 1]
    missing += [key for left in by_slot.values() for key in left]
    if missing:
        raise Lost(f"{len(missing)} of {len(keys)} acknowledged writes are lost: {missing[:20]}")


def run(directory: pathlib.Path, seconds: float, seed: int, safe: bool,
        net: network.Network) -> None:
    network.enter(net.hub)
    cluster = Cluster(harness.KVSERVER, directory, SIZE, NODE_TIMEOUT_MS,
                      [*harness.DEBUG, "--cluster-bus-port-protected-mode", "no",
                       "--safe-writes", "yes" if safe else "no"], net.hosts)

    def prepare(place: str) -> None:
        die_with_parent()
        network.enter(place)
    for server, place in zip(cluster.servers, net.places):
        server.prepare = functools.partial(prepare, place)
    try:
        cluster.start()
        cluster.form(REPLICAS)
        writers = [Writer(cluster, n, place) for n, place in enumerate(net.places)]
        for writer in writers:
            writer.start()
        began = told = time.monotonic()

        def say() -> None:
            written = sum(len(writer.keys) for writer in writers)
            unanswered = sum(writer.unanswered for writer in writers)
            refused = sum(writer.refused for writer in writers)
            strikes = ", ".join(f"{n} {kind}" for kind, n in sorted(storm.count.items()))
            print(f"[{time.monotonic() - began:5.0f} s] {written:,} writes, {unanswered:,} "
                  f"unanswered, {refused:,} refused or sent on; {strikes}", flush=True)

        storm = Storm(cluster, net, random.Random(seed))
        while time.monotonic() < began + seconds:
            storm.turn()
            time.sleep(storm.rng.uniform(0.05, 0.6))
            if time.monotonic() > told + 10:
                told = time.monotonic()
                say()
        storm.end()
        cluster.wait_healthy(PATIENCE)
        before = sum(len(writer.keys) for writer in writers)
        wait_until(lambda: sum(len(writer.keys) for writer in writers) > before + 1000, PATIENCE,
                   "safe writes go on when all is well again")
        for writer in writers:
            writer.stop()
        say()
        look_for(cluster, [key for writer in writers for key in writer.keys])
    finally:
        cluster.stop()


def main() -> int:
    numbers = [word for word in sys.argv[1:] if word != "--fast"]
    seconds = float(numbers[0]) if numbers else 60.0
    seed = int(numbers[1]) if len(numbers) > 1 else int(time.time())
    print(f"storm: {seconds:g} seconds, seed {seed}", flush=True)
    directory = pathlib.Path(tempfile.mkdtemp(prefix="clusterkit-storm-"))
    try:
        with network.Network(SIZE) as net:
            run(directory, seconds, seed, "--fast" not in sys.argv, net)
    except network.Unavailable as reason:
        print(f"storm: skipped: {reason}")
        return 77
    except (Lost, Timeout, AssertionError, OSError, EOFError, RespError) as fault:
        print(f"storm: {fault!r}\nlogs and data: {directory}", file=sys.stderr)
        return 1
    shutil.rmtree(directory, ignore_errors=True)
    print("storm: no acknowledged write is lost")
    return 0


if __name__ == "__main__":
    sys.exit(main())
