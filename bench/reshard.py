#!/usr/bin/env python3
"""How long redis-cli takes to move slots under load, and how many requests fail meanwhile.

  bench/reshard.py --bin build/release/bin [--trials 7]

Three primaries have a replica each. The first gives 1,000 slots to the second. The slots are as
full as 200,000 keys of 100 bytes make them. A client writes and reads those keys all the time, and
gives a request up after five redirections. kvserver with its default, kvserver with
`safe-writes no` and redis-server take turns.
"""

import argparse
import itertools
import pathlib
import statistics
import sys
import tempfile
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "scripts"))

import kvtools  # noqa: E402

SLOTS, KEYS, VALUE, REDIRECTIONS = 1000, 200_000, "x" * 100, 5


class Client(threading.Thread):
    """Asks for keys of the slot that is moving, because only those can fail."""

    def __init__(self, port: int, keys: list[str]) -> None:
        super().__init__(daemon=True)
        self.source, self.keys = port, keys
        self.connections: dict[int, kvtools.Connection] = {}
        self.requests = 0
        self.failures: list[str] = []
        self.ending = threading.Event()

    def run(self) -> None:
        front = 0
        for number in itertools.count():
            if self.ending.wait(0.001):
                return
            key = self.keys[min(front, len(self.keys) - 1)]
            self.requests += 1
            try:
                front += 6 * self.request(("SET", key, VALUE) if number % 2 else ("GET", key))
            except (OSError, EOFError, kvtools.RespError) as error:
                self.failures.append(str(error))
                self.connections.clear()

    def request(self, words: tuple[str, ...]) -> bool:
        """Returns whether the slot has left its source."""
        port, asking, moved = self.source, False, False
        for _ in range(REDIRECTIONS + 1):
            if port not in self.connections:
                self.connections[port] = kvtools.Connection(port)
            try:
                if asking:
                    self.connections[port].call("ASKING")
                reply = self.connections[port].call(*words)
            except kvtools.RespError as error:
                code, *rest = str(error).split()
                if code not in ("ASK", "MOVED"):
                    raise
                port, asking = int(rest[1].rpartition(":")[2]), code == "ASK"
                moved = moved or not asking
                continue
            if reply is None:
                raise kvtools.RespError("a key is missing")
            return moved or asking
        raise kvtools.RespError("too many redirections")


def trial(program: str, options: tuple[str, ...], slot_of: dict[str, int]) -> tuple[float, Client]:
    with tempfile.TemporaryDirectory(prefix="reshard-") as directory:
        cluster = kvtools.Cluster(program, pathlib.Path(directory), 6, 5000, options)
        try:
            cluster.start()
            cluster.form(1)
            source, target = cluster.primaries()[:2]
            moving = set(sorted(source.myself().slots)[:SLOTS])
            keys = sorted((key for key in slot_of if slot_of[key] in moving),
                          key=slot_of.__getitem__)
            with source.connect(30) as connection:
                connection.pipeline([("SET", key, VALUE) for key in keys])
            ends = ("--cluster-from", source.myself().id, "--cluster-to", target.myself().id)
            client = Client(source.port, keys)
            client.start()
            began = time.monotonic()
            kvtools.redis_cli("--cluster", "reshard", f"{source.host}:{source.port}", *ends,
                              "--cluster-slots", str(SLOTS), "--cluster-yes", timeout=300)
            took = time.monotonic() - began
            client.ending.set()
            client.join()
            if target.call("DBSIZE") != len(keys):
                sys.exit(f"reshard: the target of {program} lacks some of {len(keys)} keys")
            return took, client
        finally:
            cluster.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--trials", type=int, default=7)
    arguments = parser.parse_args()
    kvserver = str((arguments.bin / "kvserver").resolve())
    programs: dict[str, tuple[str, tuple[str, ...]]] = {
        "default": (kvserver, ("--safe-writes", "auto")),
        "safe-writes no": (kvserver, ("--safe-writes", "no")),
        "Redis": ("redis-server", ())}
    slot_of = {key: kvtools.slot_of(key) for key in (f"k{number}" for number in range(KEYS))}
    trials: dict[str, list[tuple[float, Client]]] = {name: [] for name in programs}
    for _ in range(arguments.trials):
        for name, (program, options) in programs.items():
            trials[name].append(trial(program, options, slot_of))
    for name, results in trials.items():
        took = [seconds for seconds, _ in results]
        failures = [failure for _, client in results for failure in client.failures]
        print(f"{name:16} {statistics.median(took):.2f} s ({min(took):.2f} to {max(took):.2f}),",
              f"{len(failures)} of {sum(client.requests for _, client in results)} requests failed",
              *sorted(set(failures)))


if __name__ == "__main__":
    main()
