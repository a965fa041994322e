"""The sockets of a session. Apart from wake(), all of this belongs to the session's thread."""

import contextlib
import errno
import os
import selectors
import socket
import ssl
from typing import Any, Optional

from ._calls import MAX_CALL_BYTES
from ._directory import Link
from ._errors import Code, Error
from ._lookups import Lookups, Place, literal
from ._stream import Stream

# What has happened on a link: an Answers message, the Error that ends it, or None for some bytes.
Event = tuple[Link, Any]

_HEAD_START = 0.25  # How long one address of a name has to itself (RFC 8305).
_DIAL_TIMEOUT = 2.5  # Below the core's patience with silence, so that the error names the cause.
_MAX_ATTEMPTS = 8  # Of one dial. A further attempt ends the oldest.
_MAX_QUEUED_BYTES = 3 * MAX_CALL_BYTES  # More than all open calls, so the node has stopped reading.
# The kernel notices after 16 s that the machine of an idle connection is gone.
_TCP_OPTIONS = {"TCP_NODELAY": 1, "TCP_KEEPIDLE": 6, "TCP_KEEPALIVE": 6, "TCP_KEEPINTVL": 1,
                "TCP_KEEPCNT": 10}
_NO_SIGPIPE = getattr(socket, "MSG_NOSIGNAL", 0)


class _Dial:
    def __init__(self, now: float) -> None:
        self.places: Optional[list[Place]] = None  # Those not yet tried. None during the lookup.
        self.attempts: list[socket.socket] = []
        self.next_at = self.deadline = now + _DIAL_TIMEOUT
        self.failure = "the name has no address"


