#!/usr/bin/env python3
"""examples/session_store as three processes, driven through their standard input."""

import signal
import subprocess
import tempfile
import unittest

from built import BIN, ROOT, kvtools


class SessionStore(unittest.TestCase):
    def start(self, port):
        node = kvtools.spawn(
            [BIN / "session_store", str(port), f"--seeds={','.join(map(str, self.ports))}",
             "--shards=6", "--node-timeout=3s", "--bootstrap=automatic"],
            cwd=self.directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.addCleanup(node.communicate)
        self.addCleanup(node.kill)
        return node

    def say(self, node, line):
        print(line, file=node.stdin, flush=True)
        return node.stdout.readline().rstrip("\n")

    def test_sessions_hold_any_bytes_expire_and_survive(self):
        directory = tempfile.TemporaryDirectory(prefix="clusterkit-sessions-")
        self.addCleanup(directory.cleanup)
        self.directory, self.ports = directory.name, kvtools.free_ports(3)
        a, b, c = map(self.start, self.ports)
        value = r"\000a b\n\377"
        self.assertEqual(self.say(a, f"put {{u}}kept 1 {value}"), "OK")
        self.assertEqual(self.say(a, f"put {{u}}kept 3600 {value}"), "OK")
        self.assertEqual(self.say(b, "get {u}kept"), f"VALUE {value}")
        self.assertEqual(self.say(b, "put gone 3600 x"), "OK")
        self.assertEqual(self.say(c, "delete gone"), "OK")
        self.assertEqual(self.say(a, "get gone"), "NONE")
        self.assertIn("INVALID_ARGUMENT", self.say(a, "put a soon x"))
        self.assertEqual(self.say(a, "put a -1 x"), "ERROR bad record")

        # It ends after the first life of the other session in its slot, which was extended.
        self.assertEqual(self.say(c, "put {u}brief 2 x"), "OK")
        kvtools.wait_until(lambda: self.say(b, "get {u}brief") == "NONE", 60, "a session ends")
        self.assertEqual(self.say(c, "get {u}kept"), f"VALUE {value}")

        a.kill()
        for key in range(12):
            self.assertEqual(self.say(b, f"put {key} 3600 v{key}"), "OK")
        self.assertEqual(self.say(b, "put late 2 x"), "OK")
        b.send_signal(signal.SIGTERM)
        self.assertEqual(b.wait(timeout=60), 0)
        c.kill()
        c.wait()
        a, b, c = map(self.start, self.ports)
        for key in range(12):
            self.assertEqual(self.say(a, f"get {key}"), f"VALUE v{key}")
        kvtools.wait_until(lambda: self.say(b, "get late") == "NONE", 60, "it ends after a restart")

    def test_the_example_is_short(self):
        files = (ROOT / "examples/session_store").iterdir()
        self.assertLessEqual(sum(len(path.read_text().splitlines()) for path in files), 120)


if __name__ == "__main__":
    unittest.main()
