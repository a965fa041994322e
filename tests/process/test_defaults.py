"""What a cluster does when nobody has chosen a mode of writes."""

import concurrent.futures
import signal
import socket
from typing import List

import harness
from cluster_client import Load, missing_keys
from harness import Cluster, RespError, Server, wait_until
from kvtools import HOST, redis_cli, tag_in

NODE = ("--cluster-enabled", "yes", "--cluster-node-timeout", "2000")
LOW = tag_in([0])


def mode(server: Server) -> str:
    return server.info("replication")["safe_writes"]


def wait_write(server: Server, key: str, value: str) -> None:
    wait_until(lambda: server.call("SET", key, value) == "OK", 40, "it takes writes")


class Case(harness.ProcessTest):
    def node(self, *arguments: str) -> Server:
        server = self.server(*NODE, *arguments)
        server.as_redis = False
        server.start()
        return server

    def owner_of_all(self, *arguments: str) -> Server:
        server = self.node(*arguments)
        server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        wait_write(server, LOW, str(server.port))
        return server

    def follow(self, replica: Server, primary: Server) -> None:
        replica.call("CLUSTER", "MEET", HOST, primary.port)
        name = primary.text("CLUSTER", "MYID")
        wait_until(lambda: replica.call("CLUSTER", "REPLICATE", name) == "OK", 30, "it follows")

    def default_cluster(self, size: int, replicas: int, *arguments: str) -> Cluster:
        nodes = Cluster(harness.KVSERVER, self.directory, size, 3000, arguments)
        self.servers += nodes.servers
        for server in nodes.servers:
            server.as_redis = False
        nodes.start()
        nodes.form(replicas)
        wait_until(lambda: all("cluster_failures_survived" in server.cluster_info()
                               for server in nodes.servers), 40, "the cluster has metadata")
        for primary in nodes.primaries():
            wait_until(lambda: primary.info("replication")["safe_writes_in_sync"].count(",")
                       == replicas and mode(primary) == "ready", 40, "all copies are in sync")
        return nodes

    def crash_all(self, nodes: Cluster) -> None:
        for server in nodes.servers:
            server.signal(signal.SIGSTOP)
        nodes.stop()
        nodes.start()


