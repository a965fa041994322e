#!/usr/bin/env python3
"""The soak's checker tells the loss of a replicated write from that of any other write."""

import unittest
from unittest import mock

import soak

KEY = "checker:number:0"


class Shard:
    """Stands for a client of one counter, whose primary dies during every third WAIT."""

    def __init__(self, lies):
        self.lies, self.waits = lies, 0
        self.primary = self.replica = None

    def call(self, _key, command, *words):
        if command == "DEL":
            self.primary = None
        elif command == "INCRBY":
            self.primary = b"%d" % (int(self.primary or 0) + words[1])
        return self.primary

    def wait(self, *_):
        self.waits += 1
        if self.waits % 3 == 0:
            self.primary = self.replica
            return self.lies
        self.replica = self.primary
        return True


def check(shard):
    with mock.patch.object(soak, "ClusterClient", return_value=shard):
        checker = soak.Checker("checker", [], 1)
    for _ in range(100):
        checker.round(KEY)
    return checker.possible[KEY]


class CheckerTest(unittest.TestCase):
    def test_a_write_that_no_replica_has_acknowledged_may_be_lost(self):
        shard = Shard(lies=False)
        self.assertEqual(check(shard), [shard.primary])

    def test_the_loss_of_an_acknowledged_write_is_found(self):
        with self.assertRaises(soak.Wrong):
            check(Shard(lies=True))


if __name__ == "__main__":
    unittest.main()
