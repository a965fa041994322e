#!/usr/bin/env python3
"""topology_watch sees what happens in a cluster of redis-server, which does not see it."""

import shutil
import sys
import unittest

from programs import ROOT, ExampleTest

sys.path.insert(0, str(ROOT / "scripts"))

from kvtools import Cluster, wait_until  # noqa: E402


@unittest.skipUnless(shutil.which("redis-server"), "redis-server is not installed")
class Watched(ExampleTest):
    def setUp(self) -> None:
        super().setUp()
        self.cluster = Cluster("redis-server", self.directory, 6, 2000)
        self.addCleanup(self.cluster.stop)
        self.cluster.start()
        self.cluster.form(1)

    def test_a_failover_and_a_slot_that_moves(self) -> None:
        primary, other, _ = self.cluster.primaries()
        heir = self.cluster.replicas_of(primary)[0]
        # One server is enough to find all.
        watch = self.start("topology_watch", f"127.0.0.1:{other.port}")
        for server in self.cluster.servers:
            watch.wait_for(f"added.*:{server.port + 10000}")
        watch.wait_for("cluster state ok")
        slot = other.myself().slots[0]
        for server in (primary, other):
            server.call("CLUSTER", "SETSLOT", slot, "NODE", primary.myself().id)
        watch.wait_for(rf"slots {slot} .*:{other.port} -> .*:{primary.port}")
        # Otherwise the heir leaves the slot to the old primary, which then stays one.
        wait_until(lambda: slot in heir.sees(primary.port).slots, 20, "the heir hears of the slot")
        # Redis stops gossiping about a dead node once that node has no slots.
        heir.call("CONFIG", "SET", "cluster-replica-no-failover", "yes")
        primary.kill()
        watch.wait_for(f":{primary.port} FAIL")
        heir.call("CONFIG", "SET", "cluster-replica-no-failover", "no")
        watch.wait_for(f":{heir.port} is primary")
        watch.wait_for(f"slots .* -> .*:{heir.port}")
        # Six servers and nobody else.
        self.assertEqual(len(other.nodes()), 6)
        primary.start()
        wait_until(lambda: "slave" in primary.myself().flags, 20, "the old primary follows")
        watch.wait_for(f":{primary.port} is replica of .*:{heir.port}")


class Arguments(ExampleTest):
    def test_it_says_what_it_wants(self) -> None:
        for arguments in ([], ["7000"], ["localhost:60000"]):
            ended = self.run_to_end("topology_watch", *arguments)
            self.assertIn(ended.returncode, (1, 2))
            self.assertRegex(ended.stdout, "usage|name one|would be at port")


if __name__ == "__main__":
    unittest.main(verbosity=2)