class Sockets:
    def __init__(self, tls: Optional[ssl.SSLContext], peer_name: Optional[str]) -> None:
        """Raises OSError if the process is short of descriptors."""
        self._tls, self._peer_name = tls, peer_name
        self._dials: dict[Link, _Dial] = {}
        self._connections: dict[Link, tuple[socket.socket, Stream]] = {}
        self._events: list[Event] = []
        self._lookups = Lookups(self.wake)
        with contextlib.ExitStack() as undo:
            self._selector = undo.enter_context(selectors.DefaultSelector())
            self._bell, self._button = socket.socketpair()
            for end in self._bell, self._button:
                undo.enter_context(end).setblocking(False)
            self._selector.register(self._bell, selectors.EVENT_READ)
            undo.pop_all()
        self._open = {self._bell}

    def __del__(self) -> None:
        if hasattr(self, "_button"):
            self.close_button()

    def close_button(self) -> None:
        """Only when no other thread can be in wake(), where it would meet a reused descriptor."""
        self._button.close()

    def close(self) -> None:
        """Sends nothing and changes no kernel object, so a forked child may close its copies."""
        if not self._open:
            return
        for each in list(self._open):
            each.close()
        self._selector.close()
        self._open.clear()
        self._dials.clear()
        self._connections.clear()
        self._lookups = Lookups(lambda: None)  # The old ones refer to this object.

    def wake(self) -> None:
        """Ends a wait(). Any thread may call this."""
        with contextlib.suppress(OSError):
            self._button.send(b"\0", _NO_SIGPIPE)

    def wait(self, until: float, now: float) -> list[tuple[selectors.SelectorKey, int]]:
        for dial in self._dials.values():
            until = min(until, dial.next_at)
        return self._selector.select(0 if self._events else min(max(until - now, 0), 3600))

    def serve(self, ready: list[tuple[selectors.SelectorKey, int]], now: float) -> list[Event]:
        """Takes what wait() has returned."""
        for key, mask in ready:
            each: Any = key.fileobj
            link = key.data
            if each is self._bell:
                with contextlib.suppress(BlockingIOError):
                    each.recv(4096)
            elif each not in self._open:
                continue
            elif link in self._dials:
                self._on_connected(link, each, now)
            elif mask & selectors.EVENT_READ:
                self._read(link)
            else:
                self._flush(link)
        self._advance_dials(now)
        events, self._events = self._events, []
        return events

    def hang_up(self, link: Link) -> None:
        if link in self._dials:
            for attempt in self._dials.pop(link).attempts:
                self._drop(attempt)
        if link in self._connections:
            self._drop(self._connections.pop(link)[0])

    def _drop(self, each: socket.socket) -> None:
        with contextlib.suppress(KeyError):
            self._selector.unregister(each)
        self._open.discard(each)
        each.close()

    def _fail(self, link: Link, why: Error) -> None:
        self.hang_up(link)
        self._events.append((link, Error(why.code, why.text)))  # A traceback would keep us alive.

    # --- Dials -----------------------------------------------------------------------------------

    def dial(self, link: Link, now: float) -> None:
        dial = self._dials[link] = _Dial(now)
        if place := literal(link.node.address):
            dial.places = [place]
            return self._try_next(link, dial, now)
        try:
            self._lookups.begin(link.node.address)
        except Error as error:
            self._fail(link, error)

    def _advance_dials(self, now: float) -> None:
        for address, found in self._lookups.take():
            for link, dial in list(self._dials.items()):
                if dial.places is not None or link.node.address != address:
                    continue
                if isinstance(found, Error):
                    self._fail(link, found)
                else:
                    dial.places, dial.next_at = list(found), now
                    dial.deadline = now + _DIAL_TIMEOUT
        for link, dial in list(self._dials.items()):
            if now >= dial.deadline:
                whose = "from the name server" if dial.places is None else "to the dial"
                self._fail(link,
                           Error(Code.UNAVAILABLE, f"no answer {whose} within {_DIAL_TIMEOUT} s"))
            elif now >= dial.next_at:
                self._try_next(link, dial, now)

    def _try_next(self, link: Link, dial: _Dial, now: float) -> None:
        dial.next_at = dial.deadline
        while dial.places:
            try:
                dial.attempts.append(self._connect(link, dial.places.pop(0)))
            except OSError as error:
                dial.failure = _cause(error)
                continue
            if len(dial.attempts) > _MAX_ATTEMPTS:
                self._drop(dial.attempts.pop(0))
            if dial.places:
                dial.next_at = now + min(_HEAD_START,
                                         (dial.deadline - now) / (len(dial.places) + 1))
            return
        if not dial.attempts:
            self._fail(link, Error(Code.UNAVAILABLE, dial.failure))

    def _connect(self, link: Link, place: Place) -> socket.socket:
        attempt = socket.socket(place[0], socket.SOCK_STREAM)
        self._open.add(attempt)
        try:
            attempt.setblocking(False)
            code = attempt.connect_ex(place[1])
            if code not in (0, errno.EINPROGRESS, errno.EWOULDBLOCK):
                raise OSError(code, os.strerror(code))
            self._selector.register(attempt, selectors.EVENT_WRITE, link)
        except OSError:
            self._drop(attempt)
            raise
        return attempt

    def _on_connected(self, link: Link, attempt: socket.socket, now: float) -> None:
        dial = self._dials[link]
        dial.attempts.remove(attempt)
        try:
            code = attempt.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
            # A dial to a free port of this machine may get that very port, and reach itself.
            if code or attempt.getsockname() == attempt.getpeername():
                raise OSError(code, os.strerror(code or errno.ECONNREFUSED))
        except OSError as error:
            dial.failure = _cause(error)
            self._drop(attempt)
            return self._try_next(link, dial, now)
        self.hang_up(link)
        with contextlib.suppress(OSError):  # No option matters enough to give the link up.
            attempt.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            for name, value in _TCP_OPTIONS.items():
                if hasattr(socket, name):
                    attempt.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
        stream = Stream(self._tls, self._peer_name or link.node.address[0])
        self._connections[link] = attempt, stream
        self._flush(link)

    # --- Connections -----------------------------------------------------------------------------

    def send(self, link: Link, frame: bytes) -> None:
        if link not in self._connections:
            return
        try:
            self._connections[link][1].send(frame)
        except Error as error:
            return self._fail(link, error)
        self._flush(link)

    def _flush(self, link: Link) -> None:
        each, stream = self._connections[link]
        if stream.outgoing:
            try:
                del stream.outgoing[:each.send(stream.outgoing, _NO_SIGPIPE)]
            except BlockingIOError:
                pass
            except OSError:  # The next read finds the end, after the node's last words.
                stream.outgoing.clear()
        if len(stream.outgoing) > _MAX_QUEUED_BYTES:
            return self._fail(link, Error(Code.UNAVAILABLE, "the node reads no requests"))
        mask = selectors.EVENT_READ | (selectors.EVENT_WRITE if stream.outgoing else 0)
        if self._selector.get_key(each).events != mask:
            self._selector.modify(each, mask, link)

    def _read(self, link: Link) -> None:
        each, stream = self._connections[link]
        try:
            data = each.recv(1 << 16)
        except BlockingIOError:
            return
        except OSError as error:
            return self._fail(link, Error(Code.UNAVAILABLE, _cause(error)))
        if not data:
            return self._fail(link, Error(Code.UNAVAILABLE, "the connection has ended"))
        self._events.append((link, None))
        try:
            for frame in stream.receive(data):
                self._events.append((link, frame))
        except Error as error:
            self._flush(link)  # An alert of TLS tells the node why.
            return self._fail(link, error)
        if stream.outgoing:
            self._flush(link)


def _cause(error: OSError) -> str:
    return (error.strerror or str(error)).lower()
