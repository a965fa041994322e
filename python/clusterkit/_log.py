"""Records for the logger "clusterkit".

A handler may be slow, may call the client, or may wait for a lock that the thread in a signal
handler holds. So handlers never run on a session's thread.
"""

import _thread
import atexit
import logging
import os
import threading
import time
from typing import Callable, Optional

_MAX_RECORDS = 1000  # That wait for the handlers. Further ones are counted.
_PATIENCE = 1  # Of a fork or an exit with the handlers.
_PAUSE = 0.002

_LOGGER = logging.getLogger("clusterkit")
_LOGGER.addHandler(logging.NullHandler())


class Log:
    """Belongs to one session's thread."""

    def __init__(self) -> None:
        self._records: list[tuple[int, str]] = []
        self._dropped = 0
        self._writer: Optional[_Writer] = None

    def add(self, level: int, text: str) -> None:
        if level < _LOGGER.getEffectiveLevel():  # Unlike isEnabledFor(), this takes no lock.
            return
        if len(self._records) < _MAX_RECORDS:
            self._records.append((level, text))
        else:
            self._dropped += 1

    def flush(self, last: bool = False) -> bool:
        """Returns whether records are left, because the handlers are busy with earlier ones."""
        if not self._records:
            return False
        if self._writer in _writers and not last:
            return True
        if self._dropped:
            self._records.append((logging.WARNING, f"{self._dropped} records were dropped, "
                                                   "because the log's handlers are too slow"))
        self._writer, self._records, self._dropped = _Writer(self._records), [], 0
        _writers.add(self._writer)
        try:
            _thread.start_new_thread(self._writer.start, ())
        except RuntimeError:  # The process is short of threads.
            _writers.discard(self._writer)
        return False


class _Writer:
    def __init__(self, records: list[tuple[int, str]]) -> None:
        self._records = records

    def start(self) -> None:
        """`logging` needs a threading.Thread, whose start takes a lock that a session must not."""
        try:
            threading.Thread(target=self._run, name="clusterkit-log", daemon=True).start()
        except RuntimeError:
            self._run()

    def _run(self) -> None:
        thread = _thread.get_ident()
        try:
            for level, text in self._records:
                _in_handlers.add(thread)
                while _holds:
                    _in_handlers.discard(thread)
                    time.sleep(_PAUSE)
                    _in_handlers.add(thread)
                if self not in _writers:  # This is a greenlet of the parent process.
                    return
                _LOGGER.log(level, "%s", text)
        finally:
            _in_handlers.discard(thread)
            _writers.discard(self)


# A thread that a fork or the exit stops in a handler never releases the lock of sys.stderr. A child
# would hang at its first output, and an exit would abort. So both hold the writers between records.
_writers: set[_Writer] = set()
_in_handlers: set[int] = set()
_holds: list[None] = []


def _wait_while(busy: Callable[[], object]) -> None:
    deadline = time.monotonic() + _PATIENCE
    while busy() and time.monotonic() < deadline:
        time.sleep(_PAUSE)


def _hold_writers() -> None:
    _holds.append(None)
    _wait_while(lambda: _in_handlers - {_thread.get_ident()})


def _forget_writers() -> None:
    _writers.clear()
    _in_handlers.clear()
    _holds.clear()


@atexit.register
def _finish() -> None:
    _wait_while(lambda: _writers)
    _hold_writers()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_hold_writers, after_in_parent=_holds.pop,
                        after_in_child=_forget_writers)
