"""Nodes of nemesis_counters, each in a network namespace, and the means to hurt them."""

import contextlib
import dataclasses
import itertools
import json
import pathlib
import re
import signal
import subprocess
import time
from typing import Optional

from launcher import Launcher

PORT, BUS_PORT, COPIES_PORT = 7000, 17000, 7100
FOUNDERS = 3
SHARDS = 2 * FOUNDERS  # Of the default number none would split before a seventh node joins.


class Broken(Exception):
    """The run cannot go on."""


@dataclasses.dataclass(eq=False)
class Node:
    directory: pathlib.Path
    place: int  # In the network.
    process: Optional[subprocess.Popen] = None
    may_end: bool = False  # It was asked to.
    may_fail: bool = False  # Its disk has failed.
    leaving: bool = False
    log_read: int = 0

    def __str__(self):
        return self.directory.name

    def id(self):
        """None until the node has saved one."""
        with contextlib.suppress(FileNotFoundError):
            for line in (self.directory / f"nodes-{PORT}.conf").read_text().splitlines():
                if "myself" in line:
                    return line.split()[0]
        return None

    def signal(self, number):
        if self.process:
            self.process.send_signal(number)


class SharedLogs(Launcher):
    """A process is named by its log and a number, because several tools may run at a time."""

    def log(self, name):
        return self.directory / f"{name[0]}.log"


class Cluster:
    """Its processes end with a `with` block, or with this process."""

    def __init__(self, net, programs, directory):
        self.net, self.programs, self.directory = net, programs, directory
        self.nodes = []
        self.problems = []
        self.most_nodes = 0
        # A node whose copies may be lost, and not made anew yet. It is the one failure that three
        # copies survive.
        self.lost = None
        self._free = list(range(len(net.places)))
        self._launcher = SharedLogs(directory)
        self._numbers = itertools.count(1)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._launcher.kill(*self._launcher.running)

    def say(self, text):
        line = f"{time.monotonic():.3f} {text}"
        print(line, flush=True)
        with open(self.directory / "run.log", "a") as log:
            print(line, file=log)

    def complain(self, text):
        self.problems.append(text)
        self.say(f"PROBLEM: {text}")

    def spawn(self, namespace, log_name, program, *arguments, **streams):
        return self._launcher.launch((log_name, len(self._launcher.running)),
                                     [self.programs / program, *arguments], namespace, cwd=None,
                                     **streams)

    def host(self, node):
        return self.net.hosts[node.place]

    def address(self, node):
        return f"{self.host(node)}:{PORT}"

    def others(self, *nodes):
        return [node for node in self.nodes if node not in nodes]

    def add(self):
        """The node is not started yet."""
        node = Node(self.directory / f"node{next(self._numbers)}", self._take_place())
        self.nodes.append(node)
        self.most_nodes = max(self.most_nodes, len(self.nodes))
        return node

    def drop(self, node):
        self.kill(node)
        self.nodes.remove(node)
        self._free.append(node.place)

    def move(self, node):
        self._free.append(node.place)
        node.place = self._take_place()

    def _take_place(self):
        if not self._free:
            raise Broken("the network has no room for another node")
        return self._free.pop(0)

    def start(self, node):
        """Does nothing if the node runs. A node that is being removed stays down."""
        if node.process or node.leaving:
            return
        node.directory.mkdir(exist_ok=True)
        node.may_end = node.may_fail = False
        node.process = self.spawn(
            self.net.places[node.place], node, "nemesis_counters", self.address(node),
            "--seeds=" + ",".join(map(self.address, self.nodes)), f"--directory={node.directory}",
            f"--shards={SHARDS}", f"--copies-port={COPIES_PORT}", "--open-bus",
            "--bootstrap=automatic")  # Faults strike the bootstrap too, so it may have to repeat.

    def await_bus(self, node):
        sockets = ["ss", "--net", self.net.places[node.place], "-Hltn", f"sport = {BUS_PORT}"]
        deadline = time.monotonic() + 30
        while node.process and not subprocess.check_output(sockets, timeout=30):
            self.reap()
            if time.monotonic() > deadline:
                raise Broken(f"{node} does not listen 30 s after its start")
            time.sleep(0.02)

    def kill(self, *nodes):
        self.reap()
        for node in nodes:
            node.signal(signal.SIGKILL)
        for node in nodes:
            if node.process:
                node.process.wait()
                node.process = None

    def reap(self):
        """Raises Broken if a node has ended unasked, or badly."""
        for node in self.nodes:
            if node.process and (status := node.process.poll()) is not None:
                node.process = None
                # SIGTERM may come before the node has set its handler.
                asked = node.may_end and status in (0, -signal.SIGTERM)
                if not (asked or (node.may_fail and status == 1)):
                    raise Broken(f"{node} has ended with status {status}")

    @contextlib.contextmanager
    def filtered(self, node, hook, rule):
        """Each rule has a table of its own, so that faults overlap and end in any order."""
        table = f"ip fault{time.monotonic_ns()}"
        nft = ["ip", "netns", "exec", self.net.places[node.place], "nft"]
        chain = f"chain rules {{ type filter hook {hook} priority 0; {rule}; }}"
        subprocess.run([*nft, f"table {table} {{ {chain}; }}"], check=True, timeout=30)
        yield
        subprocess.run([*nft, f"delete table {table}"], check=True, timeout=30)

    def ctl(self, node, *words, **streams):
        return self.spawn(self.net.hub, "ctl", "clusterkit-ctl", self.address(node), *words,
                          **streams)

    def status(self, patience=10, asked=None):
        """By default as the first node that stays sees it. Empty: there is no answer."""
        asked = asked or next(node for node in self.nodes if not node.leaving)
        with self.ctl(asked, "status", "--json", stdout=subprocess.PIPE) as tool:
            try:
                return json.loads(tool.communicate(timeout=patience)[0] or "{}")
            except subprocess.TimeoutExpired:
                return {}
            finally:
                tool.kill()

    def is_whole(self, status):
        """Whether all copies are in sync, and the members are just the nodes that should be."""
        members = {(node["id"], node["address"]) for node in status.get("nodes", [])}
        return (status.get("state") == "ok" and not any(node.leaving for node in self.nodes)
                and members == {(node.id(), self.address(node)) for node in self.nodes})

    def with_id(self, prefix):
        return next((node for node in self.nodes if (node.id() or "").startswith(prefix)), None)

    def controller(self):
        """None if it is not known at once."""
        controller = (self.status(patience=2).get("record") or {}).get("controller")
        return controller and self.with_id(controller)

    def leaders(self):
        """All nodes, if it is not known which of them lead a shard."""
        ids = {shard["primary"] for shard in self.status().get("shards", [])}
        return [node for node in self.nodes if node.id() in ids] or self.nodes

    def amid_change(self):
        """A node that has got its first metadata or a new shard since the last call, or None."""
        found = []
        for node in self.nodes:
            with open(self.directory / f"{node}.log", "rb") as log:
                log.seek(node.log_read)
                text = log.read()
            node.log_read += len(text)
            if b"follows the metadata of cluster" in text:
                found.append(node)
            for prefix in re.findall(rb"to the new shard \w+ on nodes? (\w+)", text):
                found.append(self.with_id(prefix.decode()))
        return next(filter(None, found), None)
