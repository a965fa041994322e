"""The ways back after damage and after power cuts without syncs, as the manual describes them."""

import os
import pathlib
import signal
import sys
import tempfile
import unittest

sys.dont_write_bytecode = True
ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "scripts"))

import disks  # noqa: E402
import kvtools  # noqa: E402
from cluster import Cluster  # noqa: E402
from ledger import Caller, Ledger  # noqa: E402

BIN = pathlib.Path(os.environ.get("EXAMPLES_BIN", ROOT / "build/release/bin")).resolve()
ALL = (0, 1, 2)


class RecoveryTest(unittest.TestCase):
    def enter(self, manager):
        entered = manager.__enter__()
        self.addCleanup(manager.__exit__, None, None, None)
        return entered

    def setUp(self):
        self.directory = pathlib.Path(self.enter(tempfile.TemporaryDirectory())).resolve()
        self.places = [self.directory / f"disk{node}" for node in ALL]

    def found(self, **options):
        ports = kvtools.free_ports(len(ALL))
        self.cluster = self.enter(Cluster(BIN, self.directory, self.places, ports, **options))
        self.ledger = Ledger(ports)
        self.cluster.wait_until_whole()

    def write(self, count=400):
        wanted = len(self.ledger.acknowledged) + count
        with self.ledger.writing(pause=0):
            self.cluster.wait_until(lambda: len(self.ledger.acknowledged) >= wanted,
                                    "too few writes are acknowledged", pause=0.01)

    def wait_for_plan(self, words):
        """Returns what `recover` says before it asks."""
        self.cluster.wait_until(lambda: words in self.cluster.ctl("recover").stdout,
                                f"recover does not say {words!r}")
        return self.cluster.ctl("recover").stdout

    def recover(self):
        self.cluster.wait_until(
            lambda: self.cluster.ctl("recover").stdout.count("goes on from a copy")
            == len(self.cluster.status().get("shards", ())) > 0, "recover does not keep each shard")
        done = self.cluster.ctl("recover", "--yes")
        self.assertEqual(done.returncode, 0, done.stdout)
        self.cluster.wait_until_whole()


