"""A network of its own for each server, so that a server can be cut off and joined again.

The servers are in network namespaces, on a bridge in one more namespace, the hub. Nothing outside
of these is touched. Needs root, and `ip` of iproute2.
"""

import ctypes
import itertools
import os
import shutil
import subprocess
from typing import Callable, List, Optional

_CLONE_NEWNET = 0x40000000
_libc = ctypes.CDLL(None, use_errno=True)
_numbers = itertools.count()


class Unavailable(Exception):
    """This machine or this user cannot have network namespaces."""


def enter(namespace: str) -> None:
    """The calling thread, and what it starts, is in this namespace from now on."""
    with open(f"/run/netns/{namespace}", "rb") as handle:
        if _libc.setns(handle.fileno(), _CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), f"cannot enter {namespace}")


def way_back() -> Callable[[], None]:
    """A function that brings the calling thread back to its present namespace, once."""
    handle = open("/proc/thread-self/ns/net", "rb")

    def go_back() -> None:
        with handle:
            _libc.setns(handle.fileno(), _CLONE_NEWNET)
    return go_back


class Network:
    """`hub` reaches all servers that are not cut off. A context manager."""

    def __init__(self, size: int) -> None:
        prefix = f"clusterkit-{os.getpid()}-{next(_numbers)}"
        self.hub = f"{prefix}-hub"
        self.places = [f"{prefix}-{n}" for n in range(size)]
        self.hosts = [f"10.99.0.{n + 1}" for n in range(size)]
        self._made: List[str] = []
        self._rejected: set[int] = set()
        if os.geteuid() != 0 or shutil.which("ip") is None:
            raise Unavailable("network namespaces need root, and `ip` of the package iproute2")
        try:
            self._make()
        except subprocess.CalledProcessError as error:
            self.close()
            raise Unavailable(f"{' '.join(error.cmd)}: {error.stderr.strip()}") from error

    def __enter__(self) -> "Network":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        for namespace in self._made:
            subprocess.run(["ip", "netns", "delete", namespace], check=False)
        self._made.clear()

    def cut(self, number: int) -> None:
        """What this server sends, and what is sent to it, vanishes."""
        self._ip("link", "set", f"server{number}", "nomaster")

    def reject(self, number: int) -> None:
        """A firewall resets this server's connections, old and new. Needs nftables."""
        chains = "".join(f"chain {hook} {{ type filter hook {hook} priority 0; tcp flags & rst == 0"
                         " reject with tcp reset; }; " for hook in ("input", "output"))
        self._nft(number, f"table ip firewall {{ {chains}}}")
        self._rejected.add(number)

    def join(self, number: int) -> None:
        if number in self._rejected:
            self._nft(number, "delete table ip firewall")
            self._rejected.remove(number)
        self._ip("link", "set", f"server{number}", "master", "bridge")

    def _make(self) -> None:
        self._add(self.hub)
        self._ip("link", "add", "bridge", "type", "bridge")
        self._ip("address", "add", "10.99.0.254/24", "dev", "bridge")
        self._ip("link", "set", "bridge", "up")
        for number, (place, host) in enumerate(zip(self.places, self.hosts)):
            self._add(place)
            self._ip("link", "add", f"server{number}", "type", "veth", "peer", "name", "eth0",
                     "netns", place)
            self._ip("address", "add", f"{host}/24", "dev", "eth0", inside=place)
            self._ip("link", "set", "eth0", "up", inside=place)
            self._ip("link", "set", f"server{number}", "up")
            self.join(number)

    def _add(self, namespace: str) -> None:
        subprocess.run(["ip", "netns", "add", namespace], check=True, capture_output=True,
                       text=True)
        self._made.append(namespace)
        self._ip("link", "set", "lo", "up", inside=namespace)

    def _nft(self, number: int, rules: str) -> None:
        subprocess.run(["ip", "netns", "exec", self.places[number], "nft", rules], check=True)

    def _ip(self, *words: str, inside: Optional[str] = None) -> None:
        subprocess.run(["ip", "-netns", inside or self.hub, *words], check=True,
                       capture_output=True, text=True)
