#!/usr/bin/env python3
"""Upgrades the first lock_service node by node, under old and new callers. upgrade.sh runs this.

  tests/released/upgrade_locks.py OLD_BIN NEW_BIN
"""

import concurrent.futures
import pathlib
import signal
import sys
import threading
import types
import unittest

from releases import GIT, ROOT, output_of, run
from servers import kvtools

import fleet
import python_client

python_client.prepare()
sys.path.insert(0, str(ROOT / "examples/lock_service"))

import clusterkit  # noqa: E402
import locks  # noqa: E402

OLD, NEW = (pathlib.Path(word).resolve() / "lock_service" for word in sys.argv[1:3])
PATIENCE = 120
first_locks = types.ModuleType("first_locks")
exec(output_of([*GIT, "show", "6d2cf6d2:examples/lock_service/locks.py"]), first_locks.__dict__)


@unittest.skipIf(b"lock-queues" in OLD.read_bytes(), "this release has queues")
class Upgrade(unittest.TestCase):
    def setUp(self):
        self.nodes = self.enterContext(fleet.running(OLD, 3, ["--shards=3"]))
        self.nodes.start(*self.nodes.ports)
        self.client = self.enterContext(clusterkit.Client(
            [f"127.0.0.1:{port}" for port in self.nodes.ports], timeout=PATIENCE,
            connect_timeout=PATIENCE))
        self.wait_ok()

    def wait_ok(self):
        def is_ok(port):
            return run([NEW.with_name("clusterkit-ctl"), str(port), "status"]).returncode == 0
        kvtools.wait_until(lambda: all(map(is_ok, self.nodes.ports)), PATIENCE, "all is well", 0.2)

    def upgrade(self, port):
        self.nodes.running[port].send_signal(signal.SIGTERM)
        self.nodes.running.pop(port).wait(PATIENCE)
        self.nodes.program = NEW
        self.nodes.start(port)
        self.wait_ok()

    def offers_queues(self):
        """The locks are in all shards, and nobody uses them."""
        return any(self.client.read(f"idle{n}", f"idle{n} ann place") == b"none" for n in range(30))

    def test_tokens_grow_and_each_caller_has_turns_at_each_step(self):
        turns, done = [], threading.Event()

        def call(module, holder):
            while not done.wait(0.02):
                token = module.acquire(self.client, "door", holder)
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
        callers = [pool.submit(call, *caller)
                   for caller in ((first_locks, "old"), (locks, "new"), (locks, "newer"))]
        for port in self.nodes.ports:
            all_have_turns()
            self.assertFalse(self.offers_queues())
            self.upgrade(port)
        kvtools.wait_until(lambda: turns[-1][0] > 10**15, PATIENCE, "the lock has a queue")
        all_have_turns()
        done.set()
        for caller in callers:
            caller.result(PATIENCE)
        tokens = [token for token, _, counts in turns if counts]
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_an_old_node_that_is_down_keeps_the_queues_off(self):
        *others, last = self.nodes.ports
        for port in others:
            self.upgrade(port)
        self.nodes.kill(last, *others)
        self.nodes.start(*others)
        self.assertFalse(self.offers_queues())


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
