"""Clients that keep calling the cluster, and note each call in a history."""

import itertools
import os
import selectors
import subprocess
import threading
import time

from cluster import PORT, Broken

TICK = 0.1
STRIDE = 16  # A split hands off no fewer slots at a time, so each of its batches has a counter.
TICKS_OF_A_ROUND = 20  # In so many ticks each counter gets a write.


class Caller:
    """A process with one clusterkit::Client."""

    def __init__(self, cluster, namespace, name, timeout):
        self.process = cluster.spawn(
            namespace, name, "nemesis_counters", "--client", timeout, PORT, *cluster.net.hosts,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.name = name
        self.open = {}  # Requests by number.
        self._unfinished = b""

    def send(self, history, requests, timed):
        """Leaves out requests that are still open, which bounds the work of the checker."""
        lines = []
        for command, slot in sorted(set(requests) - set(self.open.values())):
            number = history.call(time.monotonic(), command, slot, timed)
            self.open[number] = command, slot
            lines.append(f"{number} {command} {slot}\n")
        os.write(self.process.stdin.fileno(), "".join(lines).encode())

    def receive(self, history):
        data = os.read(self.process.stdout.fileno(), 1 << 16)
        if not data:
            raise Broken(f"{self.name} has ended")
        *lines, self._unfinished = (self._unfinished + data).split(b"\n")
        for line in lines:
            how, number, *count = line.decode().split()
            del self.open[int(number)]
            history.end(time.monotonic(), how, int(number), *count)


class Load:
    """Runs until the end of a `with` block.

    One client reaches all nodes and outwaits any fault, so its waits are the cluster's pauses and
    its counts are exact. Three more share the networks of the first nodes, and give up early. They
    contend with it for a few counters, where a deposed primary would show them stale counts.
    """

    def __init__(self, cluster, history, rng):
        self.slots = list(range(rng.randrange(STRIDE), 16384, STRIDE))
        rng.shuffle(self.slots)
        self.command = "INCR"  # What each counter gets in turn.
        self.error = None
        self._history, self._rng = history, rng
        self._patient = Caller(cluster, cluster.net.hub, "client", 180)
        self._hasty = [Caller(cluster, place, f"client{n}", 2)
                       for n, place in enumerate(cluster.net.places[:3])]
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self):
        self._thread.start()
        return self

    def __exit__(self, *_):
        self._ended.set()
        self._thread.join(5)

    def _run(self):
        try:
            with selectors.DefaultSelector() as selector:
                for caller in (self._patient, *self._hasty):
                    selector.register(caller.process.stdout, selectors.EVENT_READ, caller)
                for tick in itertools.takewhile(lambda _: not self._ended.is_set(),
                                                itertools.count()):
                    self._call(tick)
                    until = time.monotonic() + TICK
                    while (left := until - time.monotonic()) > 0:
                        for key, _ in selector.select(left):
                            key.data.receive(self._history)
        except Exception as error:  # The main thread reports it.
            self.error = error

    def _call(self, tick):
        due = self.slots[tick % TICKS_OF_A_ROUND::TICKS_OF_A_ROUND]
        reads = [("GET", slot) for slot in self._rng.sample(self.slots, 4)]
        self._patient.send(self._history, [(self.command, slot) for slot in due] + reads, True)
        for caller in self._hasty:
            request = self._rng.choice(("INCR", "GET")), self._rng.choice(self.slots[:8])
            caller.send(self._history, [request], False)
