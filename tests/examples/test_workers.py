"""Groups of real processes, with default options and no operator."""

import re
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
        self.assertRegex(self.expect(0, "3 members", ports[1], "status"), r"online +546[12] ")
        self.assertEqual(get(http, "/readyz")[0], 200)
        self.assertIn("clusterkit_survives 1", get(http, "/metrics")[1])
        self.assertEqual(get(http, "/")[0], 200)
        for command in (["handover"], ["pause"], ["rebalance"], ["backup", "folder"]):
            done = self.ctl(ports[0], *command)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("a group holds no data", done.stdout + done.stderr)
        self.expect(0, "is removed", ports[0], "remove", ports[2])
        self.assertEqual(self.programs[ports[2]].process.wait(30), 0)
        self.shared_by(*ports[:2])


if __name__ == "__main__":
    unittest.main()
