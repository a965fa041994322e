"""Safe writes: what was answered is never lost, whatever happens to the primary."""

import signal
import threading
import time
import unittest

import harness
from cluster_client import Load, missing_keys
from harness import wait_until
from kvtools import Connection, RespError, moved_to, slot_of, tag_in

NODE_TIMEOUT_MS = 1000
SAFE = ("--safe-writes", "yes")


class Answered(threading.Thread):
    """Writes one new key after the other, at whoever owns the slot, until it is stopped."""

    def __init__(self, ports, tag):
        super().__init__(daemon=True)
        self.ports, self.tag = list(ports), tag
        self.acked, self.ending = [], False

    def run(self):
        port, number = self.ports[0], 0
        while not self.ending:
            port_after = self.ports[(self.ports.index(port) + 1) % len(self.ports)]
            try:
                with Connection(port, timeout=2.0) as connection:
                    while not self.ending:
                        number += 1  # What gets no answer may have been written: never again.
                        key = f"{{{self.tag}}}:{number}"
                        connection.call("SET", key, str(number))
                        self.acked.append(key)
            except RespError as error:
                port = moved_to(error) or port_after
            except (OSError, EOFError):
                port = port_after

    def stop(self):
        self.ending = True
        self.join()


class SafeWrites(harness.ProcessTest):
    """Three shards with two replicas each, so that one copy may go."""

    def setUp(self):
        self.nodes = self.cluster(size=9, replicas=2, node_timeout_ms=NODE_TIMEOUT_MS,
                                  arguments=(*harness.DEBUG, *SAFE))
        self.primary = self.nodes.primaries()[0]
        self.tag = tag_in(self.primary.myself().slots)
        self.wait_ready(self.primary, 3)

    def wait_ready(self, server, copies):
        def ready():
            info = server.info("replication")
            return info["safe_writes"] == "ready" and int(info["safe_writes_copies"]) >= copies
        wait_until(ready, 20, f"{server.port} has safe writes with {copies} copies")

    def owner(self):
        running = [s for s in self.nodes.servers if s.running()]

        def claimants():
            return [s for s in running if slot_of(self.tag) in s.myself().slots]
        # A primary that hung does not know for a moment that it was replaced.
        wait_until(lambda: len(claimants()) == 1, 20, "one server owns the slot")
        return claimants()[0]

    def write_while(self, strike):
        writer = Answered([s.port for s in self.nodes.servers], self.tag)
        writer.start()
        self.addCleanup(writer.stop)
        wait_until(lambda: len(writer.acked) > 200, 10, "writes are answered")
        strike()
        before = len(writer.acked)
        wait_until(lambda: len(writer.acked) > before + 200, 30, "writes are answered again")
        writer.stop()
        return writer.acked

    def assert_all_there(self, keys):
        found = []

        def answered():  # On a busy machine another shard may fail over, which stops all of them.
            with Connection(self.owner().port) as connection:
                found[:] = connection.pipeline([("EXISTS", key) for key in keys])
            return 0 in found or not any(isinstance(there, RespError) for there in found)
        wait_until(answered, 20, "the owner answers without an error")
        self.assertEqual([k for k, there in zip(keys, found) if there != 1], [])

    def test_a_primary_names_the_nodes_that_have_all_safe_writes(self):
        def names(*servers):
            ids = ",".join(sorted(server.myself().id for server in servers))
            return (self.primary.info("replication")["safe_writes_in_sync"] == ids and
                    self.primary.cluster_info().get("cluster_in_sync_nodes") == ids)
        stays, dies = self.nodes.replicas_of(self.primary)
        wait_until(lambda: names(self.primary, stays, dies), 20, "all three are named")
        self.write_while(dies.kill)
        wait_until(lambda: names(self.primary, stays), 20, "the dead replica is not named")

    def test_nothing_is_lost_when_the_primary_is_killed(self):
        self.assert_all_there(self.write_while(self.primary.kill))

    def test_nothing_is_lost_when_the_primary_hangs_and_goes_on(self):
        def hang():
            self.primary.signal(signal.SIGSTOP)
            time.sleep(3 * NODE_TIMEOUT_MS / 1000)  # Long enough to be replaced.
            self.primary.signal(signal.SIGCONT)
        self.assert_all_there(self.write_while(hang))


