"""One cluster of kvservers and redis-servers: the directive `cluster-bus redis`.

KVSERVER_MIXED_WITH names another program than redis-server, such as valkey-server, or several.
"""

import shutil
import signal
import time
import unittest
from typing import Dict, List, Sequence

import harness
from cluster_client import Load, missing_keys
from harness import KVSERVER, Cluster, Server, fill, lost_keys, wait_until
from kvtools import HOST, redis_cli, tag_in

OTHERS = harness.MIXED_WITH or "redis-server"


@unittest.skipUnless(all(map(shutil.which, OTHERS.split(","))), f"needs {OTHERS}")
class MixedTest(harness.ProcessTest):
    """The even ones are kvservers, the odd ones are not."""

    def mixed(self, start: bool = True, arguments: Sequence[str] = ()) -> Cluster:
        """Six servers that do not know each other yet."""
        cluster = Cluster(KVSERVER, self.directory, 6, 1000, [*harness.DEBUG, *arguments])
        self.servers += cluster.servers
        harness.mix(cluster, OTHERS)
        if start:
            cluster.start()
        return cluster

    def ours(self, servers: List[Server]) -> List[Server]:
        return [server for server in servers if server.program == KVSERVER]

    def others(self, servers: List[Server]) -> List[Server]:
        return [server for server in servers if server.program != KVSERVER]


class Mixed(MixedTest):
    def setUp(self) -> None:
        """Three primaries, two of them kvservers, each with a replica of the other kind."""
        self.cluster_ = cluster = self.mixed()
        cluster.form(replicas=1)
        primaries, replicas = cluster.primaries(), cluster.running()
        replicas = [server for server in replicas if server not in primaries]
        self.shards: Dict[str, List[Server]] = {}
        for primary in primaries:
            kind = self.others if primary.program == KVSERVER else self.ours
            replica = kind(replicas)[0]
            replicas.remove(replica)
            if replica.myself().primary != primary.myself().id:
                wait_until(lambda: replica.call("CLUSTER", "REPLICATE", primary.myself().id), 10,
                           "it knows its primary")
            self.shards["redis" if kind == self.ours else "kvserver"] = [primary, replica]
        cluster.wait_healthy()
        cluster.wait_agreed()

    def fill_shard(self, primary: Server) -> Dict[str, bytes]:
        return fill(primary, tag_in(primary.myself().slots), 500)

    def assert_kept(self, server: Server, keys: Dict[str, bytes]) -> None:
        self.assertEqual(lost_keys(server, keys), [])

    def test_redis_cli_finds_no_fault(self) -> None:
        for server in self.cluster_.servers[:2]:
            said = redis_cli("--cluster", "check", f"{server.host}:{server.port}")
            self.assertIn("All 16384 slots covered", said)
            self.assertIn("All nodes agree", said)

    def test_a_replica_of_the_other_kind_takes_over_when_a_primary_dies(self) -> None:
        for kind, (primary, replica) in self.shards.items():
            with self.subTest(kind):
                keys = self.fill_shard(primary)
                killed = time.monotonic()
                primary.kill()
                wait_until(lambda: replica.myself().is_primary, 20, "the replica is elected")
                print(f"{kind} died: its replica is elected after "
                      f"{time.monotonic() - killed:.2f} s")
                self.cluster_.wait_healthy()
                self.assert_kept(replica, keys)
                primary.start()
                wait_until(lambda: primary.myself().primary == replica.myself().id, 20,
                           "the old primary follows the new one")
                self.cluster_.wait_healthy()
                self.assert_kept(replica, keys)

    def test_an_operator_changes_roles_without_a_lost_write(self) -> None:
        for kind, (primary, replica) in self.shards.items():
            with self.subTest(kind):
                keys = self.fill_shard(primary)
                for old, new in ((primary, replica), (replica, primary)):
                    self.assertEqual(new.call("CLUSTER", "FAILOVER"), "OK")
                    wait_until(lambda: new.myself().is_primary, 10, "the replica takes over")
                    wait_until(lambda: old.myself().primary == new.myself().id, 10,
                               "the primary follows")
                    self.cluster_.wait_healthy()
                    self.assert_kept(new, keys)

    def test_slots_move_both_ways_under_load(self) -> None:
        (ours, _), (theirs, _) = self.shards["kvserver"], self.shards["redis"]
        entry = f"{ours.host}:{ours.port}"
        with Load(self.cluster_.servers) as load:
            for source, target in ((ours, theirs), (theirs, ours)):
                before = len(target.myself().slots)
                redis_cli("--cluster", "reshard", entry, "--cluster-from", source.myself().id,
                          "--cluster-to", target.myself().id, "--cluster-slots", "200",
                          "--cluster-yes", timeout=120)
                self.assertEqual(len(target.myself().slots), before + 200)
                self.cluster_.wait_agreed()
        self.assertEqual(load.failures, [])
        self.assertEqual(missing_keys(self.cluster_.running(), load.keys()), [])

    def test_servers_of_both_kinds_come_back_as_what_they_were(self) -> None:
        for kind, (primary, replica) in self.shards.items():
            with self.subTest(kind):
                keys = self.fill_shard(primary)
                id = replica.myself().id
                replica.kill()
                replica.start()
                wait_until(lambda: replica.myself().primary == primary.myself().id, 10,
                           "it is a replica again")
                self.assertEqual(replica.myself().id, id)
                self.cluster_.wait_healthy()
                with replica.connect() as connection:
                    connection.call("READONLY")
                    self.assertEqual(int(connection.call("DBSIZE")), len(keys))

    def test_a_minority_stops_and_goes_on_when_others_are_back(self) -> None:
        last, *others = self.cluster_.primaries()
        gone = [server for server in self.cluster_.running()
                if server is not last and server.myself().primary != last.myself().id]
        for server in gone:
            server.signal(signal.SIGSTOP)
        wait_until(lambda: last.cluster_info()["cluster_state"] == "fail", 10, "it stops")
        for server in gone:
            server.signal(signal.SIGCONT)
        self.cluster_.wait_healthy()
        self.cluster_.wait_agreed()

    def test_messages_reach_subscribers_at_servers_of_both_kinds(self) -> None:
        for publisher in self.cluster_.servers[:2]:
            for subscriber in self.cluster_.servers[2:4]:
                with subscriber.connect() as listener:
                    listener.call("SUBSCRIBE", "news")
                    publisher.call("PUBLISH", "news", "hello")
                    self.assertEqual(listener.read(), [b"message", b"news", b"hello"])


