"""Clients of a clusterkit::Server, and the history of what they sent and heard."""

import itertools
import random
import socket
import subprocess
import threading
from typing import Callable, Dict, List, Sequence, Tuple

from programs import path_of

Address = Tuple[str, int]


class Client:
    """Says a line, gets a line. OSError: the connection is gone."""

    def __init__(self, port: int, patience: float = 10, host: str = "127.0.0.1") -> None:
        self.socket = socket.create_connection((host, port), timeout=patience)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.file = self.socket.makefile("r", newline="\n")

    def say(self, line: str) -> None:
        self.socket.sendall(line.encode() + b"\n")

    def hear(self) -> str:
        line = self.file.readline()
        if not line.endswith("\n"):
            raise ConnectionError("closed")
        return line.rstrip("\n")

    def ask(self, line: str) -> str:
        self.say(line)
        return self.hear()

    def close(self) -> None:
        self.file.close()
        self.socket.close()


class History:
    """Clients that read and write until the end of a `with` block."""

    def __init__(self, nodes: Sequence[Address], keys: Sequence[str], write: str) -> None:
        """`write`: a request, with places for {key} and for a {number} that is used only once."""
        self.nodes, self.keys, self.write = nodes, keys, write
        self._lines: List[str] = []  # For check_history. Threads may append to a list.
        self._numbers = itertools.count(1)
        self._ended = threading.Event()
        self._threads: List[threading.Thread] = []

    def __enter__(self) -> "History":
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        for thread in self._threads:
            thread.join()

    def add_client(self, prepare: Callable[[], None] = lambda: None) -> None:
        """`prepare` runs first, on the client's thread."""
        rng = random.Random(len(self._threads))
        self._threads.append(threading.Thread(target=self._work, args=(prepare, rng)))
        self._threads[-1].start()

    def answers(self) -> int:
        return sum(line.startswith("return") for line in self._lines)

    def check(self) -> None:
        """Raises AssertionError if no single machine could have given the answers."""
        checked = subprocess.run([path_of("check_history")], input="\n".join(self._lines),
                                 text=True, stdout=subprocess.PIPE, timeout=200)
        assert checked.returncode == 0, checked.stdout

    def _work(self, prepare: Callable[[], None], rng: random.Random) -> None:
        prepare()
        owners: Dict[str, Address] = {}
        clients: Dict[Address, Client] = {}
        while not self._ended.wait(0.002):
            key = rng.choice(self.keys)
            node = owners.setdefault(key, rng.choice(self.nodes))
            try:
                if node not in clients:
                    clients[node] = Client(node[1], 2, node[0])
                answer = self._ask(clients[node], key, writes=rng.random() < 0.5)
                if answer[0] == "MOVED":
                    owners[key] = (answer[1], int(answer[2]))
            except OSError:
                if node in clients:
                    clients.pop(node).close()
                del owners[key]
        for client in clients.values():
            client.close()

    def _ask(self, client: Client, key: str, writes: bool) -> List[str]:
        number = next(self._numbers)
        request = self.write.format(key=key, number=number) if writes else f"GET {key}"
        self._lines.append(f"call {number} {request}")
        answer = client.ask(request).split()
        if answer[0] in ("MOVED", "REFUSED"):
            self._lines.append(f"refuse {number}")
        elif answer[0] != "UNKNOWN":
            value = {"OK": number, "NONE": 0}.get(answer[0], answer[-1])
            self._lines.append(f"return {number} {value}")
        return answer
