#!/usr/bin/env python3
"""What only the Python client has."""

import asyncio
import contextlib
import re
import ssl
import time
import unittest

from built import BIN, ROOT, fleet, kvtools
from with_python import clusterkit

Code, wire = clusterkit.Code, clusterkit._wire


class Module(unittest.TestCase):
    def test_the_messages_are_those_of_the_proto_file(self):
        text = re.sub(r"//.*", "", (ROOT / "proto/clusterkit/v1/client.proto").read_text())
        messages = {}
        for name, body in re.findall(r"^message (\w+) \{(.*?)^\}", text, re.S | re.M):
            fields = re.findall(r"(repeated )?(\w+) (\w+) = (\d+);", body)
            self.assertEqual([int(field[3]) for field in fields], list(range(1, len(fields) + 1)))
            messages[name] = " ".join(f"{key}:{'*' * bool(many)}{kind.replace('Kind', 'int32')}"
                                      for many, kind, key, _ in fields)
        self.assertEqual(wire.SCHEMA, messages)
        for kind, number in re.findall(r"([A-Z_]{4,}) = (\d);", text):
            self.assertEqual(getattr(wire, kind), int(number))

    def test_bad_seeds_and_pages_are_refused_in_words(self):
        for seeds in ([], "host:1", ["host"], ["host:0"], [("host", 65536)], ["fd00::10"],
                      ["tcp://host:1"], ["one:1,other:1"]):
            with self.assertRaisesRegex(clusterkit.Error, "INVALID_ARGUMENT.*seed"):
                clusterkit.Client(seeds)
        port, = kvtools.free_ports(1)
        with self.assertRaisesRegex(clusterkit.Error, f"UNAVAILABLE.*{port}"):
            clusterkit.Client([f"127.0.0.1:{port}"], connect_timeout=0.2)
        page = b"\0\x09" + b"\0\x07\0\0\0\x01a"
        self.assertEqual(wire.parse_page(page, 7), ([(7, b"a")], 9))
        for text, first in ((page, 8), (page[:-1], 7), (page + page[2:], 7), (b"\0\x07", 7)):
            self.assertRaises(clusterkit.Error, wire.parse_page, text, first)

    def test_a_peer_name_that_nothing_would_check_is_refused(self):
        careless = ssl.create_default_context()
        careless.check_hostname = False
        for tls, name in ((None, "a.test"), (careless, "a.test"),
                          (ssl.create_default_context(), ".test")):
            with self.assertRaisesRegex(clusterkit.Error, "INVALID_ARGUMENT.*peer_name"):
                clusterkit.AsyncClient(["host:1"], tls=tls, peer_name=name)


