"""The quota service on a real PostgreSQL server."""

import itertools
import json
import os
import shutil
import signal
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

from postgres_server import PostgresServer, find_programs
from programs import BIN, ROOT, ExampleTest, kvtools, path_of
from quota_members import Callers, Members, call


class Quota(ExampleTest):
    def test_no_count_is_lost_in_a_rollout_a_freeze_and_a_restart_of_the_database(self):
        server = PostgresServer(find_programs()).__enter__()
        self.addCleanup(server.__exit__)
        members = Members([path_of("quota_service")], self.directory, server.url, 6)
        self.addCleanup(members.__exit__)
        first = members.add(3)
        self.check_requests(first)

        with Callers(first, 2, pause=0.01) as callers:
            callers.roll_out(members)
        self.assertEqual(callers.failures, [])
        self.assertEqual([member.process.returncode for member in first], [0, 0, 0])
        rows = server.sql("SELECT tenant, used FROM quota_usage WHERE tenant LIKE 'tenant-%'")
        stored = {row.split("|")[0]: int(row.split("|")[1]) for row in rows.splitlines()}
        self.assertEqual(stored, callers.counted)

        self.check_burst(callers.targets)
        self.check_refusals(callers.targets[0], server)
        self.check_freeze(callers.targets, server)
        server.stop()
        self.assertIn(callers.targets[0].take("acme")[0], (500, 503))
        server.start()
        self.eventually(lambda: callers.targets[0].take("acme", 0) == (200, "7"))
        # The other connections still date from before the restart.
        self.assertNotIn(500, [callers.targets[0].take(f"later-{n}")[0] for n in range(30)])
        self.check_limit(callers.targets)

    def eventually(self, holds):
        kvtools.wait_until(holds, 60, "the expected answer")

    def check_requests(self, members):
        self.assertEqual([member.take("acme", 2) for member in members],
                         [(200, "2"), (200, "4"), (200, "6")])
        for member in members:
            self.assertEqual(call(member.api, "/take?tenant=" + "x" * 5000, "")[0], 400)
            self.assertEqual(call(member.api, "/take", "tenant=acme", Origin="null")[0], 403)
            self.assertEqual(member.take("x" * 201), (400, "a tenant has 1 to 200 bytes"))
            for tenant, amount in ("", 1), ("a\0b", 1), (b"\xff", 1), ("acme", -1), ("acme", 2**32):
                self.assertEqual(member.take(tenant, amount)[0], 400)
        for tenant in "x" * 200, "Zoë & Co'; --":
            self.assertEqual([member.take(tenant)[1] for member in members], ["1", "2", "3"])

    def check_burst(self, members):
        """Far more requests than threads: each is counted or refused, and none is left in doubt."""
        with ThreadPoolExecutor(600) as pool:
            answers = pool.map(lambda number: members[number % 3].take(f"burst-{number}")[0],
                               range(1200))
        self.assertLessEqual(set(answers), {200, 503})

    def check_refusals(self, member, server):
        self.assertEqual(member.take("late"), (200, "1"))
        # This stands for a write that has timed out, and arrives after the owner has loaded again.
        server.sql("UPDATE quota_usage SET used = 11 WHERE tenant = 'late'")
        self.assertEqual(member.take("late"), (200, "12"))
        # And this stands for a successor that has loaded while the owner was frozen.
        server.sql("UPDATE quota_usage SET token = token + 1000000000000 WHERE tenant = 'late'")
        self.assertEqual(member.take("late")[0], 503)
        self.assertEqual(server.sql("SELECT used FROM quota_usage WHERE tenant = 'late'"), "12")

    def check_freeze(self, members, server):
        self.assertEqual(members[0].take("acme", 0), (200, "6"))
        told = self.run_to_end("clusterkit-ctl", members[0].port, "owner", "acme", "--json").stdout
        port = int(json.loads(told)["address"].rpartition(":")[2])
        owner = next(member for member in members if member.port == port)
        others = [member for member in members if member is not owner]
        token = "SELECT token FROM quota_usage WHERE tenant = 'acme'"
        before = int(server.sql(token))
        owner.process.send_signal(signal.SIGSTOP)
        self.eventually(lambda: others[0].take("acme", 0)[0] == 200)
        # The successor has only read, and the database refuses the frozen owner already.
        self.assertGreater(int(server.sql(token)), before)
        self.assertEqual(others[0].take("acme"), (200, "7"))
        self.assertIsNone(owner.process.poll(), owner.describe())
        owner.process.send_signal(signal.SIGCONT)
        self.assertEqual(owner.take("acme", 0), (200, "7"), owner.describe())

    def check_limit(self, members):
        done = self.run_to_end("clusterkit-ctl", members[0].port, "set-config", "8")
        self.assertEqual(done.returncode, 0, done.stdout)
        # A try that comes before the new limit counts, so each try has a tenant of its own.
        # Thirty tenants in a row are spread over all members.
        tenants = itertools.count()
        self.eventually(lambda: all(members[0].take(next(tenants), 9)[0] == 429 for _ in range(30)))
        self.eventually(lambda: members[1].take("acme") == (200, "8"))
        self.assertEqual(members[2].take("acme")[0], 429)
        self.run_to_end("clusterkit-ctl", members[0].port, "set-config", "5k")
        for member in members:
            self.eventually(lambda: "the limit stays 8" in member.log.read_text())
        self.assertEqual([members[0].take("typo", amount)[0] for amount in (8, 1)], [200, 429])

    def test_one_command_starts_it_and_leaves_nothing(self):
        # The script takes fixed ports above the first one, which this namespace keeps free.
        if subprocess.run(["unshare", "-n", "true"], stderr=subprocess.DEVNULL).returncode:
            self.skipTest("network namespaces need root")
        self.directory.chmod(0o755)
        environment = dict(os.environ, BIN=str(BIN), TMPDIR=str(self.directory))
        environment.pop("DATABASE_URL", None)
        with kvtools.spawn(["unshare", "-n", "sh", "-c", 'ip link set lo up && exec "$0"',
                            ROOT / "examples/quota/run.sh"],
                           env=environment, stdout=subprocess.PIPE, text=True) as script:
            try:
                curl = next(line for line in script.stdout if "curl" in line).split()
                answer = subprocess.check_output(
                    ["nsenter", "-n", f"-t{script.pid}", *curl, "-sS", "--noproxy", "*"], text=True)
            finally:
                script.terminate()
                script.communicate()
        self.assertEqual((answer, script.returncode), ("1\n", 0))
        self.assertEqual(list(self.directory.iterdir()), [])

    @unittest.skipUnless(shutil.which("strace"), "strace is not installed")
    def test_a_member_whose_api_fails_leaves_its_group(self):
        port, api = kvtools.free_ports(2)
        done = subprocess.run(
            ["strace", "-qqf", "-o/dev/null", "-einject=accept:error=ENOBUFS", "timeout",
             "--signal=KILL", "30", path_of("quota_service"), str(port), f"--seeds={port}",
             f"--api-port={api}"], cwd=self.directory, capture_output=True, text=True,
            env=dict(os.environ, DATABASE_URL=f"host={self.directory}"))
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("the API can accept no more connections", done.stderr)

    def test_bad_flags_are_named(self):
        for flag in "--api-port=0", "--api-prot=8000", "--partitions=100000":
            done = self.run_to_end("quota_service", 7001, "--seeds=7001", flag)
            self.assertEqual(done.returncode, 2)
            self.assertIn(flag, done.stdout)


if __name__ == "__main__":
    if find_programs() is None:
        print("skipped: PostgreSQL is not installed")
        sys.exit(77)
    unittest.main()
