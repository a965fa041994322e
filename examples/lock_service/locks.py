#!/usr/bin/env python3
"""Calls lock_service. Needs the client: pip install ./python

  locks.py SEED,... NAME SECONDS [LEASE]   waits for the lock, prints its token, holds it so long
  locks.py SEED,...                        lists the locks that are held

CLIENT_PEM names the file for TLS, if the service has one. A program imports `lock` from this file.
"""

import contextlib
import math
import os
import signal
import ssl
import sys
import threading
import time
import uuid
from typing import Iterator

import clusterkit

# Parts of a lease. The holder renews when the first is left, and gives up when the second is left.
RENEW_AT, GIVE_UP_AT = 2 / 3, 1 / 6
# Seconds. A holder that dies keeps the others waiting for so long, and for 2 s more.
LEASE = 13
# Seconds that a caller in a hurry still gives the service: to take a free lock, or to leave.
GRACE = 1


class Lost(Exception):
    """This process may no longer use the lock, because another caller may get it."""


class Held:
    """A lock that this process has got. Any thread may use it.

    `token` is greater than that of each earlier holder. `lost` is set before another caller can get
    the lock: when the lease is about to end, and at the end of the block.
    """

    def __init__(self, name: str, token: int, lease: int, end: float) -> None:
        self.name, self.token, self.lost = name, token, threading.Event()
        self._lease, self._end = lease, end
        self._pid, self._freed, self._trouble = os.getpid(), False, ""

    def check(self) -> None:
        """Raises Lost. It reads the clock, so it is right also just after a freeze."""
        if os.getpid() != self._pid:  # A child would hear of neither renewals nor the release.
            raise Lost(f"{self.name}: the lock belongs to the parent process")
        if self._left() <= 0:
            why = "its block has ended" if self._freed else f"the lease has run out{self._trouble}"
            raise Lost(f"{self.name}: {why}")

    def sleep(self, seconds: float) -> None:
        """Raises Lost as soon as the lock is lost."""
        until = _now() + seconds
        self.check()
        while (rest := until - _now()) > 0:
            self.lost.wait(min(rest, self._left()))
            self.check()

    def _left(self) -> float:
        """For how long the lock is safe to use. A lock that was lost stays lost."""
        left = self._end - self._lease * GIVE_UP_AT - _now()
        if left <= 0:
            self.lost.set()
        return 0 if self.lost.is_set() else left

    def _renew(self, client: clusterkit.Client, holder: str, stop: clusterkit.Stop) -> None:
        # The least pause keeps a call that fails at once from spinning.
        while not self.lost.wait(max(self._end - self._lease * RENEW_AT - _now(), 0.02)):
            asked, left = _now(), self._left()
            if left <= 0:
                return
            try:
                state = client.write(self.name, f"{self.name} {holder} {self._lease}", timeout=left,
                                     stop=stop)
            except clusterkit.Error as error:
                self._trouble = f" ({error})"
                continue
            if state != f"{self.token} {holder}".encode():
                self.lost.set()
                # That record has taken the lock anew, or a place in its queue.
                return _leave(client, self.name, holder, GRACE)
            self._end, self._trouble = asked + self._lease, ""


@contextlib.contextmanager
def lock(client: clusterkit.Client, name: str, *, lease: int = LEASE,
         timeout: float = math.inf) -> Iterator[Held]:
    """Waits for its turn, renews the lease on a thread while the block runs, and frees the lock.

    `lease` is in whole seconds, from 1 to the service's MAX_LEASE, which is 30 by default. A caller
    that has waited for `timeout` seconds leaves the queue, and gets DeadlineExceeded; an outage
    delays that by two seconds at most. A full queue raises RESOURCE_EXHAUSTED. The end of the block
    raises Lost if the lock was lost meanwhile.
    """
    holder, stop = uuid.uuid4().hex, clusterkit.Stop()
    held = _acquire(client, name, holder, lease, timeout)
    renewer = threading.Thread(target=held._renew, args=(client, holder, stop), daemon=True)
    renewer.start()
    patience = math.inf
    try:
        yield held
        if os.getpid() == held._pid:
            held.check()
    except (KeyboardInterrupt, SystemExit):
        patience = GRACE
        raise
    finally:
        if os.getpid() == held._pid:
            left = held._left()
            held._freed = left > 0
            held.lost.set()
            stop.request()
            renewer.join()  # A renewal that began after the release would take the lock again.
            if held._freed:
                _leave(client, name, holder, min(left, patience))


def acquire(client: clusterkit.Client, name: str, holder: str) -> int:
    """Returns the fencing token. The caller renews and frees the lock by its own records."""
    return _acquire(client, name, holder, LEASE, math.inf).token


