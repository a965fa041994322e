#!/usr/bin/env python3
"""Whom the examples admit, and how they read their variables."""

import contextlib
import os
import shutil
import subprocess
import sys
import unittest
from pathlib import Path
from unittest import mock

from line_clients import Client
from operated_service import OperatedTest, make_certificate, wait_until
from programs import ROOT, free_ports, path_of

sys.path[:0] = [str(ROOT / "tests/process"), str(ROOT / "tests/client")]

import network  # noqa: E402
from with_python import clusterkit  # noqa: E402

SERVERS = [name for name in ("sharded_counter", "sharded_rocksdb", "lock_service", "session_store",
                             "smallest_worker", "workers") if os.path.exists(path_of(name))]
needs_rocksdb = unittest.skipUnless("sharded_rocksdb" in SERVERS, "RocksDB is missing")


def ask(port, line, host="127.0.0.1"):
    """Empty: nobody answers."""
    with contextlib.suppress(OSError), contextlib.closing(Client(port, 60, host)) as client:
        return client.ask(line)
    return ""


class AccessTest(OperatedTest):
    def setUp(self):
        super().setUp()
        self.cluster, self.clients = (str(make_certificate(self.directory / f"{name}.pem", name))
                                      for name in ("cluster", "clients"))

    def alone(self, program, *flags, **variables):
        port, = free_ports(1)
        with mock.patch.dict(os.environ, variables):
            self.start_node(port, f"--seeds={port}", *flags, program=program)
        return port

    def refusal(self, program, **variables):
        port, = free_ports(1)
        with mock.patch.dict(os.environ, variables):
            ended = self.run_to_end(program, port, f"--seeds={port}", seconds=20)
        self.assertNotEqual(ended.returncode, 0)
        return ended.stdout


class Certificates(AccessTest):
    def test_each_server_asks_for_the_certificates_that_its_variables_name(self):
        for program in SERVERS:
            with self.subTest(program):
                port = self.alone(program, CLUSTER_PEM=self.cluster, CLIENT_PEM=self.clients)
                wait_until(lambda: self.ctl(port, "status").returncode != 3 or ask(port, "x"), 60,
                           "the node listens")
                self.expect(3, "TLS", port, "status")
                self.assertRegex(ask(port, "GET a"), "^REFUSED .*TLS")
                with self.assertRaisesRegex(clusterkit.Error, "PERMISSION_DENIED"):
                    clusterkit.Client([f"127.0.0.1:{port}"], connect_timeout=60)
                self.assertEqual(len(self.wait_ok(port, 1, f"--pem={self.cluster}")["nodes"]), 1)
                self.programs[port].kill()

    @needs_rocksdb
    def test_the_caller_of_the_locks_shows_the_certificate_of_clients(self):
        port = self.alone("lock_service", CLUSTER_PEM=self.cluster, CLIENT_PEM=self.clients)
        self.wait_ok(port, 1, f"--pem={self.cluster}")
        done = subprocess.run(
            [sys.executable, "-B", ROOT / "examples/lock_service/locks.py", str(port), "door", "0"],
            env={**os.environ, "CLIENT_PEM": self.clients}, capture_output=True, text=True)
        self.assertRegex(done.stdout, r"^door: token \d+\n$", done.stderr)

    def test_variables_that_would_leave_a_node_open_are_refused(self):
        copy = shutil.copy(self.cluster, self.directory / "copy.pem")
        for variables, words in (({"CLUSTER_PEM": ""}, "CLUSTER_PEM is empty"),
                                 ({"CLIENT_PEM": ""}, "CLIENT_PEM is empty"),
                                 ({"CLIENT_PEM": "none.pem"}, "CLIENT_PEM: CA none.pem: No such"),
                                 ({"CLUSTER_PEM": self.cluster, "CLIENT_PEM": str(copy)},
                                  "each client could operate")):
            self.assertIn(words, self.refusal("sharded_counter", **variables))

    def trusting(self, own, other):
        path = self.directory / "trusting.pem"
        certificate = subprocess.check_output(["openssl", "x509", "-in", other])
        path.write_bytes(Path(own).read_bytes() + certificate)
        return str(path)

    def test_only_the_trust_of_the_nodes_makes_a_client_an_operator(self):
        self.assertIn("each client could operate", self.refusal(
            "sharded_counter", CLUSTER_PEM=self.trusting(self.cluster, self.clients),
            CLIENT_PEM=self.clients))
        port = self.alone("sharded_counter", CLUSTER_PEM=self.cluster,
                          CLIENT_PEM=self.trusting(self.clients, self.cluster))
        self.wait_ok(port, 1, f"--pem={self.cluster}")

    def test_a_certificate_for_clients_alone_admits_no_operator(self):
        port = self.alone("sharded_counter", CLIENT_PEM=self.clients)
        wait_until(lambda: ask(port, "x"), 60, "the node listens")
        self.expect(3, "operators need one too", port, "backup", self.directory / "backup")

    def test_the_warning_names_steps_between_which_no_node_refuses_another(self):
        old, new = self.cluster, str(make_certificate(self.directory / "new.pem", "cluster"))
        steps = [old]
        for own, other in ((old, new), (new, old)):
            steps.append(str(self.directory / f"step{len(steps)}.pem"))
            subprocess.run(f"(cat {own}; openssl x509 -in {other}) > {steps[-1]}", shell=True,
                           check=True)
        steps.append(new)
        for number, step in enumerate(steps):
            port = self.alone("smallest_worker", CLUSTER_PEM=step)
            self.programs[port].wait_for("expires at .* three steps in docs/security.md")
            for neighbour in steps[max(number - 1, 0):number + 2]:
                self.wait_ok(port, 1, f"--pem={neighbour}")
        self.expect(3, "certificate", port, "status", f"--pem={old}")


