"""The state file of running servers, as operators and their containers treat it."""

import re
import shutil
import subprocess
import unittest

import harness
from harness import RespError, wait_until
from kvtools import Server, free_ports

CLUSTER = ("--cluster-enabled", "yes", "--cluster-node-timeout", "1000")


class StateFile(harness.ProcessTest):
    def started(self) -> Server:
        server = self.server(*CLUSTER)
        server.start()
        server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        return server

    def test_saveconfig_writes_a_deleted_file_again(self) -> None:
        server = self.started()
        path = server.directory / "nodes.conf"
        path.unlink()
        self.assertEqual(server.call("CLUSTER", "SAVECONFIG"), "OK")
        self.assertIn("0-16383", path.read_text())

    def test_a_server_that_cannot_save_serves_until_an_epoch_needs_the_disk(self) -> None:
        server = self.started()
        server.call("CLUSTER", "SAVECONFIG")
        (server.directory / "nodes.conf.tmp").mkdir()  # No save succeeds.
        with self.assertRaisesRegex(RespError, "error saving the cluster node config"):
            server.call("CLUSTER", "SAVECONFIG")
        wait_until(lambda: server.call("SET", "key", 1) == "OK", 30, "it serves")
        self.assertEqual(server.log().count("cannot save the state"), 1)
        with self.assertRaises((OSError, EOFError)):
            server.call("CLUSTER", "BUMPEPOCH")

    def test_a_server_starts_after_a_script_has_rewritten_addresses(self) -> None:
        server, peer = self.started(), self.server(*CLUSTER, name="peer")
        peer.start()
        server.call("CLUSTER", "MEET", "127.0.0.1", peer.port)
        wait_until(lambda: "handshake" not in server.sees(peer.port).flags, 30, "they have met")
        server.call("CLUSTER", "SAVECONFIG")
        server.kill()
        peer.kill()
        path, port = server.directory / "nodes.conf", free_ports(1)[0]
        path.write_text(re.sub(rf":{peer.port}@\d+", f":{port}@{port + 10000}", path.read_text()))
        server.start()
        self.assertEqual([node.port for node in server.nodes()].count(port), 1)
        wait_until(lambda: "was edited" in server.log(), 30, "the log tells of the edit")

    @unittest.skipUnless(shutil.which("redis-server"), "redis-server is not installed")
    def test_neither_kvserver_nor_redis_takes_the_file_of_the_other(self) -> None:
        ours = self.started()
        redis = Server("redis-server", ours.directory, free_ports(1)[0], CLUSTER)
        self.addCleanup(redis.kill)
        if "v=7.0" not in subprocess.check_output(["redis-server", "--version"], text=True):
            self.skipTest("later versions of Redis lose their lock with the first save")
        for running, second in (ours, redis), (redis, ours):
            if not running.running():
                running.start()
            second.start(wait=0)
            wait_until(lambda: not second.running(), 30, "the second process ends")
            self.assertIn("already used by a different", second.log_tail(3))
            running.stop()


if __name__ == "__main__":
    unittest.main()
