#!/usr/bin/env python3
"""How long three nodes of sharded_rocksdb take to recover, by the size of their data.

  bench/recovery.py --bin build/release/bin [--bin OTHER] [--keys 100000 1000000] [--limit 60]

Values have 100 bytes, and the node timeout is 2 s. For each program and size it measures:

  restart   All nodes are killed under load and started again: the time until a safe write succeeds.
  empty     A replica starts without its data: the time until it is an in-sync replica again.
  old       The same for a replica that was away while every key changed.

The last two also tell the replica's peak resident memory, and the slowest write of a client
meanwhile. A recovery that takes longer than --limit seconds ends the measurements of that size.
"""

import argparse
import contextlib
import re
import shutil
import socket
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "scripts"))

import kvtools  # noqa: E402
from launcher import Launcher  # noqa: E402

THREE_IN_SYNC = re.compile(r"safe writes are on \w+ \w+ \w+ .*caught up")


def write(port: int, lines: Iterable[str], window: int, patience: float = 30) -> None:
    """Sends so many lines at a time. Raises OSError unless all of them are acknowledged."""
    with socket.create_connection(("127.0.0.1", port), patience) as link:
        answers, rest = link.makefile("rb"), iter(lines)
        while batch := [line for _, line in zip(range(window), rest)]:
            link.sendall("".join(batch).encode())
            for _ in batch:
                if (answer := answers.readline()) != b"OK\n":
                    raise OSError(f"a write was answered with {answer!r}")


def sets(keys: int, letter: str) -> Iterator[str]:
    return (f"SET key{n} {letter * 100}\n" for n in range(keys))


class Shard(Launcher[int]):
    def __init__(self, program: Path, folder: Path, limit: float) -> None:
        super().__init__(folder)
        self.program, self.limit = program, limit
        self.ports = kvtools.free_ports(3)

    def start(self, *ports: int) -> None:
        for port in ports:
            self.launch(port, [self.program, port, *self.ports, "--node-timeout=2s"])

    def until(self, done: Callable[[], object]) -> None:
        end = time.monotonic() + self.limit
        while not done():
            if time.monotonic() > end:
                raise TimeoutError
            time.sleep(0.01)

    def takes_writes(self, port: int, patience: float = 0.2) -> bool:
        with contextlib.suppress(OSError):
            write(port, ["SET probe 1\n"], 1, patience)
            return True
        return False

    def leader(self) -> int:
        found: list[int] = []

        def look() -> bool:
            found.extend(filter(self.takes_writes, self.running))
            return bool(found)
        self.until(look)
        return found[0]


def restart_all(shard: Shard, keys: int) -> str:
    def load(port: int) -> None:
        with contextlib.suppress(OSError):
            while True:
                write(port, sets(keys, "b"), 200)
    writer = threading.Thread(target=load, args=(shard.leader(),))
    writer.start()
    time.sleep(1)
    shard.kill(*shard.ports)
    writer.join()
    began = time.monotonic()
    shard.start(*shard.ports)
    shard.leader()
    return f"{time.monotonic() - began:.1f} s"


def rebuild(shard: Shard, keys: int, empty: bool) -> str:
    time.sleep(2)  # Until all three are in sync.
    leader = shard.leader()
    replica = next(port for port in shard.ports if port != leader)
    shard.kill(replica)
    if empty:
        shutil.rmtree(shard.directory / f"store-{replica}")
    else:
        write(leader, sets(keys, "c"), 1000)
    # More than the log holds, so that the replica needs a snapshot at each size.
    write(leader, [f"SET filler {'f' * 400000}\n"] * 180 + ["DEL filler\n"], 10)
    seen, began, slowest = len(shard.log(leader).read_text()), time.monotonic(), 0.0
    shard.start(replica)

    def in_sync() -> bool:
        nonlocal slowest
        asked = time.monotonic()
        shard.takes_writes(leader, shard.limit)
        slowest = max(slowest, time.monotonic() - asked)
        return THREE_IN_SYNC.search(shard.log(leader).read_text(), seen) is not None
    shard.until(in_sync)
    return (f"{time.monotonic() - began:.1f} s, {shard.peak_mebibytes(replica)} MiB, "
            f"slowest write {slowest * 1000:.0f} ms")


def measure(program: Path, keys: int, limit: float) -> None:
    with tempfile.TemporaryDirectory(prefix="recovery-") as folder, \
            Shard(program, Path(folder), limit) as shard:
        steps: dict[str, Callable[[], str]] = {
            "empty": lambda: rebuild(shard, keys, empty=True),
            "restart": lambda: restart_all(shard, keys),
            "old": lambda: rebuild(shard, keys, empty=False),
        }
        name = "founding"
        try:
            shard.start(*shard.ports)
            write(shard.leader(), sets(keys, "a"), 1000)
            for name, step in steps.items():
                print(f"{program}, {keys} keys, {name}: {step()}", flush=True)
        except OSError as error:
            why = str(error) or f"not within {limit:.0f} s"
            print(f"{program}, {keys} keys, {name}: {why}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=Path, action="append", required=True)
    parser.add_argument("--keys", type=int, nargs="+", default=[100000, 1000000])
    parser.add_argument("--limit", type=float, default=60)
    arguments = parser.parse_args()
    for keys in arguments.keys:
        for folder in arguments.bin:
            measure((folder / "sharded_rocksdb").resolve(), keys, arguments.limit)


if __name__ == "__main__":
    main()
