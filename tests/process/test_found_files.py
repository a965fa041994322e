"""Files that others have put into a server's directory, and peers that are not who they seem."""

import os
import pathlib
import shutil
import socket
import time
from typing import Tuple

import harness
from harness import wait_until
from kvtools import HOST, Server, tag_in

CLUSTER = ("--cluster-enabled", "yes", "--cluster-node-timeout", "1000",
           "--repl-diskless-sync-delay", "0")
LOW = tag_in([0])  # A key in the first slot.


class Case(harness.ProcessTest):
    def started(self, *arguments: str) -> Server:
        server = self.server(*arguments)
        server.start()
        return server

    def wait_write(self, server: Server, key: str, value: str) -> None:
        wait_until(lambda: server.call("SET", key, value) == "OK", 20, "it takes writes")

    def owner_of_all(self, *arguments: str) -> Server:
        server = self.started(*CLUSTER, *arguments)
        server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        return server

    def two_primaries(self) -> Tuple[Server, Server]:
        low, high = self.started(*CLUSTER), self.started(*CLUSTER)
        low.call("CLUSTER", "ADDSLOTSRANGE", 0, 8191)
        high.call("CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
        low.call("CLUSTER", "MEET", HOST, high.port)
        wait_until(lambda: all(s.cluster_info()["cluster_state"] == "ok" for s in (low, high)), 20,
                   "they are a cluster")
        return low, high


class Files(Case):
    def backup_of(self, key: str) -> pathlib.Path:
        """The snapshot of a cluster that is gone."""
        old = self.owner_of_all()
        self.wait_write(old, key, "saved")
        old.call("SAVE")
        old.kill()
        return old.directory / "dump.rdb"

    def test_a_backup_is_served_by_the_new_owner_of_its_slots_and_refused_by_others(self):
        backup = self.backup_of(LOW)
        low, high = self.two_primaries()
        for server in (low, high):
            server.stop()
            shutil.copy(backup, server.directory)
        self.assert_refused(self.run_to_end(*high.arguments), "1 of its 1 keys are in slots of")
        self.assertEqual((high.directory / "dump.rdb").read_bytes(), backup.read_bytes())
        (high.directory / "dump.rdb").unlink()
        high.start()
        low.start()
        wait_until(lambda: low.call("GET", LOW) == b"saved", 20, "the backup is served")
        self.wait_write(low, LOW, "later")
        low.call("SAVE")
        self.assertEqual((low.directory / "dump.rdb.kept-1").read_bytes(), backup.read_bytes())

    def test_a_second_server_may_not_share_a_snapshot(self):
        first = self.started("--save", "60 1")
        second = self.server("--save", "60 1", name=first.directory.name)
        self.assert_refused(self.run_to_end(*second.arguments), "its own dir or dbfilename")
        second.arguments += ["--dbfilename", "second.rdb"]
        second.start()

    def test_servers_without_save_points_share_a_directory_and_only_one_saves(self):
        first = self.started()
        second = self.server(name=first.directory.name)
        second.start()
        first.call("SAVE")
        saved = (first.directory / "dump.rdb").read_bytes()
        second.kill()
        second.start()
        second.call("SET", "key", 1)
        for words in (("SAVE",), ("BGSAVE",), ("CONFIG", "SET", "save", "60 1")):
            with self.assertRaisesRegex(harness.RespError, "its own dir or dbfilename"):
                second.call(*words)
        self.assertEqual((first.directory / "dump.rdb").read_bytes(), saved)
        first.kill()
        self.assertEqual(second.call("SAVE"), "OK")

    def test_a_primary_does_not_start_from_the_snapshot_of_another_shard(self):
        low, high = self.two_primaries()
        self.wait_write(low, LOW, "saved")
        for server in (low, high):
            server.call("SAVE")
            server.kill()
        shutil.copy(high.directory / "dump.rdb", low.directory)
        self.assert_refused(self.run_to_end(*low.arguments), "is of another shard of this cluster")

    def test_other_users_cannot_read_the_files_with_data(self):
        server = self.owner_of_all("--appendonly", "yes", "--safe-writes", "auto",
                                   "--save", "60 1", "--logfile", "own.log")
        self.wait_write(server, LOW, "secret")
        server.stop(30)
        names = ("dump.rdb", "dump.rdb.copy", "own.log", "appendonlydir")
        for path in (*map(server.directory.joinpath, names), *server.directory.glob("append*/*")):
            self.assertEqual(path.stat().st_mode & 0o077, 0, path)

    def test_the_snapshot_of_a_shard_that_a_node_has_left_is_no_backup(self):
        primary, replica = self.owner_of_all(), self.started(*CLUSTER)
        self.wait_write(primary, LOW, "of the shard")
        replica.call("CLUSTER", "MEET", HOST, primary.port)
        name = primary.text("CLUSTER", "MYID")
        wait_until(lambda: replica.call("CLUSTER", "REPLICATE", name) == "OK", 20, "it follows")
        wait_until(lambda: replica.call("DBSIZE") == 1, 20, "it has a copy")
        wait_until(lambda: replica.call("SAVE") == "OK", 20, "it has saved")
        primary.kill()
        replica.call("CLUSTER", "RESET", "HARD")
        wait_until((replica.directory / "dump.rdb.former").exists, 20, "the file is set aside")
        replica.kill()
        replica.start()
        self.assertEqual(replica.call("DBSIZE"), 0)

    def test_a_file_that_is_put_in_place_under_a_running_server_is_kept(self):
        server = self.started()
        server.call("SAVE")
        server.call("BGSAVE")
        wait_until(lambda: server.info("persistence")["rdb_saves"] == "2", 20, "it has saved")
        server.call("SAVE")
        self.assertEqual([*server.directory.glob("*.kept-*")], [])
        (server.directory / "dump.rdb").write_bytes(b"a backup")
        server.call("SAVE")
        self.assertEqual((server.directory / "dump.rdb.kept-1").read_bytes(), b"a backup")

    def test_an_append_only_file_with_more_than_the_snapshot_is_refused(self):
        server = self.started()
        server.call("SAVE")
        server.kill()
        server.arguments += ["--appendonly", "yes"]
        snapshot = server.directory / "dump.rdb"
        log = server.directory / "appendonlydir" / "appendonly.aof.1.incr.aof"
        log.parent.mkdir()
        log.write_bytes(b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n")
        os.utime(snapshot, (1000, 1000))
        self.assert_refused(self.run_to_end(*server.arguments), "dump.rdb is older")
        os.utime(log, (time.time() + 60,) * 2)  # As if the directory were copied later.
        os.utime(snapshot, (time.time() + 70,) * 2)
        self.assert_refused(self.run_to_end(*server.arguments), "dump.rdb is older")
        os.utime(log, (999, 999))
        server.start()
        server.kill()
        for own in log.parent.glob("kvserver-*"):
            own.unlink()
        snapshot.unlink()
        self.assert_refused(self.run_to_end(*server.arguments), "dump.rdb does not exist")

    def test_the_log_goes_on_in_a_new_file_after_a_rotation(self):
        log = self.directory / "rotated.log"
        server = self.started("--logfile", str(log))
        log.rename(self.directory / "rotated.log.1")
        server.call("SAVE")
        self.assertIn("DB saved on disk", log.read_text())

    def test_the_log_escapes_the_words_of_a_primary(self):
        log = self.directory / "escaped.log"
        with socket.create_server((HOST, 0)) as primary:
            primary.settimeout(60)
            self.started("--logfile", str(log)).call("REPLICAOF", HOST, primary.getsockname()[1])
            with primary.accept()[0] as link:
                link.recv(100)
                link.sendall(b"-ERR \x1b[2J\xff end\r\n")
                wait_until(lambda: b" end" in log.read_bytes(), 60, "the answer is logged")
        self.assertIn(rb"\x1b[2J\xff end", log.read_bytes())


class Strangers(Case):
    def test_a_replica_does_not_copy_a_stranger_at_its_primarys_address(self):
        stranger = self.owner_of_all()
        primary = self.owner_of_all("--cluster-bus", "redis",
                                    "--cluster-announce-port", str(stranger.port))
        replica = self.started(*CLUSTER, "--cluster-bus", "redis")
        replica.call("CLUSTER", "MEET", HOST, primary.port)
        name = primary.text("CLUSTER", "MYID")
        wait_until(lambda: replica.call("CLUSTER", "REPLICATE", name) == "OK", 20, "it follows")
        wait_until(lambda: f"does not prove to be node {name}" in replica.log(), 20, "it says so")
        self.assertEqual(stranger.info("stats")["sync_full"], "0")

    def test_a_replica_does_not_copy_a_server_that_does_not_know_the_question(self):
        with socket.create_server((HOST, 0)) as stranger:
            primary = self.owner_of_all("--cluster-announce-port", str(stranger.getsockname()[1]))
            replica = self.started(*CLUSTER)
            replica.call("CLUSTER", "MEET", HOST, primary.port)
            name = primary.text("CLUSTER", "MYID")
            wait_until(lambda: replica.call("CLUSTER", "REPLICATE", name) == "OK", 20, "it follows")
            stranger.settimeout(20)
            with stranger.accept()[0] as link:
                link.settimeout(20)
                link.sendall(b"+PONG\r\n+OK\r\n+OK\r\n-ERR Unrecognized REPLCONF option\r\n")
                self.assertNotIn(b"PSYNC", link.makefile("rb").read())

    def test_the_keys_of_a_moving_slot_do_not_go_to_a_stranger(self):
        stranger = self.started()
        source, target = self.two_primaries()
        self.wait_write(source, LOW, "ours")
        target.call("CONFIG", "SET", "cluster-announce-port", stranger.port)
        wait_until(lambda: f":{stranger.port}@" in source.text("CLUSTER", "NODES"), 20, "it moved")
        source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 0,
                    "NODE", target.text("CLUSTER", "MYID"))
        wait_until(lambda: "does not prove to be node" in source.log(), 20, "it says so")
        self.assertEqual((source.call("DBSIZE"), stranger.call("DBSIZE")), (1, 0))
        target.call("CONFIG", "SET", "cluster-announce-port", 0)
        wait_until(lambda: target.call("GET", LOW) == b"ours", 20, "the move goes on")

    def test_a_second_process_with_a_copy_of_the_state_file_ends(self):
        original, _ = self.two_primaries()
        twin = self.server(*CLUSTER)
        shutil.copy(original.directory / "nodes.conf", twin.directory)
        self.assert_refused(self.run_to_end(*twin.arguments, seconds=30),
                            "Fatal: two processes have one node id")
        self.wait_write(original, LOW, "still")

    def test_the_bus_listens_only_at_the_addresses_of_bind(self):
        server = self.started(*CLUSTER, "--bind", HOST, "127.0.0.2", "-192.0.2.1")
        bus = server.port + 10000
        for host in (HOST, "127.0.0.2"):
            socket.create_connection((host, bus), 20).close()
        with self.assertRaises(ConnectionRefusedError):
            socket.create_connection(("127.0.0.3", bus), 20).close()


if __name__ == "__main__":
    harness.main()
