"""A call: what its caller asks for, and how far it has come."""

import dataclasses
import math
from typing import Optional

from ._backoff import Backoff
from ._directory import Link
from ._errors import Code, Error

MAX_CALLS, MAX_WAITERS, MAX_CALL_BYTES = 4096, 16384, 64 << 20


class Call:
    """The caller makes it, and from then on only the core changes it."""

    def __init__(self, slot: int, deadline: float, data: bytes = b"", *, write: bool = False,
                 fast: bool = False, owner: bool = False, page: bool = False,
                 until_not: Optional[bytes] = None, max_age: Optional[float] = None,
                 connect: bool = False, message: bool = False) -> None:
        self.slot, self.deadline, self.data = slot, deadline, data
        self.write, self.fast, self.owner, self.page = write, fast, owner, page
        self.until_not, self.max_age = until_not, max_age
        self.connect = connect  # Instead of a request: wait until some node has greeted.
        self.message = message  # A write to a group, where nobody would recognize a repeat.
        self.waits = until_not is not None
        self.size = len(data) + len(until_not or b"")

        self.number = 0
        self.link: Optional[Link] = None  # Where the attempt is whose answer is awaited.
        self.left: list[Link] = []  # Where earlier attempts are that have no answer yet.
        # With a link: when that attempt was sent. Without: when the next one may be.
        self.at = -math.inf
        self.since: Optional[int] = None  # Of a write that counts once, while it must not change.
        self.in_doubt = False  # An earlier attempt may have been executed.
        self.to_leader = False  # Of a read at any copy: its last attempt went to a replica.
        self.attempts = self.copies_tried = 0
        self.spent_at = math.inf  # Then the last attempt has used up the call's time.
        # Of a read that waits: the links whose nodes watch it, and when one last found no change.
        self.watchers: list[Link] = []
        self.renewed_at = -math.inf
        self.untimely_at = math.inf  # When the first UNTIMELY came while the write was in doubt.
        self.hops = 0
        self.backoff = Backoff()
        self.reason = ""  # Why the last attempt has failed.


class OpenCalls:
    """Most calls end before any timer of theirs is due, so they are swept instead of timed."""

    def __init__(self, most: int, kind: str) -> None:
        self._most, self._kind, self._bytes = most, kind, 0
        self.by_number: dict[int, Call] = {}  # Ascending.
        self.unseen: list[Call] = []  # Added since the last poll.
        self.sweep_at = -math.inf  # Before this, no other call needs a look.
        self.sweep_after = -math.inf

    def refusal(self, call: Call) -> Optional[Error]:
        if len(self.by_number) < self._most and self._bytes + call.size <= MAX_CALL_BYTES:
            return None
        return Error(Code.RESOURCE_EXHAUSTED, f"{self._most} {self._kind} with {MAX_CALL_BYTES} "
                                              "bytes may be open: wait for answers")

    def add(self, call: Call) -> None:
        self.by_number[call.number] = call
        self.unseen.append(call)
        self._bytes += call.size

    def remove(self, call: Call) -> None:
        del self.by_number[call.number]
        self._bytes -= call.size

    def sweep_by(self, at: float) -> None:
        if at < self.sweep_at:
            self.sweep_at = at

    def next_sweep(self) -> float:
        return max(self.sweep_at, self.sweep_after)


@dataclasses.dataclass(slots=True)
class _LastAnswer:
    link: Optional[Link]  # None: a link of an earlier session.
    at: float
    elsewhere: float  # The time of the last answer on another link.
    caught_up: float = -math.inf


class LastAnswers:
    """How old the data of a replica may be, if a slot is not to go back in time for this client.

    Data that is younger than an answer has all that the answer showed. The answers on one link need
    no such care, since the data of one process only advances.
    """

    def __init__(self) -> None:
        self._slots: dict[int, _LastAnswer] = {}
        self._all = -math.inf

    def note(self, slot: int, link: Link, now: float) -> None:
        last = self._slots.get(slot)
        if last and last.link is link:
            last.at = now
        else:
            self._slots[slot] = _LastAnswer(link, now, last.at if last else -math.inf)

    def note_caught_up(self, slot: int, sent: float) -> None:
        """The last answer was that of a read which demanded all that was seen before `sent`."""
        self._slots[slot].caught_up = sent

    def note_all(self, now: float) -> None:
        self._all = now

    def carried_over(self) -> "LastAnswers":
        """For a session that has none of this one's links."""
        later = LastAnswers()
        later._all = self._all
        later._slots = {slot: _LastAnswer(None, last.at, last.at)
                        for slot, last in self._slots.copy().items()}
        return later

    def max_age(self, slot: int, link: Link, now: float) -> float:
        seen = self._all
        if last := self._slots.get(slot):
            seen = max(seen, last.elsewhere if last.link is link else last.at)
            if last.link is link and last.caught_up > seen:
                return math.inf
        # The replica measures the age, and its clock may be slower by up to a twelfth.
        return 0.9 * (now - seen)
