#!/usr/bin/env python3
"""Nodes and clients of a release since 0.2.0 beside new ones. tests/released/upgrade.sh runs this.

  tests/client/beside_release.py OLD_BIN NEW_BIN

Each process of session_store is a node, and has a client for the commands on its input.
"""

import contextlib
import pathlib
import subprocess
import sys
import tempfile
import unittest

from built import kvtools
from with_python import clusterkit

OLD, NEW = (pathlib.Path(word).resolve() / "session_store" for word in sys.argv[1:3])
# Since 0.3.0, a read can wait or cover all slots.
OLD_EXTENDS_READS = b"until_not" in OLD.read_bytes()
# One key in each range of 400 slots, so that each shard has some. Consecutive names miss shards.
KEYS = list({clusterkit.slot_for_key(key) // 400: key
             for key in map("key{}".format, range(5000))}.values())


class BesideRelease(unittest.TestCase):
    def start(self, program, port):
        node = self.enterContext(subprocess.Popen(
            [program, str(port), "--seeds=" + ",".join(map(str, self.ports))], cwd=self.directory,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.addCleanup(node.kill)
        return node

    def command(self, node, line):
        print(line, file=node.stdin, flush=True)
        return node.stdout.readline().strip()

    def old_node_is_primary_of(self, key):
        asked = subprocess.run([NEW.parent / "clusterkit-ctl", str(self.ports[1]), "owner", key],
                               capture_output=True, text=True)
        return ["primary", f"127.0.0.1:{self.ports[0]}"] in map(str.split, asked.stdout.split("\n"))

    def test_each_client_is_served_or_refused_in_words(self):
        self.directory = self.enterContext(tempfile.TemporaryDirectory())
        self.ports = kvtools.free_ports(3)
        old, new, _ = map(self.start, (OLD, NEW, NEW), self.ports)
        for key in KEYS:
            self.assertEqual(self.command(old, f"put {key} 3600 old"), "OK")
            self.assertEqual(self.command(new, f"get {key}"), "VALUE old")
            self.assertEqual(self.command(new, f"put {key} 3600 new"), "OK")
            self.assertEqual(self.command(old, f"get {key}"), "VALUE new")
        # A node of 0.2.0 gets its first shards some seconds after a mixed bootstrap.
        kvtools.wait_until(lambda: any(map(self.old_node_is_primary_of, KEYS)), 60,
                           "the old node to be a primary")
        ends = set()
        for _ in range(6):  # Each client draws the copies that it reads.
            client = self.enterContext(contextlib.closing(
                clusterkit.Client([f"127.0.0.1:{port}" for port in self.ports])))
            for key in KEYS:
                self.assertEqual(client.read(key, key, max_age=0), b"VALUE new")
                try:
                    ends.add(client.read(key, key, until_not="NONE"))
                except clusterkit.Error as error:
                    self.assertRegex(str(error), f"{self.ports[0]}: .*upgrade")
                    ends.add(error.code)
        if OLD_EXTENDS_READS:
            self.assertEqual(ends, {b"VALUE new"})
            self.assertIn((clusterkit.slot_for_key(KEYS[0]), b"VALUE new"),
                          list(client.read_all(KEYS[0])))
        else:
            self.assertEqual(ends, {b"VALUE new", clusterkit.Code.UNIMPLEMENTED})
            with self.assertRaisesRegex(clusterkit.Error, "UNIMPLEMENTED.*upgrade"):
                list(client.read_all("none"))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
