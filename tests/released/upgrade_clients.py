#!/usr/bin/env python3
"""Old and new clients are served at each step of an upgrade; upgrade.sh builds the programs.

  tests/released/upgrade_clients.py OLD_BIN NEW_BIN [unittest arguments]
"""

import concurrent.futures
import sys
import threading
import unittest

from releases import ROOT
from servers import PATIENCE, Store, kvtools
from upgrade import NEW, OLD, Upgrade, needs

import python_client

python_client.prepare()
sys.path.insert(0, str(ROOT / "examples/lock_service"))

import clusterkit  # noqa: E402
import locks  # noqa: E402

# One key in each range of 400 slots, so that each shard has some. Consecutive names miss shards.
KEYS = list({clusterkit.slot_for_key(key) // 400: key
             for key in map("key{}".format, range(5000))}.values())


class Clients(Upgrade):
    def start(self, program):
        ports = kvtools.free_ports(3)
        self.nodes = [Store(str(OLD / program), self.work / str(port), port,
                            ["--seeds=" + ",".join(map(str, ports)), "--shards=3"])
                      for port in ports]
        for node in self.nodes:
            self.addCleanup(node.kill)
            node.start()
        self.wait_until_healthy(self.nodes)
        self.client = self.enterContext(clusterkit.Client(
            [f"127.0.0.1:{port}" for port in ports], timeout=PATIENCE, connect_timeout=PATIENCE))

    def upgrade(self, node, program):
        node.stop()
        node.program = str(NEW / program)
        node.start()
        self.wait_until_healthy(self.nodes)

    @needs("session_store")
    def test_each_client_reads_what_the_others_have_written(self):
        """Each process of session_store is a node, and has a client for the lines of its input."""
        self.start("session_store")
        for node, other in zip(self.nodes, self.nodes[1:] + self.nodes[:1]):
            self.upgrade(node, "session_store")
            for key in KEYS:
                for writer, reader in (node, other), (other, node):
                    value = f"{writer.port}-to-{reader.port}"
                    self.assertEqual(writer.command(f"put {key} 3600 {value}"), "OK")
                    self.assertEqual(reader.command(f"get {key}"), f"VALUE {value}")
                answer = f"VALUE {value}".encode()
                self.assertEqual(self.client.read(key, key, max_age=0), answer)
                self.assertEqual(self.client.read(key, key, until_not="NONE"), answer)
            self.assertIn((clusterkit.slot_for_key(KEYS[0]), answer),
                          list(self.client.read_all(KEYS[0])))

    @needs("lock_service")
    def test_tokens_grow_and_each_caller_has_turns(self):
        self.start("lock_service")
        turns, done = [], threading.Event()

        def call(holder):
            while not done.wait(0.02):
                token = locks.acquire(self.client, "door", holder)
                # A token counts only if its lease has lasted until the token was noted.
                turn = [token, holder, False]
                turns.append(turn)
                turn[2] = self.client.read("door", "door") == f"{token} {holder}".encode()
                self.client.write("door", f"door {holder} 0")

        def all_have_turns():
            since = len(turns)
            kvtools.wait_until(lambda: len({turn[1] for turn in turns[since:]}) == 3, PATIENCE,
                               "each caller has had the lock")

        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        self.addCleanup(done.set)
        callers = [pool.submit(call, holder) for holder in ("ann", "bob", "cat")]
        for node in self.nodes:
            all_have_turns()
            self.upgrade(node, "lock_service")
        all_have_turns()
        done.set()
        for caller in callers:
            caller.result(PATIENCE)
        tokens = [token for token, _, counts in turns if counts]
        self.assertGreater(len(tokens), len(self.nodes))
        self.assertEqual(tokens, sorted(set(tokens)))


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[3:]])
