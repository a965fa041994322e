"""What Client and AsyncClient share: their arguments, and their session in this process."""

import copy
import math
import socket
import ssl
import sys
import time
from typing import Any, Optional, Self, Sequence

from ._calls import MAX_CALL_BYTES, Call
from ._errors import Code, Error, error_of
from ._session import Session, Settings
from ._slots import SLOTS, Data, Target, as_bytes, slot_for_key
from ._wire import Address, parse_seed


class Handle:
    """No session refers to its handle, so a client that is dropped ends its session."""

    # Late in an exit, the globals of this module may be gone.
    is_finalizing = staticmethod(sys.is_finalizing)

    def __init__(self, seeds: Sequence[str | Address], timeout: float, zone: str,
                 cluster_name: Optional[str], tls: Optional[ssl.SSLContext],
                 peer_name: Optional[str]) -> None:
        # By their numbers, so that setdefault() decides between threads that begin one together.
        self._sessions: dict[int, tuple[Session, type]] = {}
        self._closed = False
        if not seeds or isinstance(seeds, str) or not timeout > 0:
            raise Error(Code.INVALID_ARGUMENT,
                        "a client needs a list of seeds, and a timeout above zero")
        if peer_name and (not tls or not tls.check_hostname or peer_name.startswith(".")):
            raise Error(Code.INVALID_ARGUMENT,
                        "peer_name must be one whole name, and needs tls with check_hostname")
        if tls is not None and not hasattr(tls, "wrap_bio"):
            raise Error(Code.INVALID_ARGUMENT, "tls must be an ssl.SSLContext")
        self._settings = Settings([parse_seed(seed) for seed in seeds], zone.encode(),
                                  None if cluster_name is None else cluster_name.encode(), tls,
                                  peer_name)
        self._timeout = float(timeout)

    def __getstate__(self) -> dict[str, Any]:
        """A copy gets a session, and so an identity, of its own."""
        return {**vars(self), "_sessions": {}}

    def __del__(self) -> None:
        self.close()

    def close(self) -> list[Session]:
        """Returns the sessions for whose end the caller may wait."""
        self._closed = True
        if self.is_finalizing():  # No other thread will run again.
            return []
        sessions = [session for session, _ in self._sessions.copy().values()]
        self._sessions.clear()
        for session in sessions:
            session.close()
        return [session for session in sessions
                if session.is_usable() and not session.is_own_thread()]

    def session(self) -> Session:
        """Starts one at the first use in each process.

        A shard would take the write of a second user of an identity for a repeat, and skip it.
        """
        if self.is_finalizing():
            raise Error(Code.FAILED_PRECONDITION, "the interpreter has stopped its threads: make "
                                                  "last calls in an atexit function")
        while not self._closed:
            number, (last, sockets) = max(self._sessions.copy().items(), default=(0, (None, None)))
            # After gevent has patched the library, callers and a real thread no longer fit.
            if last and last.is_usable() and sockets is socket.socket:
                if last.is_own_thread():
                    raise Error(Code.FAILED_PRECONDITION, "a finalizer that runs on the client's "
                                                          "own thread cannot call that client")
                return last
            new = Session(self._settings, last), socket.socket
            if self._sessions.setdefault(number + 1, new) is not new or self._closed:
                new[0].close()
            for older, (session, _) in sorted(self._sessions.copy().items())[:-1]:
                self._sessions.pop(older, None)
                session.close()
        raise error_of(Code.CANCELLED, "the client is closed")

    def connect(self, timeout: float) -> Call:
        return Call(0, _deadline(timeout), connect=True)

    def write(self, target: Target, record: Data, timeout: Optional[float], fast: bool) -> Call:
        return self._call(target, timeout, record, write=True, fast=bool(fast))

    def send(self, target: Target, message: Data, timeout: Optional[float]) -> Call:
        return self._call(target, timeout, message, write=True, message=True)

    def read(self, target: Target, query: Data, timeout: Optional[float], fast: bool,
             until_not: Optional[Data], max_age: Optional[float]) -> Call:
        kinds = bool(fast) + (until_not is not None) + (max_age is not None)
        if kinds > 1 or not (max_age or 0) >= 0:
            raise Error(Code.INVALID_ARGUMENT, "until_not, max_age and fast exclude each other, "
                                               "and max_age must not be below zero")
        return self._call(target, timeout, query, fast=bool(fast),
                          until_not=None if until_not is None else as_bytes(until_not),
                          max_age=None if max_age is None else float(max_age))

    def page(self, slot: int, query: Data, timeout: Optional[float]) -> Call:
        return self._call(slot, timeout, query, page=True)

    def owner_of(self, target: Target, timeout: Optional[float]) -> Call:
        return self._call(target, timeout, b"", owner=True)

    def _call(self, target: Target, timeout: Optional[float], data: Data, **kind: Any) -> Call:
        """Checks and converts all arguments here, so that none can trip the session's thread."""
        slot = int(target) if isinstance(target, int) else slot_for_key(target)
        timeout = self._timeout if timeout is None else timeout
        call = Call(slot, _deadline(timeout), as_bytes(data), **kind)
        if not 0 <= slot < SLOTS or call.size > MAX_CALL_BYTES:
            raise Error(Code.INVALID_ARGUMENT,
                        f"a call needs a slot below {SLOTS}, and at most {MAX_CALL_BYTES} bytes")
        if timeout <= 0:
            raise error_of(Code.DEADLINE_EXCEEDED, "the deadline had passed before the call began")
        return call


class HandleOwner:
    _handle: Handle

    def __copy__(self) -> Self:
        twin = object.__new__(type(self))
        vars(twin).update(vars(self), _handle=copy.copy(self._handle))
        return twin


def _deadline(timeout: float) -> float:
    if math.isnan(timeout):
        raise Error(Code.INVALID_ARGUMENT, "a timeout must be a number")
    return time.monotonic() + float(timeout)


def answer_of(outcome: bytes | Error) -> bytes:
    if isinstance(outcome, Error):
        # A copy, since a traceback and the frames that hold `outcome` would keep each other alive.
        raise type(outcome)(outcome.code, outcome.text)
    return outcome
