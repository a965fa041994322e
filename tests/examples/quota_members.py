"""Members of the quota service on this machine, and callers behind a load balancer."""

import collections
import http.client
import os
import pathlib
import random
import sys
import threading
import time
import urllib.parse
from typing import Optional

from programs import kvtools


def call(port: int, path: str, body: Optional[str] = None, **headers: str) -> tuple[int, str]:
    """The status and the text of the answer. The status is 0 if there was none."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    try:
        connection.request("GET" if body is None else "POST", path, body,
                           {"Content-Type": "application/x-www-form-urlencoded", **headers})
        answer = connection.getresponse()
        return answer.status, answer.read().decode(errors="replace").strip()
    except (OSError, http.client.HTTPException) as error:
        return 0, repr(error)
    finally:
        connection.close()


class Member:
    def __init__(self, command: list[str], ports: list[int], folder: pathlib.Path,
                 database: str) -> None:
        self.port, self.api, self.http = ports
        self.log = folder / f"{self.port}.log"
        with self.log.open("ab") as log:
            self.process = kvtools.spawn(
                [command[0], str(self.port), f"--api-port={self.api}", f"--http-port={self.http}",
                 *command[1:]], cwd=folder, stderr=log, env=dict(os.environ, DATABASE_URL=database))

    def describe(self) -> str:
        return (f"the member at {self.port} has the exit status {self.process.poll()}:\n"
                + self.log.read_text(errors="replace")[-4000:])

    def is_ready(self) -> bool:
        return call(self.http, "/readyz")[0] == 200

    def take(self, tenant: object, amount: object = 1) -> tuple[int, str]:
        fields = {"tenant": tenant, "amount": amount}
        return call(self.api, "/take", urllib.parse.urlencode(fields))


class Members:
    """A context manager. Each member has new ports, and all ports are seeds."""

    def __init__(self, command: list[str], folder: pathlib.Path, database: str, most: int) -> None:
        self._ports = kvtools.free_ports(3 * most)
        self._command = [*command, "--seeds=" + ",".join(map(str, self._ports[::3]))]
        self._folder, self._database = folder, database
        self.all: list[Member] = []

    def __enter__(self) -> "Members":
        return self

    def __exit__(self, *_: object) -> None:
        for member in self.all:
            if member.process.poll():
                print(member.describe(), file=sys.stderr)
            member.process.kill()
            member.process.wait()

    def add(self, count: int = 1) -> list[Member]:
        """Returns when the new members are ready."""
        for _ in range(count):
            ports, self._ports = self._ports[:3], self._ports[3:]
            self.all.append(Member(self._command, ports, self._folder, self._database))
        new = self.all[-count:]
        kvtools.wait_until(lambda: all(map(Member.is_ready, new)), 90, "the members are ready")
        return new


class Callers:
    """A context manager. Each caller asks a random target in turn, and never repeats a request."""

    def __init__(self, targets: list[Member], count: int, pause: float = 0) -> None:
        self.targets = list(targets)
        self.counted: collections.Counter[str] = collections.Counter()  # By tenant.
        self.failures: list[tuple[int, str]] = []
        self.seconds: list[float] = []
        self._pause, self._running = pause, True
        self._lock = threading.Lock()
        self._threads = [threading.Thread(target=self._call) for _ in range(count)]

    def __enter__(self) -> "Callers":
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._running = False
        for thread in self._threads:
            thread.join()

    def _call(self) -> None:
        while self._running:
            tenant, began = f"tenant-{random.randrange(500)}", time.monotonic()
            answer = random.choice(self.targets).take(tenant)
            with self._lock:
                self.seconds.append(time.monotonic() - began)
                if answer[0] == 200:
                    self.counted[tenant] += 1
                else:
                    self.failures.append(answer)
            time.sleep(self._pause)

    def roll_out(self, members: Members, settle: float = 1) -> None:
        """Replaces each target: a new member becomes ready, and then an old one gets SIGTERM. The
        load balancer has dropped the old one `settle` seconds before, as a preStop hook ensures."""
        for old in list(self.targets):
            self.targets = [one for one in self.targets if one is not old] + members.add()
            time.sleep(settle)
            old.process.terminate()
            old.process.wait(60)