class Mode(Case):
    def test_a_failover_loses_nothing_and_the_last_copy_serves_alone(self):
        nodes = self.default_cluster(6, 1)
        primary = nodes.primaries()[0]
        (replica,) = nodes.replicas_of(primary)
        key = tag_in(primary.myself().slots)
        wait_write(primary, key, "1")
        replica.signal(signal.SIGSTOP)
        with primary.connect(timeout=0.2) as connection, self.assertRaises(socket.timeout):
            connection.call("SET", "{" + key + "}unconfirmed", 1)
        primary.kill()
        replica.signal(signal.SIGCONT)
        wait_until(lambda: replica.call("GET", key) == b"1", 40, "the replica serves")
        wait_write(replica, key, "2")

    def test_a_cluster_goes_on_after_all_its_nodes_have_lost_their_memory(self):
        nodes = self.default_cluster(6, 1)
        saved, empty, _ = nodes.primaries()
        key, other = tag_in(saved.myself().slots), tag_in(empty.myself().slots)
        wait_write(saved, key, "saved")
        saved.call("SAVE")
        self.crash_all(nodes)
        wait_until(lambda: saved.call("GET", key) == b"saved", 60, "the snapshot is served")
        wait_write(empty, other, "new")
        self.assertEqual(saved.info("replication")["safe_writes_tainted"], "1")

    def test_a_lost_shard_names_the_node_that_it_waits_for_and_the_way_out(self):
        nodes = self.default_cluster(6, 1)
        saved, other, _ = nodes.primaries()
        (late,), (dead,) = nodes.replicas_of(saved), nodes.replicas_of(other)
        keys = {primary: tag_in(primary.myself().slots) for primary in (saved, other)}
        line = f"waits for node {dead.myself().id} at {HOST}:{dead.port}"
        for primary, key in keys.items():
            wait_write(primary, key, "saved")
            primary.call("SAVE")
        for server in nodes.servers:
            server.signal(signal.SIGSTOP)
        nodes.stop()
        for server in nodes.servers:
            if server not in (late, dead):
                server.start()
        wait_until(lambda: saved.sees(dead.port).health != "ok", 40, "the replica is missed")
        late.start()
        for primary in keys:
            wait_until(lambda: line in primary.log(), 40, "it says for whom it waits")
        self.assertIn("run CLUSTER OVERRULE-DATA-GUARD here", other.log())
        other.call("CLUSTER", "OVERRULE-DATA-GUARD")
        for primary, key in keys.items():
            wait_until(lambda: primary.call("GET", key) == b"saved", 60, "the snapshot is served")
        self.assertEqual(other.log().count(line), 1)

    def test_with_the_log_a_crash_of_all_nodes_loses_nothing(self):
        nodes = self.default_cluster(6, 1, "--appendonly", "yes")
        with Load(nodes.servers) as load:
            wait_until(lambda: load.acknowledged > 300, 60, "writes are answered")
        self.crash_all(nodes)
        nodes.wait_healthy(60)
        self.assertEqual(missing_keys(nodes.servers, load.keys()), [])
        for primary in nodes.primaries():
            wait_until(lambda: mode(primary) == "ready", 40, "writes are safe")
            self.assertEqual(primary.info("replication")["safe_writes_tainted"], "0")

    def test_a_cluster_without_safe_writes_stays_so_and_new_nodes_follow_it(self):
        primary = self.owner_of_all("--safe-writes", "no")
        primary.kill()
        del primary.arguments[-2:]  # Its files are now those of release 0.4.0.
        primary.start()
        wait_write(primary, LOW, "1")
        replica = self.node()
        self.follow(replica, primary)
        wait_until(lambda: "runs without safe writes" in replica.log(), 30, "it follows the mode")
        wait_until(lambda: replica.call("DBSIZE") == 1, 30, "it has a copy")
        replica.call("CLUSTER", "FAILOVER")
        wait_write(replica, LOW, "2")
        self.assertEqual(mode(replica), "off")
        self.assertNotIn("cluster_failures_survived", replica.cluster_info())

    def test_a_new_node_with_a_slot_does_not_switch_safe_writes_on(self):
        old = self.owner_of_all("--cluster-require-full-coverage", "no")
        wait_until(lambda: "cluster_failures_survived" in old.cluster_info(), 30, "metadata")
        for word in ("no", "auto"):
            old.call("CONFIG", "SET", "safe-writes", word)
        old.call("CLUSTER", "DELSLOTS", 0)
        wait_until(lambda: 0 not in old.myself().slots, 30, "the slot is free")
        new = self.node()
        new.call("CLUSTER", "ADDSLOTS", 0)
        new.call("CLUSTER", "MEET", HOST, old.port)
        wait_until(lambda: old.sees(new.port).slots == [0], 30, "it has joined with its slot")
        wait_write(new, LOW, "1")
        self.assertEqual((mode(old), mode(new)), ("off", "off"))
        self.assertNotIn("safe writes from now on", old.log())

    def test_a_primary_that_lost_its_mode_takes_that_of_its_cluster(self):
        primary = self.default_cluster(3, 0, "--appendonly", "yes").primaries()[0]
        primary.kill()
        (primary.directory / "nodes.conf.safe-writes").unlink()
        primary.start()
        wait_until(lambda: mode(primary) == "ready", 40, "it has safe writes again")

    def test_a_new_node_keeps_safe_writes_over_a_restart(self):
        server = self.node()
        server.call("CLUSTER", "ADDSLOTSRANGE", 0, 100)
        server.kill()
        server.start()
        server.call("CLUSTER", "ADDSLOTSRANGE", 101, 16383)
        wait_write(server, LOW, "1")
        self.assertEqual(mode(server), "ready")

    def test_the_bus_of_redis_implies_its_mode(self):
        self.assertEqual(mode(self.owner_of_all("--cluster-bus", "redis")), "off")

    def test_a_write_is_refused_while_a_node_keeps_it_from_being_safe(self):
        primary = self.owner_of_all("--safe-writes", "no")
        replica = self.node("--safe-writes", "no")
        self.follow(replica, primary)
        wait_until(lambda: replica.call("DBSIZE") == 1, 30, "it has a copy")
        primary.call("CONFIG", "SET", "safe-writes", "yes")
        with primary.connect(timeout=30) as connection:
            for words in (("SET", LOW, "unsafe"), ("FLUSHALL",)):
                with self.assertRaisesRegex(RespError, "NOREPLICAS"):
                    connection.call(*words)
        replica.call("CONFIG", "SET", "safe-writes", "yes")
        wait_write(primary, LOW, "safe")


