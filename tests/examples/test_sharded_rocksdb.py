#!/usr/bin/env python3
"""sharded_rocksdb as processes. STORM_SECONDS makes the test with random faults longer."""

import collections
import contextlib
import functools
import os
import random
import signal
import sys
import time
import unittest
from typing import Dict, List, Optional
from unittest import mock

from line_clients import Address, Client, History
from programs import ROOT, ExampleTest, Program, free_ports, kvtools, path_of

sys.path.insert(0, str(ROOT / "tests/process"))

import network  # noqa: E402

wait_until = kvtools.wait_until
KEYS = [f"key{n}" for n in range(24)]


def ask(node: Address, line: str, seconds: float = 1) -> str:
    """Empty: the node does not answer."""
    host, port = node
    with contextlib.suppress(OSError), contextlib.closing(Client(port, seconds, host)) as client:
        return client.ask(line)
    return ""


def named(node: Address) -> str:
    return f"{node[0]}:{node[1]}"


class StoreTest(ExampleTest):
    flags: List[str] = []

    def form(self, nodes: List[Address]) -> None:
        self.nodes = nodes
        self.programs: Dict[Address, Program] = {}
        for node in nodes:
            self.start_node(node)
        self.wait_served()

    def start_node(self, node: Address) -> None:
        seeds = "--seeds=" + ",".join(map(named, self.nodes))
        self.programs[node] = self.start("sharded_rocksdb", named(node), seeds,
                                         "--bootstrap=automatic", "--node-timeout=1s", *self.flags)

    def owner(self, key: str) -> Optional[Address]:
        return next((node for node in self.nodes
                     if ask(node, f"GET {key}").startswith(("VALUE", "NONE"))), None)

    def wait_served(self) -> None:
        wait_until(lambda: all(map(self.owner, KEYS)), 90, "all keys are served")

    def expect(self, line: str, answer: str) -> None:
        wait_until(lambda: any(ask(node, line) == answer for node in self.nodes), 60,
                   f"{line} is answered with {answer}")


class OnOneMachine(StoreTest):
    def test_data_survives_the_death_of_all_nodes(self) -> None:
        self.form([("127.0.0.1", port) for port in free_ports(3)])
        for line in ("SET kept two words", "SET gone 1", "DEL gone"):
            self.expect(line, "OK")
        for program in self.programs.values():
            program.kill()
        self.form(self.nodes)
        self.expect("GET kept", "VALUE two words")
        self.expect("GET gone", "NONE")

    def test_wrong_requests_are_told_what_is_right(self) -> None:
        self.form([("127.0.0.1", port) for port in free_ports(2)])
        self.assertRegex(ask(self.nodes[0], "SET", 30), "^REFUSED say SET")


class OnSixMachines(StoreTest):
    """Each node has a network of its own, and a client in it."""

    flags = ["--open-bus", "--replace-after=2s"]  # So copies move amid the faults.
    variables: Dict[str, str] = {}

    def setUp(self) -> None:
        super().setUp()
        try:
            self.net = network.Network(6)
        except network.Unavailable as reason:
            self.skipTest(str(reason))
        self.addCleanup(self.net.close)
        self.addCleanup(network.way_back())
        kvtools.make_certificate(self.directory / "all.pem", "test")
        self.form([(host, 7001 + n) for n, host in enumerate(self.net.hosts)])

    def start_node(self, node: Address) -> None:
        network.enter(self.net.places[self.nodes.index(node)])
        with mock.patch.dict(os.environ, self.variables):
            super().start_node(node)
        network.enter(self.net.hub)

    def strike(self, kind: str, node: Address, ends: contextlib.ExitStack) -> None:
        self.count[kind] += 1
        if kind == "kill":
            self.programs[node].kill()
            ends.callback(self.start_node, node)
        elif kind == "hang":
            self.programs[node].process.send_signal(signal.SIGSTOP)
            ends.callback(self.programs[node].process.send_signal, signal.SIGCONT)
        else:
            self.net.cut(self.nodes.index(node))
            ends.callback(self.net.join, self.nodes.index(node))

    def test_clients_see_a_single_machine_through_kills_hangs_cuts_and_moves(self) -> None:
        self.count: collections.Counter = collections.Counter()
        rng = random.Random(1)
        end = time.monotonic() + float(os.environ.get("STORM_SECONDS", 25))
        with History(self.nodes, KEYS, "SET {key} {number}") as history:
            for place in self.net.places:
                history.add_client(functools.partial(network.enter, place))
            while time.monotonic() < end:
                with contextlib.ExitStack() as ends:
                    for node in rng.sample(self.nodes, rng.randint(1, 3)):
                        self.strike(rng.choice(("kill", "hang", "cut")), node, ends)
                    time.sleep(rng.choice((0, 0.3, 2.5)))
                self.wait_served()
            before = history.answers()
            wait_until(lambda: history.answers() > before + 500, 60, "clients are served")
        print(f"{history.answers()} answers; {dict(self.count)}")
        history.check()
        for program in self.programs.values():
            self.assertIsNone(program.process.poll())


class OnSixMachinesWithTls(OnSixMachines):
    flags = ["--open-clients"]
    variables = {"CLUSTER_PEM": "all.pem"}


if __name__ == "__main__":
    if not os.path.exists(path_of("sharded_rocksdb")):
        print("skipped: needs librocksdb-dev, which scripts/install_deps.sh installs")
        sys.exit(77)
    unittest.main()
