#!/usr/bin/env python3
"""A new member goes on from the value that a release's group has left at its arbiter."""

import json
import os
import sys
import unittest

import test_stored
from releases import ROOT, run, skip
from servers import PATIENCE, kvtools
from test_stored import BIN

sys.path.append(str(ROOT / "tests/examples"))

from postgres_rounds import PARTITIONS, rounds_in  # noqa: E402
from postgres_server import PostgresServer, find_programs  # noqa: E402


class StoredArbiter(unittest.TestCase):
    cases, node = test_stored.Stored.cases, test_stored.Stored.node

    def test_the_configuration_is_kept_and_the_tokens_are_greater(self):
        for case, files in self.cases("arbiter"):
            database = self.enterContext(PostgresServer(find_programs()))
            os.environ["DATABASE_URL"] = database.url
            database.sql("CREATE TABLE clusterkit_arbiter (name text PRIMARY KEY, value text); "
                         "INSERT INTO clusterkit_arbiter VALUES "
                         f"('{case['name']}', '{(files / case['file']).read_text()}')")
            port = kvtools.free_ports(1)[0]
            member = self.node("postgres_worker", files / "member", port, [
                f"--seeds={port}", f"--cluster-name={case['name']}", "--node-timeout=1s"])

            def tokens():
                return [token for one in rounds_in(member.output())
                        for token in one.tokens.values()]

            kvtools.wait_until(lambda: len(tokens()) >= PARTITIONS, PATIENCE, "it works", 0.2)
            self.assertGreater(min(tokens()), case["ceiling"])
            config = json.loads(run([BIN / "clusterkit-ctl", str(port), "config", "--json"]).stdout)
            self.assertEqual(config["value_base64"], case["value_base64"])
            # A takeover skips the versions that the lost members may have given out.
            self.assertGreaterEqual(config["version"], case["version"])


if __name__ == "__main__":
    if find_programs() is None:
        skip("PostgreSQL is not installed")
    unittest.main()