class Reshard(Case):
    def reshard(self, source: Server, target: Server, slots: int) -> str:
        return redis_cli("--cluster", "reshard", f"{HOST}:{source.port}", "--cluster-yes",
                         "--cluster-from", source.myself().id, "--cluster-to", target.myself().id,
                         "--cluster-slots", str(slots), timeout=200, check=False)

    def marks(self, servers: List[Server]) -> int:
        return sum(server.text("CLUSTER", "NODES").count("[") for server in servers)

    def test_many_slots_share_a_commit_and_no_request_fails(self):
        nodes = self.default_cluster(6, 1)
        source, target, _ = nodes.primaries()
        slots = source.myself().slots
        with Load(nodes.servers) as load:
            wait_until(lambda: load.acknowledged > 1000, 60, "there are keys")
            epoch = target.myself().config_epoch
            self.reshard(source, target, 500)
            self.assertEqual(source.myself().slots, slots[500:])
            self.assertEqual(self.marks([source, target]), 0)
        self.assertEqual(load.failures, [])
        self.assertLess(target.myself().config_epoch - epoch, 250)
        self.assertEqual(missing_keys(nodes.servers, load.keys()), [])
        self.assertEqual(target.info("replication")["safe_writes_tainted"], "0")

    def test_no_key_is_lost_when_the_source_dies_meanwhile(self):
        # The crash may leave a key at both shards, which `fix` compares by DEBUG.
        nodes = self.default_cluster(6, 1, *harness.DEBUG)
        source, target, third = nodes.primaries()
        before = len(target.myself().slots)
        with Load(nodes.servers) as load:
            wait_until(lambda: load.acknowledged > 2000, 90, "there are keys")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            pool.submit(self.reshard, source, target, 5000)
            wait_until(lambda: len(target.myself().slots) > before + 100, 60, "slots have moved")
            source.kill()
        nodes.wait_healthy(60)
        self.assertEqual(missing_keys(nodes.running(), load.keys()), [])

        def fixed() -> bool:
            redis_cli("--cluster", "fix", f"{HOST}:{third.port}", "--cluster-yes",
                      "--cluster-fix-with-unreachable-masters", timeout=200, check=False)
            return self.marks(nodes.running()) == 0
        wait_until(fixed, 200, "no slot is open")
        self.assertEqual(missing_keys(nodes.running(), load.keys()), [])

    def test_fix_ends_a_move_that_has_left_a_key_at_both_shards(self):
        nodes = self.default_cluster(3, 0, *harness.DEBUG)
        source, target, third = nodes.primaries()
        slot = source.myself().slots[10]
        key = tag_in([slot])
        source.call("SET", key, "kept")
        target.call("CLUSTER", "SETSLOT", slot, "IMPORTING", source.myself().id)
        source.call("CLUSTER", "SETSLOT", slot, "MIGRATING", target.myself().id)
        source.call("MIGRATE", HOST, target.port, key, 0, 30000, "COPY")

        def fixed() -> bool:
            redis_cli("--cluster", "fix", f"{HOST}:{third.port}", "--cluster-yes", check=False)
            return self.marks(nodes.servers) == 0
        wait_until(fixed, 60, "no slot is open")
        self.assertEqual(redis_cli("-c", "-p", str(third.port), "GET", key).strip(), "kept")

    def test_the_target_does_not_close_a_slot_that_it_has_keys_of(self):
        source, target, _ = self.default_cluster(3, 0).primaries()
        slots = source.myself().slots
        key = tag_in([slots[10]])
        # The source serves this slot as it does all that it had opened ahead before a crash.
        source.call("CLUSTER", "SETSLOT", slots[10], "MIGRATING", target.myself().id)
        with target.connect(30) as tool:
            for slot in slots[:4]:
                tool.call("CLUSTER", "SETSLOT", slot, "IMPORTING", source.myself().id)
            wait_until(lambda: target.call("ASKING") and target.call("SET", key, 1) == "OK", 30,
                       "the target takes the key")
        wait_until(lambda: self.marks([target]) <= 5, 30, "the unused slots are closed")
        with self.assertRaisesRegex(RespError, "ASK"):
            source.call("GET", key)
        target.call("ASKING")
        self.assertEqual(target.call("GET", key), b"1")

    def test_the_target_keeps_its_slots_open_for_a_source_that_has_crashed(self):
        source, target, _ = self.default_cluster(3, 0, "--appendonly", "yes").primaries()
        slots = source.myself().slots
        key = tag_in([slots[10]])
        source.call("CLUSTER", "SETSLOT", slots[10], "MIGRATING", target.myself().id)
        with target.connect(30) as tool:
            for slot in slots[:4]:
                tool.call("CLUSTER", "SETSLOT", slot, "IMPORTING", source.myself().id)
            source.kill()
            wait_until(lambda: target.sees(source.port).health != "ok", 30, "it is missed")
            source.start()
            wait_until(lambda: target.sees(source.port).health == "ok", 30, "it is back")
            tool.call("CLUSTER", "NODES")  # This ends the run.
        wait_until(lambda: target.call("ASKING") and target.call("SET", key, 1) == "OK", 30,
                   "the target takes the clients whom the source sends")


