"""The component `postgres`, in the quota service, on PostgreSQL as it is really run."""

import contextlib
import os
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

from postgres_server import PostgresServer, find_pooler, find_programs
from programs import ExampleTest, kvtools, path_of
from quota_members import Members

WAITING = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"


class Setups(ExampleTest):
    def setUp(self):
        super().setUp()
        self.stack = self.enterContext(contextlib.ExitStack())
        self.server = self.stack.enter_context(PostgresServer(find_programs()))

    def member(self, url=None):
        members = Members([path_of("quota_service")], self.directory, url or self.server.url, 1)
        member, = self.stack.enter_context(members).add()
        self.eventually(lambda: member.take("acme") == (200, "1"), "the first request counts")
        return member

    def eventually(self, holds, what):
        kvtools.wait_until(holds, 60, what)

    def configure(self, setting):
        self.server.sql(f"ALTER SYSTEM SET {setting}")
        self.server.sql("SELECT pg_reload_conf()")

    def test_a_commit_that_has_reached_no_standby_is_in_doubt_and_keeps_no_session(self):
        standby = self.stack.enter_context(PostgresServer(find_programs(), self.server))
        self.configure("synchronous_standby_names = '*'")
        self.eventually(lambda: self.server.sql("SELECT sync_state FROM pg_stat_replication")
                        == "sync", "the standby is in sync")
        member = self.member()
        standby.stop()
        cancel = f"SELECT pg_cancel_backend(pid) {WAITING}"
        with ThreadPoolExecutor(8) as pool:
            answer = pool.submit(member.take, "acme")
            self.eventually(lambda: self.server.sql(cancel) is not None and answer.done(),
                            "the wait for the standby is cancelled")
            self.assertEqual(answer.result()[0], 500)
            self.assertLessEqual({status for status, _ in pool.map(member.take, range(16))},
                                 {500, 503})
        # The arbiter's call may be waiting.
        self.eventually(lambda: int(self.server.sql(f"SELECT count(*) {WAITING}")) <= 1,
                        "the sessions that were given up have ended")

    def test_a_serializable_default_fails_no_request(self):
        self.configure("default_transaction_isolation = serializable")
        member = self.member()
        self.server.sql("ANALYZE quota_usage")  # Then each statement reads the whole table.
        with ThreadPoolExecutor(12) as pool:
            self.assertEqual({status for status, _ in pool.map(member.take, list(range(12)) * 50)},
                             {200})

    @unittest.skipUnless(os.path.exists(find_pooler()), "PgBouncer is missing")
    def test_no_setting_reaches_the_other_clients_of_a_pool(self):
        pooled = self.stack.enter_context(self.server.pooler())
        self.member(pooled)
        self.assertEqual(self.server.sql("SHOW statement_timeout", pooled), "0")

    def test_a_request_that_finds_no_server_has_not_counted(self):
        member = self.member()
        self.server.stop()
        self.assertEqual(member.take("acme")[0], 503)


if __name__ == "__main__":
    if find_programs() is None:
        print("PostgreSQL is not installed: scripts/install_deps.sh --all")
        sys.exit(77)
    unittest.main()