class Damage(RecoveryTest):
    def setUp(self):
        super().setUp()
        for place in self.places:
            place.mkdir()
        self.found()

    def flip(self, path, at):
        with open(path, "r+b") as file:
            byte = os.pread(file.fileno(), 1, at)[0]
            os.pwrite(file.fileno(), bytes([byte ^ 1]), at)

    def write_to_rocksdb(self):
        """Returns when the write-ahead log of each node has the new keys."""
        self.write()

        def has_all(node):
            log = max(self.cluster.store(node).glob("*.log")).read_bytes()
            # Each block of the log begins with a head, which may divide a key.
            text = b"".join(log[at + 7:at + 32768] for at in range(0, len(log), 32768))
            return all(key.encode() in text for _, key in self.ledger.acknowledged[-50:])
        self.cluster.wait_until(lambda: all(map(has_all, ALL)), "RocksDB does not get the keys")

    def salvage(self, *nodes):
        for node in nodes:
            (self.cluster.set_aside()[node] / "SALVAGE").touch()
        self.cluster.kill(*nodes)
        self.cluster.start(*nodes)

    def test_the_freshest_of_three_damaged_logs_is_served(self):
        self.write_to_rocksdb()
        logs = [max(self.cluster.store(node).glob("*.log")) for node in ALL]
        early = logs[0].stat().st_size // 2
        self.write_to_rocksdb()
        kept, late = len(self.ledger.acknowledged), logs[1].stat().st_size
        self.write_to_rocksdb()
        self.cluster.kill(*ALL)
        for log, at in zip(logs, (early, late + 100, early)):
            self.flip(log, at)
            log.with_name("INTENT_LOG").unlink()  # It would bring all writes back.
        self.cluster.start(*ALL)

        self.wait_for_plan("loses all its data")
        self.assertEqual(len(self.cluster.set_aside()), 3)
        for node, log in enumerate(logs):
            self.assertIn(f"{log.name} is broken", self.cluster.log(node).read_text())
        for folder in self.cluster.set_aside():
            self.wait_for_plan(str(folder))
            self.assertIn(str(folder), self.cluster.ctl("status").stdout)
        self.assertIn("first salvage", self.cluster.ctl("status").stdout)

        self.salvage(*ALL)
        self.recover()
        self.assertNotIn("damaged", self.cluster.ctl("status").stdout)
        self.ledger.look_for()
        self.assertFalse(self.ledger.lost & {key for _, key in self.ledger.acknowledged[:kept]})
        self.assertTrue(self.ledger.lost, "the writes behind the damage cannot be there")

    def test_one_salvaged_folder_with_a_damaged_table_fills_the_other_nodes(self):
        self.write(1500)
        self.cluster.kill(*ALL)
        self.cluster.start(*ALL)
        self.cluster.wait_until_whole()
        self.cluster.kill(*ALL)
        table = max(self.cluster.store(0).glob("*.sst"), key=lambda file: file.stat().st_size)
        self.flip(table, table.stat().st_size // 2)
        for node in ALL:
            (self.cluster.store(node) / "DAMAGED").write_text("by a test\n")
        self.cluster.start(*ALL)
        self.wait_for_plan("loses all its data")

        self.salvage(0)
        self.recover()
        self.assertIn("of its slots lack keys", self.cluster.log(0).read_text())
        self.assertIn(self.ledger.look_for(), range(1, 150))
        self.cluster.kill(0)
        self.assertEqual(self.ledger.look_for(), 0)

    def test_the_ledger_misses_a_key_that_is_gone_or_has_another_value(self):
        self.write(20)
        self.assertEqual(self.ledger.look_for(), 0)
        caller = Caller(self.cluster.ports)
        self.addCleanup(caller.close)
        for (tag, key), line in zip(self.ledger.acknowledged, ("DEL {}", "SET {} other")):
            self.cluster.wait_until(lambda: caller.ask(tag, [line.format(key)]) == ["OK"], line)
        self.assertEqual(self.ledger.look_for(), 2)


class WithoutSyncs(RecoveryTest):
    def setUp(self):
        super().setUp()
        self.disks = [self.enter(disks.Disk(place)) for place in self.places]
        self.found(sync=False)

    def cut(self, *nodes):
        self.cluster.cut_power(self.disks, *nodes)
        for node in nodes:
            self.disks[node].power_on()
        self.cluster.start(*nodes)

    def test_a_copy_that_lost_its_power_does_not_lead_beside_one_that_is_behind(self):
        self.write()
        self.cluster.send(signal.SIGSTOP, 1)
        self.ledger.ports = self.cluster.ports[::2]
        self.cluster.wait_until(
            lambda: any(node["health"] == "failed" for node in
                        self.cluster.status().get("nodes", ())),
            "the paused node does not fail")
        self.write(800)
        self.disks[0].flush()
        self.write()
        self.cluster.send(signal.SIGSTOP, 2)
        self.cut(0)
        self.cluster.send(signal.SIGCONT, 1)
        self.wait_for_plan("may lack the last writes")
        self.cluster.send(signal.SIGCONT, 2)
        self.cluster.wait_until_whole()
        self.assertEqual(self.ledger.look_for(), 0)

    def test_only_a_power_cut_of_all_nodes_needs_a_recovery_and_it_keeps_the_older_writes(self):
        self.write()
        self.cluster.kill(*ALL)
        self.cluster.start(*ALL)
        self.cluster.wait_until_whole()
        self.cluster.kill(*ALL, how=signal.SIGTERM)
        for disk in self.disks:
            disk.cut()
            disk.power_on()
        self.cluster.start(*ALL)
        self.cluster.wait_until_whole()
        self.assertEqual(self.ledger.look_for(), 0)

        kept = len(self.ledger.acknowledged)
        self.write()
        self.cut(*ALL)
        self.recover()
        self.ledger.look_for()
        self.assertFalse(self.ledger.lost & {key for _, key in self.ledger.acknowledged[:kept]})
        self.assertTrue(self.ledger.lost, "the cut has not dropped what was never synced")


if __name__ == "__main__":
    if sys.argv[1:] != ["Damage"]:
        try:
            disks.isolate()
        except disks.Unavailable as reason:
            print(f"skipped: {reason}")
            sys.exit(77)
    unittest.main()
