"""A light load for the group and one for the service. Each checks what it was promised."""

import collections
import contextlib
import itertools
import os
import re
import socket
import ssl
import sys
import threading
import time

from kube import ROOT, STATE, get, now, pods, soon

sys.path.insert(0, str(ROOT / "python"))

import clusterkit  # noqa: E402

SLOTS = 16384


class Load:
    """Makes up to 20 requests a second within `with`, and prints one line at the end. Unless the
    step is a `disaster`, no request may fail."""

    def __init__(self, name, disaster=False):
        self.name, self.disaster = name, disaster
        self.done, self.errors, self.faults = 0, collections.Counter(), []
        self.pause, self.last, self.stop = 0, now(), threading.Event()

    def __enter__(self):
        self.threads = [threading.Thread(target=self.repeat, args=job, daemon=True)
                        for job in self.jobs()]
        for thread in self.threads:
            thread.start()
        soon(lambda: self.done >= 20, 60, 0.1)
        self.start, self.pause = now(), 0
        self.errors.clear()
        return self

    def repeat(self, job, pause):
        try:
            for number in itertools.count():
                job(number)
                if self.stop.wait(pause):
                    return
        except Exception as error:  # To be raised in the step's thread.
            self.faults.append(repr(error))

    def acknowledged(self):
        self.done, self.pause, self.last = self.done + 1, max(self.pause, now() - self.last), now()

    def __exit__(self, failure, *_):
        took, before = now() - self.start, self.done
        with contextlib.suppress(TimeoutError):
            soon(lambda: self.done >= before + 64, 45, 0.1)
        self.stop.set()
        for thread in self.threads:
            thread.join()
        if self.done < before + 64:
            self.faults.append("the requests have not resumed")
        found = "the step has failed" if failure else self.finish()
        print(f"{self.name}: {took:.1f} s, longest pause {self.pause:.2f} s, {self.done} answered, "
              f"failed {dict(self.errors)}, {found}, load average {os.getloadavg()[0]:.1f}")
        assert not self.faults, self.faults[:5]
        assert self.disaster or not self.errors


class RoomsLoad(Load):
    """Chats through the service `rooms`, and asks each pod how many slots it holds."""

    def jobs(self):
        self.host, self.said, self.seen = socket.gethostbyname("rooms"), {}, {}
        self.lost, self.unowned_at, self.lists_pods = 0, [], True
        return [(self.say, 0.05), (self.count_slots, 0.25)]

    def say(self, number):
        room, text = f"r{number % 64}", str(time.time_ns())
        try:
            with socket.create_connection((self.host, 80), timeout=1) as link:
                link.settimeout(20)
                link.sendall(f"SAY {room} {text}\n".encode())
                answer = link.makefile().readline()
        except OSError as error:
            answer = type(error).__name__
        if not answer.startswith("OK "):
            self.errors[answer.partition(":")[0] or "closed"] += 1
            return
        self.lost += self.said.get(room, text) not in answer
        self.said[room] = text
        self.acknowledged()

    def count_slots(self, number):
        if number % 4 == 0 and self.lists_pods:
            with contextlib.suppress(OSError):
                self.addresses = [pod["status"].get("podIP") for pod in pods("rooms", timeout=2)]
        # A pod that was deleted by force is asked for another 10 s.
        self.seen |= {host: now() for host in self.addresses if host}
        hosts = [host for host, at in self.seen.items() if now() - at < 10]

        def held(host):
            page = get(host, 7002, "/metrics", timeout=0.3)
            return int((re.findall(r"(?m)^clusterkit_group_slots_held (\d+)", page) or [0])[0])
        # What a pod holds in both rounds, it has held between them.
        first, second = list(map(held, hosts)), list(map(held, hosts))
        if sum(map(min, first, second)) > SLOTS:
            self.faults.append(f"slots have two owners: {dict(zip(hosts, second))}")
        if sum(map(max, first, second)) < SLOTS:
            self.unowned_at.append(now())

    def finish(self):
        if self.lost and not self.disaster:
            self.faults.append(f"{self.lost} rooms were lost")
        return f"{self.lost} rooms lost"


class StoreLoad(Load):
    """Writes new keys by one Python client, and reads them all at the end."""

    def jobs(self):
        self.client, self.keys = store_client(), []
        return [(self.write, 0.05)]

    def write(self, _):
        key = f"k{time.time_ns()}"
        try:
            assert self.client.write(key, f"SET {key} {key}") == b"OK"
        except clusterkit.Error as error:
            self.errors[type(error).__name__] += 1
            return
        self.keys.append(key)
        self.acknowledged()

    def finish(self):
        self.client.close()
        with (STATE / "acknowledged").open("a") as file:
            file.writelines(key + "\n" for key in self.keys)
        missing = missing_of(self.keys)
        self.faults += [f"{key} is lost" for key in missing]
        return f"{len(missing)} writes lost"


def store_client():
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname = False
    tls.load_verify_locations(STATE / "clients.pem")
    tls.load_cert_chain(STATE / "clients.pem")
    return clusterkit.Client(["store:7000"], tls=tls, connect_timeout=60)


def missing_of(keys):
    with store_client() as client:
        return [key for key in keys if client.read(key, key) != b"VALUE " + key.encode()]
