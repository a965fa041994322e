#!/usr/bin/env python3
"""How a cluster of real processes begins, and how a client knows it, with default options."""

import contextlib
import os
import shutil
import sys
import unittest

from line_clients import Client
from operated_service import OperatedTest, wait_until
from programs import ROOT, free_ports, path_of

sys.path.insert(0, str(ROOT / "tests/client"))

from with_python import clusterkit  # noqa: E402

PATIENCE = 60


def ask(port, line):
    """Empty: nobody answers."""
    with contextlib.suppress(OSError), contextlib.closing(Client(port, PATIENCE)) as client:
        return client.ask(line)
    return ""


class BootstrapTest(OperatedTest):
    def setUp(self):
        super().setUp()
        self.ports = free_ports(3)
        self.seeds = "--seeds=" + ",".join(map(str, self.ports))

    def launch(self, program, ports, *flags):
        """Unlike start_node, this adds no flag."""
        for port in ports:
            self.programs[port] = self.start(program, port, self.seeds, *flags)

    def kill(self, *ports):
        for port in ports:
            self.programs[port].kill()

    def assert_waits(self, port):
        self.programs[port].wait_for(
            f"WARNING .*found no cluster.*clusterkit-ctl 127.0.0.1:{port} bootstrap", PATIENCE)
        self.assertIsNone(self.status(port)["record"])


@unittest.skipUnless(os.path.exists(path_of("sharded_rocksdb")), "RocksDB is missing")
class DataOnDisk(BootstrapTest):
    def launch_in(self, folder):
        (self.directory / folder).mkdir(exist_ok=True)
        self.launch("sharded_rocksdb", self.ports, f"--directory={folder}")

    def await_answer(self, line, answer):
        wait_until(lambda: any(ask(port, line) == answer for port in self.ports), PATIENCE, answer)

    def test_it_begins_by_the_command_and_never_as_empty_in_another_directory(self):
        first = self.ports[0]
        self.launch_in("right")
        for port in self.ports:
            self.assert_waits(port)
        self.expect(5, f"clusterkit-ctl 127.0.0.1:{first} bootstrap", first, "status")
        self.expect(0, "has begun", first, "bootstrap")
        self.await_answer("SET fruit apples", "OK")
        for port in self.ports:
            self.expect(1, "knows a cluster already", port, "bootstrap")
        self.wait_ok(first, 3)

        self.kill(*self.ports)
        self.launch_in("wrong")
        for port in self.ports:
            self.assert_waits(port)
        # The node holds the request for longer than an automatic bootstrap would take.
        self.assertRegex(ask(first, "GET fruit"), "^REFUSED")

        self.kill(*self.ports)
        self.launch_in("right")
        self.await_answer("GET fruit", "VALUE apples")


class Groups(BootstrapTest):
    def test_the_three_workers_of_the_readme_need_no_command(self):
        self.launch("smallest_worker", self.ports)
        for port in self.ports:
            self.programs[port].wait_for("and owns 546[12]", PATIENCE)
        self.wait_ok(self.ports[0], 3)
        self.assertNotIn("needs a new bootstrap", self.expect(0, "ok", self.ports[0], "status"))

    def test_a_group_that_began_by_the_command_says_that_it_may_need_it_again(self):
        self.launch("smallest_worker", self.ports, "--bootstrap=manual")
        self.assert_waits(self.ports[0])
        self.expect(0, "has begun", self.ports[0], "bootstrap")
        self.wait_ok(self.ports[0], 3)
        self.expect(0, "needs a new bootstrap if all members are lost", self.ports[0], "status")


