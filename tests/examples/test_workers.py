"""Groups of real processes, with default options."""

import re
import signal
import unittest

from operated_service import OperatedTest, get, wait_until
from programs import free_ports

SLOTS = 16384


class Workers(OperatedTest):
    def setUp(self):
        super().setUp()
        self.ports = free_ports(5)
        self.seeds = "--seeds=" + ",".join(map(str, self.ports[:3]))

    def add(self, *ports, arguments=()):
        for port in ports:
            self.start_node(port, self.seeds, *arguments, program="smallest_worker")

    def changes(self, port):
        found = (re.match(r"(gained|lost) (\d+) slots, token (\d+)", line)
                 for line in self.programs[port].printed())
        return [(int(one[2]) * (1 if one[1] == "gained" else -1), int(one[3]))
                for one in found if one]

    def bootstrap_without(self, port, *absent):
        self.expect(0, "has begun", port, "bootstrap", "--without=" + ",".join(map(str, absent)))

    def shared_by(self, *ports):
        """Waits for even shares, and returns the tokens that were given."""
        def even():
            shares = [sum(count for count, _ in self.changes(port)) for port in ports]
            return sum(shares) == SLOTS and max(shares) - min(shares) <= 1
        wait_until(even, 60, f"{ports} share the slots")
        return [token for port in ports for _, token in self.changes(port)]

    def stop(self, *ports):
        for port in ports:
            self.programs[port].process.terminate()
        for port in ports:
            self.assertEqual(self.programs[port].process.wait(30), 0)
            self.assertEqual(sum(count for count, _ in self.changes(port)), 0)

    def wipe(self, *ports):
        for port in ports:
            self.programs[port].kill()
        for port in ports:
            (self.directory / f"nodes-{port}.conf").unlink()

    def test_scaling_out_and_in_to_one_member_that_was_no_seed(self):
        self.add(*self.ports[:3])
        self.shared_by(*self.ports[:3])
        self.add(*self.ports[3:])
        for first in range(4):
            self.shared_by(*self.ports[first:])
            self.stop(self.ports[first])
        self.shared_by(self.ports[4])
        self.expect(0, "1 member", self.ports[4], "status")

    def test_tokens_grow_through_replacements_and_restarts_of_all(self):
        ports = self.ports[:3]
        self.add(*ports)
        tokens = self.shared_by(*ports)
        for port in ports:
            wait_until(lambda: "ok: survives 1" in self.ctl(port, "status").stdout, 60, "3 voters")
            self.wipe(port)
            self.add(port)
            tokens += self.shared_by(*ports)
            self.wait_status(port, lambda status: status["state"] == "ok"
                             and len(status["nodes"]) == 3, "the former member is retired")
        for end in (self.stop, self.wipe):
            end(*ports)
            self.add(*ports)
            later = self.shared_by(*ports)
            self.assertGreater(min(later), max(tokens))
            tokens = later

    def test_status_metrics_and_removal(self):
        ports, http = self.ports[:3], self.ports[4]
        self.add(ports[0], arguments=[f"--http-port={http}"])
        self.add(*ports[1:])
        self.shared_by(*ports)
        wait_until(lambda: self.ctl(ports[1], "status").returncode == 0, 30, "the status is ok")
        # Users' scripts read the members by these columns.
        self.assertRegex(self.expect(0, "3 members", ports[1], "status"),
                         r"\nMEMBER +ID +ZONE +HEALTH +SLOTS +VOTE\n"
                         r"(\S+:\d+ +\w{8} +\S+ +online +546[12] +(controller|voter|-)\n){3}\n")
        self.assertEqual(get(http, "/readyz")[0], 200)
        self.assertIn("clusterkit_survives 1", get(http, "/metrics")[1])
        self.assertNotRegex(get(http, "/metrics")[1], "clusterkit_(shard|copies|request|local)")
        self.assertEqual(get(http, "/")[0], 200)
        for command in (["handover"], ["pause"], ["rebalance"], ["backup", "folder"]):
            done = self.ctl(ports[0], *command)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("a group holds no data", done.stdout + done.stderr)
        self.expect(0, "is removed", ports[0], "remove", ports[2])
        self.assertEqual(self.programs[ports[2]].process.wait(30), 0)
        self.shared_by(*ports[:2])

    def test_a_node_that_waits_for_its_group_is_healthy_and_begins_one_by_bootstrap(self):
        port, http = self.ports[0], self.ports[4]
        self.add(port, arguments=[f"--http-port={http}"])
        wait_until(lambda: get(http, "/healthz")[0] == 200, 30, "the node listens")
        self.assertEqual(get(http, "/readyz")[0], 503)
        self.expect(5, "no group exists yet", port, "status")
        self.programs[port].wait_for(f"clusterkit-ctl 127.0.0.1:{port} bootstrap --without=")
        self.expect(1, "use bootstrap", port, "recover", "--yes")
        self.assertEqual(self.changes(port), [])
        self.bootstrap_without(port, *self.ports[1:3])
        self.shared_by(port)
        self.assertEqual(get(http, "/readyz")[0], 200)
        self.add(self.ports[1])
        self.shared_by(*self.ports[:2])

    def test_two_groups_merge_and_say_so(self):
        elder, younger, http = self.ports[:3]
        self.seeds = f"--seeds={elder},{younger}"
        self.add(elder, arguments=[f"--http-port={http}"])
        self.bootstrap_without(elder, younger)
        self.shared_by(elder)
        self.programs[elder].kill()
        self.add(younger)
        self.bootstrap_without(younger, elder)
        self.shared_by(younger)
        self.add(elder, arguments=[f"--http-port={http}"])
        self.wait_status(elder, lambda status: status["state"] == "ok" and len(status["nodes"]) == 2
                         and status["record"]["groups_merged"] == 1, "the groups are one")
        self.expect(0, "1 other group has merged into this one", younger, "status")
        self.assertIn("clusterkit_groups_merged 1", get(http, "/metrics")[1])

    def test_a_group_stays_ready_beside_an_elder_one_that_has_no_majority(self):
        elders, younger, http = self.ports[:3], self.ports[3], self.ports[4]
        self.seeds = "--seeds=" + ",".join(map(str, self.ports[:4]))
        self.add(*elders)
        self.bootstrap_without(elders[0], younger)
        self.shared_by(*elders)
        self.wait_ok(elders[0], 3)
        self.programs[elders[0]].kill()
        self.wipe(*elders[1:])
        self.add(younger, arguments=[f"--http-port={http}"])
        self.bootstrap_without(younger, *elders)
        self.shared_by(younger)
        self.add(elders[0])

        def merged():
            self.assertEqual(get(http, "/readyz")[0], 200)
            return len(self.status(younger)["nodes"]) == 2
        wait_until(merged, 60, "the last member of the elder group has joined")


