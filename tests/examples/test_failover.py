#!/usr/bin/env python3
"""failover: a primary and two replicas on bare nodes, killed and restarted by hand."""

import signal
import time
import unittest

from programs import ExampleTest, free_ports


def count_in(line):
    return int(line.rpartition(" ")[2])


class Failover(ExampleTest):
    def setUp(self):
        super().setUp()
        self.ports = free_ports(3)
        # The replicas start first, so their first Meet may find nobody.
        self.replicas = [self.start("failover", port, self.ports[0]) for port in self.ports[1:]]
        self.primary = self.start("failover", self.ports[0], "new")
        self.primary.wait_for("I am a primary, 3 voting")
        self.copied = min(count_in(replica.wait_for("I am a replica, 3 voting"))
                          for replica in self.replicas)

    def count_of_successor(self):
        deadline = time.monotonic() + 30
        while time.monotonic() < deadline:
            for replica in self.replicas:
                for line in replica.printed():
                    if line.startswith("I am a primary"):
                        return count_in(line)
            time.sleep(0.05)
        self.fail(f"nobody was elected: {[replica.printed() for replica in self.replicas]}")

    def test_a_replica_counts_on_and_the_restarted_primary_follows_it(self):
        self.primary.kill()
        count = self.count_of_successor()
        self.assertGreaterEqual(count, self.copied)  # The winner may print before it first counts.
        again = self.start("failover", self.ports[0])
        self.assertGreater(count_in(again.wait_for("I am a replica, 3 voting")), count)

    def test_a_node_without_its_file_takes_no_slots_unless_it_is_told_to(self):
        lost = self.start("failover", free_ports(1)[0])
        self.assertEqual(lost.process.wait(30), 2)

    def test_a_frozen_primary_is_replaced_and_wakes_as_a_replica(self):
        self.primary.process.send_signal(signal.SIGSTOP)
        count = self.count_of_successor()
        self.primary.process.send_signal(signal.SIGCONT)
        self.assertGreaterEqual(count_in(self.primary.wait_for("I am a replica, 3 voting")), count)


if __name__ == "__main__":
    unittest.main()