def hold(client: clusterkit.Client, name: str, seconds: float, lease: int | None = None) -> None:
    lease = LEASE if lease is None else lease
    try:
        with lock(client, name, lease=lease) as held:
            print(f"{name}: token {held.token}", flush=True)
            held.sleep(seconds)
    except Lost as error:
        sys.exit(str(error))


def _now() -> float:
    """Unlike time.monotonic(), Linux's CLOCK_BOOTTIME goes on while the machine sleeps."""
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))


def _acquire(client: clusterkit.Client, name: str, holder: str, lease: int, timeout: float) -> Held:
    for word in name, holder:
        if word.split() != [word] or word.encode(errors="replace").decode() != word:
            raise clusterkit.Error(clusterkit.Code.INVALID_ARGUMENT,
                                   f"{word!r} is not one word of UTF-8 without white space")
    if type(lease) is not int or not 1 <= lease <= 3600 or not timeout >= 0:
        raise clusterkit.Error(clusterkit.Code.INVALID_ARGUMENT, "a lease is from 1 to 3600 whole "
                               "seconds, and a timeout is not below zero")
    with contextlib.ExitStack() as on_failure:
        held = _wait_for_turn(client, name, holder, lease, timeout, on_failure)
        on_failure.pop_all()
    return held


def _wait_for_turn(client: clusterkit.Client, name: str, holder: str, lease: int, timeout: float,
                   on_failure: contextlib.ExitStack) -> Held:
    """Each round sends the record that the last answer has called for, or asks for the place."""
    deadline, calls_end = _now() + timeout, _now() + max(timeout, GRACE)
    too_late = clusterkit.DeadlineExceeded(clusterkit.Code.DEADLINE_EXCEEDED,
                                           f"{name}: the turn has not come in time")
    query, record, joined = f"{name} {holder} place", "", False
    while True:
        if record and not joined:
            on_failure.callback(_leave, client, name, holder, GRACE)
            joined = True
        # The service counts the lease from some moment after this one, so it ends later there.
        asked = _now()
        try:
            answer = (client.write(name, record, timeout=calls_end - asked) if record else
                      client.read(name, query, timeout=calls_end - asked))
        except clusterkit.Unknown as error:
            if _now() >= deadline:
                raise too_late from error
            record = ""  # The place tells what has become of the write.
            continue
        record, watched, held = "", "", None
        match answer.decode(errors="replace").split():
            case ["ERROR", *words]:
                code = (clusterkit.Code.RESOURCE_EXHAUSTED if "full:" in words else
                        clusterkit.Code.INVALID_ARGUMENT)
                raise clusterkit.Error(code, f"{name}: {' '.join(words)}")
            case ["none"] | ["called"]:
                record = f"{name} {holder} wait {lease}"
            case ["waits"]:
                watched = query
            case ["holds", token, milliseconds]:
                held = Held(name, int(token), lease, asked + int(milliseconds) / 1000)
                record = f"{name} {holder} wait {lease}"
            case _:
                raise clusterkit.Error(clusterkit.Code.FAILED_PRECONDITION,
                                       f"{name}: the service has no queues yet: try again")
        # With less of its lease left, a caller first renews it.
        if held and held._left() > lease / 3:
            return held
        left = deadline - _now()
        if left <= 0 and (watched or held):
            raise too_late
        if watched:
            client.read(name, watched, until_not=answer, timeout=left)


def _leave(client: clusterkit.Client, name: str, holder: str, timeout: float) -> None:
    """Frees the lock, or the place in its queue. If this fails, the lease does the same."""
    with contextlib.suppress(clusterkit.Error):
        client.write(name, f"{name} {holder} 0", timeout=timeout)


def security() -> ssl.SSLContext | None:
    pem = os.environ.get("CLIENT_PEM")
    if pem is None:
        return None
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False  # All nodes show this one certificate, and no other is trusted.
    try:
        context.load_verify_locations(pem)
        context.load_cert_chain(pem)
    except OSError as error:
        sys.exit(f"CLIENT_PEM: {pem!r} is no PEM file with a certificate and its key: {error}")
    return context


def main(arguments: list[str]) -> None:
    holds = (len(arguments) in (3, 4) and arguments[1].split() == [arguments[1]]
             and arguments[2].replace(".", "", 1).isdecimal()
             and all(lease.isdecimal() for lease in arguments[3:]))
    if not holds and (len(arguments) != 1 or arguments[0].startswith("-")):
        sys.exit(__doc__)
    with clusterkit.Client(arguments[0].split(","), tls=security()) as client:
        if holds:
            return hold(client, arguments[1], float(arguments[2]), *map(int, arguments[3:]))
        for _, lines in client.read_all(""):
            sys.stdout.buffer.write(lines)


if __name__ == "__main__":
    # An exit by an exception frees the lock at once, and not only at the end of its lease.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    try:
        main(sys.argv[1:])
    except clusterkit.Error as error:
        sys.exit(str(error))
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
