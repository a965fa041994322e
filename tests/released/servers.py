"""The examples as processes, and their clients, for the tests of stored data and of upgrades."""

import re
import socket
import subprocess
import sys
from pathlib import Path
from typing import Any, List, Optional, Sequence, Tuple

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts"))
import kvtools  # noqa: E402

PATIENCE = 90.0  # Seconds, for a loaded machine.
SLOTS = 16384


def value_at(server: kvtools.Server, key: bytes) -> List[Any]:
    """The type, the value with bytes as Latin-1, and the time of expiry in milliseconds or -1."""
    def texts(*command: Any) -> List[str]:
        return [word.decode("latin-1") for word in server.call(command[0], key, *command[1:])]

    kind = server.text("TYPE", key)
    value: Any = None
    if kind == "string":
        value = server.call("GET", key).decode("latin-1")
    elif kind == "list":
        value = texts("LRANGE", 0, -1)
    elif kind == "set":
        value = sorted(texts("SMEMBERS"))
    elif kind == "hash":
        words = texts("HGETALL")
        value = dict(zip(words[::2], words[1::2]))
    elif kind == "zset":
        words = texts("ZRANGE", 0, -1, "WITHSCORES")
        value = {member: repr(float(score)) for member, score in zip(words[::2], words[1::2])}
    return [kind, value, server.call("PEXPIRETIME", key)]


def owner_of(servers: Sequence[kvtools.Server], key: bytes) -> kvtools.Server:
    slot = kvtools.slot_of(key)
    return next(server for server in servers if server.running() and
                any(first <= slot <= last for first, last in server.myself().ranges))


class Store:
    """A process of sharded_rocksdb, or of another program that takes the flags of a Server."""

    def __init__(self, program: str, directory: Path, port: int, arguments: Sequence[Any]) -> None:
        self.program, self.directory, self.port = program, directory, port
        self.arguments = [str(word) for word in (port, "--directory=.", *arguments)]
        self.process: Optional["subprocess.Popen[bytes]"] = None
        directory.mkdir(parents=True, exist_ok=True)

    def start(self) -> None:
        with open(self.directory / "log", "ab") as log:
            with open(self.directory / "output", "wb") as output:
                self.process = kvtools.spawn(
                    [self.program, *self.arguments], cwd=self.directory, stdin=subprocess.PIPE,
                    stdout=output, stderr=log)

    def tell(self, line: str) -> None:
        self.process.stdin.write(line.encode() + b"\n")
        self.process.stdin.flush()

    def command(self, line: str) -> str:
        """Gives it a line, and returns the next line of its output."""
        before = len(self.output())
        self.tell(line)
        kvtools.wait_until(lambda: len(self.output()) > before, PATIENCE, f"an answer to {line}")
        return self.output()[before]

    def stop(self) -> None:
        if self.process is not None:
            self.process.terminate()
            self.process.wait(PATIENCE)
            self.kill()

    def kill(self) -> None:
        if self.process is not None:
            with self.process:  # Closes its input, and waits.
                self.process.kill()

    def output(self) -> List[str]:
        """The whole lines that its latest process has printed."""
        return (self.directory / "output").read_text(errors="replace").split("\n")[:-1]

    def log(self) -> List[str]:
        return (self.directory / "log").read_text(errors="replace").splitlines()

    def log_tail(self) -> str:
        return "\n".join(self.log()[-30:])


def grants_of(member: Store) -> List[Tuple[int, int]]:
    """What smallest_worker has printed: each change of its number of slots, with the token."""
    found = (re.fullmatch(r"(gained|lost) (\d+) slots, token (\d+)", line)
             for line in member.output())
    return [(int(one[2]) * (1 if one[1] == "gained" else -1), int(one[3])) for one in found if one]


def wait_for_shares(members: Sequence[Store]) -> List[int]:
    """Waits until these members share all slots evenly. Returns the tokens that they have had."""
    def even() -> bool:
        shares = [sum(change for change, _ in grants_of(member)) for member in members]
        return sum(shares) == SLOTS and max(shares) - min(shares) <= 1

    kvtools.wait_until(even, PATIENCE, "the members share the slots")
    return [token for member in members for _, token in grants_of(member)]


def ask_stores(stores: Sequence[Store], line: str) -> str:
    """The answer of the first node that serves the key. Asks again until there is one."""
    answers: List[str] = []

    def served() -> bool:
        for store in stores:
            try:
                with socket.create_connection((kvtools.HOST, store.port), 10) as link:
                    link.sendall(line.encode() + b"\n")
                    answers.append(link.makefile("rb").readline().decode().rstrip("\n"))
            except OSError:
                continue
            if answers[-1] and not answers[-1].startswith(("MOVED", "REFUSED", "UNKNOWN")):
                return True
        return False

    kvtools.wait_until(served, PATIENCE, f"an answer to {line[:40]}")
    return answers[-1]
