#!/usr/bin/env python3
"""kvserver replicates with a peer of the first release, played from what that release sent.

stored/8128097/full_copy.bin is its full copy of the keys in KEYS. upgrade.sh tries the real one.
"""

import os
import shutil
import socket
import tempfile
import unittest
from pathlib import Path
from typing import BinaryIO, Tuple

from servers import PATIENCE, kvtools, value_at

RECORDED = (Path(__file__).resolve().parent / "stored/8128097/full_copy.bin").read_bytes()
KEYS = {b"{a}list": ["list", ["x", "y", "z"], 4102444800000]}
MARK = b"e" * 40


class FirstReleasePeer(unittest.TestCase):
    def server(self, *arguments: str) -> kvtools.Server:
        work = Path(tempfile.mkdtemp(prefix="clusterkit-peer-"))
        self.addCleanup(shutil.rmtree, work)
        server = kvtools.Server(os.environ["KVSERVER"], work, kvtools.free_ports(1)[0], arguments)
        self.addCleanup(server.kill)
        server.start(PATIENCE)
        return server

    def primary(self) -> kvtools.Server:
        server = self.server("--cluster-enabled", "yes")
        server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        kvtools.wait_until(lambda: server.call("RPUSH", "{a}list", "x", "y", "z"), PATIENCE,
                           "a write")
        server.call("PEXPIREAT", "{a}list", 4102444800000)
        return server

    def psync(self, primary: kvtools.Server, *position: object) -> Tuple[list, BinaryIO]:
        """Asks as that release does. Returns the words of the answer, and what follows."""
        link = socket.create_connection((kvtools.HOST, primary.port), PATIENCE)
        stream = link.makefile("rb")
        self.addCleanup(link.close)
        self.addCleanup(stream.close)
        link.sendall(kvtools.Connection.encode("REPLCONF", "capa", "eof", "capa", "psync2",
                                               "primary-id", primary.text("CLUSTER", "MYID"))
                     + kvtools.Connection.encode("PSYNC", *position))
        self.assertEqual(stream.readline(), b"+OK\r\n")
        while not (words := stream.readline().decode().split()):
            pass
        return words, stream

    def full_copy(self, primary: kvtools.Server) -> Tuple[list, bytes]:
        words, stream = self.psync(primary, "?", -1)
        mark, copy = stream.readline().strip()[len("$EOF:"):], b""
        while not copy.endswith(mark):
            piece = stream.read1(1 << 20)
            self.assertTrue(piece)
            copy += piece
        return words, copy[:-len(mark)]

    def replica_given(self, copy: bytes) -> kvtools.Server:
        replica = self.server()
        with socket.create_server((kvtools.HOST, 0)) as listener:
            listener.settimeout(PATIENCE)
            replica.call("REPLICAOF", kvtools.HOST, listener.getsockname()[1])
            link, _ = listener.accept()
        self.addCleanup(link.close)
        link.sendall(b"+PONG\r\n+OK\r\n+OK\r\n+FULLRESYNC %s 0\r\n$EOF:%s\r\n%s%s"
                     % (b"1" * 40, MARK, copy, MARK))
        kvtools.wait_until(lambda: "Finished with" in replica.log() or "failed" in replica.log(),
                           PATIENCE, "the replica has read the copy")
        return replica

    def test_a_replica_of_that_release_is_sent_its_forms(self) -> None:
        primary = self.primary()
        (_, stream_id, offset), copy = self.full_copy(primary)
        self.assertEqual(copy, RECORDED)
        words, _ = self.psync(primary, stream_id, int(offset) + 1)
        self.assertEqual(words, ["+CONTINUE", stream_id, "0", "0"])

    def test_the_full_copy_of_that_release_is_loaded(self) -> None:
        replica = self.replica_given(RECORDED)
        self.assertEqual({key: value_at(replica, key) for key in KEYS}, KEYS)

    def test_a_damaged_copy_is_not_loaded(self) -> None:
        replica = self.replica_given(RECORDED.replace(b"{a}list", b"{a}lost"))
        self.assertIn("checksum is wrong", replica.log())
        self.assertEqual(replica.call("DBSIZE"), 0)

    def test_large_values_travel_in_pieces(self) -> None:
        primary = self.primary()
        primary.call("SET", "string", "x" * 2_000_000)
        primary.call("SADD", "set", *(f"{number:0100}" for number in range(5000)))
        replica = self.replica_given(self.full_copy(primary)[1])
        for key in b"string", b"set":
            self.assertTrue(value_at(replica, key) == value_at(primary, key), key)


if __name__ == "__main__":
    unittest.main()