class TwoClusters(OperatedTest):
    def test_both_clusters_of_a_service_say_so_and_the_younger_is_not_ready(self):
        elder, younger, *pages = free_ports(4)

        def start(port, http, other):
            self.start_node(port, f"--seeds={elder},{younger}", "--copies=1", f"--http-port={http}")
            self.expect(0, "has begun", port, "bootstrap", f"--without={other}")
        start(elder, pages[0], younger)
        self.wait_ok(elder, 1)
        self.programs[elder].process.send_signal(signal.SIGSTOP)
        start(younger, pages[1], elder)
        self.wait_ok(younger, 1)
        self.programs[elder].process.send_signal(signal.SIGCONT)
        for port, http, age, ready in ((elder, pages[0], "younger", 200),
                                       (younger, pages[1], "elder", 503)):
            self.wait_status(port, lambda status: status["nodes"][0]["other_cluster"], "it hears")
            wait_until(lambda: get(http, "/readyz")[0] == ready, 30, f"/readyz is {ready}")
            self.assertIn(f"{age} cluster", self.ctl(port, "status").stdout)
            self.assertIn(f'clusterkit_other_cluster{{age="{age}"}} 1', get(http, "/metrics")[1])
            self.assertEqual(get(http, "/healthz")[0], 200)


if __name__ == "__main__":
    unittest.main()