class WithPasswords(MixedTest):
    def test_servers_that_ask_for_a_password_and_announce_their_addresses_find_each_other(
            self) -> None:
        cluster = self.mixed(start=False, arguments=[
            "--requirepass", "secret", "--masterauth", "secret", "--cluster-announce-ip", HOST])
        for server in cluster.servers:
            server.start(wait=0)
            wait_until(lambda: server.call("AUTH", "secret") == "OK", 20, "it starts")
        redis_cli("-a", "secret", "--cluster", "create",
                  *[f"{s.host}:{s.port}" for s in cluster.servers], "--cluster-replicas", "1",
                  "--cluster-yes", timeout=60)
        cluster.wait_healthy()
        cluster.wait_agreed()


class Introduction(MixedTest):
    def test_a_server_that_vanishes_in_a_handshake_leaves_no_trace_and_can_come_again(self) -> None:
        ours, other = self.mixed(start=False).servers[:2]
        ours.start()
        other.start()
        other.signal(signal.SIGSTOP)  # Its machine accepts the link, and nobody answers.
        self.assertEqual(ours.call("CLUSTER", "MEET", other.host, other.port), "OK")
        other.kill()
        wait_until(lambda: len(ours.nodes()) == 1, 20, "the handshake is given up")
        other.start()
        self.assertEqual(ours.call("CLUSTER", "MEET", other.host, other.port), "OK")
        wait_until(lambda: other.myself().id in [node.id for node in ours.nodes()], 20, "they meet")


class Replacement(MixedTest):
    """A running cluster changes its servers, one after the other, and clients do not notice."""

    def test_redis_servers_are_replaced_by_kvservers_and_those_by_redis_servers(self) -> None:
        cluster = self.mixed()
        ours, others = self.ours(cluster.servers), self.others(cluster.servers)
        cluster.servers = others
        cluster.form(replicas=0)
        with Load(ours + others) as load:
            for old, new in (*zip(others, ours), *zip(ours, others)):
                self.replace(cluster, old, new)
        self.assertEqual(load.failures, [])
        self.assertEqual(missing_keys(cluster.servers, load.keys()), [])
        print(f"all servers replaced, and replaced again: {load.summary()}")

    def replace(self, cluster: Cluster, old: Server, new: Server) -> None:
        id = old.myself().id
        if not new.running():  # It was a member before, under another name.
            (new.directory / "nodes.conf").unlink()
            new.start()
        self.assertEqual(old.call("CLUSTER", "MEET", new.host, new.port), "OK")
        wait_until(lambda: new.call("CLUSTER", "REPLICATE", id) == "OK", 10, "it replicates")
        cluster.servers = [*cluster.servers, new]
        cluster.wait_healthy()
        cluster.wait_agreed()
        self.assertEqual(new.call("CLUSTER", "FAILOVER"), "OK")
        wait_until(lambda: old.myself().primary == new.myself().id, 10, "it takes over")
        cluster.wait_agreed()
        cluster.servers = [server for server in cluster.servers if server is not old]
        old.stop()
        for server in cluster.servers:
            self.assertEqual(server.call("CLUSTER", "FORGET", id), "OK")


if __name__ == "__main__":
    harness.main()
