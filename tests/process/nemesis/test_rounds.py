#!/usr/bin/env python3
"""A storm heals the hurt node only where the manual promises nothing without that node."""

import pathlib
import sys
import unittest
from unittest import mock

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "scripts"))

from rounds import Rounds, is_needed_after_restarts  # noqa: E402


def status(*shards):
    """A shard is a letter for each copy: a capital one if the copy is in sync."""
    return {"shards": [
        {"copies": [{"node": copy.lower(), "state": "in-sync" if copy.isupper() else "behind"}
                    for copy in shard]} for shard in shards]}


class Restarts(unittest.TestCase):
    def test_a_restarted_copy_needs_the_only_other_one(self):
        self.assertTrue(is_needed_after_restarts(status("ABC", "ABc"), "a", ["b"]))

    def test_a_majority_of_restarted_copies_needs_no_other(self):
        self.assertFalse(is_needed_after_restarts(status("ABC", "aBC"), "a", ["b", "c"]))

    def test_a_restart_outside_the_set_does_not_count(self):
        self.assertFalse(is_needed_after_restarts(status("ABc"), "a", ["c"]))

    def test_a_node_that_is_still_starting_is_asked_again(self):
        hurt, restarted = (mock.Mock(place=name, **{"id.return_value": name}) for name in "ab")
        cluster = mock.Mock(nodes=[hurt, restarted])
        cluster.others.return_value = [restarted]
        rounds = Rounds(cluster, mock.Mock(error=None), None)
        for shard, needed in (("ABc", True), ("ABC", False)):
            cluster.status.side_effect = [{}, {}, status(shard)]
            self.assertEqual(rounds._waits_for({"a"}, {}), needed)


if __name__ == "__main__":
    unittest.main()
