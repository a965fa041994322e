#!/usr/bin/env python3
"""Upgrades a cluster of the release node by node, under writes; upgrade.sh builds the programs.

  tests/released/upgrade.py OLD_BIN NEW_BIN [unittest arguments]

No write that a replica has confirmed may be lost, and no node may get stuck with a peer of the
other release. The tokens of a group must grow.
"""

import shutil
import sys
import tempfile
import threading
import unittest
from pathlib import Path
from typing import Callable, List, Sequence

from releases import run
from servers import (PATIENCE, Store, ask_stores, grants_of, kvtools, owner_of, value_at,
                     wait_for_shares)

OLD, NEW = (Path(word).resolve() for word in sys.argv[1:3])
TAGS = "a", "b", "c"  # One in each of three shards.


def needs(program: str) -> Callable:
    return unittest.skipUnless(all((path / program).exists() for path in (OLD, NEW)),
                               f"one of the two builds has no {program}")


class Writer(threading.Thread):
    """Calls `write` with 0, 1, 2 and so on. `confirmed` has the numbers for which it said True."""

    def __init__(self, write: Callable[[int], bool]) -> None:
        super().__init__(daemon=True)
        self.write = write
        self.confirmed: List[int] = []
        self.ended = threading.Event()
        self.start()

    def run(self) -> None:
        number = 0
        while not self.ended.wait(0.005):
            if self.write(number):
                self.confirmed.append(number)
            number += 1

    def wait_for_more(self) -> None:
        before = len(self.confirmed)
        kvtools.wait_until(lambda: len({number % 3 for number in self.confirmed[before:]}) == 3,
                           PATIENCE, "writes go on in each shard")

    def end(self) -> List[int]:
        self.ended.set()
        self.join()
        return self.confirmed


class Upgrade(unittest.TestCase):
    def setUp(self) -> None:
        self.work = Path(tempfile.mkdtemp(prefix="clusterkit-upgrade-"))
        self.addCleanup(shutil.rmtree, self.work)

    def wait_until_healthy(self, nodes: Sequence[Store]) -> None:
        for node in nodes:
            status = [NEW / "clusterkit-ctl", str(node.port), "status"]
            kvtools.wait_until(lambda: run(status).returncode == 0, PATIENCE, "all is well", 0.2)

    def show_logs_on_failure(self, steps: Callable[[], None], nodes: Sequence) -> None:
        try:
            steps()
        except AssertionError:
            for node in nodes:
                print(f"--- {node.port} {node.program}\n{node.log_tail()}")
            raise


def key_of(number: int) -> bytes:
    return f"{{{TAGS[number % 3]}}}{number}".encode()


def fill(server: kvtools.Server, tag: str) -> List[bytes]:
    """Each type, small and in more than one piece of a snapshot, and an expiry."""
    many = [f"{number:0100}" for number in range(3000)]
    pairs = [word for number, text in enumerate(many) for word in (number, text)]
    commands = {"string": ("SET", "x" * 3_000_000), "short": ("SET", "1", "EX", 100_000),
                "list": ("RPUSH", *many), "set": ("SADD", *many), "hash": ("HSET", *pairs),
                "zset": ("ZADD", *pairs), "few": ("SADD", 1, 2, 3)}
    for name, (command, *arguments) in commands.items():
        server.call(command, f"{{{tag}}}{name}", *arguments)
    return [f"{{{tag}}}{name}".encode() for name in commands]


class Kvserver(Upgrade):
    """Without snapshots on disk, so each restart takes a full copy from the other release."""

    def form(self, *arguments: str) -> None:
        self.cluster = kvtools.Cluster(str(OLD / "kvserver"), self.work, 6, 3000, arguments)
        self.addCleanup(self.cluster.stop)
        self.safe = "--safe-writes" in arguments
        self.cluster.start()
        self.cluster.form()
        self.servers = self.cluster.servers
        self.writer = Writer(self.write)
        self.addCleanup(self.writer.end)
        self.writer.wait_for_more()
        keys = [key for tag in TAGS for key in fill(owner_of(self.servers, tag.encode()), tag)]
        self.values = {key: value_at(owner_of(self.servers, key), key) for key in keys}

    def write(self, number: int) -> bool:
        for server in self.servers:
            try:
                with server.connect() as link:
                    link.call("SET", key_of(number), number)
                    return bool(link.call("WAIT", 1, 200) == 1)
            except (OSError, EOFError, kvtools.RespError):
                continue
        return False

    def settle(self) -> None:
        self.cluster.wait_healthy(PATIENCE)
        self.cluster.wait_agreed(PATIENCE)
        self.writer.wait_for_more()

    def restart(self, server: kvtools.Server, programs: Path) -> None:
        server.stop(PATIENCE)
        server.program = str(programs / "kvserver")
        server.start(PATIENCE)
        self.settle()

    def promote(self, replica: kvtools.Server) -> None:
        def leads() -> bool:
            if not replica.myself().is_primary:
                replica.call("CLUSTER", "FAILOVER")
            return replica.myself().is_primary
        kvtools.wait_until(leads, PATIENCE, "the replica leads", 2)
        self.settle()

    def reconnect(self, primary: kvtools.Server) -> None:
        before = int(primary.info("stats")["sync_partial_ok"])
        primary.call("CLIENT", "KILL", "TYPE", "replica")
        kvtools.wait_until(lambda: int(primary.info("stats")["sync_partial_ok"]) > before,
                           PATIENCE, "the replica continues its stream")
        self.settle()

    def upgrade(self) -> None:
        for index, old in enumerate(self.cluster.primaries()):
            new = self.cluster.replicas_of(old)[0]
            self.restart(new, NEW)  # A full copy from the release,
            self.reconnect(old)  # and a partial one.
            self.promote(new)
            self.reconnect(new)  # A partial copy to the release,
            self.restart(old, OLD)  # and a full one.
            self.promote(old)  # What the release has loaded is served.
            self.check_values()
            if index == 1:  # An election among voters of both releases.
                old.kill()
                kvtools.wait_until(lambda: new.myself().is_primary, PATIENCE, "a failover")
            else:
                self.promote(new)
            self.restart(old, NEW)
        if self.safe:
            kvtools.wait_until(lambda: all(b"cluster_id:" in server.call("CLUSTER", "INFO")
                                           for server in self.servers), PATIENCE, "a record")
            self.writer.wait_for_more()
        confirmed = self.writer.end()
        self.check_values()
        owners = [owner_of(self.servers, tag.encode()) for tag in TAGS]
        lost = [number for number in confirmed
                if owners[number % 3].call("GET", key_of(number)) != str(number).encode()]
        self.assertEqual(lost, [])
        print(f"{len(confirmed)} confirmed writes, none lost")

    def check_values(self) -> None:
        for key, value in self.values.items():
            self.assertTrue(value_at(owner_of(self.servers, key), key) == value, key)

    def test_a_plain_cluster(self) -> None:
        self.form()
        self.show_logs_on_failure(self.upgrade, self.servers)

    def test_a_cluster_with_safe_writes(self) -> None:
        self.form("--safe-writes", "yes")
        self.show_logs_on_failure(self.upgrade, self.servers)


