"""Host names, resolved on threads of their own, because a name server may take long."""

import _thread
import collections
import encodings.idna  # noqa: F401  # A lookup would import it, which fails late in an exit.
import ipaddress
import socket
from typing import Any, Callable, Iterator, Optional

from ._errors import Code, Error
from ._wire import Address, printable

Place = tuple[int, Any]  # A family, and an address for connect().
_MAX_LOOKUPS = 64


def literal(address: Address) -> Optional[Place]:
    try:
        version = ipaddress.ip_address(address[0]).version
    except ValueError:
        return None
    if "%" in address[0]:  # Only getaddrinfo() knows the numbers of interfaces.
        return None
    return socket.AF_INET if version == 4 else socket.AF_INET6, address


class Lookups:
    """Dials of one address share a lookup, so a later dial gets what an earlier one gave up on."""

    def __init__(self, wake: Callable[[], None]) -> None:
        self._wake = wake
        self._running: set[Address] = set()
        self.ended: collections.deque[tuple[Address, list[Place] | Error]] = collections.deque()

    def begin(self, address: Address) -> None:
        if address in self._running:
            return
        if len(self._running) >= _MAX_LOOKUPS:
            raise Error(Code.UNAVAILABLE, f"{_MAX_LOOKUPS} other names wait for the name server")
        self._running.add(address)
        try:
            _thread.start_new_thread(self._look_up, (address,))
        except RuntimeError:  # The process is short of threads, or it exits.
            self._look_up(address)

    def take(self) -> Iterator[tuple[Address, list[Place] | Error]]:
        while self.ended:
            address, found = self.ended.popleft()
            self._running.remove(address)
            yield address, found

    def _look_up(self, address: Address) -> None:
        found: list[Place] | Error
        try:
            found = [(family, place) for family, _, _, _, place
                     in socket.getaddrinfo(*address, type=socket.SOCK_STREAM)]
        except Exception as error:  # A resolver that the program has put in may raise anything.
            found = Error(Code.UNAVAILABLE, "the name is not resolved: "
                          + printable(str(error).encode(errors="replace")))
        self.ended.append((address, found))
        self._wake()
