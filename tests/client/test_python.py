#!/usr/bin/env python3
"""What only the Python client has: its messages, arguments and limits, and its examples."""

import asyncio
import contextlib
import fractions
import logging
import math
import pickle
import re
import ssl
import subprocess
import sys
import threading
import time
import unittest
from unittest import mock

from built import BIN, ROOT, fleet, kvtools
from mock_nodes import PATIENCE, Cluster, hold, until
from with_python import clusterkit

from google.protobuf import text_format  # with_python has seen to it that this is there.

Code, wire = clusterkit.Code, clusterkit._wire


class Module(unittest.TestCase):
    def test_the_messages_are_those_of_the_proto_file(self):
        text = re.sub(r"//.*", "", (ROOT / "proto/clusterkit/v1/client.proto").read_text())
        messages = {}
        for name, body in re.findall(r"^message (\w+) \{(.*?)^\}", text, re.S | re.M):
            fields = re.findall(r"(repeated )?(\w+) (\w+) = (\d+);", body)
            words = {int(number): f"{key}:{'*' * bool(many)}{kind.replace('Kind', 'int32')}"
                     for many, kind, key, number in fields}
            words |= {int(number): "reserved" for number in re.findall(r"reserved (\d+);", body)}
            messages[name] = " ".join(words[number] for number in range(1, len(words) + 1))
        self.assertEqual(wire.SCHEMA, messages)
        for kind, number in re.findall(r"([A-Z_]{4,}) = (\d);", text):
            self.assertEqual(getattr(wire, kind), int(number))

    def test_the_golden_frames_are_read_byte_by_byte_and_the_golden_keys_hashed(self):
        golden = ROOT / "tests/adapters/wire/client_golden"

        def bytes_of(path):
            return bytes.fromhex("".join(re.findall(r"^# hex: (.*)", path.read_text(), re.M)))
        stream = clusterkit._stream.Stream(None, "")
        self.assertEqual(stream.outgoing, bytes_of(golden / "preface.txt"))
        self.assertEqual(list(stream.receive(bytes_of(golden / "admitted.txt"))), [])
        for name in "hello", *(path.stem for path in golden.glob("answers/*.txtpb")):
            path = golden / f"answers/{name}.txtpb"
            frame, = (frame for byte in bytes_of(path) for frame in stream.receive(bytes([byte])))
            frame.DiscardUnknownFields()
            text = re.sub(r"(?<=kind: )[A-Z_]+", lambda kind: str(getattr(wire, kind[0])),
                          path.read_text())
            self.assertEqual(frame, text_format.Parse(text, wire.MESSAGES["Answers"]()))
        keys = (golden / "slots.txt").read_text("utf-8")
        for slot, key in re.findall(r"^(\d+) ?(.*)", keys, re.M):
            self.assertEqual(clusterkit.slot_for_key(key), int(slot), key)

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

    def test_errors_keep_their_class_and_code_in_a_pickle(self):
        data = pickle.dumps(clusterkit.Unchanged(Code.DEADLINE_EXCEEDED, "why"))
        self.assertNotIn(b"_errors", data)
        self.assertIsInstance(pickle.loads(data), clusterkit.DeadlineExceeded)
        self.assertEqual(str(pickle.loads(data)), "DEADLINE_EXCEEDED: why")

    def test_records_that_wait_for_a_slow_handler_are_bounded(self):
        log = clusterkit._log.Log()
        with self.assertLogs("clusterkit") as logs:
            for _ in range(1001):
                log.add(logging.WARNING, "trouble")
            log.flush()
            until(lambda: "dropped" in "".join(logs.output), "the records are written")
        self.assertEqual(logs.output.count("WARNING:clusterkit:trouble"), 1000)

    def test_lookups_that_wait_for_the_name_server_are_bounded(self):
        lookups, answer = clusterkit._lookups.Lookups(lambda: None), threading.Event()
        self.addCleanup(answer.set)
        lookups._look_up = lambda _: answer.wait()
        for port in [*range(64), 0]:
            lookups.begin(("name.test", port))
        self.assertRaisesRegex(clusterkit.Error, "64 other", lookups.begin, ("name.test", 64))


