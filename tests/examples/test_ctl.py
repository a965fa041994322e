#!/usr/bin/env python3
"""clusterkit-ctl against processes. docs/operating_a_service.md runs the usual day as a test."""

import json
import os
import pty
import signal
import socket
import unittest
from unittest import mock

from operated_service import OperatedTest, make_certificate
from programs import free_ports, path_of


class WithoutACluster(OperatedTest):
    def test_bad_usage_is_told_what_is_right(self):
        port, = free_ports(1)
        self.expect(0, "exit status", "--help")
        for arguments, words in [((), "an address and a command"),
                                 ((port, "explode"), "no command explode"),
                                 (("status", "tcp://a:1"), "leave out tcp://"),
                                 (("70000", "status"), "up to port 65535"),
                                 ((port, "remove"), "remove takes NODE"),
                                 ((port, "status", "more"), "takes no argument"),
                                 ((port, "remove", port, "--dry-run"), "no option --dry-run"),
                                 ((port, "status", "--fast"), "not expected: --fast"),
                                 ((port, "rebalance", "--timeout=soon"), "bad value 'soon'"),
                                 ((port, "rebalance", "--timeout=-1s"), "bad value"),
                                 ((port, "status", "--ca=ca.pem"), "all of --ca"),
                                 ((port, "status", "--pem", "missing.pem"), "missing.pem")]:
            with self.subTest(arguments):
                self.expect(2, words, *arguments)

    def test_the_command_may_come_before_the_address(self):
        port, = free_ports(1)
        self.expect(3, str(port), "status", port)

    def test_json_is_printed_whatever_goes_wrong(self):
        port, = free_ports(1)
        for code, arguments in [(3, ()), (2, ("--fast",))]:
            done = self.ctl(port, "status", *arguments, "--json")
            self.assertEqual(done.returncode, code)
            status = json.loads(done.stdout)
            self.assertEqual((status["state"], status["survives"]), ("unknown", None))
            self.assertIn(status["error"], done.stderr)

    def test_a_port_that_stays_silent_does_not_hold_the_tool(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            self.expect(3, "in time", silent.getsockname()[1], "status")

    def test_a_node_that_waits_for_its_founding_is_down(self):
        ports = free_ports(3)
        self.start_node(ports[0], "--seeds=" + ",".join(map(str, ports)))
        status = self.wait_status(ports[0], lambda _: True, "the node answers")
        self.assertEqual(status["survives"], -1)
        self.expect(5, "no shard exists yet", ports[0], "status")
        self.expect(4, "not at rest", ports[0], "rebalance", "--timeout=300ms")


class ManyShards(OperatedTest):
    def test_a_dry_run_changes_nothing_and_a_node_comes_and_goes(self):
        # A node that a busy machine makes slow would not get the share that is counted here.
        first, second, third = self.found(3, "--shards=8", "--slow-after=1s")
        self.fill()
        self.assertEqual(self.status(first)["survives"], 1)
        # On a busy machine, primaries may be uneven just after the founding.
        self.expect(0, "at rest", first, "rebalance")
        self.expect(0, "no step is to be taken", first, "rebalance", "--dry-run")
        self.expect(0, "paused", first, "pause")
        fourth, = free_ports(1)
        self.start_node(fourth, self.seeds, "--slow-after=1s")
        before = self.wait_ok(first, 4)
        self.assertTrue(before["paused"])
        plan = self.expect(0, "steps move", second, "rebalance", "--dry-run")
        self.expect(1, "resume", first, "rebalance")
        self.expect(1, "resume", first, "remove", third)
        self.assertEqual(self.node(self.status(first), fourth)["copies"], 0)
        self.expect(0, "goes on", third, "resume")
        self.expect(0, "at rest", first, "rebalance")
        grown = self.node(self.status(first), fourth)
        self.assertEqual(grown["copies"], plan.count(f"to node 127.0.0.1:{fourth} in place of"))
        self.assertEqual(grown["primaries"], 2)

        self.expect(0, "leads no shard", first, "handover", second)
        yielding = self.node(self.status(first), second)
        self.assertEqual((yielding["primaries"], yielding["yields"]), (0, True))
        self.expect(0, "at rest", first, "rebalance")
        self.assertEqual(self.node(self.status(first), second)["primaries"], 2)

        self.expect(1, "no node has", first, "remove", "nobody")
        self.expect(0, "is removed", first, "remove", self.node(before, first)["id"][:8])
        self.assertEqual(self.programs[first].process.wait(60), 0)
        self.assertEqual(self.wait_ok(second, 3)["survives"], 1)
        self.assert_data_is_kept()

    def test_a_dead_node_is_forgotten_by_the_command_that_status_names(self):
        first, second, third = self.found(3, "--shards=6")
        self.fill()
        self.expect(0, "nothing is to be recovered", first, "recover")
        self.programs[third].kill()
        status = self.wait_status(first, lambda status: any(
            "remove" in (finding["command"] or "") for finding in status["findings"]), "a remedy")
        self.assertEqual((status["state"], status["survives"]), ("degraded", 0))
        self.expect(1, "is away", first, "status")
        self.expect(1, "min_copies", first, "remove", second)
        command = next(filter(None, (finding["command"] for finding in status["findings"])))
        self.expect(0, "is removed", *command.split()[1:])
        self.assertEqual(self.wait_ok(first, 2)["survives"], 0)
        self.expect(1, "min_copies", first, "remove", second, "--yes")
        self.assert_data_is_kept()

    def test_a_recovery_says_what_is_lost_and_asks(self):
        first, second, third = self.found(3, "--shards=6")
        self.fill()
        self.programs[second].kill()
        self.programs[third].process.send_signal(signal.SIGSTOP)
        said = self.expect(1, "say --yes", first, "recover")
        self.assertIn(f"127.0.0.1:{second}", said)
        self.programs[third].kill()
        self.expect(5, f"clusterkit-ctl 127.0.0.1:{first} recover", first, "status")
        self.expect(1, "recover", first, "remove", second, "--yes")
        for answer, code, words in [(b"y\n", 1, "nothing was changed"), (b"yes\n", 0, "recovered")]:
            self.assertEqual(self.status(first)["record"]["generation"], 0)
            keyboard, terminal = pty.openpty()
            self.addCleanup(os.close, keyboard)
            self.addCleanup(os.close, terminal)
            os.write(keyboard, answer)
            self.expect(code, words, first, "recover", stdin=terminal)
        self.assertEqual(self.status(first)["record"]["generation"], 1)
        self.start_node(free_ports(1)[0], f"--seeds={first}")
        self.assert_data_is_kept()

    @unittest.skipIf("ASAN_OPTIONS" in os.environ and os.cpu_count() < 4,
                     "17 nodes with sanitizers need more than two cores")
    def test_a_recovery_of_a_large_cluster_hears_the_nodes_that_have_come_back(self):
        founders = self.found(3, "--shards=3")
        # Placement would soon give a copy to each node, and the test needs two nodes without one.
        self.expect(0, "paused", founders[0], "pause")
        ports = founders + free_ports(14)
        for port in ports[3:]:
            self.start_node(port, self.seeds)
        status = self.wait_status(
            ports[0], lambda status: status["state"] == "ok" and len(status["nodes"]) == 17
            and status["spare_voters"] == 2, "17 nodes are ok")
        voters = [port for port in ports if self.node(status, port)["voter"]]
        idle = [port for port in ports
                if port not in voters and self.node(status, port)["copies"] == 0]
        asked, paused = idle[:2]
        # Without voters, the node that is asked keeps their last word on the paused one.
        self.programs[paused].process.send_signal(signal.SIGSTOP)
        self.wait_status(asked, lambda status: self.node(status, paused)["health"] == "failed",
                         "the paused node has failed")
        for port in voters:
            self.programs[port].kill()
        self.programs[paused].process.send_signal(signal.SIGCONT)
        self.assertIn("asking all 17 members",
                      self.expect(0, "is recovered", asked, "recover", "--yes"))
        self.wait_status(paused, lambda status: status["record"]["generation"] == 1,
                         "the paused node is in the new generation")


@unittest.skipUnless(os.path.exists(path_of("sharded_rocksdb")), "RocksDB is missing")
class Guarded(OperatedTest):
    def test_only_a_certificate_of_the_cluster_makes_an_operator(self):
        pem = make_certificate(self.directory / "cluster.pem")
        foreign = make_certificate(self.directory / "foreign.pem", "foreign")
        port, = free_ports(1)
        with mock.patch.dict(os.environ, CLUSTER_PEM=str(pem)):
            self.start_node(port, f"--seeds={port}", "--shards=2", program="sharded_rocksdb")
            self.wait_ok(port, 1)
        self.expect(0, "ok:", port, "status", "--ca", pem, "--certificate", pem, "--key", pem)
        self.expect(3, "TLS", port, "pause")
        self.expect(3, "certificate", port, "pause", f"--pem={foreign}")
        self.assertFalse(self.status(port, f"--pem={pem}")["paused"])


if __name__ == "__main__":
    unittest.main()
