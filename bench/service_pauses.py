#!/usr/bin/env python3
"""How long no safe write succeeds when the leader of a shard dies, or hangs.

  bench/service_pauses.py --bin build/release/bin [--trials 5]

Three nodes of examples/sharded_counter, whose node_timeout is 1 s, and one client that goes on.
"""

import argparse
import pathlib
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Dict, List, Optional

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "scripts"))

import kvtools  # noqa: E402


class Client:
    """Counts, at whatever node does it."""

    def __init__(self, ports: List[int]) -> None:
        self.ports, self.turn = ports, 0
        self.open: Dict[int, socket.socket] = {}

    def count(self, patience: float) -> Optional[int]:
        """The port that counted; nothing if this one did not."""
        port = self.ports[self.turn]
        try:
            if port not in self.open:
                self.open[port] = socket.create_connection(("127.0.0.1", port), timeout=patience)
            self.open[port].sendall(b"INCR key\n")
            answer = self.open[port].recv(100).decode().split()
            if answer and answer[0].isdigit():
                return port
            if answer and answer[0] == "MOVED":
                self.turn = self.ports.index(int(answer[2]))
                return None
        except OSError:
            self.open.pop(port, None)
        self.turn = (self.turn + 1) % len(self.ports)
        return None

    def wait(self, seconds: float) -> int:
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            if port := self.count(patience=0.2):
                return port
            time.sleep(0.001)
        raise SystemExit("nobody counts")


def trial(program: str, strike: signal.Signals) -> float:
    ports = kvtools.free_ports(3)
    with tempfile.TemporaryDirectory(prefix="service-pauses-") as directory:
        running = {port: subprocess.Popen([program, str(port), *map(str, ports)], cwd=directory,
                                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                   for port in ports}
        try:
            client = Client(ports)
            client.wait(30)
            until = time.monotonic() + 3  # New voters wait a moment, too.
            while time.monotonic() < until:
                leader = client.wait(5)
            struck = time.monotonic()
            running[leader].send_signal(strike)
            client.wait(30)
            return time.monotonic() - struck
        finally:
            for process in running.values():
                process.kill()
                process.wait()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--trials", type=int, default=5)
    arguments = parser.parse_args()
    program = str((arguments.bin / "sharded_counter").resolve())
    for strike in (signal.SIGKILL, signal.SIGSTOP):
        took = sorted(trial(program, strike) for _ in range(arguments.trials))
        print(f"{strike.name}: no safe write for {statistics.median(took):.3f} s "
              f"({took[0]:.3f} to {took[-1]:.3f})", flush=True)


if __name__ == "__main__":
    main()
