"""Nodes of sharded_rocksdb, each with a directory of its own."""

import contextlib
import json
import os
import signal
import socket
import subprocess
import time

from launcher import Launcher

PROGRAMS = ("sharded_rocksdb", "clusterkit-ctl")
PATIENCE = 120  # Seconds.


class Broken(Exception):
    """The cluster does not do what it should."""


class Cluster(Launcher):
    """Nodes are numbered from 0."""

    def __init__(self, programs, logs, directories, ports, arguments=(), sync=True):
        super().__init__(logs)
        self.programs, self.logs = programs, logs
        self.directories, self.ports = directories, ports
        self.arguments = ["--seeds=" + ",".join(map(str, ports)), *arguments]
        self.nodes = range(len(ports))
        self._environment = {} if sync else {"NO_SYNC": "1"}

    def __enter__(self):
        self.start(*self.nodes, flags=["--bootstrap=automatic"])
        return self

    def log(self, node):
        return self.logs / f"node{node}.log"

    def note(self, text):
        for node in self.nodes:
            with open(self.log(node), "a") as log:
                print(f"=== {text}", file=log)

    def start(self, *nodes, flags=()):
        for node in nodes:
            self.launch(node, [self.programs / "sharded_rocksdb", self.ports[node],
                               f"--directory={self.directories[node]}", *self.arguments, *flags],
                        cwd=None, env=self._environment)

    def send(self, number, *nodes):
        for node in nodes:
            self.running[node].send_signal(number)

    def cut_power(self, disks, *nodes):
        """The nodes stay down. They are stopped first, so that none acts on a disk error."""
        self.check_processes()
        self.send(signal.SIGSTOP, *nodes)
        for node in nodes:
            disks[node].cut()
        self.kill(*nodes)

    def check_processes(self):
        for node, process in self.running.items():
            if process.poll() is not None:
                raise Broken(f"node {node} has ended with status {process.returncode}")

    def listens(self, *nodes):
        for node in nodes:
            with socket.socket() as probe:
                if probe.connect_ex(("127.0.0.1", self.ports[node])) != 0:
                    return False
        return True

    def ctl(self, *words, node=0):
        return subprocess.run(
            [self.programs / "clusterkit-ctl", str(self.ports[node]), *map(str, words)], text=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            timeout=2 * PATIENCE)

    def status(self):
        return json.JSONDecoder().raw_decode(self.ctl("status", "--json").stdout)[0]

    def wait_until(self, done, what, pause=0.25):
        deadline = time.monotonic() + PATIENCE
        while not done():
            self.check_processes()
            if time.monotonic() > deadline:
                raise Broken(f"{what} within {PATIENCE} s:\n{self.ctl('status').stdout}")
            time.sleep(pause)

    def wait_until_whole(self):
        def whole():
            status = self.status()
            return status["state"] == "ok" and all(
                shard["in_sync"] == len(self.nodes) for shard in status["shards"])
        # Each look starts a process, so none is made while it would be in vain.
        self.wait_until(lambda: self.listens(*self.running), "the nodes do not start", 0.05)
        time.sleep(0.5)
        self.wait_until(whole, "the copies are not all in sync", pause=0.5)

    def store(self, node):
        return self.directories[node] / f"store-{self.ports[node]}.shards"

    def stored_bytes(self, node):
        """Of the logs, tables and files of large values."""
        total = 0
        with contextlib.suppress(FileNotFoundError):
            for file in os.scandir(self.store(node)):
                if file.name.endswith((".log", ".sst", ".blob")):
                    with contextlib.suppress(FileNotFoundError):
                        total += file.stat().st_size
        return total

    def set_aside(self):
        return sorted(found for place in self.directories for found in place.glob("*.damaged-*"))
