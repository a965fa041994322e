#!/usr/bin/env python3
"""What an operator reads in the logs of a group and of a service."""

import re
import signal
import unittest

from programs import ExampleTest, free_ports

LINE = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z (DEBUG|INFO|WARNING|ERROR) "
                  r"clusterkit: (.+)")
JARGON = re.compile(r"seeking|copies-port|clusterkit:|founder|founding|founds|record|office"
                    r"|own word|FAIL|epoch|[0-9a-f]{40}")
# A busy machine must not look like a failure.
PATIENT = ("--node-timeout=10s", "--quick-detection=off")


def log_of(program):
    """The level and text of each line, without the lines that smallest_worker prints itself."""
    lines = [line for line in program.printed() if not re.match(r"(gained|lost) \d+ slots", line)]
    assert all(map(LINE.fullmatch, lines)), "\n".join(lines)
    return [LINE.fullmatch(line).groups() for line in lines]


class Logs(ExampleTest):
    def three(self, name, *flags):
        self.ports = free_ports(3)
        seeds = "--seeds=" + ",".join(map(str, self.ports))
        return [self.start(name, port, seeds, *flags) for port in self.ports]

    def assert_readable(self, programs):
        for program in programs:
            for _, text in log_of(program):
                self.assertRegex(text, r"^[A-Z0-9].*\.$")
                self.assertNotRegex(text, JARGON)

    def assert_healthy_start(self, programs, last):
        for program in programs:
            program.wait_for(last, 60)
            program.wait_for(r"The voters are [\d.:]+, [\d.:]+ and [\d.:]+, and the controller")
        self.assert_readable(programs)
        for program in programs:
            log = log_of(program)
            self.assertLessEqual(len(log), 8, log)
            # On a busy machine the last process starts seconds after the first.
            self.assertEqual([text for level, text in log if level != "INFO" and
                              not re.search("stood still|no new node answers", text)], [])
            program.wait_for(r"has (bootstrapped|joined) .*, which has 3 (members|nodes): ")

    def test_a_group_starts_in_a_few_lines_and_tells_of_a_stop(self):
        members = self.three("smallest_worker", *PATIENT)
        self.assert_healthy_start(members, r"INFO .* has gained \d+ slots with token \d+")
        members[2].process.terminate()
        self.assertEqual(members[2].process.wait(60), 0)
        members[2].printed()
        members[2].wait_for(r"INFO \S+ This member releases 546\d slots .* because it stops")
        self.assertEqual(log_of(members[2])[-1],
                         ("INFO", "This member has left its group, and has stopped."))
        members[0].wait_for(rf"INFO \S+ The member 127.0.0.1:{self.ports[2]} has left")
        members[0].wait_for("and owns 8192")
        self.assert_readable(members)

    def test_a_service_starts_in_a_few_lines_and_tells_of_a_failover(self):
        nodes = self.three("sharded_counter", *PATIENT)
        self.assert_healthy_start(nodes, "This node is ready. It holds copies of 12 of 12")
        nodes[2].kill()
        nodes[0].wait_for(rf"WARNING \S+ The node 127.0.0.1:{self.ports[2]} has failed", 60)
        nodes[0].wait_for(r"INFO \S+ 4 shards have a new primary", 60)
        nodes[1].kill()
        nodes[0].wait_for(r"WARNING \S+ No majority of the 3 voters is within reach", 60)
        self.assert_readable(nodes)

    def test_a_member_that_was_frozen_says_so_before_it_tells_of_its_loss(self):
        members = self.three("smallest_worker")
        for member in members:
            member.wait_for("and owns 546", 60)
        members[2].process.send_signal(signal.SIGSTOP)
        members[0].wait_for("and owns 8192", 60)
        members[2].process.send_signal(signal.SIGCONT)
        members[2].wait_for(r"WARNING \S+ This member has lost 546\d slots")
        self.assertRegex(" ".join(members[2].lines), "has stood still for about .* has lost")
        members[0].wait_for(rf"INFO \S+ The member 127.0.0.1:{self.ports[2]} is back", 60)
        self.assert_readable(members)

    def test_the_level_is_chosen_by_a_flag(self):
        quiet, verbose = (self.start("smallest_worker", port, f"--seeds={port}", "--copies=2",
                                     f"--log-level={level}")
                          for port, level in zip(free_ports(2), ("warning", "debug")))
        verbose.wait_for(r"DEBUG \S+ cluster state ok")
        quiet.wait_for("^gained 16384 slots")
        self.assertEqual({level for level, _ in log_of(quiet)}, {"WARNING"})


if __name__ == "__main__":
    unittest.main()
