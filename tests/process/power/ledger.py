"""Writes keys to a cluster, remembers which were acknowledged, and looks for them later.

Each key is written once, so no later write can hide its loss.
"""

import contextlib
import hashlib
import itertools
import random
import socket
import threading
import time
import zlib

from cluster import PATIENCE, Broken

TAGS = 256  # The keys of one tag are in one slot, and so one node answers for all of them.
SIZES = (100, 100, 1000, 1000, 3000, 3000, 6000, 20000)  # The last goes into a blob file.


def size_of(key):
    return SIZES[zlib.crc32(key.encode()) % len(SIZES)]


def value_of(key):
    """It follows from the key, and RocksDB cannot compress it."""
    return hashlib.shake_128(key.encode()).hexdigest(size_of(key) // 2)


class Caller:
    """For one thread."""

    def __init__(self, ports):
        self._ports = itertools.cycle(ports)
        self._primaries, self._links = {}, {}

    def close(self):
        for port in list(self._links):
            self._hang_up(port)

    def _hang_up(self, port):
        for part in self._links.pop(port, ()):
            part.close()

    def ask(self, tag, lines):
        """The answers that have come, which may be fewer than the lines."""
        port = self._primaries.pop(tag, None) or next(self._ports)
        answers = []
        try:
            if port not in self._links:
                link = socket.create_connection(("127.0.0.1", port), timeout=5)
                self._links[port] = link, link.makefile("rb")
            link, reader = self._links[port]
            link.sendall("".join(line + "\n" for line in lines).encode())
            for _ in lines:
                answer = reader.readline()
                if not answer.endswith(b"\n"):
                    raise ConnectionResetError()
                answers.append(answer.decode().rstrip())
        except OSError:
            self._hang_up(port)
            return answers
        if answers[-1].startswith("MOVED "):
            self._primaries[tag] = int(answers[-1].split()[-1])
        elif not answers[-1].startswith(("REFUSED", "UNKNOWN")):
            self._primaries[tag] = port
        return answers


class Ledger:
    def __init__(self, ports):
        self.ports = ports
        self.acknowledged = []  # Pairs of tag and key.
        self.lost = set()
        self._numbers = itertools.count()

    def bytes(self):
        return sum(size_of(key) for _, key in self.acknowledged)

    @contextlib.contextmanager
    def writing(self, pause=0.02):
        """Two threads write meanwhile, and each pauses between its batches."""
        ended = threading.Event()

        def write():
            with contextlib.closing(Caller(self.ports)) as caller:
                while not ended.wait(pause):
                    tag = random.randrange(TAGS)
                    keys = [f"{{{tag}}}{next(self._numbers)}" for _ in range(8)]
                    lines = [f"SET {key} {value_of(key)}" for key in keys]
                    answers = caller.ask(tag, lines)
                    if answers and all(answer.startswith("MOVED ") for answer in answers):
                        answers = caller.ask(tag, lines)
                    self.acknowledged.extend(
                        [(tag, key) for key, answer in zip(keys, answers) if answer == "OK"])
        writers = [threading.Thread(target=write) for _ in range(2)]
        for writer in writers:
            writer.start()
        try:
            yield
        finally:
            ended.set()
            for writer in writers:
                writer.join()

    def look_for(self, first=0):
        """Reads the acknowledged keys from number `first` on. Returns how many more are lost, which
        a key with another value is too."""
        before, unread = len(self.lost), {}
        for tag, key in self.acknowledged[first:]:
            unread.setdefault(tag, []).append(key)
        deadline = time.monotonic() + PATIENCE
        with contextlib.closing(Caller(self.ports)) as caller:
            while unread:
                for tag, keys in list(unread.items()):
                    if time.monotonic() > deadline:
                        raise Broken(f"{sum(map(len, unread.values()))} keys cannot be read")
                    unread[tag] = self._read(caller, tag, keys[:64]) + keys[64:]
                    if not unread[tag]:
                        del unread[tag]
                time.sleep(0.02)
        return len(self.lost) - before

    def _read(self, caller, tag, keys):
        """Returns the keys for which no node has answered."""
        answers = caller.ask(tag, [f"GET {key}" for key in keys])
        unread = keys[len(answers):]
        for key, answer in zip(keys, answers):
            if answer.startswith(("MOVED ", "REFUSED", "UNKNOWN")):
                unread.append(key)
            elif answer != "VALUE " + value_of(key):
                self.lost.add(key)
        return unread
