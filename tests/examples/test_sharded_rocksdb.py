#!/usr/bin/env python3
"""sharded_rocksdb as processes. STORM_SECONDS makes the test with random faults longer."""

import collections
import contextlib
import functools
import os
import random
import signal
import subprocess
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
        self.programs[node] = self.start("sharded_rocksdb", *map(named, [node, *self.nodes]),
                                         "--node-timeout=1s", *self.flags)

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
        for line, why in (("SET", "say SET"), ("MOVE 0 16384 a:1", "0 to 16383"),
                          ("MOVE 0 1 a:1", "no node has the address a:1")):
            self.assertRegex(ask(self.nodes[0], line, 30), f"^REFUSED .*{why}")


class WithFourFounders(StoreTest):
    """Two shards of two copies, so a shard that loses a node needs a guest."""

    def guests(self) -> List[str]:
        return sorted(path.name for path in self.directory.glob("guest-*"))

    def write_all(self, value: str) -> None:
        for key in KEYS:
            self.expect(f"SET {key} {value}", "OK")

    def read_all(self, value: str) -> None:
        for key in KEYS:
            self.expect(f"GET {key}", f"VALUE {value}")

    def test_guests_keep_a_shard_until_its_nodes_are_back(self) -> None:
        self.form([("127.0.0.1", port) for port in free_ports(4)])
        self.write_all("first")
        # The first founder leads the shard that the last one follows.
        lost, left = [self.nodes[0], self.nodes[3]], self.nodes[1:3]
        for node in lost:
            self.wait_for_voters()
            self.programs.pop(node).kill()
            self.write_all(f"without {node[1]}")
        self.assertEqual({self.owner(key) for key in KEYS} - set(left), set())

        for node in left:
            self.programs[node].kill()
        for node in left:
            self.start_node(node)
        self.read_all(f"without {lost[1][1]}")
        self.write_all("last")
        self.assertLessEqual({f"guest-{port}.conf" for _, port in left}, set(self.guests()))

        for node in lost:
            self.start_node(node)
        wait_until(lambda: not self.guests(), 120, "the guests have left")
        self.read_all("last")

    def wait_for_voters(self) -> None:
        """Until three nodes that run are the voters, so that one more may die."""
        def own_id(node: Address) -> str:
            lines = (self.directory / f"nodes-{node[1]}.conf").read_text().splitlines()
            return next(line.split()[0] for line in lines if "myself" in line)
        running = "|".join(map(own_id, self.programs))
        for program in self.programs.values():
            program.wait_for(f"^the voters are ({running}), ({running}), ({running})$", 90)

        # That line comes when a swap of voters begins. Until it ends, the former list counts too.
        def has_spare_vote(program: Program) -> bool:
            told = [line for line in program.printed() if line.startswith("the cluster survives")]
            return not told or "of 1 more" in told[-1]
        wait_until(lambda: all(map(has_spare_vote, self.programs.values())), 90,
                   "the swap of voters has ended")


class OnSixMachines(StoreTest):
    """Three shards. Each node has a network of its own, and a client in it."""

    flags = ["--open-bus"]
    variables: Dict[str, str] = {}

    def setUp(self) -> None:
        super().setUp()
        try:
            self.net = network.Network(6)
        except network.Unavailable as reason:
            self.skipTest(str(reason))
        self.addCleanup(self.net.close)
        self.addCleanup(network.way_back())
        subprocess.run("openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -keyout all.pem "
                       "-out all.pem".split(), cwd=self.directory, check=True, capture_output=True)
        self.form([(host, 7001 + n) for n, host in enumerate(self.net.hosts)])

    def start_node(self, node: Address) -> None:
        network.enter(self.net.places[self.nodes.index(node)])
        with mock.patch.dict(os.environ, self.variables):
            super().start_node(node)
        network.enter(self.net.hub)

    def shards(self) -> List[int]:
        """For each key, the first key of its shard."""
        owners: List[Optional[Address]] = []

        def all_answer() -> bool:
            owners[:] = map(self.owner, KEYS)
            return all(owners)
        wait_until(all_answer, 90, "all keys are served")
        return [owners.index(owner) for owner in owners]

    def begin_move(self, rng: random.Random) -> None:
        """Of one key's slot, to the shard of another key."""
        key, other = rng.sample(KEYS, 2)
        source, target, slot = self.owner(key), self.owner(other), kvtools.slot_of(key)
        if source and target and ask(source, f"MOVE {slot} {slot} {named(target)}") == "OK":
            self.count["move"] += 1

    def finish_moves(self, rng: random.Random, at_first: List[int]) -> None:
        wait_until(lambda: self.begin_move(rng) or self.shards() != at_first, 60, "slots move")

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
        rng, at_first = random.Random(1), self.shards()
        end = time.monotonic() + float(os.environ.get("STORM_SECONDS", 25))
        with History(self.nodes, KEYS, "SET {key} {number}") as history:
            for place in self.net.places:
                history.add_client(functools.partial(network.enter, place))
            while time.monotonic() < end:
                for _ in range(4):
                    self.begin_move(rng)
                with contextlib.ExitStack() as ends:
                    for node in rng.sample(self.nodes, rng.randint(1, 3)):
                        self.strike(rng.choice(("kill", "hang", "cut")), node, ends)
                    time.sleep(rng.choice((0, 0.3, 2.5)))
                self.wait_served()
            self.finish_moves(rng, at_first)
            before = history.answers()
            wait_until(lambda: history.answers() > before + 500, 60, "clients are served")
        print(f"{history.answers()} answers; {dict(self.count)}")
        history.check()
        for program in self.programs.values():
            self.assertIsNone(program.process.poll())
            program.wait_for("cluster state ok")


class OnSixMachinesWithTls(OnSixMachines):
    """A line of text shows no certificate, so the same lines move no slot here."""

    flags = ["--open-clients"]
    variables = {"CLUSTER_PEM": "all.pem"}

    def finish_moves(self, rng: random.Random, at_first: List[int]) -> None:
        self.assertEqual(self.count["move"], 0)


if __name__ == "__main__":
    if not os.path.exists(path_of("sharded_rocksdb")):
        print("skipped: needs librocksdb-dev, which scripts/install_deps.sh installs")
        sys.exit(77)
    unittest.main()
