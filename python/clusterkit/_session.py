"""A core with its sockets and its thread: one identity of a client, in one process.

Callers and the thread share no lock. They meet only in single operations on a deque and a dict,
which are atomic. So a caller may be interrupted anywhere, by a signal handler, a finalizer or a
fork, and whatever runs then can make calls of its own.
"""

import _thread
import asyncio
import collections
import contextlib
import dataclasses
import logging
import math
import os
import ssl
import time
import traceback
import weakref
from typing import Callable, Iterable, NamedTuple, Optional

from ._calls import Call
from ._core import Core
from ._errors import Code, Error, error_of, in_doubt
from ._log import Log
from ._sockets import Sockets
from ._wire import Address

# While a node owes a frame, the thread looks at the clock so often. A longer gap is its own stall.
_TICK, _STALL = 0.25, 0.75
_LOG_PAUSE = 0.05


@dataclasses.dataclass(frozen=True)
class Settings:
    seeds: list[Address]
    zone: bytes
    cluster_name: Optional[bytes]
    tls: Optional[ssl.SSLContext]
    peer_name: Optional[str]


class Receiver(NamedTuple):
    """Gets the outcome of a call once: in its event loop, or else on any thread."""
    take: Callable[[bytes | Error], None]
    loop: Optional[asyncio.AbstractEventLoop] = None