class Orders(BootstrapTest):
    def refused(self, words, *flags):
        """The tool tries until its time is up, which may end before the nodes have met."""
        def says():
            done = self.ctl(self.ports[0], "bootstrap", "--timeout=1s", *flags)
            self.assertNotEqual(done.returncode, 0, done.stdout)
            return done.returncode == 1 and words in done.stderr
        wait_until(says, PATIENCE, f"bootstrap says {words!r}")

    def test_a_silent_seed_stops_a_bootstrap_until_the_operator_excludes_it(self):
        first, second, silent = self.ports
        self.launch("smallest_worker", [first, second], "--expect=2")
        self.assert_waits(first)
        self.refused(f"bootstrap --without=127.0.0.1:{silent}")
        self.refused(f"no new node answers at 127.0.0.1:{silent}:", "--expect=1")
        self.refused(f"no new node answers at 127.0.0.1:{silent}:", f"--without={second}")
        self.expect(0, "has begun", first, "bootstrap", f"--without={silent}")
        self.wait_ok(first, 2)
        self.launch("smallest_worker", [silent])
        self.wait_ok(first, 3)

    def test_the_order_may_expect_more_or_fewer_than_the_nodes_do(self):
        self.launch("smallest_worker", self.ports, "--expect=4")
        self.refused("only 3 of the 4 distinct nodes")
        self.refused("only 3 of the 5 distinct nodes", "--expect=5")
        self.expect(0, "has begun", self.ports[0], "bootstrap", "--expect=3")
        self.wait_ok(self.ports[0], 3)

    def test_bad_orders_are_refused_and_begin_nothing(self):
        port = self.ports[0]
        self.seeds = f"--seeds={port}"
        self.launch("smallest_worker", [port], "--bootstrap=manual")
        self.wait_status(port, lambda _: True, "the node answers")
        too_many = ",".join(map(str, range(1, 66)))
        for flag, code, words in [("--expect=many", 2, "--expect = many"),
                                  ("--expect=-1", 1, "1 to 1024 nodes"),
                                  ("--expect=1025", 1, "1 to 1024 nodes"),
                                  ("--without=70000", 2, "see --without"),
                                  ("--without=tcp://a:1", 2, "see --without"),
                                  (f"--without={too_many}", 1, "64 addresses at most")]:
            with self.subTest(flag):
                self.expect(code, words, port, "bootstrap", flag)
        self.expect(2, "no option --without", port, "status", "--without=7000")
        self.assert_waits(port)

    def test_a_bad_mode_is_refused_at_the_start(self):
        for program, flags, words in [
                ("smallest_worker", [self.seeds, "--bootstrap=yes"], "manual or automatic"),
                ("sharded_counter", [self.seeds, "--bootstrap="], "manual or automatic"),
                ("sharded_counter", ["--bootstrap=manual"], "give --seeds")]:
            with self.subTest(flags):
                ended = self.run_to_end(program, self.ports[0], *flags)
                self.assertNotEqual(ended.returncode, 0)
                self.assertIn(words, ended.stdout)


class Clients(BootstrapTest):
    def client(self):
        return self.enterContext(clusterkit.Client(
            [f"127.0.0.1:{port}" for port in self.ports], connect_timeout=PATIENCE,
            timeout=PATIENCE))

    def begin(self):
        (self.directory / "nodes").mkdir()
        self.launch("sharded_counter", self.ports, "--directory=nodes")
        return self.wait_ok(self.ports[0], 3)["record"]["cluster_id"]

    def test_a_client_does_not_take_a_new_cluster_for_its_own(self):
        self.begin()
        client = self.client()
        self.assertEqual(client.write("apples", "apples"), b"1")
        self.kill(*self.ports)
        shutil.rmtree(self.directory / "nodes")
        self.begin()
        for call in (client.read, client.write):
            with self.assertRaisesRegex(clusterkit.Error, "make a new client") as caught:
                call("apples", "apples", timeout=5)
            self.assertEqual(caught.exception.code, clusterkit.Code.FAILED_PRECONDITION)
        self.assertEqual(self.client().read("apples", "apples"), b"0")

    def test_a_client_stays_with_its_cluster_through_a_recovery(self):
        first, *lost = self.ports
        before = self.begin()
        client = self.client()
        self.assertEqual(client.write("apples", "apples"), b"1")
        self.kill(*lost)
        self.expect(0, "is recovered", first, "recover", "--yes")
        self.assertNotEqual(self.status(first)["record"]["cluster_id"], before)
        (self.directory / "replaced").mkdir()
        self.launch("sharded_counter", lost, "--directory=replaced")
        self.assertEqual(client.write("apples", "apples"), b"2")


if __name__ == "__main__":
    unittest.main()