class Options(Case):
    def test_a_ping_interval_of_one_second_takes_effect(self):
        rare = ("--cluster-node-timeout", "600000", "--safe-writes", "no")
        eager = self.node(*rare, "--cluster-ping-interval", "1000")
        others = [self.node(*rare) for _ in range(5)]
        for other in others:
            other.call("CLUSTER", "MEET", HOST, eager.port)

        def pings(server: Server) -> int:
            return int(server.cluster_info().get("cluster_stats_messages_ping_sent", 0))
        wait_until(lambda: pings(eager) > max(map(pings, others)) + 20, 40,
                   "it pings each peer every second, while the others ping one")


class Strangers(Case):
    def test_a_meet_does_not_merge_two_clusters(self):
        for modes in (("auto", "auto"), ("no", "no"), ("auto", "no")):
            one, other = (self.owner_of_all("--safe-writes", word) for word in modes)
            replica = self.node("--safe-writes", modes[0])
            self.follow(replica, one)
            wait_until(lambda: replica.call("DBSIZE") == 1, 30, "it has a copy")
            for asked, named in ((one, other), (other, replica)):
                asked.call("CLUSTER", "MEET", HOST, named.port)
                wait_until(lambda: "two clusters with the same slots" in named.log(), 30, "refused")
            wait_until(lambda: [len(s.nodes()) for s in (one, other, replica)] == [2, 1, 2], 30,
                       "the handshakes have ended, and no node was added")
            for server in (one, other):
                wait_until(lambda: server.text("GET", LOW) == str(server.port), 30, "it serves")
            for server in self.servers:
                server.kill()


class Replicas(Case):
    def test_a_replica_without_data_redirects_readers(self):
        with socket.create_server((HOST, 0)) as silent:
            primary = self.owner_of_all("--cluster-announce-port", str(silent.getsockname()[1]))
            replica = self.node()
            self.follow(replica, primary)
            wait_until(lambda: replica.info("replication")["role"] == "slave"
                       and replica.cluster_info()["cluster_state"] == "ok", 30, "it follows")
            replica.call("READONLY")
            with self.assertRaisesRegex(RespError, "MOVED"):
                replica.call("GET", LOW)
        primary.call("CONFIG", "SET", "cluster-announce-port", 0)
        wait_until(lambda: replica.text("GET", LOW) == str(primary.port), 30, "it has the key")

    def test_stale_data_is_served_only_if_that_is_allowed(self):
        primary = self.server("--repl-diskless-sync-delay", "0")
        replica = self.server("--replicaof", f"{HOST} {primary.port}")
        replica.start()
        with self.assertRaisesRegex(RespError, "MASTERDOWN .* no data yet"):
            replica.call("GET", "key")
        primary.start()
        primary.call("SET", "key", 1)
        wait_until(lambda: replica.call("GET", "key") == b"1", 30, "it has the key")
        primary.kill()
        wait_until(lambda: replica.info("replication")["master_link_status"] == "down", 30, "down")
        self.assertEqual(replica.call("GET", "key"), b"1")
        replica.call("CONFIG", "SET", "replica-serve-stale-data", "no")
        with self.assertRaisesRegex(RespError, "MASTERDOWN"):
            replica.call("GET", "key")


if __name__ == "__main__":
    harness.main()
