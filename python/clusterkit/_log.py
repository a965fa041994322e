"""Records for the logger "clusterkit".

A handler may be slow, may call the client, or may wait for a lock that the thread in a signal
handler holds. So handlers never run on a session's thread.
"""

import atexit
import logging
import threading
import time
from typing import Optional

_MAX_RECORDS = 1000  # That wait for the handlers. Further ones are counted.
_EXIT_PATIENCE = 1

_LOGGER = logging.getLogger("clusterkit")
_LOGGER.addHandler(logging.NullHandler())
_writers: set[threading.Thread] = set()
_exiting = False


class Log:
    """Belongs to one session's thread."""

    def __init__(self) -> None:
        self._records: list[tuple[int, str]] = []
        self._dropped = 0
        self._writer: Optional[threading.Thread] = None

    def add(self, level: int, text: str) -> None:
        if level < _LOGGER.getEffectiveLevel():  # Unlike isEnabledFor(), this takes no lock.
            return
        if len(self._records) < _MAX_RECORDS:
            self._records.append((level, text))
        else:
            self._dropped += 1

    def flush(self, last: bool = False) -> bool:
        """Returns whether records are left, because the handlers are busy with earlier ones."""
        if not self._records or _exiting:
            return False
        if self._writer in _writers and not last:
            return True
        if self._dropped:
            self._records.append((logging.WARNING, f"{self._dropped} records were dropped, "
                                                   "because the log's handlers are too slow"))
        self._writer = threading.Thread(target=_write, args=(self._records,), name="clusterkit-log",
                                        daemon=True)
        self._records, self._dropped = [], 0
        _writers.add(self._writer)
        try:
            self._writer.start()
        except RuntimeError:  # The process is short of threads.
            _writers.discard(self._writer)
        return False


def _write(records: list[tuple[int, str]]) -> None:
    try:
        for level, text in records:
            _LOGGER.log(level, "%s", text)
    finally:
        _writers.discard(threading.current_thread())


@atexit.register
def _finish() -> None:
    """The interpreter aborts if it freezes a thread that holds the lock of sys.stderr."""
    global _exiting
    _exiting = True
    deadline = time.monotonic() + _EXIT_PATIENCE
    for writer in list(_writers):
        if writer.is_alive():
            writer.join(max(deadline - time.monotonic(), 0))
