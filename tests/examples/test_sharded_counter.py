#!/usr/bin/env python3
"""sharded_counter as processes: clients over TCP, SIGKILL, SIGSTOP, SIGTERM."""

import contextlib
import resource
import signal
import time
import unittest
from typing import List

from line_clients import Client, History
from programs import ExampleTest, Program, free_ports, kvtools

wait_until = kvtools.wait_until
KEYS = ("apples", "pears", "plums", "figs")


class ShardedCounter(ExampleTest):
    def form(self, count: int) -> List[int]:
        self.ports = free_ports(count)
        self.programs = {port: self.start_node(port) for port in self.ports}
        wait_until(lambda: all(self.count("INCR", key) for key in KEYS), 60, "all keys count")
        self.settle()
        return self.ports

    def start_node(self, port: int) -> Program:
        return self.start("sharded_counter", port, "--seeds=" + ",".join(map(str, self.ports)))

    def settle(self) -> None:
        """Waits until each shard has all its copies in sync, so that one node may fail."""
        status = ("clusterkit-ctl", self.ports[0], "status")
        wait_until(lambda: self.run_to_end(*status).returncode == 0, 60, "the cluster is ok")

    def count(self, command: str, key: str) -> int:
        """Asks one node after the other, and goes where it is sent. 0: nobody knows."""
        for port in self.ports:
            with contextlib.suppress(OSError), contextlib.closing(Client(port)) as client:
                answer = client.ask(f"{command} {key}")
                if answer.startswith("MOVED "):
                    with contextlib.closing(Client(int(answer.split()[2]))) as owner:
                        answer = owner.ask(f"{command} {key}")
                if answer.isdigit():
                    return int(answer)
        return 0

    def owner(self, key: str) -> int:
        for port in self.ports * 10:  # A failover may be under way.
            with contextlib.suppress(OSError), contextlib.closing(Client(port, 2)) as client:
                answer = client.ask(f"GET {key}")
                if answer.isdigit():
                    return port
            time.sleep(0.1)
        self.fail(f"no node serves {key}")

    def test_a_sigkill_loses_nothing_and_the_node_comes_back_as_a_copy(self) -> None:
        self.form(3)
        before = self.count("GET", "apples")
        killed = self.owner("apples")
        self.programs[killed].kill()
        wait_until(lambda: self.count("INCR", "apples") == before + 1, 30, "a successor counts")
        self.programs[killed] = self.start_node(killed)
        self.settle()
        # Without the others it could not count on.
        other = next(port for port in self.ports if port not in (killed, self.owner("apples")))
        self.programs[other].kill()
        wait_until(lambda: self.count("INCR", "apples") > before + 1, 30, "the copy is needed")

    def test_seeds_found_one_cluster_that_later_and_wiped_nodes_join(self) -> None:
        a, b, c, later = self.ports = free_ports(4)
        seeds = {a: f"{c},{b},{a},{b}", b: f"localhost:{a},localhost:{b},localhost:{c}",
                 c: f"{a},{b},127.0.0.1:{c}", later: f"localhost:{c}"}

        def start(port: int) -> Program:
            return self.start("sharded_counter", port, f"--seeds={seeds[port]}",
                              f"--zone=z{port}", "--cluster-name=shop")

        programs = {port: start(port) for port in (a, b, c)}
        wait_until(lambda: self.count("INCR", "apples"), 60, "the founders count")
        before = self.count("GET", "apples")
        start(later).wait_for(f"zone z{a}")
        programs[a].kill()
        (self.directory / f"nodes-{a}.conf").unlink()
        start(a)
        wait_until(lambda: self.count("INCR", "apples") > before, 30, "the count goes on")

        def leads_again() -> bool:
            with contextlib.suppress(OSError), contextlib.closing(Client(a)) as client:
                return f":{a}=primary " in client.ask("SHARDS").replace(";", " ") + " "
            return False
        wait_until(leads_again, 30, "the wiped node leads a shard")

    def test_a_node_that_is_told_to_end_hands_over_first(self) -> None:
        self.form(3)
        before = self.count("GET", "apples")
        ended = self.owner("apples")
        self.programs[ended].process.send_signal(signal.SIGTERM)
        self.assertEqual(self.programs[ended].process.wait(timeout=30), 0)
        self.assertEqual(self.count("INCR", "apples"), before + 1)

    def test_clients_cannot_tell_the_nodes_from_a_single_machine(self) -> None:
        self.form(6)
        nodes = [("127.0.0.1", port) for port in self.ports]
        with History(nodes, [f"n{key}" for key in KEYS], "INCR {key}") as history:
            for _ in nodes:
                history.add_client()
            time.sleep(1)
            killed = self.owner("napples")
            self.programs[killed].kill()
            time.sleep(3)
            self.programs[killed] = self.start_node(killed)
            time.sleep(3)
            hung = self.programs[self.owner("npears")].process
            hung.send_signal(signal.SIGSTOP)
            time.sleep(4)
            hung.send_signal(signal.SIGCONT)
            before = history.answers()
            wait_until(lambda: history.answers() > before + 500, 60, "clients are served")
        history.check()

    def test_what_is_too_long_is_refused_in_words(self) -> None:
        self.form(3)
        before = self.count("GET", "apples")
        with contextlib.closing(Client(self.ports[0])) as flood:
            flood.socket.sendall(b"x" * (4 << 20))
            self.assertEqual(flood.hear(), "REFUSED a line may have 1048576 bytes at most")
            self.assertEqual(flood.ask("x\nhello"), "REFUSED say INCR key or GET key")
        self.assertEqual(self.count("GET", "apples"), before)

    def test_clients_leave_half_of_the_open_files_to_the_node(self) -> None:
        self.form(3)
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.prlimit(self.programs[self.ports[0]].process.pid, resource.RLIMIT_NOFILE,
                         (80, hard))
        with contextlib.ExitStack() as clients:
            answers = [clients.enter_context(contextlib.closing(Client(self.ports[0]))).ask("GET x")
                       for _ in range(41)]
        refused = "REFUSED too many clients are connected"
        self.assertEqual([n for n, answer in enumerate(answers) if answer == refused], [40])


if __name__ == "__main__":
    unittest.main()