class Session:
    def __init__(self, settings: Settings, earlier: Optional["Session"]) -> None:
        """Goes on from what an earlier session of the client knew. Raises Error."""
        if earlier:
            self._core: Core = Core(settings.seeds, settings.zone,
                                    earlier._core.contacts.cluster_name,
                                    list(earlier._core.directory.nodes))
            self._core.last_answers = earlier._core.last_answers.carried_over()
        else:
            self._core = Core(settings.seeds, settings.zone, settings.cluster_name)
        self._pid = os.getpid()
        self._receivers: dict[Call, Receiver] = {}  # Whoever removes an entry settles the call.
        self._inbox: collections.deque[tuple[Call, bool]] = collections.deque()  # True: cancel it.
        self._sleeping = self._closing = False
        self._log = Log()
        self._time = time.monotonic()
        self._end: Optional[Callable[[Call], Error]] = None  # What calls get once it is over.
        self._thread: Optional[int] = None
        try:
            self._sockets = Sockets(settings.tls, settings.peer_name)
        except OSError as error:
            raise Error(Code.RESOURCE_EXHAUSTED,
                        f"the client gets no descriptors: {error.strerror}") from None
        _sessions.add(weakref.ref(self, _sessions.discard))
        try:
            # A threading.Thread would wait for its start under a lock, and fail at its end if
            # gevent has patched the library meanwhile.
            _thread.start_new_thread(self._run, ())
        except RuntimeError as error:
            self._sockets.close()
            raise Error(Code.RESOURCE_EXHAUSTED, f"the client gets no thread: {error}") from None
        except BaseException:
            self.close()
            raise

    # --- For any thread --------------------------------------------------------------------------

    def is_usable(self) -> bool:
        return self._end is None and self._pid == os.getpid()

    def is_own_thread(self) -> bool:
        return _thread.get_ident() == self._thread

    def submit(self, call: Call, receiver: Receiver) -> None:
        """The call begins after the next wake(), so several can begin together."""
        self._expect(call, receiver)
        self._inbox.append((call, False))

    def tell_end(self, receiver: Receiver) -> None:
        """Gives the receiver an error when the session is over."""
        self._expect(Call(0, math.inf), receiver)

    def cancel(self, call: Call) -> None:
        """The call is still settled, with an error that tells whether it may have had an effect."""
        if call in self._receivers:
            self._inbox.append((call, True))
            self.wake()

    def wake(self) -> None:
        if self._sleeping and self._inbox:
            self._sockets.wake()

    def close(self) -> None:
        """Does not wait."""
        self._closing = True
        if self.is_usable():
            self._sockets.wake()

    def _expect(self, call: Call, receiver: Receiver) -> None:
        self._receivers[call] = receiver
        if self._end:
            self._settle([(call, self._end(call))])

    def _settle(self, outcomes: Iterable[tuple[Call, bytes | Error]]) -> None:
        by_loop: dict[asyncio.AbstractEventLoop, list[tuple[Receiver, bytes | Error]]] = {}
        for call, outcome in outcomes:
            receiver = self._receivers.pop(call, None)
            if receiver and receiver.loop:
                by_loop.setdefault(receiver.loop, []).append((receiver, outcome))
            elif receiver:
                receiver.take(outcome)
        for loop, batch in by_loop.items():
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(_hand_over, batch)

    def _finish(self, end: Callable[[Call], Error]) -> None:
        self._end, self._sleeping = end, False
        self._sockets.close()
        self._inbox.clear()
        self._settle([(call, end(call)) for call in list(self._receivers)])

    def leave_to_parent(self) -> None:
        """In a forked child. Its copies of the sockets would keep the parent's connections open."""
        self._finish(_abandoned(Code.CANCELLED, "the call was begun before a fork, and belongs to "
                                                "the parent process"))
        self._sockets.close_button()

    # --- On the session's thread -----------------------------------------------------------------

    def _run(self) -> None:
        self._thread = _thread.get_ident()
        end = _abandoned(Code.INTERNAL, "the client's thread has failed, as its log tells")
        try:
            self._serve()
            if self.is_usable():
                self._settle(self._core.shut_down(time.monotonic()).finished)
                end = _closed
        except Exception:
            if self.is_usable():
                self._log.add(logging.ERROR, "the client's thread has failed, and the next call "
                                             "starts another\n" + traceback.format_exc())
        finally:
            if self.is_usable():
                self._log.flush(last=True)
                self._finish(end)

    def _serve(self) -> None:
        core, sockets = self._core, self._sockets
        while not self._closing and self.is_usable():
            poll_at = self._poll()
            now = self._now()
            if any(link.owes_since < math.inf for link in core.directory.links):
                poll_at = min(poll_at, now + _TICK)
            if self._log.flush():
                poll_at = min(poll_at, now + _LOG_PAUSE)
            self._sleeping = True
            ready = sockets.wait(now if self._inbox else poll_at, now)
            self._sleeping = False
            if not self.is_usable():  # Under gevent this is a greenlet, which survives a fork.
                return
            events = sockets.serve(ready, self._now())
            now = self._now()  # An answer must not count as older than it is.
            for link, event in events:
                if event is None:
                    core.on_bytes(link, now)
                elif isinstance(event, Error):
                    core.on_link_down(link, event, now)
                else:
                    core.on_frame(link, event, now)

    def _now(self) -> float:
        before, self._time = self._time, time.monotonic()
        if self._time - before > _STALL:
            self._core.on_stall(self._time - before, self._time)
        return self._time

    def _poll(self) -> float:
        core, sockets, now = self._core, self._sockets, self._now()
        for _ in range(len(self._inbox)):
            call, cancels = self._inbox.popleft()
            if cancels:
                core.cancel(call, now)
            else:
                core.submit(call)
        now = self._now()
        effects = core.poll(now)
        for link in effects.dials:
            sockets.dial(link, now)
        for link, frame in effects.sends:
            sockets.send(link, frame.SerializeToString())
        for link in effects.closes:
            sockets.hang_up(link)
        self._settle(effects.finished)
        for level, text in effects.notes:
            self._log.add(level, text)
        return effects.poll_at


def _hand_over(batch: list[tuple[Receiver, bytes | Error]]) -> None:
    for receiver, outcome in batch:
        receiver.take(outcome)


def _closed(_: Call) -> Error:
    return error_of(Code.CANCELLED, "the client is closed")


def _abandoned(code: Code, why: str) -> Callable[[Call], Error]:
    """The errors of calls of which nobody can tell how far they have come."""
    return lambda call: in_doubt(why, call.message) if call.write else error_of(code, why)


_sessions: set[weakref.ref[Session]] = set()


def _after_fork() -> None:
    for reference in list(_sessions):
        if session := reference():
            session.leave_to_parent()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