class Calls(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.node, = self.enterContext(Cluster(1)).nodes
        self.client = self.connect()

    def connect(self, **options):
        client = clusterkit.AsyncClient([self.node.seed], timeout=PATIENCE, **options)
        self.addAsyncCleanup(client.close)
        return client

    async def test_the_pause_after_an_attempt_that_has_waited_is_the_shortest(self):
        waits, backoff = [0, 0.6], clusterkit._backoff

        def respond(_request):
            if not waits:
                return {"text": b"a"}
            time.sleep(waits.pop(0))
            return {"kind": wire.REFUSED}
        self.node.respond, pauses, retry = respond, [], clusterkit._core.Core._retry

        def note_pause(core, call, reason, now, at_once=False):
            retry(core, call, reason, now, at_once)
            pauses.append(call.at - now)
        with mock.patch.object(clusterkit._core.Core, "_retry", note_pause):
            self.assertEqual(await self.client.read("k", ""), b"a")
        self.assertLess(pauses[1], 2 * backoff.SHORTEST)

    async def test_a_write_in_doubt_goes_on_unless_it_is_too_old(self):
        times = []

        def respond(request):
            times.append(request.since)
            if len(times) == 1:
                return {"kind": wire.UNKNOWN}
            return {"kind": wire.UNTIMELY, "use_since": request.since + (-1, 1)[len(times) > 2]}
        self.node.respond = respond
        with self.assertRaisesRegex(clusterkit.Unknown, "too old to tell"):
            await self.client.write("k", "")
        self.assertEqual(times, times[:1] * 3)

    async def test_a_write_in_doubt_does_not_wait_long_for_its_time(self):
        kinds = [wire.UNKNOWN]
        self.node.respond = lambda request: {"kind": kinds.pop() if kinds else wire.UNTIMELY,
                                             "use_since": request.since - 1}
        with mock.patch.object(clusterkit._core, "_CLOCK_PATIENCE", 0.05):
            with self.assertRaisesRegex(clusterkit.Unknown, "too old to tell"):
                await self.client.write("k", "")

    async def test_a_bad_preface_is_refused_in_words(self):
        tls = ssl.create_default_context()
        for line, words, options in ((b"clusterkit/1 tls\nplain", "before TLS", {"tls": tls}),
                                     (b"clusterkit/1 plain\n", "only one", {"tls": tls}),
                                     (b"clusterkit/1 denied \x1b\n", r"DENIED.*\\x1b", {}),
                                     (b"x" * 4097, "does not take", {})):
            self.node.greet = lambda link: self.node.send(line, [link])
            with self.assertRaisesRegex(clusterkit.Error, words):
                await self.connect(**options).connect(PATIENCE)

    async def test_odd_arguments_fail_in_the_caller_or_work(self):
        read, half = self.client.read, fractions.Fraction(121, 2)
        for call in (read(16384, ""), read(-1, ""), read("k", "", timeout=math.nan),
                     read("k", "", max_age=math.nan), read("k", bytes((64 << 20) + 1))):
            with self.assertRaisesRegex(clusterkit.Error, "INVALID_ARGUMENT"):
                await call
        for call in read("k", 5), read(None, ""), read("k", "", timeout="1"):
            with self.assertRaises(TypeError):
                await call
        self.assertEqual(await read(True, bytearray(b"x"), timeout=half, max_age=half), b"a")
        self.assertEqual(await read("k", "", timeout=1e300, fast=1), b"a")
        self.assertEqual(self.node.dials, 1)

    async def test_a_timeout_is_one_with_any_clock_and_in_a_cancelled_task(self):
        self.node.extra, self.node.respond = {"time": 2**63 - 1}, hold
        await self.client.connect(PATIENCE)

        async def clean_up():
            try:
                await asyncio.Future()
            finally:
                await self.client.write("key", "x", timeout=1)
        task = asyncio.create_task(clean_up())
        await asyncio.sleep(0)
        task.cancel()
        with self.assertRaises(clusterkit.Unknown):
            await task

    async def test_a_loop_that_stands_still_leaves_its_connections_alive(self):
        waiter = asyncio.create_task(self.client.read("k", "", until_not="a"))
        await self.client.read("k", "")
        until(lambda: self.node.count("ping"), "the client pings while its loop is blocked")
        waiter.cancel()

    async def test_large_requests_and_answers_pass(self):
        self.node.hello.update(max_request_bytes=8 << 20, max_frame_bytes=9 << 20)
        self.node.respond = lambda request: time.sleep(0.05) or {"text": request.data}
        records = [bytes([n]) * (8 << 20) for n in range(3)]
        self.assertTrue(records == await asyncio.gather(*(self.client.write("k", record)
                                                          for record in records)))

    async def test_calls_are_bounded_and_end_with_their_client(self):
        self.node.respond = hold
        for most, call, code in (
                (4096, lambda client: client.write("k", ""), Code.UNKNOWN),
                (16384, lambda client: client.read("k", "", until_not=""), Code.CANCELLED)):
            client, before = self.connect(), len(self.node.requests)
            calls = [asyncio.create_task(call(client)) for _ in range(most + 1)]
            with self.assertRaisesRegex(clusterkit.Error, "RESOURCE_EXHAUSTED"):
                await calls.pop()
            until(lambda: len(self.node.requests) >= before + most, "the requests arrive")
            await client.close()
            errors = await asyncio.gather(*calls, return_exceptions=True)
            self.assertEqual({error.code for error in errors}, {code})
            with self.assertRaises(clusterkit.Cancelled):
                await call(client)


class Examples(unittest.TestCase):
    def test_the_examples_of_the_manual_run(self):
        with fleet.running(BIN / "sharded_counter", 3) as nodes:
            nodes.start(*nodes.ports)
            seeds = [f"127.0.0.1:{port}" for port in nodes.ports]
            with contextlib.closing(clusterkit.Client(seeds, connect_timeout=PATIENCE)) as client:
                client.read("apples", "apples", timeout=PATIENCE)
            output = subprocess.check_output(
                [sys.executable, "-B", ROOT / "python/examples/counters.py", *seeds], text=True)
        # A move of the slot may interrupt the wait, which the example then tells.
        self.assertRegex(output, "^counted b'1'\nread b'1'\nread at any copy b'1'\ncounted to 100\n"
                                 "(still b'1'|the count may have changed.*)\nstopped\n$")


if __name__ == "__main__":
    unittest.main()
