#!/usr/bin/env python3
"""What each client must do, asked of the C++ client and of the Python client.

The tests here have real nodes, and those of connection_rules.py scripted ones.
"""

import concurrent.futures
import contextlib
import faulthandler
import itertools
import math
import os
import pathlib
import signal
import ssl
import subprocess
import threading
import time
import unittest
from unittest import mock

from built import BIN, fleet, kvtools
from connection_rules import ConnectionRules
from side_by_side import side_by_side
from with_python import clusterkit

PROGRAM = BIN / "conformance"
Code = clusterkit.Code
PATIENCE = 120


class Cpp:
    """The C++ client behind the calls of clusterkit.Client."""

    def __init__(self, ports, zone="", pem=None):
        environment = {key: value for key, value in os.environ.items() if key != "CLIENT_PEM"}
        self.process = kvtools.spawn(
            [PROGRAM, "--client", zone, *map(str, ports)], stdin=subprocess.PIPE, text=True,
            stdout=subprocess.PIPE, env=environment | ({"CLIENT_PEM": pem} if pem else {}))
        connected = concurrent.futures.Future()
        self.open, self.ids, self.lock = {"0": connected}, itertools.count(1), threading.Lock()
        self.listener = threading.Thread(target=self.listen)
        self.listener.start()
        if error := connected.exception(PATIENCE):
            self.close()
            raise error

    def listen(self):
        for line in self.process.stdout:
            number, code, text = line.split()
            future, text = self.open.pop(number), bytes.fromhex(text[1:])
            if code == "0":
                future.set_result(text)
            elif code == "unchanged":
                future.set_exception(clusterkit.Unchanged(Code.DEADLINE_EXCEEDED, text.decode()))
            else:
                future.set_exception(clusterkit.Error(Code(int(code)), text.decode()))
        for future in list(self.open.values()):
            future.set_exception(clusterkit.Error(Code.CANCELLED, "the process has ended"))

    def close(self):
        self.process.stdin.close()
        self.listener.join()
        self.process.stdout.close()
        self.process.wait()

    def call(self, verb, key, data, timeout=None, until_not=None, max_age=None, stop=None):
        def word(value):
            if isinstance(value, (bytes, str)):
                return "x" + (value.encode() if isinstance(value, str) else value).hex()
            return "-" if value is None else value * 1000
        with self.lock:
            number = str(next(self.ids))
            future = self.open[number] = concurrent.futures.Future()
            if stop and stop.requested:
                self.say(number, "stop")
            self.say(number, verb, *map(word, (key, data, timeout, until_not, max_age)))
        while stop and not concurrent.futures.wait([future], 0.01).done:
            if stop.requested:
                with self.lock:
                    self.say(number, "stop")
                break
        return future.result()

    def say(self, *words):
        print(*words, file=self.process.stdin, flush=True)

    def write(self, key, record, **options):
        return self.call("write", key, record, **options)

    def read(self, key, query, **options):
        return self.call("read", key, query, **options)

    def read_all(self, query, **options):
        lines = self.call("all", "", query, **options).decode().splitlines()
        return [(int(slot), bytes.fromhex(answer)) for slot, answer in map(str.split, lines)]

    def owner_of(self, key):
        host, port, node, token, *pairs = self.call("owner", key, "").decode().split("\n")
        return clusterkit.Owner((host, int(port)), node, int(token),
                                dict(pair.split("=", 1) for pair in pairs))


def python(ports, zone="", pem=None):
    tls = None
    if pem:
        tls = ssl.create_default_context(cafile=pem)
        tls.load_cert_chain(pem)
    return clusterkit.Client([f"127.0.0.1:{port}" for port in ports], zone=zone, tls=tls,
                             peer_name="node.test" if tls else None, connect_timeout=30)


def key_like(prefix, wanted):
    return next(key for key in (f"{prefix}{n}" for n in itertools.count()) if wanted(key))