class BadPeers(unittest.IsolatedAsyncioTestCase):
    async def client(self, greeting, **options):
        """Its only node sends that, and nothing else."""
        async def serve(reader, writer):
            writer.write(greeting)
            with contextlib.suppress(OSError):
                await reader.read()
            writer.close()
        server = await asyncio.start_server(serve, "127.0.0.1", 0)
        self.addCleanup(server.close)
        client = clusterkit.AsyncClient([server.sockets[0].getsockname()], **options)
        self.addAsyncCleanup(client.close)
        return client

    async def test_bytes_before_tls_are_refused(self):
        client = await self.client(b"clusterkit/1 tls\nplain", tls=ssl.create_default_context())
        with self.assertRaisesRegex(clusterkit.Error, "before TLS"):
            await client.connect(60)

    async def test_nodes_that_disagree_about_the_leader_each_get_a_request_once(self):
        ports, got, tables = [], [], []

        async def serve(reader, writer):
            port = writer.get_extra_info("sockname")[1]

            def tell(**fields):
                table = {"nodes": [{"port": each} for each in ports],
                         "runs": [{"last": 16383, "node": ports.index(port)}]}
                frame = wire.MESSAGES["Answers"](table=table, **fields).SerializeToString()
                writer.write(len(frame).to_bytes(4) + frame)
            await reader.readline()
            writer.write(b"clusterkit/1 plain\n")
            tell(hello={"max_request_bytes": 9, "max_frame_bytes": 999})
            with contextlib.suppress(OSError, EOFError):
                while True:
                    frame = await reader.readexactly(int.from_bytes(await reader.readexactly(4)))
                    asked = wire.MESSAGES["Requests"].FromString(frame)
                    got.extend(port for _ in asked.requests)
                    if asked.wants_table:
                        tables.append(port)
                        tell()
                    elif asked.ping:
                        writer.write(bytes(4))
            writer.close()
        for _ in range(2):
            server = await asyncio.start_server(serve, "127.0.0.1", 0)
            self.addCleanup(server.close)
            ports.append(server.sockets[0].getsockname()[1])
        client = clusterkit.AsyncClient([("127.0.0.1", ports[0])], timeout=120)
        self.addAsyncCleanup(client.close)
        call = asyncio.create_task(client.read("key", "x"))
        while len(tables) < 20 and not call.done():
            await asyncio.sleep(0.05)
        call.cancel()
        self.assertCountEqual(got, ports)

    async def test_a_table_wakes_a_call_that_was_sent_to_a_leader_known_to_be_dead(self):
        dead, = kvtools.free_ports(1)
        redirects = 2  # The second one names a node whose failure is no news.

        async def serve(reader, writer):
            nonlocal redirects
            table = {"nodes": [{"port": writer.get_extra_info("sockname")[1]}, {"port": dead}],
                     "runs": [{"last": 16383}]}

            def tell(**fields):
                frame = wire.MESSAGES["Answers"](**fields).SerializeToString()
                writer.write(len(frame).to_bytes(4) + frame)
            await reader.readline()
            writer.write(b"clusterkit/1 plain\n")
            tell(hello={"max_request_bytes": 9, "max_frame_bytes": 999}, table=table)
            with contextlib.suppress(OSError, EOFError):
                while True:
                    frame = await reader.readexactly(int.from_bytes(await reader.readexactly(4)))
                    asked = wire.MESSAGES["Requests"].FromString(frame)
                    if asked.wants_table or asked.ping:
                        await asyncio.sleep(0.1)  # The dial of the dead node fails first.
                        tell(table=table)
                    for request in asked.requests:
                        redirects -= 1
                        answer = ({"kind": wire.DONE, "text": b"ok"} if redirects < 0
                                  else {"kind": wire.ELSEWHERE, "to": {"port": dead}})
                        tell(answers=[{"number": request.number, **answer}])
            writer.close()
        server = await asyncio.start_server(serve, "127.0.0.1", 0)
        self.addCleanup(server.close)
        client = clusterkit.AsyncClient([server.sockets[0].getsockname()])
        self.addAsyncCleanup(client.close)
        self.assertEqual(await client.read("key", "x"), b"ok")

    async def test_a_lost_link_keeps_no_call(self):
        frame = wire.MESSAGES["Answers"](
            hello={"max_request_bytes": 9, "max_frame_bytes": 999}).SerializeToString()
        client = await self.client(b"clusterkit/1 plain\n" + len(frame).to_bytes(4) + frame)
        await client.connect(60)
        link = client._cluster.linked()[0].link
        call = asyncio.create_task(client.read("key", "x", timeout=60))
        while not link.attempts:
            await asyncio.sleep(0.01)
        await client.close()
        with self.assertRaises(clusterkit.Error):
            await call
        self.assertEqual(link.attempts, {})

    async def test_a_timeout_is_one_with_any_clock_and_in_a_cancelled_task(self):
        hello = wire.MESSAGES["Answers"](
            time=2**63 - 1, hello={"max_request_bytes": 9, "max_frame_bytes": 999})
        frame = hello.SerializeToString()
        client = await self.client(b"clusterkit/1 plain\n" + len(frame).to_bytes(4) + frame)
        await client.connect(60)

        async def clean_up():
            try:
                await asyncio.Future()
            finally:
                await client.write("key", "x", timeout=0.2)
        task = asyncio.create_task(clean_up())
        await asyncio.sleep(0)
        task.cancel()
        with self.assertRaises(clusterkit.Unknown):
            await task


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

    async def test_a_loop_that_stood_still_blames_no_node(self):
        await self.client.write("still", "still ann 600")
        links = [node.link for node in self.client._cluster.linked()]
        call = asyncio.create_task(self.client.read("still", "still"))
        await asyncio.sleep(0)
        time.sleep(3.5)  # Longer than a node may be silent.
        self.assertEqual(await call, b"1 ann")
        self.assertLessEqual(set(links), {node.link for node in self.client._cluster.linked()})

    async def test_calls_are_bounded_and_end_with_their_client(self):
        await self.client.read("many", "many")
        calls = [asyncio.create_task(self.client.read("many", "many", until_not=""))
                 for _ in range(16385)]
        await asyncio.sleep(0)
        self.assertEqual(calls.pop().exception().code, Code.RESOURCE_EXHAUSTED)
        calls.pop().cancel()
        await self.client.close()
        errors = await asyncio.gather(*calls, return_exceptions=True)
        self.assertEqual({error.code for error in errors}, {Code.CANCELLED})


if __name__ == "__main__":
    unittest.main()