class FewCopies(harness.ProcessTest):
    """One replica for each primary: without it a write is on too few copies."""

    def setUp(self):
        self.nodes = self.cluster(size=6, replicas=1, node_timeout_ms=NODE_TIMEOUT_MS,
                                  arguments=(*harness.DEBUG, "--safe-writes", "on-request"))
        self.primary = self.nodes.primaries()[0]
        self.replica = self.nodes.replicas_of(self.primary)[0]
        self.key = f"{{{tag_in(self.primary.myself().slots)}}}"
        wait_until(lambda: self.primary.info("replication")["safe_writes"] == "ready", 20,
                   "safe writes are possible")

    def test_a_client_that_asks_is_refused_while_too_few_copies_follow(self):
        with Connection(self.primary.port) as safe, Connection(self.primary.port) as usual:
            safe.call("CLIENT", "SAFE-WRITES", "ON")
            safe.call("SET", self.key, "1")
            self.replica.kill()
            with self.assertRaises((RespError, OSError, EOFError)):
                for _ in range(1000):  # The first ones wait for the replica.
                    safe.call("SET", self.key, "2")
            wait_until(lambda: self.primary.info("replication")["safe_writes"] == "too_few_copies",
                       10, "the primary says so")
            usual.call("SET", self.key, "3")
        with Connection(self.primary.port) as safe:
            safe.call("CLIENT", "SAFE-WRITES", "ON")
            with self.assertRaisesRegex(RespError, "NOREPLICAS"):
                safe.call("SET", self.key, "4")
            self.replica.start()
            wait_until(lambda: self.primary.info("replication")["safe_writes"] == "ready", 20,
                       "safe writes are possible again")
            safe.call("SET", self.key, "5")


class OneCopy(harness.ProcessTest):
    """Where one copy is enough, a primary without replicas waits for nobody."""

    def test_a_primary_without_replicas_answers_safe_writes(self):
        nodes = self.cluster(size=3, replicas=0, node_timeout_ms=NODE_TIMEOUT_MS,
                             arguments=(*harness.DEBUG, *SAFE, "--safe-writes-min-copies", "1"))
        primary = nodes.primaries()[0]
        key = f"{{{tag_in(primary.myself().slots)}}}"
        wait_until(lambda: primary.info("replication")["safe_writes"] == "ready", 20,
                   "safe writes are possible")
        with Connection(primary.port, timeout=5.0) as connection:
            for value in ("1", "2"):
                self.assertEqual(connection.call("SET", key, value), "OK")


class SwitchedOn(harness.ProcessTest):
    """A cluster that began without safe writes gets them, one server after the other."""

    def test_no_client_notices_and_then_writes_are_safe(self):
        nodes = self.cluster(node_timeout_ms=NODE_TIMEOUT_MS)
        with Load(nodes.servers) as load:
            for server in nodes.servers:
                self.assertEqual(server.info("replication")["safe_writes"], "off")
                server.call("CONFIG", "SET", "safe-writes", "on-request")
                time.sleep(0.2)
            for primary in nodes.primaries():
                wait_until(lambda: primary.info("replication")["safe_writes"] == "ready", 20,
                           f"{primary.port} has safe writes")
            for server in nodes.servers:
                server.call("CONFIG", "SET", "safe-writes", "yes")
            before = load.acknowledged
            wait_until(lambda: load.acknowledged > before + 200, 20, "writes go on")
        self.assertEqual(load.failures, [])
        primary = nodes.primaries()[0]
        primary.kill()
        nodes.wait_healthy()
        self.assertEqual(missing_keys(nodes.running(), load.keys()), [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