class Conformance:
    """The tests share three nodes, and leave them running."""

    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(fleet.running(PROGRAM, 4, ["--shards=6"]))
        cls.nodes.start(*cls.nodes.ports[:3])

    def setUp(self):
        kvtools.wait_until(self.nodes.is_balanced, PATIENCE, "the shards are balanced")
        self.threads = self.enterContext(concurrent.futures.ThreadPoolExecutor(120))
        self.client = self.connect()

    def connect(self, ports=None, **options):
        return self.enterContext(
            contextlib.closing(type(self).make(ports or self.nodes.ports[:3], **options)))

    def fails(self, code, words, call, *arguments, **options):
        with self.assertRaises(clusterkit.Error) as caught:
            call(*arguments, **options)
        self.assertEqual(caught.exception.code, code, caught.exception)
        self.assertIn(words, str(caught.exception))

    def wait(self, key, known):
        return self.threads.submit(self.client.read, key, "", until_not=known, timeout=math.inf)

    def test_any_bytes_reach_the_slot_of_their_key(self):
        for key in ("plain", "a{tag}b", "{}{x}", "{open", "größe"):
            value = bytes(range(256)) + key.encode()
            self.assertEqual(self.client.write(key, value), value)
            self.assertIn((kvtools.slot_of(key), value), self.client.read_all(""))
        self.assertEqual(self.client.read("tag", "")[256:], b"a{tag}b")
        self.assertAlmostEqual(int(self.client.read("tag", "time")), time.time(), delta=PATIENCE)

    def test_errors_name_their_cause(self):
        write, read = self.client.write, self.client.read

        def write_badly():  # After a failover nobody knows what an earlier attempt has done.
            for _ in range(5):
                try:
                    return write("errors", "!")
                except clusterkit.Error as error:
                    if error.code != Code.UNKNOWN:
                        raise
        self.fails(Code.INTERNAL, "a bad record", write_badly)
        self.fails(Code.INVALID_ARGUMENT, "max_request_bytes", write, "errors", "x" * 600_000)
        self.fails(Code.INVALID_ARGUMENT, "max_request_bytes", read, "errors", "",
                   until_not="x" * 600_000)
        self.fails(Code.OUT_OF_RANGE, "limit", read, "errors", "long")
        self.fails(Code.INVALID_ARGUMENT, "exclude", read, "errors", "", until_not="", max_age=1)
        self.fails(Code.DEADLINE_EXCEEDED, "deadline", read, "errors", "", until_not="", timeout=1)

    def test_a_write_whose_deadline_has_passed_is_not_sent(self):
        self.assertEqual(self.client.write("late", "+"), b"1")
        for timeout in 0, -1:
            self.fails(Code.DEADLINE_EXCEEDED, "deadline", self.client.write, "late", "+",
                       timeout=timeout)
        self.assertEqual(self.client.write("late", "+"), b"2")

    def test_a_write_without_an_answer_is_unknown(self):
        self.client.write("frozen", "+")
        for node in self.nodes.running.values():
            node.send_signal(signal.SIGSTOP)
            self.addCleanup(node.send_signal, signal.SIGCONT)
        self.fails(Code.UNKNOWN, "may have been", self.client.write, "frozen", "+", timeout=2)
        self.fails(Code.DEADLINE_EXCEEDED, "deadline", self.client.read, "frozen", "", timeout=0.2)

    def test_waiters_are_bounded_and_hold_up_no_other_call(self):
        waiters = [self.wait("crowd", "") for _ in range(101)]
        refused = next(concurrent.futures.as_completed(waiters, PATIENCE))
        self.fails(Code.RESOURCE_EXHAUSTED, "max_waiters", refused.result)
        self.assertEqual(self.client.read("crowd", ""), b"")
        self.client.write("crowd", "go")
        waiters.remove(refused)
        self.assertEqual({waiter.result(PATIENCE) for waiter in waiters}, {b"go"})

    def test_stopped_waiters_leave_room_for_others(self):
        for _ in range(3):  # The nodes have room for 100 waiters of a client.
            stop = clusterkit.Stop()
            waiters = [self.threads.submit(self.client.read, "left", "", until_not="", stop=stop)
                       for _ in range(60)]
            with self.assertRaises(clusterkit.Unchanged):
                self.client.read("left", "", until_not="", timeout=1)
            stop.request()
            self.assertEqual({waiter.exception().code for waiter in waiters}, {Code.CANCELLED})

    def test_the_owner_is_the_node_that_answers(self):
        def agree():
            owner = self.client.owner_of("owned")
            self.assertEqual(owner.metadata["colour"], "a=b")
            self.assertGreater(owner.token, 0)
            return owner.address == ("127.0.0.1", int(self.client.read("owned", "port")))
        kvtools.wait_until(agree, PATIENCE, "the owner answers")

    def test_the_own_zone_answers_with_the_own_writes(self):
        for port in self.nodes.ports[:3]:
            client, key = self.connect(zone=self.nodes.zone(port)), f"near{port}"
            for _ in range(20):
                self.assertEqual(client.write(key, "+"), client.read(key, "", max_age=math.inf))
            kvtools.wait_until(
                lambda: self.nodes.zone(int(client.read("near", "port", max_age=1)))
                == self.nodes.zone(port), PATIENCE, "the own zone answers")

    def test_with_tls_only_a_trusted_client_is_served(self):
        with fleet.running(PROGRAM, 3, ["--copies=1", "--shards=1"]) as secure:
            own, other = (str(secure.directory / name) for name in ("own.pem", "other.pem"))
            for pem in own, other:
                kvtools.make_certificate(pathlib.Path(pem), "node.test", "DNS:node.test")
            port = secure.ports[0]
            secure.ports = [port]
            with mock.patch.dict(os.environ, CLIENT_PEM=own):
                secure.start(port)
            self.assertEqual(self.connect([port], pem=own).write("secret", "+"), b"1")
            self.fails(Code.PERMISSION_DENIED, "TLS", self.connect, [port])
            self.fails(Code.PERMISSION_DENIED, "TLS", self.connect, [port], pem=other)
            self.fails(Code.PERMISSION_DENIED, "TLS", self.connect, pem=own)
            # Now the client trusts the node, so only the node can refuse.
            with open(other, "a") as stranger:
                subprocess.run(["openssl", "x509", "-in", own], stdout=stranger, check=True)
            self.fails(Code.PERMISSION_DENIED, "TLS", self.connect, [port], pem=other)

    def test_with_kills_a_pause_and_a_split_each_promise_holds(self):
        nodes, client, stop = self.nodes, self.connect(zone="a"), threading.Event()
        self.addCleanup(stop.set)
        keys = [key_like("count", lambda key: kvtools.slot_of(key) // 1366 == n) for n in range(12)]
        counts = dict.fromkeys(keys, 0)
        quiet = [key_like("quiet", lambda key: kvtools.slot_of(key) // 1366 == n)
                 for n in range(12)]
        waiters = [self.wait(key, "") for key in quiet]

        def count(key):
            while not stop.wait(0.02):
                self.assertEqual(int(client.write(key, "+", timeout=PATIENCE)), counts[key] + 1)
                counts[key] += 1
                self.assertEqual(int(client.read(key, "", max_age=60, timeout=PATIENCE)),
                                 counts[key])

        def list_all():
            while not stop.wait(0.3):
                before = dict(counts)
                answers = list(client.read_all("", timeout=PATIENCE))
                slots = [slot for slot, _ in answers]
                self.assertEqual(slots, sorted(set(slots)))
                for key, least in before.items():
                    self.assertGreaterEqual(int(dict(answers).get(kvtools.slot_of(key), 0)), least)

        callers = [self.threads.submit(list_all), *(self.threads.submit(count, k) for k in keys)]

        def go_on():
            before = dict(counts)
            kvtools.wait_until(lambda: any(caller.done() and caller.result() for caller in callers)
                               or all(counts[key] > before[key] + 2 for key in keys),
                               PATIENCE, "each key counts")

        for port in nodes.ports[:2]:
            go_on()
            nodes.kill(port)
            go_on()
            nodes.start(port)
            kvtools.wait_until(lambda: nodes.is_balanced(busy=True), PATIENCE, "the node is back")
        paused = nodes.running[nodes.ports[2]]
        paused.send_signal(signal.SIGSTOP)
        self.addCleanup(paused.send_signal, signal.SIGCONT)
        go_on()
        paused.send_signal(signal.SIGCONT)
        nodes.start(nodes.ports[3])
        kvtools.wait_until(lambda: len(nodes.shards()) > 6 and nodes.is_balanced(busy=True),
                           PATIENCE, "shards are split")
        go_on()
        stop.set()
        for caller in callers:
            caller.result()
        for key, waiter in zip(quiet, waiters):
            self.assertFalse(waiter.done())
            self.assertEqual(client.write(key, "+"), waiter.result(30))
        kvtools.wait_until(nodes.is_balanced, PATIENCE, "the idle primaries are even")


class CppClient(Conformance, unittest.TestCase):
    make = Cpp


class PythonClient(Conformance, unittest.TestCase):
    make = python


class CppConnections(ConnectionRules, unittest.TestCase):
    make = Cpp

    def test_a_process_that_was_stopped_blames_no_node(self):
        """The Python client runs in this process, so test_python_programs.py has its test."""
        client = self.connect()
        self.a.fall_silent()
        read, request = self.begin(self.a, client.read)
        client.process.send_signal(signal.SIGSTOP)
        self.assertRaises(subprocess.TimeoutExpired, client.process.wait, 3.5)
        client.process.send_signal(signal.SIGCONT)
        self.assertRaises(subprocess.TimeoutExpired, client.process.wait, 0.2)
        self.a.tell(answers=[{"number": request.number, "text": b"late"}])
        self.assertEqual((read.result(PATIENCE), self.a.dials), (b"late", 1))


class PythonConnections(ConnectionRules, unittest.TestCase):
    make = python


def load_tests(_loader, suites, _pattern):
    return side_by_side(suites, ConnectionRules, width=8)


if __name__ == "__main__":
    faulthandler.dump_traceback_later(570)  # A hang then shows where it is, before ctest ends it.
    unittest.main(verbosity=2)
