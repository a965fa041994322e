#!/usr/bin/env python3
"""Copies of a Python client, made by a fork or otherwise: each acknowledged write counts."""

import asyncio
import copy
import os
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

    def test_a_write_that_was_open_at_the_fork_is_acknowledged_to_the_parent_alone(self):
        client = clusterkit.AsyncClient(self.seeds, timeout=50)
        with asyncio.Runner() as parent:
            parent.run(client.read("d", "d"))

            async def begin():
                task = asyncio.create_task(client.write("d", "d"))
                await asyncio.sleep(0)
                asyncio.get_running_loop().stop()
                return task
            loop = parent.get_loop()
            begun = loop.create_task(begin())
            loop.run_forever()
            write = begun.result()

            def is_in_doubt():
                # The child gives the call up as a lost link would, without reading the socket.
                for node in client._clusters[0].linked():
                    for _, answer in node.link.attempts.values():
                        answer.set_result(None)
                loop._selector.select = lambda timeout: []
                with self.assertRaisesRegex(clusterkit.Unknown, "fork"):
                    loop.run_until_complete(write)
                return True
            self.assertTrue(in_child(is_in_doubt))
            self.assertEqual(loop.run_until_complete(write), b"1")
            parent.run(client.close())

    def test_an_inherited_blocking_client_refuses_and_a_new_one_counts(self):
        with clusterkit.Client(self.seeds, connect_timeout=60) as client:
            def work():
                with self.assertRaisesRegex(clusterkit.Error, "FAILED_PRECONDITION.*fork"):
                    client.write("e", "e")
                client.close()
                with clusterkit.Client(self.seeds, connect_timeout=50) as own:
                    return own.write("e", "e") == b"2"
            self.assertEqual(client.write("e", "e"), b"1")
            self.assertTrue(in_child(work))
            self.assertEqual(client.write("e", "e"), b"3")


if __name__ == "__main__":
    unittest.main()
