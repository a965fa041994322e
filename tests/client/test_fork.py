#!/usr/bin/env python3
"""Copies of a Python client, made by a fork or otherwise: each acknowledged write counts."""

import asyncio
import copy
import os
import pickle
import signal
import traceback
import unittest

from built import BIN, fleet
from with_python import clusterkit


def in_child(work):
    """Whether `work` has returned something true in a forked process."""
    child = os.fork()
    if child == 0:
        signal.alarm(60)
        try:
            os._exit(0 if work() else 1)
        finally:
            traceback.print_exc()
            os._exit(2)
    return os.waitpid(child, 0)[1] == 0


class Fork(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        nodes = cls.enterClassContext(fleet.running(BIN / "sharded_counter", 3))
        nodes.start(*nodes.ports)
        cls.seeds = [f"127.0.0.1:{port}" for port in nodes.ports]

    def test_workers_that_inherit_an_unused_client_each_count(self):
        client = clusterkit.AsyncClient(self.seeds, timeout=50)
        for count in (b"1", b"2", b"3"):
            self.assertTrue(in_child(lambda: asyncio.run(client.write("a", "a")) == count))

    def test_a_child_leaves_the_identity_and_the_connections_of_its_parent_alone(self):
        client = clusterkit.AsyncClient(self.seeds, timeout=50)
        with asyncio.Runner() as parent:
            self.assertEqual(parent.run(client.write("b", "b")), b"1")

            async def write_and_close():
                async with client:
                    return await client.write("b", "b")
            self.assertTrue(in_child(lambda: asyncio.run(write_and_close()) == b"2"))
            self.assertEqual(parent.run(write_and_close()), b"3")

    def test_a_copy_in_the_same_process_has_an_identity_of_its_own(self):
        async def write(client):
            try:
                return await client.write("c", "c")
            finally:
                await client.close()
        first = clusterkit.AsyncClient(self.seeds, timeout=50)
        self.assertEqual([asyncio.run(write(client)) for client in (first, copy.deepcopy(first))],
                         [b"1", b"2"])

    def test_an_inherited_blocking_client_counts_and_a_pickled_one_too(self):
        with clusterkit.Client(self.seeds, connect_timeout=60) as client:
            def work():
                with client:
                    return client.write("e", "e") == b"2"
            self.assertEqual(client.write("e", "e"), b"1")
            self.assertTrue(in_child(work))
            self.assertEqual(client.write("e", "e"), b"3")
            with pickle.loads(pickle.dumps(client)) as copied:
                self.assertEqual(copied.write("e", "e"), b"4")


if __name__ == "__main__":
    unittest.main()