@needs("sharded_rocksdb")
class ShardedRocksdb(Upgrade):
    def upgrade(self) -> None:
        writer = Writer(lambda number: ask_stores(self.stores, f"SET {number} {number}") == "OK")
        self.addCleanup(writer.end)
        writer.wait_for_more()
        self.wait_until_healthy(self.stores)
        for store in self.stores:
            writer.wait_for_more()
            store.stop()
            writer.wait_for_more()  # The node has to catch up.
            store.program = str(NEW / "sharded_rocksdb")
            store.start()
            # A safe write needs two copies. So the next step succeeds only if this node has them.
            self.wait_until_healthy([store])
        writer.wait_for_more()
        confirmed = writer.end()
        lost = [number for number in confirmed
                if ask_stores(self.stores, f"GET {number}") != f"VALUE {number}"]
        self.assertEqual(lost, [])
        print(f"{len(confirmed)} confirmed writes, none lost")

    def test_three_nodes(self) -> None:
        ports = kvtools.free_ports(3)
        self.start_and_upgrade(ports, ["--seeds=" + ",".join(map(str, ports))])

    def test_four_nodes(self) -> None:
        ports = kvtools.free_ports(4)
        self.start_and_upgrade(ports, ["--seeds=" + ",".join(map(str, ports[:3])), "--shards=4"])

    def start_and_upgrade(self, ports: Sequence[int], arguments: Sequence) -> None:
        self.stores = [Store(str(OLD / "sharded_rocksdb"), self.work / str(port), port,
                             [*arguments, "--node-timeout=3s"]) for port in ports]
        for store in self.stores:
            self.addCleanup(store.kill)
            store.start()
        self.show_logs_on_failure(self.upgrade, self.stores)


@needs("smallest_worker")
class Group(Upgrade):
    def upgrade(self, end: Callable[[Store], None]) -> None:
        ports = kvtools.free_ports(3)
        members = [Store(str(OLD / "smallest_worker"), self.work / str(port), port,
                         ["--seeds=" + ",".join(map(str, ports))]) for port in ports]
        for member in members:
            self.addCleanup(member.kill)
            member.start()
        self.show_logs_on_failure(lambda: self.replace_each(members, end), members)

    def replace_each(self, members: List[Store], end: Callable[[Store], None]) -> None:
        wait_for_shares(members)
        for member in members:
            status = [NEW / "clusterkit-ctl", str(member.port), "status"]
            kvtools.wait_until(lambda: "ok: survives 1" in run(status).stdout, PATIENCE,
                               "all three members vote", 0.2)
            end(member)
            before = wait_for_shares([other for other in members if other is not member])
            before += [token for _, token in grants_of(member)]
            member.program = str(NEW / "smallest_worker")
            member.start()
            wait_for_shares(members)
            self.assertGreater(min(token for _, token in grants_of(member)), max(before))

    def test_members_that_leave_in_good_order(self) -> None:
        self.upgrade(Store.stop)

    def test_members_that_are_killed(self) -> None:
        self.upgrade(Store.kill)

    def test_members_of_both_releases_start_together(self) -> None:
        """Only the former release has seeds, so the new members do not know of each other."""
        ports = kvtools.free_ports(5)
        flags = ["--seeds=" + ",".join(map(str, ports[:3])), "--expect=5"]
        members = [Store(str(programs / "smallest_worker"), self.work / str(port), port, flags)
                   for port, programs in zip(ports, (OLD, OLD, OLD, NEW, NEW))]
        for member in members:
            self.addCleanup(member.kill)
            member.start()
        self.show_logs_on_failure(lambda: wait_for_shares(members), members)


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[3:]])