@needs_rocksdb
class OperatorsLines(AccessTest):
    def assert_refuses(self, port, words, host="127.0.0.1"):
        wait_until(lambda: ask(port, "SET a b", host) == "OK", 60, "the node serves")
        self.assertRegex(ask(port, "LEAVE", host), f"^REFUSED .*{words}")

    def test_a_line_is_no_certificate(self):
        port = self.alone("sharded_rocksdb", CLUSTER_PEM=self.cluster)
        self.assert_refuses(port, "shows no certificate")

    def test_a_node_without_operators_takes_none_of_their_lines(self):
        self.assert_refuses(self.alone("sharded_rocksdb", "--no-operators"), "--no-operators")

    def test_without_tls_an_operator_is_on_the_machine_of_the_node(self):
        try:
            net = self.enterContext(network.Network(1))
        except network.Unavailable as reason:
            self.skipTest(str(reason))
        self.addCleanup(network.way_back())
        host, = net.hosts
        network.enter(net.places[0])
        node = self.start("sharded_rocksdb", f"{host}:7000", f"--seeds={host}:7000",
                          "--open-clients")
        self.expect(0, "has begun", f"{host}:7000", "bootstrap")
        wait_until(lambda: ask(7000, "SET a b", host) == "OK", 60, "the node serves")
        self.expect(0, "", f"{host}:7000", "pause")
        self.assertIn("say LEAVE", ask(7000, "LEAVE \x1b[2J:1", host))
        node.wait_for(rf"an operator at {host} has said LEAVE \\x1b\[2J:1")
        network.enter(net.hub)
        self.assert_refuses(7000, "its own machine only", host)
        self.expect(3, "its own machine only", f"{host}:7000", "resume")

    def test_without_tls_for_clients_each_server_serves_only_its_own_machine(self):
        try:
            net = self.enterContext(network.Network(1))
        except network.Unavailable as reason:
            self.skipTest(str(reason))
        self.addCleanup(network.way_back())
        host, = net.hosts
        for port, program in enumerate(SERVERS, 7000):
            with self.subTest(program), mock.patch.dict(os.environ, CLUSTER_PEM=self.cluster):
                network.enter(net.places[0])
                node = self.start(program, f"{host}:{port}", f"--seeds={host}:{port}")
                network.enter(net.hub)
                wait_until(lambda: ask(port, "GET a", host), 60, "the node listens")
                self.assertRegex(ask(port, "GET a", host), "^REFUSED .*--open-clients")
                with self.assertRaisesRegex(clusterkit.Error, "PERMISSION_DENIED.*--open-clients"):
                    clusterkit.Client([f"{host}:{port}"], connect_timeout=60)
                node.kill()


class Values(AccessTest):
    @needs_rocksdb
    def test_only_a_yes_switches_the_syncs_off(self):
        for value in ("1", "true", "0", "false", ""):
            off = value in ("1", "true")
            port = self.alone("sharded_rocksdb", "--shards=1", NO_SYNC=value)
            wait_until(lambda: ask(port, "SET a b") == "OK", 60, "the node serves")
            self.programs[port].kill()
            self.assertEqual("NO_SYNC is set" in "".join(self.programs[port].printed()), off, value)
        self.assertIn("NO_SYNC takes", self.refusal("sharded_rocksdb", NO_SYNC="never"))

    def test_a_group_names_a_flag_for_which_it_has_no_use(self):
        port = self.alone("smallest_worker", "--copies=2")
        self.programs[port].wait_for("--copies has no effect")

    def test_a_timeout_of_zero_does_not_pass_for_the_default(self):
        self.expect(2, "above zero", *free_ports(1), "status", "--timeout=0")


if __name__ == "__main__":
    unittest.main()
