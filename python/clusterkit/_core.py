"""The rules of calls, without I/O, threads or a clock. They are those of ClientCore in C++."""

import math
from typing import Any, Iterable, Optional, Sequence

from . import _wire as wire
from ._backoff import LONGEST, RANDOM
from ._calls import MAX_CALLS, MAX_WAITERS, Call, LastAnswers, OpenCalls
from ._contacts import ENVELOPE_BYTES, SILENCE_TIMEOUT, Contacts, Effects
from ._directory import SUSPECT_AFTER, Directory, Link, Node, address_of
from ._errors import Code, Error, Unchanged, error_of, in_doubt

_FREE_HOPS = 2  # Redirections of one call that are followed without a pause.
_HINT_LIFE = 60  # A slot's own time overrides that of its leader's clock for so long.
# A write in doubt that is ahead of its shard's time is repeated for so long. Peers soon correct a
# shard's late clock, but nothing corrects a write that has got its time from a wrong clock.
_CLOCK_PATIENCE = 5
_LONGEST_WAIT = 60
# A read still counts as watched while its node is silent, or its next attempt travels, for so long.
_WATCH_GAP = 1


class Core:
    """Takes calls and the events of links, and says in poll() what is to be done."""

    def __init__(self, seeds: Sequence[wire.Address], zone: bytes, cluster_name: Optional[bytes],
                 known: Iterable[wire.Address] = ()) -> None:
        self.directory = Directory(seeds, known)
        self.contacts = Contacts(self.directory, cluster_name)
        self.last_answers = LastAnswers()
        self._zone = zone
        self._id = RANDOM.randrange(1, 2**64)
        self._next_number = 1
        # Reads that wait are kept apart, so that they cost the other calls neither room nor time.
        self._calls = OpenCalls(MAX_CALLS, "calls")
        self._waiters = OpenCalls(MAX_WAITERS, "waiting reads")
        self._hints: dict[int, tuple[int, float]] = {}  # A slot's own clock, and until when.

    # --- Inputs ----------------------------------------------------------------------------------

    def submit(self, call: Call) -> None:
        calls = self._calls_like(call)
        if refusal := calls.refusal(call):
            self.contacts.effects.finished.append((call, refusal))
            return
        call.number, self._next_number = self._next_number, self._next_number + 1
        calls.add(call)

    def cancel(self, call: Call, now: float) -> None:
        why = "the call was cancelled"
        if call.number in self._calls_like(call).by_number:
            self._fail(call, Code.CANCELLED, why, now)
        elif not call.number:  # It was never taken.
            self.contacts.effects.finished.append((call, error_of(Code.CANCELLED, why)))

    def shut_down(self, now: float) -> Effects:
        """Ends all calls. The owner closes the links, and does not use the core again."""
        for call in self._all_calls():
            self._fail(call, Code.CANCELLED, "the client is closed", now)
        return self.contacts.take_effects()

    def on_bytes(self, link: Link, now: float) -> None:
        """A long frame that is still arriving is no silence."""
        if link.hello is not None:
            link.owes_since = max(link.owes_since, now)

    def on_stall(self, seconds: float, now: float) -> None:
        """This process has stood still, which is no node's fault."""
        for link in self.directory.links:
            if link.owes_since < now:
                link.owes_since = min(link.owes_since + seconds, now)

    def on_frame(self, link: Link, frame: Any, now: float) -> None:
        if not link.is_open():
            return
        if link.hello is None or frame.HasField("table"):
            self._on_routes(now)
        if refusal := self.contacts.on_frame(link, frame, now):
            return self.on_link_down(link, refusal, now)
        behind = frame.HasField("version") and self.directory.is_behind(link)
        if frame.HasField("table") and not behind:
            self.directory.learn(frame.table, link.node)
        for number in frame.waiting:
            call = self._waiters.by_number.get(number)
            if call and link not in call.watchers:
                call.watchers.append(link)
        for answer in frame.answers:
            number = answer.number
            if call := self._calls.by_number.get(number) or self._waiters.by_number.get(number):
                self._on_answer(call, link, answer, behind, now)
        if frame.farewell:
            self.on_link_down(link, Error(Code.UNAVAILABLE, wire.printable(frame.farewell)), now)

    def on_link_down(self, link: Link, why: Error, now: float) -> None:
        if not link.is_open():
            return
        self.contacts.lose(link, why, now)
        self._on_routes(now)
        if link.hello is None:
            return
        trouble = link.node.state()
        for call in self._all_calls():
            if call.link is link:
                call.link, call.in_doubt = None, call.write
                self._retry(call, trouble, now, at_once=True)

    def _on_routes(self, now: float) -> None:
        self._calls.sweep_by(now)
        self._waiters.sweep_by(now)

    def _calls_like(self, call: Call) -> OpenCalls:
        return self._waiters if call.waits else self._calls

    def _all_calls(self) -> list[Call]:
        return [*self._calls.by_number.values(), *self._waiters.by_number.values()]

    # --- The end of an attempt, and of a call ----------------------------------------------------

    def _on_answer(self, call: Call, link: Link, answer: Any, behind: bool, now: float) -> None:
        """`behind`: the node's redirections are older than what this client knows."""
        kind, text = answer.kind, answer.text
        self._note_seen(call, link, kind, now)
        for links in call.left, call.watchers:
            if link in links:
                links.remove(link)
        is_latest = call.link is link
        if is_latest:
            call.link = None
        if kind == wire.DONE and text != call.until_not:
            # Not at the hello: a node that greets and hangs up must not be dialled in a tight loop.
            link.node.backoff.reset()
            self._finish(call, text, now)
        elif not is_latest:
            return
        elif kind == wire.DONE:
            self._retry(call, "", now)
            call.renewed_at = now
        elif kind == wire.ELSEWHERE and behind:
            self.contacts.wants_table = True
            self._retry(call, link.node.quote("this node is behind the others"), now)
        else:
            self._on_failure(call, link, answer, now)

    def _note_seen(self, call: Call, link: Link, kind: int, now: float) -> None:
        """An error may tell of the data, too, but a refusal does not."""
        if kind not in (wire.DONE, wire.INVALID, wire.TOO_LONG):
            return
        if call.page:
            return self.last_answers.note_all(now)
        self.last_answers.note(call.slot, link, now)
        # A later attempt may be one that was not sent again, because the node still had the first.
        if kind == wire.DONE and call.max_age is not None and call.attempts == 1:
            self.last_answers.note_caught_up(call.slot, call.at)

    def _on_failure(self, call: Call, link: Link, answer: Any, now: float) -> None:
        kind, reason = answer.kind, link.node.quote(wire.printable(answer.text))
        if kind == wire.ELSEWHERE:
            self._on_redirection(call, link, answer.to, now)
        elif kind == wire.UNTIMELY and call.in_doubt:
            call.untimely_at = min(call.untimely_at, now)
            if answer.use_since < (call.since or 0) and now - call.untimely_at < _CLOCK_PATIENCE:
                self._retry(call, reason, now)
            else:
                self._fail(call, Code.UNKNOWN, "it is too old to tell: " + reason, now)
        elif kind == wire.UNTIMELY:
            self._hints[call.slot] = answer.use_since - int(now * 1e9), now + _HINT_LIFE
            call.hops += 1
            self._retry(call, reason, now, at_once=call.hops <= _FREE_HOPS)
            call.since = answer.use_since
        elif kind == wire.INVALID:
            code = Code(answer.error) if 0 < answer.error <= max(Code) else Code.INVALID_ARGUMENT
            self._fail(call, code, reason, now)
        elif kind == wire.TOO_LONG:
            call.in_doubt = call.write
            self._fail(call, Code.OUT_OF_RANGE, reason, now)
        elif kind == wire.LIMITED and not call.in_doubt:
            self._fail(call, Code.RESOURCE_EXHAUSTED, reason, now)
        elif kind == wire.REFUSED and now >= call.spent_at:
            # One more attempt could not end in time, and would put a write in doubt without need.
            call.reason, call.renewed_at, call.at = reason, -math.inf, call.deadline
            self.contacts.wants_table = True
        else:  # A write in doubt goes on, since only a repeat can tell what became of it.
            call.in_doubt |= call.write and kind == wire.UNKNOWN
            self.contacts.wants_table |= kind != wire.LIMITED
            self._retry(call, reason, now)

    def _on_redirection(self, call: Call, link: Link, to: Any, now: float) -> None:
        reason = link.node.quote("the slot is at " + wire.describe(address_of(to, link.node)))
        known = self.directory.leaders[call.slot]
        self.directory.redirect(call.slot, to, link.node)
        # A replica that passes a read on to the known leader has no news.
        if call.max_age is None or known is not self.directory.leaders[call.slot]:
            self.contacts.wants_table = True
        call.hops += 1
        self._retry(call, reason, now, at_once=call.hops <= _FREE_HOPS)

    def _retry(self, call: Call, reason: str, now: float, at_once: bool = False) -> None:
        if call.message and call.in_doubt:
            return self._fail(call, Code.UNKNOWN, reason, now)
        if not call.in_doubt:
            call.since = None  # No shard has seen it, so it is as good as new.
        call.reason, call.renewed_at = reason, -math.inf
        if now - call.at > LONGEST:  # An attempt that has waited at a node has had its pause.
            call.backoff.reset()
            call.hops = 0
        call.at = now if at_once else call.backoff.next(now)
        self._calls_like(call).sweep_by(call.at)

    def _finish(self, call: Call, outcome: bytes | Error, now: float) -> None:
        self._calls_like(call).remove(call)
        for link in call.link, *call.left:
            if link and link.is_open():
                self.contacts.cancel(link, call.number, now)
        self.contacts.effects.finished.append((call, outcome))

    def _fail(self, call: Call, code: Code, why: str, now: float) -> None:
        """The one place that chooses an error, so that no write in doubt passes for undone."""
        doubtful = call.write and (call.in_doubt or call.link is not None)
        self._finish(call, in_doubt(why, call.message) if doubtful else error_of(code, why), now)

    def _expire(self, call: Call, now: float) -> None:
        why = [f"the deadline has passed for slot {call.slot}"]
        if call.waits and _is_watched(call, now):
            return self._finish(
                call, Unchanged(Code.DEADLINE_EXCEEDED, why[0] + "; no other answer has come"), now)
        if foreign := self.contacts.foreign_seed():
            return self._fail(call, Code.FAILED_PRECONDITION,
                              f"no node of this client's cluster answers for slot {call.slot}; "
                              + foreign.state(), now)
        node = call.link.node if call.link else self.directory.leaders[call.slot]
        if call.reason:
            why.append(call.reason)
        if not node and not call.reason:
            why.append("no node is reached: " + self.contacts.trouble().text)
        elif node and (call.link or not node.ready_link()) and node.state() != call.reason:
            why.append(node.state())
        self._fail(call, Code.DEADLINE_EXCEEDED, "; ".join(why), now)

    # --- What a poll begins ----------------------------------------------------------------------

    def poll(self, now: float) -> Effects:
        contacts, calls, waiters = self.contacts, self._calls, self._waiters
        sweeps = now >= calls.next_sweep()
        if sweeps:
            self._sweep_links(now)
        self._advance_all(calls, now)
        if sweeps and not contacts.wants_table:
            contacts.table_backoff.reset()
        self._advance_all(waiters, now)
        if now >= contacts.watch_at:
            contacts.watch(bool(waiters.by_number), now)
        if contacts.wants_table:
            contacts.ask_for_table(now)
        # Links are swept with the calls that do not wait.
        calls.sweep_by(contacts.look_at)
        contacts.look_at = math.inf
        for link in self.directory.links:
            calls.sweep_by(link.owes_since + SILENCE_TIMEOUT)
        effects = contacts.take_effects()
        effects.poll_at = min(calls.next_sweep(), waiters.next_sweep(), contacts.watch_at)
        for _, frame in effects.sends:
            frame.client, frame.lasting_id = self._id, contacts.lasting_id
            frame.answered_below = next(iter(calls.by_number), self._next_number)
        return effects

    def _sweep_links(self, now: float) -> None:
        for link in list(self.directory.links):
            if now >= link.owes_since + SILENCE_TIMEOUT:
                self.on_link_down(
                    link, Error(Code.UNAVAILABLE, f"silent for {SILENCE_TIMEOUT:.0f} s"), now)
        # An idle client keeps a link, too, on which it hears of the nodes that replace its own.
        self.contacts.wants_table |= not self.directory.ready_links()

    def _advance_all(self, calls: OpenCalls, now: float) -> None:
        sweeps = now >= calls.next_sweep()
        due, calls.unseen = calls.unseen, []
        if sweeps:
            due, calls.sweep_at = list(calls.by_number.values()), math.inf
        for call in due:
            if call.number in calls.by_number:
                self._advance(call, calls, now)
        if sweeps:
            # Under overload some timer is always due, and sweeps would take a whole core.
            calls.sweep_after = now + 0.001 * max(1, len(calls.by_number) // 128)

    def _advance(self, call: Call, calls: OpenCalls, now: float) -> None:
        if call.connect:
            return self._advance_connect(call, now)
        if now >= call.deadline:
            return self._expire(call, now)
        calls.sweep_by(call.deadline)
        due = call.at + SUSPECT_AFTER if call.link else call.at
        if now < due:
            return calls.sweep_by(due)
        if call.link:
            return self._suspect(call, call.link, now)
        node = self._next_node(call, now)
        # Any node holds the request until the slot has a leader, or says why it has none.
        link = node.ready_link() if node else next(iter(self.directory.ready_links()), None)
        if link:
            return self._attempt(call, link, now)
        if node:
            self.contacts.dial(node, now)
        calls.sweep_by(now + SUSPECT_AFTER)
        self.contacts.wants_table = True

    def _advance_connect(self, call: Call, now: float) -> None:
        if self.directory.ready_links():
            return self._finish(call, b"", now)
        trouble = self.contacts.trouble()
        if trouble.code != Code.UNAVAILABLE or now >= call.deadline:
            return self._finish(call, trouble, now)
        self._calls.sweep_by(call.deadline)

    def _next_node(self, call: Call, now: float) -> Optional[Node]:
        """A read with max_age goes to a copy and to the leader in turn, since in an outage only a
        copy answers. A client begins with the same copy each time, and clients differ in that copy.
        """
        leader = self.directory.leaders[call.slot]
        if call.max_age is None or (call.to_leader and leader and leader.is_prompt(now)):
            return leader
        copies = [node for node in self.contacts.usable_copies(call.slot, now)
                  if not call.link or node.link is not call.link]
        if self._zone and not call.copies_tried:
            copies = [node for node in copies if node.zone == self._zone] or copies
        return copies[(self._id + call.copies_tried) % len(copies)] if copies else leader

    def _suspect(self, call: Call, late: Link, now: float) -> None:
        """The node may be slow, stopped, or cut off from a cluster that has replaced it."""
        contacts = self.contacts
        if not call.waits:  # A watch does this for all reads that wait.
            contacts.wants_table = True
            if now >= contacts.table_at:
                contacts.ping(late, now)
        node = self._next_node(call, now)
        if not node or node is late.node or call.message:
            return
        if link := node.ready_link():
            call.in_doubt = call.write
            self._attempt(call, link, now)
        else:
            contacts.dial(node, now)

    def _attempt(self, call: Call, link: Link, now: float) -> None:
        if call.size > (most := link.hello.max_request_bytes):
            return self._fail(call, Code.INVALID_ARGUMENT,
                              f"a request of {call.size} bytes, the limit is {most} "
                              "(ServiceOptions::max_request_bytes)", now)
        if call.message and self.contacts.lasting_id % 2 == 1:  # The id of a group is even.
            return self._fail(call, Code.INVALID_ARGUMENT,
                              "a service takes no messages: call write or read", now)
        if call.write and not call.message and call.since is None:
            origin, until = self._hints.get(call.slot, (0, -math.inf))
            since = (origin if now < until else link.clock_origin) + int(now * 1e9)
            call.since = min(since, 2**63 - 1)
        if call.link:
            call.left.append(call.link)
        call.link, call.at, call.spent_at = link, now, math.inf
        call.attempts += 1
        if call.max_age is not None:
            at_leader = link.node is self.directory.leaders[call.slot]
            call.copies_tried += not (at_leader and call.to_leader)
            call.to_leader = not at_leader
        self._calls_like(call).sweep_by(now + SUSPECT_AFTER)
        # Nodes may disagree about the leader for long, and repeats would pile up at each.
        if link not in call.left:
            self._send(call, link, now)
        if call.attempts > 1:
            call.left = [left for left in call.left if left.is_open() and left is not link]
            call.watchers = [watcher for watcher in call.watchers if watcher.is_open()]

    def _send(self, call: Call, link: Link, now: float) -> None:
        request = self.contacts.frame_for(link, call.size + ENVELOPE_BYTES, now).requests.add(
            number=call.number, slot=call.slot, data=call.data, write=call.write, fast=call.fast,
            owner=call.owner, page=call.page)
        remaining = call.deadline - now
        if call.since is not None:
            request.once, request.since = True, call.since
        # The node gives up a little before the caller does, so that the caller hears the cause.
        timeout = remaining - min(remaining / 8, 0.25)
        request.timeout_ms = max(int(1000 * min(timeout, _LONGEST_WAIT)), 1)
        call.spent_at = now + timeout - 0.001  # The wire has whole milliseconds.
        if call.waits:
            request.until_not = call.until_not
            request.wait_ms = math.ceil(1000 * min(remaining + 0.001, _LONGEST_WAIT))
            self.contacts.watch_soon(now)
        elif call.max_age is not None:
            age = min(call.max_age, self.last_answers.max_age(call.slot, link, now), 1e9)
            request.at_replica, request.max_age_us = True, int(1e6 * age)


def _is_watched(call: Call, now: float) -> bool:
    if now < call.renewed_at + _WATCH_GAP:
        return True
    link = call.link
    if not link or now >= link.owes_since + _WATCH_GAP:
        return False
    return link in call.watchers
