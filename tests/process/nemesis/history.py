"""What the clients asked and heard: whether it is linearizable, and how long they waited."""

import collections
import itertools
import math
import subprocess
import threading

NOTICEABLE = 0.05  # Shorter waits are not kept.


class History:
    """Calls and their ends come in the order of time. Any thread may ask about them."""

    def __init__(self, path):
        self.path = path
        self.answered = {}  # By request: when the latest timed call that got an answer began.
        self.ends = collections.Counter()
        self._file = open(path, "w")
        self._numbers = itertools.count(1)
        self._timed = {}  # By number: the request, and when it was called.
        self._waiting = {}  # By request: since when. Only an answer ends a wait.
        self._waits = []
        self._lock = threading.Lock()

    def call(self, now, command, slot, timed=True):
        """Returns the call's number. Calls that may be cut off from a majority are not `timed`."""
        with self._lock:
            number = next(self._numbers)
            self._file.write(f"{now:.3f} call {number} {command} {slot}\n")
            if timed:
                self._timed[number] = (command, slot), now
                self._waiting.setdefault((command, slot), now)
            return number

    def end(self, now, how, number, count=""):
        """`how` is "return", with the count, or "refuse", or "unknown"."""
        with self._lock:
            self._file.write(f"{now:.3f} {how} {number} {count}\n")
            self.ends[how] += 1
            request, called = self._timed.pop(number, (None, None))
            if request and how == "return":
                self.answered[request] = called
                since = self._waiting.pop(request, now)
                if now - since > NOTICEABLE:
                    self._waits.append((request, since, now))

    def unserved(self, command, slots, since):
        """The slots that have answered no such call that began after `since`."""
        return [slot for slot in slots if self.answered.get((command, slot), -math.inf) < since]

    def pauses(self, begin, end):
        """By slot, the longest wait between these two times."""
        with self._lock:
            waits = self._waits + [(what, since, end) for what, since in self._waiting.items()]
        longest = {}
        for (_, slot), since, until in waits:
            pause = min(until, end) - max(since, begin)
            if pause > longest.get(slot, 0):
                longest[slot] = pause
        return longest

    def close(self):
        self._file.close()

    def violations(self, checker):
        """After close(): a line for each slot whose answers no single counter could have given.

        A write answers with the count. So a slot that is read at the end has each acknowledged
        write once, no refused one, and each of unknown outcome at most once.
        """
        with open(self.path) as lines:
            known = "".join(line.partition(" ")[2] for line in lines if " unknown " not in line)
        ended = subprocess.run([checker], input=known, text=True, capture_output=True, timeout=600)
        if ended.returncode == 0:
            return []
        return ([f"slot {line}" for line in ended.stdout.splitlines() if not line.endswith(", OK")]
                or [f"{checker} ended with {ended.returncode}: {ended.stderr}"])
