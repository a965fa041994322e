"""appendonly yes: a crash loses no acknowledged write."""

import pathlib
import resource
import shutil
import signal
from typing import Callable

import harness
import kvtools
from harness import RespError, Server, wait_until


class AppendLog(harness.ProcessTest):
    def started(self, *arguments: str) -> Server:
        server = self.server("--appendonly", "yes", *harness.DEBUG, *arguments)
        server.start()
        return server

    def records(self, server: Server) -> pathlib.Path:
        (path,) = server.directory.glob("appendonlydir/*.log")
        return path

    def assert_survives_a_crash(self, server: Server) -> None:
        def digest() -> tuple:
            with server.connect(60) as connection:  # With a sanitizer, this takes seconds.
                return connection.call("DEBUG", "DIGEST"), connection.call("DBSIZE")

        before = digest()
        self.assertGreater(before[1], 0)
        server.kill()
        server.start()
        self.assertEqual(digest(), before)

    def test_each_policy_keeps_all_kinds_of_writes_through_crashes(self):
        for policy in ("always", "everysec", "no"):
            server = self.started("--appendfsync", policy)
            for _ in range(2):
                for line in ("INCR n", "SET t v EX 1000", "RPUSH l a b", "BLPOP l 1", "MULTI",
                             "SADD s 1 2 3", "HINCRBYFLOAT h f 0.1", "EXEC", "SPOP s", "DEL t"):
                    server.call(*line.split())
                self.assert_survives_a_crash(server)

    def test_the_log_is_rewritten_while_writes_go_on(self):
        server = self.started("--auto-aof-rewrite-min-size", "20kb")

        def rewritten() -> bool:
            with server.connect(30) as connection:
                connection.pipeline([("INCR", f"n{number}") for number in range(100)])
            return int(server.info("persistence")["aof_rewrites"]) >= 4
        wait_until(rewritten, 60, "it is rewritten three times")
        self.assertLessEqual(len([*server.directory.glob("appendonlydir/*.log")]), 2)
        self.assert_survives_a_crash(server)

    def test_a_torn_last_record_is_cut_off_whole(self):
        server = self.started()
        server.call("SET", "kept", 1)
        sound = self.records(server).stat().st_size
        for line in ("MULTI", "SET a 1", "SET b 1", "EXEC"):
            server.call(*line.split())
        server.kill()
        whole = self.records(server).read_bytes()
        for torn in (whole[:-1], whole[:sound + 5], whole[:-9] + bytes(99),
                     whole[:sound] + bytes(99)):
            self.records(server).write_bytes(torn)
            server.start()
            self.assertEqual(server.call("KEYS", "*"), [b"kept"])
            server.call("SET", "later", 1)
            self.assert_survives_a_crash(server)
            server.kill()

    def test_damage_a_newer_format_and_a_missing_base_are_refused(self):
        server = self.started()
        for key in ("first", "second"):
            server.call("SET", key, 1)
        server.kill()
        whole = self.records(server).read_bytes()
        for old, new, words in ((b"first", b"worst", "is damaged at offset"),
                                (b"format 1", b"format 2", "of a newer release")):
            self.records(server).write_bytes(whole.replace(old, new))
            self.assert_refused(self.run_to_end(*server.arguments), words)
            self.assertEqual(self.records(server).read_bytes(), whole.replace(old, new))
        self.records(server).with_suffix(".rdb").unlink()
        self.assert_refused(self.run_to_end(*server.arguments), "lacks its .rdb file")

    def test_the_log_is_switched_on_and_off_while_the_server_runs(self):
        server = self.started("--appendonly", "no")
        server.call("SET", "before", 1)
        server.call("CONFIG", "SET", "appendonly", "yes")
        server.call("SET", "after", 1)
        server.kill()
        self.assert_refused(self.run_to_end(*server.arguments), "Start with appendonly yes")
        server.arguments += ["--appendonly", "yes"]
        server.start()
        server.call("SAVE")
        server.call("CONFIG", "SET", "appendonly", "no")
        server.arguments += ["--appendonly", "no"]
        self.assert_survives_a_crash(server)
        self.assertEqual(server.call("DBSIZE"), 2)

    def test_two_servers_may_not_share_a_log(self):
        second = self.server("--appendonly", "yes", "--dbfilename", "second.rdb",
                             name=self.started().directory.name)
        self.assert_refused(self.run_to_end(*second.arguments), "its own dir or appendfilename")

    def test_a_write_that_the_disk_refuses_is_not_acknowledged(self):
        def prepare() -> None:
            kvtools.die_with_parent()
            signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
            resource.setrlimit(resource.RLIMIT_FSIZE, (50_000, resource.RLIM_INFINITY))
        server = self.server("--appendonly", "yes", *harness.DEBUG)
        server.prepare = prepare
        server.start()
        with self.assertRaises((EOFError, OSError)):
            server.call("SET", "large", "x" * 60_000)
        with self.assertRaisesRegex(RespError, "MISCONF"):
            server.call("SET", "small", 1)
        resource.prlimit(server.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
        wait_until(lambda: server.call("SET", "small", 1) == "OK", 30, "it takes writes again")
        self.assert_survives_a_crash(server)

    def test_a_replica_logs_its_copy_and_goes_on_from_there(self):
        primary = self.started("--repl-diskless-sync-delay", "0")
        primary.call("SET", "copied", 1)
        replica = self.started("--replicaof", f"{kvtools.HOST} {primary.port}")
        wait_until(lambda: replica.call("DBSIZE") == 1, 30, "it has a copy")
        primary.call("SET", "streamed", 1)
        wait_until(lambda: primary.call("WAIT", 1, 100) == 1, 30, "it has confirmed")
        self.assert_survives_a_crash(replica)
        wait_until(lambda: primary.info("stats")["sync_partial_ok"] == "1", 30, "it goes on")

    def test_a_log_keeps_its_copy_in_sync_unless_it_was_restored(self):
        server = self.started("--cluster-enabled", "yes", "--cluster-node-timeout", "1000",
                              "--safe-writes", "yes", "--safe-writes-min-copies", "1")
        server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        wait_until(lambda: server.call("SET", "key", 1) == "OK", 30, "it takes writes")
        server.kill()
        server.start()
        wait_until(lambda: server.call("GET", "key") == b"1", 30, "it serves")
        server.kill()
        log = server.directory / "appendonlydir"
        shutil.copytree(log.rename(server.directory / "original"), log)
        server.start()
        wait_until(lambda: "data missing" in server.log().rpartition("is starting")[2], 30,
                   "it distrusts the copy")

    def test_a_lower_limit_for_strings_stops_neither_a_replay_nor_a_replica(self):
        limit = ("--proto-max-bulk-len", "1mb")
        primary = self.started("--repl-diskless-sync-delay", "0")
        replica = self.started("--replicaof", f"{kvtools.HOST} {primary.port}", *limit)
        wait_until(lambda: primary.call("WAIT", 1, 100) == 1, 30, "it follows")
        writes = (("SETRANGE", "a", 1 << 20, "x"), ("APPEND", "a", "x"),
                  ("SETBIT", "b", 8 << 20, 1), ("BITFIELD", "c", "SET", "u8", 8 << 20, 1))
        for words in writes:
            primary.call(*words)
        wait_until(lambda: replica.call("DBSIZE") == 3, 30, "it has the writes")
        self.assertEqual(primary.info("stats")["sync_full"], "1")
        primary.arguments += limit
        self.assert_survives_a_crash(primary)
        for words in writes:
            with self.assertRaisesRegex(RespError, "maximum allowed size|out of range"):
                primary.call(*words)

    def test_the_log_is_not_switched_off_while_it_loads(self):
        server = self.started()
        with server.connect(60) as connection:
            connection.pipeline([("SET", f"key:{n}", "x" * 40) for n in range(300_000)], 10_000)
        server.kill()
        server.start(wait=0)

        def refused() -> bool:
            with server.connect(60) as connection:
                replies = connection.pipeline([("CONFIG", "SET", "appendonly", "no"), ("PING",)])
            self.assertRegex(str(replies[1]), "LOADING")
            self.assertRegex(str(replies[0]), "while the data is loading")
            return True
        wait_until(refused, 30, "it answers", pause=0.001)
        server.wait_ready(60)
        self.assert_survives_a_crash(server)
        self.assertEqual(server.call("DBSIZE"), 300_000)

    def test_a_server_without_a_log_leaves_that_of_its_neighbour_alone(self):
        owner = self.started()
        owner.call("SET", "key", 1)
        for name in ("dump.rdb", "second.rdb"):
            neighbour = self.server("--dbfilename", name, name=owner.directory.name)
            neighbour.start()
        owner.kill()
        neighbour.kill()
        neighbour.start()
        self.assertEqual(neighbour.call("DBSIZE"), 0)
        with self.assertRaisesRegex(RespError, "its own dir or appendfilename"):
            neighbour.call("CONFIG", "SET", "appendonly", "yes")
        neighbour.call("CONFIG", "SET", "appendonly", "no")
        owner.start()
        self.assertEqual(owner.call("GET", "key"), b"1")

    def test_a_log_that_the_shard_did_not_write_is_kept_whole(self):
        server = self.started()
        server.call("SET", "key", 1)
        server.kill()
        server.arguments += ["--cluster-enabled", "yes"]
        server.start()
        wait_until(lambda: server.info("persistence")["aof_rewrites"] == "1", 30, "a new log")
        reader = self.server("--appendonly", "yes")
        (reader.directory / "appendonlydir").mkdir()
        for kept in server.directory.glob("appendonlydir/*.kept-1"):
            shutil.copy(kept, reader.directory / "appendonlydir" / kept.stem)
        reader.start()
        self.assertEqual(reader.call("GET", "key"), b"1")

    def assert_an_old_log_is_refused(self, server: Server, write: Callable[[], None]) -> None:
        log, away = server.directory / "appendonlydir", server.directory / "away"
        server.stop(30)
        log.rename(away)
        server.arguments += ["--appendonly", "no"]
        server.start()
        write()
        server.stop(30)
        away.rename(log)
        server.arguments += ["--appendonly", "yes"]
        for _ in range(2):
            self.assert_refused(self.run_to_end(*server.arguments), "is newer than the append-only")
        log.rename(away)
        server.start()
        self.assertEqual(server.call("DBSIZE"), 2)

    def test_an_old_log_does_not_win_over_a_newer_snapshot(self):
        server = self.started("--save", "3600 1")
        server.call("SET", "old", 1)
        self.assert_an_old_log_is_refused(server, lambda: server.call("SET", "new", 1))
        for _ in range(2):
            server.call("INCR", "new")
            self.assert_survives_a_crash(server)
            server.call("SAVE")

    def test_an_old_log_of_a_replica_does_not_pass_for_its_copy(self):
        primary, replica = (
            self.started("--cluster-enabled", "yes", "--cluster-node-timeout", "2000",
                         "--safe-writes", "auto", "--save", "3600 1",
                         "--repl-diskless-sync-delay", "0") for _ in range(2))
        primary.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        replica.call("CLUSTER", "MEET", kvtools.HOST, primary.port)
        name = primary.text("CLUSTER", "MYID")
        wait_until(lambda: replica.call("CLUSTER", "REPLICATE", name) == "OK", 30, "it follows")

        def write(key: str, keys: int) -> None:
            wait_until(lambda: primary.call("SET", key, 1) == "OK", 30, "it takes writes")
            wait_until(lambda: replica.call("DBSIZE") == keys, 30, "the replica has the key")
        write("old", 1)
        self.assert_an_old_log_is_refused(replica, lambda: write("new", 2))


if __name__ == "__main__":
    harness.main()
