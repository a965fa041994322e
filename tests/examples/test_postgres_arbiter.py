"""Workers with an arbiter in a real PostgreSQL server, through the deaths of both kinds."""

import os
import signal
import sys
import time
import unittest
import unittest.mock

from operated_service import OperatedTest, get, wait_until
from postgres_rounds import PARTITIONS, rounds_in
from postgres_server import PostgresServer, find_programs
from programs import free_ports

FOREIGN = "not a value of clusterkit"


class Arbitrated(OperatedTest):
    @classmethod
    def setUpClass(cls):
        cls.server = PostgresServer(find_programs()).__enter__()
        cls.addClassCleanup(cls.server.__exit__)
        os.environ["DATABASE_URL"] = cls.server.url

    def setUp(self):
        super().setUp()
        self.name = self.id().rpartition(".")[2][:60]
        *self.ports, self.http = free_ports(6)
        self.all = []

    def tearDown(self):
        """No token is seen at two workers, or after a greater one of its partition."""
        spans = {}
        for number, worker in enumerate(self.all):
            rounds = rounds_in(worker.printed())
            # A token was read between the beginnings of its round and of the next.
            for this, ended in zip(rounds, [one.began for one in rounds[1:]] + [float("inf")]):
                for key in this.tokens.items():
                    owner, first, _ = spans.get(key, (number, ended, None))
                    self.assertEqual(owner, number, f"two workers have had {key}")
                    spans[key] = number, first, this.began
        self.assertTrue(spans)
        for (partition, token), (_, _, last) in spans.items():
            for (other, greater), (_, first, _) in spans.items():
                if other == partition and greater > token:
                    self.assertLessEqual(last, first, f"{token} outlives {greater} at {partition}")

    def add(self, *ports):
        for port in ports:
            http = [f"--http-port={self.http}"] if port == self.ports[0] else []
            self.start_node(port, "--seeds=" + ",".join(map(str, self.ports)), *http,
                            f"--cluster-name={self.name}", "--node-timeout=1s",
                            program="postgres_worker")
            self.all.append(self.programs[port])

    def await_rounds(self, ports, done, what):
        since = time.monotonic()

        def look():
            last = [rounds_in(self.programs[port].printed()[-20:])[-1:] for port in ports]
            return (all(one and one[0].began > since for one in last)
                    and done([one[0].tokens for one in last]))
        wait_until(look, 60, what, pause=0.1)

    def owned_by(self, *ports):
        self.await_rounds(ports, lambda shares: sum(map(len, shares)) == PARTITIONS,
                          f"{ports} own all partitions")

    def idle(self, *ports):
        self.await_rounds(ports, lambda shares: not any(shares), f"{ports} own nothing")

    def settled(self, *ports):
        status = self.wait_status(
            ports[0], lambda status: status["state"] == "ok" and len(status["nodes"]) == len(ports)
            and all(node["primaries"] for node in status["nodes"]), "each member has a share")
        self.owned_by(*ports)
        return status

    def troubled(self, port, words):
        self.wait_status(port, lambda status: any(words in finding["text"] for finding in
                                                  status.get("findings", [])), f"{words} is told")

    def test_either_of_two_members_dies(self):
        pair = self.ports[:2]
        self.add(*pair)
        for votes in (True, False):
            status = self.settled(*pair)
            self.assertEqual(status["survives"], 1)
            dead, survivor = pair if self.node(status, pair[0])["voter"] == votes else pair[::-1]
            self.programs[dead].kill()
            self.owned_by(survivor)
            if votes:
                (self.directory / f"nodes-{dead}.conf").unlink()
                self.add(dead)

    def test_a_weaker_synchronous_commit_is_raised(self):
        self.server.sql("CREATE TABLE IF NOT EXISTS clusterkit_arbiter "
                        "(name text PRIMARY KEY, value text NOT NULL); "
                        "ALTER TABLE clusterkit_arbiter "
                        "ADD durability text DEFAULT current_setting('synchronous_commit')")
        with unittest.mock.patch.dict(os.environ, PGOPTIONS="-c synchronous_commit=local"):
            self.add(self.ports[0])
        self.owned_by(self.ports[0])
        self.assertEqual(self.server.sql(
            f"SELECT durability FROM clusterkit_arbiter WHERE name = '{self.name}'"), "on")
        self.server.sql("DROP TABLE clusterkit_arbiter")

    def test_four_of_five_members_die(self):
        self.add(*self.ports)
        self.settled(*self.ports)
        sessions = "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'"
        wait_until(lambda: self.server.sql(sessions) == "1", 60, "no member keeps a session")
        for port in self.ports[:4]:
            self.programs[port].kill()
        self.owned_by(self.ports[4])

    def test_the_server_freezes_and_is_restarted(self):
        pair = self.ports[:2]
        self.add(*pair)
        self.settled(*pair)
        self.server.send(signal.SIGSTOP)
        try:
            self.troubled(pair[0], "PostgreSQL")
            self.idle(*pair)
            wait_until(lambda: "clusterkit_arbiter_trouble 1" in get(self.http, "/metrics")[1], 60,
                       "this member has tried the arbiter, too")
            self.assertEqual([get(self.http, path)[0] for path in ("/healthz", "/readyz")],
                             [200, 503])
        finally:
            self.server.send(signal.SIGCONT)
        self.settled(*pair)
        self.server.stop()
        try:
            self.idle(*pair)
        finally:
            self.server.start()
        self.settled(*pair)
        self.assertIn("clusterkit_arbiter_trouble 0", get(self.http, "/metrics")[1])

    def test_a_foreign_value_is_told_of_and_left_alone(self):
        port, row = self.ports[0], f"WHERE name = '{self.name}'"
        self.server.sql("SET client_min_messages = error; DROP TABLE IF EXISTS clusterkit_arbiter; "
                        "CREATE TABLE clusterkit_arbiter (name text PRIMARY KEY, value text); "
                        f"INSERT INTO clusterkit_arbiter VALUES ('{self.name}', '{FOREIGN}')")
        self.addCleanup(self.server.sql, "DROP TABLE clusterkit_arbiter")  # Others create it.
        self.add(port)
        self.programs[port].wait_for("arbiter.*value|value.*arbiter")
        self.troubled(port, "arbiter")
        self.assertNotEqual(self.ctl(port, "recover", "--yes").returncode, 0)
        time.sleep(6)  # An unchanged value of its own kind would be taken over by now.
        self.assertEqual(self.server.sql(f"SELECT value FROM clusterkit_arbiter {row}"), FOREIGN)
        self.assertFalse(any(one.tokens for one in rounds_in(self.programs[port].printed())))
        self.server.sql(f"UPDATE clusterkit_arbiter SET value = '' {row}")
        self.owned_by(port)
        self.programs[port].kill()


class Misconfigured(OperatedTest):
    def test_no_part_of_a_password_is_told(self):
        for url in ("postgresql://u:SECRET@[::1/db", "password=my SECRET",
                    "postgresql://u:a@SECRET@%2Fnowhere/db", "postgresql://%2Fnowhere:SECRET/a@b"):
            port = free_ports(1)[0]
            with self.subTest(url), unittest.mock.patch.dict(os.environ, DATABASE_URL=url):
                worker = self.start("postgres_worker", port, f"--seeds={port}")
                self.assertIn("is malformed", worker.wait_for("the arbiter fails"))
                status = self.ctl(port, "status").stdout
                self.assertIn("is malformed", status)
                self.assertNotIn("SECRET", status + "".join(worker.printed()))


if __name__ == "__main__":
    if find_programs() is None:
        print("PostgreSQL is not installed: scripts/install_deps.sh --all")
        sys.exit(77)
    unittest.main()
