"""`clusterkit-ctl backup` and `--restore`, with processes of sharded_rocksdb."""

import contextlib
import shutil
import subprocess
import sys
import unittest

from programs import BIN, ExampleTest, kvtools, path_of

import fleet

KEYS = {f"key{number}": str(number) * (1 + number % 7 * 3000) for number in range(60)}


def ask(nodes, line):
    client = fleet.Client(nodes, str, pace=0.02)
    with contextlib.ExitStack() as links:
        for _ in range(3):
            if (answer := client.answer(line)) is not None:
                break
        for link in client.links.values():
            links.enter_context(link)
    return answer


class Backup(ExampleTest):
    def cluster(self, count, *options):
        return self.enterContext(fleet.running(BIN / "sharded_rocksdb", count, options))

    def ctl(self, port, *arguments):
        return self.run_to_end("clusterkit-ctl", port, "backup", *arguments, seconds=120)

    def test_a_backup_through_a_failover_founds_clusters_of_other_shapes(self):
        old = self.cluster(3, "--shards=6")
        old.start(*old.ports)
        old.settle()
        for key, value in KEYS.items():
            self.assertEqual(ask(old, f"SET {key} {value}"), "OK")
        tool = kvtools.spawn([path_of("clusterkit-ctl"), str(old.ports[0]), "backup", "saved"],
                             cwd=self.directory, stdout=subprocess.PIPE, text=True)
        self.addCleanup(tool.kill)
        self.assertIn("of 16384 slots", tool.stdout.readline())
        last = old.shards()[-1]
        old.kill(next(port for port, role in last.roles.items() if role == "primary"))
        self.assertIn("is complete", tool.communicate(timeout=120)[0])
        self.assertEqual(tool.returncode, 0)
        again = self.ctl(min(old.running), "saved")
        self.assertEqual(again.returncode, 1)
        self.assertIn("holds a backup already", again.stdout)
        old.kill(*old.running)

        for count in 1, 3:
            with self.subTest(count=count):
                folder = shutil.copytree(self.directory / "saved", self.directory / "copy")
                new = self.cluster(count, f"--restore={folder}")
                new.start(*new.ports)
                for key, value in KEYS.items():
                    self.assertEqual(ask(new, f"GET {key}"), f"VALUE {value}", new.logs())
                self.assertEqual(ask(new, "SET key0 later"), "OK")
                # A member ignores the option, whether or not the backup is still there.
                new.kill(*new.running)
                if count == 1:
                    shutil.rmtree(folder)
                    # A power cut can leave the state file empty, beside its synced copy.
                    state = new.directory / f"nodes-{new.ports[0]}.conf"
                    shutil.copy(state, new.directory / "state")
                    (new.directory / "state").replace(f"{state}.synced")
                    state.write_bytes(b"")
                new.start(*new.ports)
                self.assertEqual(ask(new, "GET key0"), "VALUE later", new.logs())
                new.kill(*new.running)
                shutil.rmtree(folder, ignore_errors=True)

    def test_nodes_that_lose_the_option_before_their_founding_wait_for_the_backup(self):
        old = self.cluster(1)
        old.start(*old.ports)
        self.assertEqual(ask(old, "SET key value"), "OK")
        self.assertEqual(self.ctl(old.ports[0], "saved").returncode, 0)
        old.kill(*old.running)

        new = self.cluster(2)
        first, restore = new.ports[0], f"--restore={self.directory / 'saved'}"
        new.options = [restore]
        new.start(first)
        kvtools.wait_until(lambda: f"no new node answers at 127.0.0.1:{new.ports[1]}" in new.logs(),
                           30, "the first node waits")
        new.kill(first)
        new.options = []
        new.start(*new.ports)
        kvtools.wait_until(lambda: "first started with --restore" in new.logs(), 30, "it says why")
        new.kill(*new.running)
        new.options = [restore]
        new.start(*new.ports)
        self.assertEqual(ask(new, "GET key"), "VALUE value", new.logs())

    def test_only_a_member_starts_if_the_note_of_its_restore_cannot_be_written(self):
        old = self.cluster(1)
        old.start(*old.ports)
        self.assertEqual(ask(old, "SET key value"), "OK")
        port = old.ports[0]
        self.assertEqual(self.ctl(port, "saved").returncode, 0)
        self.assertEqual(ask(old, "SET key later"), "OK")
        old.kill(port)

        empty, restore = self.directory / "empty", f"--restore={self.directory / 'saved'}"
        empty.mkdir()
        # The write fails as on a full disk, but for this file alone.
        for directory in old.directory, empty:
            (directory / f"nodes-{port}.restore.tmp").mkdir()
        result = self.run_to_end("sharded_rocksdb", port, f"--seeds={port}", restore,
                                 f"--directory={empty}")
        self.assertEqual(result.returncode, 1, result.stdout)
        self.assertIn(f"nodes-{port}.restore", result.stdout)
        old.options = [restore]
        old.start(port)
        self.assertEqual(ask(old, "GET key"), "VALUE later", old.logs())
        self.assertFalse((old.directory / f"nodes-{port}.restore").exists())

    def test_a_bad_backup_or_a_folder_with_data_is_refused_and_nothing_changes(self):
        old = self.cluster(1)
        old.start(*old.ports)
        self.assertEqual(ask(old, "SET key value"), "OK")
        port = old.ports[0]
        self.assertEqual(self.ctl(port, "no/such/parent").returncode, 1)
        self.assertEqual(self.ctl(port, "saved").returncode, 0)
        old.kill(port)

        def refusal(directory):
            before = sorted(directory.iterdir())
            result = self.run_to_end("sharded_rocksdb", port, f"--seeds={port}", "--restore=saved",
                                     f"--directory={directory}")
            self.assertEqual(result.returncode, 1, result.stdout)
            self.assertEqual(sorted(directory.iterdir()), before)
            return result.stdout

        for rest in old.directory.glob("nodes-*"):
            rest.unlink()
        self.assertIn("never overwrites", refusal(old.directory))
        empty = self.directory / "empty"
        empty.mkdir()
        data = self.directory / "saved/backup.data"
        data.write_bytes(data.read_bytes().replace(b"value", b"Value"))
        self.assertIn(f"damaged in slot {kvtools.slot_of('key')}", refusal(empty))
        (self.directory / "saved/backup.index").unlink()
        self.assertIn("incomplete", refusal(empty))


if __name__ == "__main__":
    if not (BIN / "sharded_rocksdb").exists():
        print("skipped: sharded_rocksdb was not built, since librocksdb-dev is missing")
        sys.exit(77)
    unittest.main()
