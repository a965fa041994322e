"""The client for threads."""

import functools
import ssl
import threading
import time
from typing import Callable, Iterator, Optional, Self, Sequence

from ._calls import Call
from ._errors import Code, Error, error_of, in_doubt
from ._handle import Handle, HandleOwner, answer_of
from ._session import Receiver
from ._slots import SLOTS, Data, Target
from ._wire import Address, Owner, parse_owner, parse_page

# How long a caller waits for the session's thread, at a close or after a deadline. A finalizer of
# the program may hold that thread up.
_GRACE = 2
# A signal that the kernel gives to another thread interrupts no wait of the main thread.
_LONGEST_SLEEP = 0.5


class Stop:
    """Cancels the calls that are given it, from any thread or from a signal handler.

    They raise Cancelled, or Unknown if a write was sent. A Stop cannot be reset.
    """

    def __init__(self) -> None:
        self._requested = False
        self._cancels: dict[Call, Callable[[], None]] = {}

    @property
    def requested(self) -> bool:
        return self._requested

    def request(self) -> None:
        """Does not wait for the calls. Later calls with this Stop are not sent."""
        self._requested = True
        for cancel in self._cancels.copy().values():
            cancel()


class Client(HandleOwner):
    """AsyncClient for code that blocks. Threads, greenlets and signal handlers should share it.

    The constructor waits for the first node, for `connect_timeout` at most, or not at all if that
    is zero. A call is cancelled by its `stop`, and by an exception such as KeyboardInterrupt; after
    the latter the outcome of a write is unknown.
    """

    def __init__(self, seeds: Sequence[str | Address], *, timeout: float = 30, zone: str = "",
                 cluster_name: Optional[str] = None, tls: Optional[ssl.SSLContext] = None,
                 peer_name: Optional[str] = None, connect_timeout: float = 5) -> None:
        self._handle = Handle(seeds, timeout, zone, cluster_name, tls, peer_name)
        try:
            if connect_timeout > 0:
                self._run(self._handle.connect(connect_timeout), None)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """Open calls end with Cancelled, or with Unknown. A finalizer may call this."""
        for session in self._handle.close():
            ended = _Outcome()
            session.tell_end(Receiver(ended.set))
            ended.wait(time.monotonic())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def write(self, target: Target, record: Data, *, timeout: Optional[float] = None,
              fast: bool = False, stop: Optional[Stop] = None) -> bytes:
        """See AsyncClient.write."""
        return self._run(self._handle.write(target, record, timeout, fast), stop)

    def send(self, target: Target, message: Data, *, timeout: Optional[float] = None,
             stop: Optional[Stop] = None) -> bytes:
        """See AsyncClient.send."""
        return self._run(self._handle.send(target, message, timeout), stop)

    def read(self, target: Target, query: Data, *, timeout: Optional[float] = None,
             fast: bool = False, until_not: Optional[Data] = None,
             max_age: Optional[float] = None, stop: Optional[Stop] = None) -> bytes:
        """See AsyncClient.read."""
        return self._run(self._handle.read(target, query, timeout, fast, until_not, max_age), stop)

    def read_all(self, query: Data, *, timeout: Optional[float] = None,
                 stop: Optional[Stop] = None) -> Iterator[tuple[int, bytes]]:
        """See AsyncClient.read_all."""
        slot = 0
        while slot < SLOTS:
            page = self._run(self._handle.page(slot, query, timeout), stop)
            answers, slot = parse_page(page, slot)
            yield from answers

    def owner_of(self, target: Target, *, timeout: Optional[float] = None,
                 stop: Optional[Stop] = None) -> Owner:
        """See AsyncClient.owner_of."""
        return parse_owner(self._run(self._handle.owner_of(target, timeout), stop))

    def _run(self, call: Call, stop: Optional[Stop]) -> bytes:
        if stop and stop.requested:
            raise error_of(Code.CANCELLED, "the call was cancelled")
        session, outcome = self._handle.session(), _Outcome()
        try:
            session.submit(call, Receiver(outcome.set))
            if stop:
                stop._cancels[call] = functools.partial(session.cancel, call)
                if stop.requested:
                    session.cancel(call)
            session.wake()
            if outcome.wait(call.deadline):
                return answer_of(outcome.value)
            why = "the deadline has passed, and the client's thread is held up"
            if call.write:
                raise in_doubt(why, call.message)
            raise error_of(Code.DEADLINE_EXCEEDED, why)
        finally:
            session.cancel(call)
            if stop:
                stop._cancels.pop(call, None)


class _Outcome:
    """Unlike an Event, this is set without a lock that an interrupted waiter could hold."""

    def __init__(self) -> None:
        self.value: bytes | Error = b""
        self._unset = threading.Lock()
        self._unset.acquire()

    def set(self, value: bytes | Error) -> None:
        self.value = value
        self._unset.release()

    def wait(self, deadline: float) -> bool:
        """Returns whether the value is set before the grace after the deadline is over."""
        overdue = 0.0  # Counted in sleeps, so that a process that was stopped blames no thread.
        while not self._unset.acquire(timeout=_LONGEST_SLEEP):
            overdue += _LONGEST_SLEEP if time.monotonic() >= deadline else 0
            if overdue >= _GRACE:
                return False
        return True
