#!/usr/bin/env python3
"""Chat rooms live in the memory of their members, which are all replaced while people talk.

  scripts/demo_rooms.py build/release/bin/rooms [--members N] [--rollouts N]

Exit status 0 only if no request has failed, and no room has lost a word.
"""

import argparse
import collections
import pathlib
import socket
import sys
import threading
import time

import fleet
import kvtools

ROOMS, TALKERS = 300, 4
CHAT_ABOVE = 1000  # A member takes lines of text so far above its own port.


def ask(port: int, line: str) -> str:
    return fleet.ask(port + CHAT_ABOVE, line)


class Crowd:
    """Talkers who count aloud, each in its own rooms, at the members that a load balancer lists."""

    def __init__(self, ports: list[int]) -> None:
        self.listed = list(ports)
        self.said: collections.Counter[int] = collections.Counter()
        self.failures: list[str] = []
        self.longest = 0.0
        self.stopping = threading.Event()
        self.turns = [threading.Lock() for _ in range(TALKERS)]
        self.threads = [threading.Thread(target=self.talk, args=[number], daemon=True)
                        for number in range(TALKERS)]
        for thread in self.threads:
            thread.start()

    def talk(self, number: int) -> None:
        while not self.stopping.is_set():
            for room in range(number, ROOMS, TALKERS):
                with self.turns[number]:
                    self.say(room)
                time.sleep(0.001)

    def say(self, room: int) -> None:
        count, began, listed = self.said[room] + 1, time.monotonic(), self.listed
        answer = ask(listed[(room + count) % len(listed)], f"SAY room-{room} {count}")
        self.longest = max(self.longest, time.monotonic() - began)
        self.said[room] = count
        if not answer.endswith(f" {count - 1} | {count}" if count > 1 else "OK 1"):
            self.failures.append(f"room-{room} answers {answer[-200:]!r} to {count}")

    def unlist(self, port: int) -> None:
        self.listed = [other for other in self.listed if other != port]
        for turn in self.turns:
            with turn:
                pass  # The request that was open has ended.

    def stop(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()


def await_member(port: int) -> None:
    kvtools.wait_until(lambda: ask(port, "READ lobby").startswith("OK"), 60, f"{port} answers")


def show(members: fleet.Fleet, rollouts: int) -> bool:
    ports = members.ports
    print(f"\n{len(ports)} members keep {ROOMS} chat rooms in memory, and need no database.")
    members.start(*ports)
    for port in ports:
        await_member(port)
    crowd = Crowd(ports)
    time.sleep(1)
    for port in ports * rollouts:
        crowd.unlist(port)
        began = time.monotonic()
        members.running[port].terminate()
        members.running.pop(port).wait(60)
        print(f"SIGTERM to {port}, which hands its rooms over and ends after "
              f"{time.monotonic() - began:.2f} s. A new process takes its place.", flush=True)
        members.start(port)
        await_member(port)
        crowd.listed = [*crowd.listed, port]
        time.sleep(0.5)
    crowd.stop()
    print(f"{crowd.said.total()} requests, of which {len(crowd.failures)} have failed or found a "
          f"room without its last word. The longest took {crowd.longest * 1000:.0f} ms.")
    print("".join(f"  {failure}\n" for failure in crowd.failures[:5]), end="")
    return not crowd.failures


def with_chat_ports(count: int) -> list[int]:
    ports: list[int] = []
    while len(ports) < count:
        port, = kvtools.free_ports(1)
        with socket.socket() as probe:
            unused = probe.connect_ex((kvtools.HOST, port + CHAT_ABOVE)) != 0
        if unused and port + CHAT_ABOVE < 20000 and kvtools.claim_port(port + CHAT_ABOVE):
            ports.append(port)
    return sorted(ports)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=pathlib.Path)
    parser.add_argument("--members", type=int, choices=range(3, 17), default=3, metavar="3..16")
    parser.add_argument("--rollouts", type=int, default=1)
    arguments = parser.parse_args()
    with fleet.running(arguments.program, 0, zones=False) as members:
        members.ports = with_chat_ports(arguments.members)
        try:
            if show(members, arguments.rollouts):
                return 0
        except kvtools.Timeout as timeout:
            print(f"\nThe demo could not go on: {timeout}")
        print("The end of the logs:\n" + members.logs()[-4000:])
        return 1


if __name__ == "__main__":
    sys.exit(main())
