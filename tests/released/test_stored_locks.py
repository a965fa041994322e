#!/usr/bin/env python3
"""A folder and a backup of a release's lock_service open with their locks, queues and tokens."""

import unittest

import test_stored
from servers import PATIENCE
from test_stored import setUpModule  # noqa: F401

import python_client

python_client.prepare()

import clusterkit  # noqa: E402


class StoredLocks(unittest.TestCase):
    cases, node = test_stored.Stored.cases, test_stored.Stored.node

    def test_locks_are_held_as_they_were_and_their_tokens_go_on(self):
        for case, files in self.cases("locks"):
            self.node("lock_service", files, 7001, ["--seeds=7001", "--shards=2", *case["options"]])
            client = self.enterContext(
                clusterkit.Client(["127.0.0.1:7001"], timeout=PATIENCE, connect_timeout=PATIENCE))
            self.assertEqual(b"".join(lines for _, lines in client.read_all("")).decode(),
                             case["held"])
            for record, answer in case["answers"].items():
                record = record.replace(" 600", " 30")  # The longest lease by default.
                self.assertEqual(client.write(record.split()[0], record).decode(), answer, record)
            self.assertEqual(client.write("door", "door new wait 30"), b"waits")
            client.write("door", "door ann 0")
            self.assertRegex(client.read("door", "door"), rb"^\d{16} new$")
            for name, holders in case.get("queues", {}).items():
                tokens = []
                for holder in holders:
                    token, holding = client.read(name, name).decode().split()
                    self.assertEqual(holding, holder)
                    tokens.append(int(token))
                    client.write(name, f"{name} {holder} 0")
                self.assertEqual(tokens, sorted(set(tokens)))


if __name__ == "__main__":
    unittest.main()
