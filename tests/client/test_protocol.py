#!/usr/bin/env python3
"""Speaks the client protocol as client.proto describes it, with no library but Python's own."""

import binascii
import contextlib
import random
import socket
import struct
import unittest

from built import BIN, fleet, kvtools

DONE, ELSEWHERE, REFUSED, UNKNOWN, UNTIMELY, INVALID, LIMITED = range(7)


def varint(value):
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)


def field(number, value):
    if isinstance(value, bytes):
        return varint(number << 3 | 2) + varint(len(value)) + value
    return varint(number << 3) + varint(value)


def fixed(number, value):
    return varint(number << 3 | 1) + struct.pack("<q", value)


class Message:
    """The fields of a message, by number."""

    def __init__(self, data):
        self.data, self.at, self.fields = data, 0, []
        while self.at < len(data):
            number, kind = divmod(self.take_varint(), 8)
            if kind == 0:
                value = self.take_varint()
            elif kind == 1:
                value, = struct.unpack("<q", self.take(8))
            else:
                value = self.take(self.take_varint())
            self.fields.append((number, value))

    def take(self, size):
        self.at += size
        return self.data[self.at - size:self.at]

    def take_varint(self):
        byte, = self.take(1)
        return byte if byte < 128 else byte & 127 | self.take_varint() << 7

    def get(self, number, absent=0):
        return dict(self.fields).get(number, absent)

    def messages(self, number):
        return [Message(value) for found, value in self.fields if found == number]


def slot_of(key):
    return binascii.crc_hqx(key, 0) % 16384


def request(number, key, write=False, since=None):
    once = b"" if since is None else field(6, 1) + fixed(7, since)
    return field(1, field(1, number) + field(2, slot_of(key)) + field(3, key)
                 + field(4, int(write)) + once)


class Connection:
    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=30)
        self.input = self.socket.makefile("rb")
        self.socket.sendall(b"\0clusterkit/1 client\n")
        assert self.input.readline() == b"clusterkit/1 plain\n"
        self.first = self.receive()

    def close(self):
        self.input.close()
        self.socket.close()

    def send(self, frame):
        self.socket.sendall(struct.pack(">I", len(frame)) + frame)

    def receive(self):
        size, = struct.unpack(">I", self.input.read(4))
        return Message(self.input.read(size))

    def ask(self, frame):
        self.send(frame)
        answer, = self.receive().messages(1)
        return answer

    def leader_of(self, key):
        table, = self.first.messages(4)
        for run in table.messages(2):
            if run.get(1) <= slot_of(key) <= run.get(2):
                return table.messages(1)[run.get(3)].get(2)
        return None


class Protocol(unittest.TestCase):
    def connect(self, port):
        connection = Connection(port)
        self.addCleanup(connection.close)
        return connection

    def until_done(self, nodes, key, frame):
        """The port of the node that has answered, and its answer."""
        found = []

        def attempt():
            with contextlib.suppress(OSError, struct.error):
                with contextlib.closing(Connection(random.choice(list(nodes.running)))) as seed:
                    port = seed.leader_of(key)
                if port is not None:
                    with contextlib.closing(Connection(port)) as leader:
                        answer = leader.ask(frame)
                    if answer.get(2) == DONE:
                        found.append((port, answer.get(3)))
            return found
        kvtools.wait_until(attempt, 60, "the request is done")
        return found[0]

    def test_a_write_counts_once_also_at_the_next_leader(self):
        # On a busy machine, the leader must not be set aside between two requests.
        options = ["--cluster-name=shop", "--shards=6", "--slow-after=1s"]
        with fleet.running(BIN / "sharded_counter", 3, options) as nodes:
            nodes.start(*nodes.ports)
            nodes.settle()
            first = self.connect(nodes.ports[0]).first
            hello, = first.messages(3)
            self.assertEqual((hello.get(1), hello.get(2), hello.get(3)), (b"shop", 2**19, 2**20))
            write = request(1, b"apples", write=True, since=first.get(2)) + fixed(2, 77)
            leader, count = self.until_done(nodes, b"apples", write)
            self.assertEqual(count, b"1")
            self.assertEqual(self.until_done(nodes, b"apples", write)[1], b"1")

            other = self.connect(next(port for port in nodes.ports if port != leader))
            answer = other.ask(write)
            self.assertEqual((answer.get(2), answer.messages(4)[0].get(2)), (ELSEWHERE, leader))
            ahead = request(2, b"apples", write=True, since=2**62) + fixed(2, 77)
            answer = self.connect(leader).ask(ahead)
            self.assertEqual(answer.get(2), UNTIMELY)
            self.assertLess(abs(answer.get(5) - first.get(2)), 600 * 10**9)

            nodes.kill(leader)
            self.assertEqual(self.until_done(nodes, b"apples", write)[1], b"1")
            self.assertEqual(self.until_done(nodes, b"apples", request(3, b"apples"))[1], b"1")
            plain = request(4, b"a\nb", write=True)
            self.assertEqual(self.until_done(nodes, b"a\nb", plain)[1], b"a key has no line break")

    def test_bad_requests_are_refused_in_words(self):
        # A founder that waits for two others holds each request for some seconds.
        with fleet.running(BIN / "sharded_counter", 3) as nodes:
            port = nodes.ports[0]
            nodes.start(port)
            kvtools.wait_until(lambda: fleet.ask(port, "?"), 60, "the node listens")
            node = self.connect(port)
            node.send(field(5, 1) + field(999, b"a field of a later release"))
            self.assertEqual(node.receive().messages(1), [])
            answer = node.ask(request(1, bytes(2**19 + 1), write=True))
            self.assertEqual(answer.get(2), INVALID)
            self.assertIn(b"max_request_bytes", answer.get(3))
            self.assertEqual(node.ask(request(2, b"a", write=True, since=1)).get(2), INVALID)

            node.send(request(3, b"a") * 4096)
            node.send(request(3, b"a") * 4096)
            answer = node.ask(request(4, b"a"))
            self.assertEqual((answer.get(1), answer.get(2)), (4, LIMITED))
            self.assertIn(b"8192 requests", answer.get(3))

            for frame, words in ((b"\xff", b"client.proto"), (field(1, field(2, 16384)), b"16384"),
                                 (field(1, b"") * 4097, b"the limit is 4096"),
                                 (bytes(2**20 + 1), b"the limit is 1048576")):
                node = self.connect(port)
                node.send(frame)
                self.assertIn(words, node.receive().get(6, b""))
                self.assertEqual(node.input.read(), b"")


if __name__ == "__main__":
    unittest.main()
