#!/usr/bin/env python3
"""examples/lock_service and its caller, as processes."""

import asyncio
import subprocess
import sys
import unittest

from programs import BIN, ROOT

import fleet
import python_client

python_client.prepare()

import clusterkit  # noqa: E402


class Locks(unittest.IsolatedAsyncioTestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(fleet.running(BIN / "lock_service", 3))
        cls.nodes.start(*cls.nodes.ports)
        cls.seeds = [f"127.0.0.1:{port}" for port in cls.nodes.ports]

    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.client = clusterkit.AsyncClient(self.seeds, timeout=120)
        self.addAsyncCleanup(self.client.close)

    def caller(self, *arguments):
        process = self.enterContext(subprocess.Popen(
            [sys.executable, "-B", ROOT / "examples/lock_service/locks.py", ",".join(self.seeds),
             *arguments], stdout=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process

    async def test_a_lock_has_one_holder_and_tells_its_time(self):
        write, read = self.client.write, self.client.read
        self.assertEqual(await write("door", "door ann 600"), b"1 ann")
        for record in ("door bob 600", "door bob 0", "door nn 0", "door ann 600"):
            self.assertEqual(await write("door", record), b"1 ann")
        self.assertTrue(0 < int(await read("door", "door left")) <= 600_000)
        self.assertIn(b"door 1 ann\n", [lines async for _, lines in self.client.read_all("")])
        self.assertIn(b"ERROR", await write("door", "door ann"))
        waiters = asyncio.gather(*(read("door", "door", until_not="1 ann") for _ in range(2000)))
        self.assertEqual(await read("door", "door"), b"1 ann")
        self.assertEqual(await write("door", "door ann 0"), b"")
        self.assertEqual(set(await waiters), {b""})
        self.assertEqual(await write("door", "door bob 1"), b"2 bob")
        self.assertEqual(await read("door", "door", until_not="2 bob"), b"")

    async def test_the_next_caller_gets_the_lock_of_one_that_died_with_a_node(self):
        await self.client.write("listed", "listed ann 600")
        self.assertRegex(self.caller().stdout.read(), r"(?m)^listed \d+ ann$")
        first = self.caller("job", "600")
        self.assertEqual(first.stdout.readline(), "job: token 1\n")
        second = self.caller("job", "0")
        port = (await self.client.owner_of("job")).address[1]
        first.kill()
        self.nodes.kill(port)
        self.addCleanup(self.nodes.start, port)
        self.assertGreater(int(second.communicate(timeout=120)[0].split()[-1]), 1)


if __name__ == "__main__":
    unittest.main()
