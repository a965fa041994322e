#!/usr/bin/env python3
"""A group as its operator sees it: clusterkit-ctl, the metrics, the page and clusterkit-top."""

import base64
import binascii
import http.client
import json
import os
import subprocess
import unittest

import test_watching
from operated_service import OperatedTest, get, wait_until
from programs import free_ports, path_of

SLOTS = 16384
OF_DATA = r"(?i)shard|\bcop(y|ies)\b|\blag\b|safe write|service|primar|clusterkit:|seeking"
ZONE = "<img src=x onerror=alert(1)>"


class GroupOperation(OperatedTest):
    browse = test_watching.Watching.browse
    metrics = test_watching.Watching.metrics

    def start_group(self, *arguments):
        ports = free_ports(2 * len(arguments))
        self.ports, self.http = ports[:len(arguments)], ports[len(arguments):]
        for port, page, own in zip(self.ports, self.http, arguments):
            self.start_node(port, "--seeds=" + ",".join(map(str, self.ports)),
                            f"--http-port={page}", *own, program="smallest_worker")

    def wait_shares(self, *shares, field="slots_held"):
        def shared(status):
            found = [self.node({"nodes": status["group"]["members"]}, port) for port in self.ports
                     if len(status["nodes"]) == len(self.ports)]
            return len(found) == len(shares) and status["group"]["slots_unowned"] == 0 and all(
                abs((member[field] or 0) - share) <= 3 for member, share in zip(found, shares))
        return self.wait_status(self.ports[0], shared, f"the shares are {shares}")

    def gauges(self, place=0):
        return {name.removeprefix("clusterkit_"): value
                for name, value in self.metrics(self.http[place]).items()}

    def views(self):
        """What `status` and clusterkit-top print. It has no word of data, and no internal tag."""
        texts = [self.ctl(self.ports[0], "status").stdout]
        if os.path.exists(path_of("clusterkit-top")):
            texts.append(self.run_to_end("clusterkit-top", "--once", self.http[0]).stdout)
        events = json.loads(get(self.http[0], "/events")[1])["events"]
        self.assertNotRegex(str(events), "clusterkit:|seeking")
        self.assertEqual([event["number"] for event in events], list(range(1, len(events) + 1)))
        for text in texts:
            self.assertNotRegex(text, OF_DATA)
        return texts

    def raw(self, *arguments, given=b""):
        return subprocess.run([path_of("clusterkit-ctl"), *map(str, (self.ports[0], *arguments))],
                              input=given, capture_output=True, timeout=60, cwd=self.directory)

    def test_shares_owners_a_yield_and_the_loss_of_the_majority(self):
        self.start_group(["--hostname=w1.corp.example", f"--zone={ZONE}"], [], ["--weight=200"])
        first, second, third = self.ports
        members = self.wait_shares(4096, 4096, 8192)["group"]["members"]
        own = self.node({"nodes": members}, first)
        self.assertIn(f"token {own['greatest_token']}", "\n".join(self.programs[first].printed()))
        self.assertEqual(sorted(member["weight"] for member in members), [100, 100, 200])
        gauges = self.gauges()
        for name, value in {"members": 3, "slots_held": 4096, "slots_unowned": 0, "yields": 0,
                            "slots_releasing": 0, "token": own["greatest_token"], "partitions": 0,
                            "config_version": 0, "partitions_differ": 0}.items():
            self.assertEqual(gauges["group_" + name], value, name)
        self.assertNotIn("waiters", gauges)
        for text in self.views():
            self.assertIn(str(own["greatest_token"]), text)

        keys = (f"-k\0\xff{n}".encode("latin-1") * 100_000 for n in range(1000))
        key = next(key for key in keys if any(
            low <= binascii.crc_hqx(key, 0) % SLOTS <= high for low, high in own["slots"]))
        (self.directory / "key").write_bytes(key)
        owner = json.loads(self.expect(0, "", second, "owner", "--file=key", "--json"))
        self.assertEqual((owner["slot"], owner["address"], owner["metadata"]),
                         (binascii.crc_hqx(key, 0) % SLOTS, own["address"], {"zone": ZONE}))
        self.assertTrue(own["least_token"] <= owner["token"] <= own["greatest_token"])
        slot = binascii.crc_hqx(b"--help", 0) % SLOTS
        self.expect(0, f" {slot}\n", first, "owner", "--", "--help")
        self.assertIn(b"line break", self.raw("owner", "-", given=b"key\n").stderr)

        for name, code in (("W1.corp.example.:80", 200), ("w2.corp.example", 403)):
            connection = http.client.HTTPConnection("127.0.0.1", self.http[0], timeout=20)
            self.addCleanup(connection.close)
            connection.request("GET", "/metrics", headers={"Host": name})
            answer = connection.getresponse()
            self.assertEqual(answer.status, code)
            self.assertEqual(b"--hostname=NAME" in answer.read(), code == 403)

        self.expect(0, "has no slots", first, "yield", third)
        self.programs[third].wait_for("has told this member to yield")
        self.wait_shares(8192, 8192, 0)
        self.assertEqual([self.gauges(2)[name] for name in ("group_yields", "slots_owned")], [1, 0])
        for text in self.views():
            self.assertIn(f"member 127.0.0.1:{third} yields", text)
        self.check_page(third)
        self.expect(0, "has no slots", second, "yield")
        self.expect(1, "say --yes", first, "yield")
        self.expect(0, "has no slots", first, "yield", "--yes")
        self.expect(5, "all members yield", first, "status")
        self.expect(1, "nobody serves slot", first, "owner", "key")
        wait_until(lambda: self.gauges()["state_ok"] == 0, 30, "no slot is covered")
        self.assertEqual(self.gauges()["group_slots_unowned"], SLOTS)
        self.expect(0, "takes slots again", second, "take", first)
        self.wait_shares(SLOTS, 0, 0)

        for port in (second, third):
            self.programs[port].kill()
        wait_until(lambda: self.gauges()["slots_owned"] == 0, 30, "the lease has run out")
        wait_until(lambda: self.gauges()["survives"] == -1, 30, "the group is down")
        self.wait_status(first, lambda status: status["spare_voters"] < 0, "no majority is left")
        gauges = self.gauges()
        self.assertEqual(gauges["slots_lost_total"], gauges["slots_gained_total"])
        self.assertEqual(gauges["group_slots_unowned"], SLOTS)
        for name in ("group_slots_held", "group_token", "slots_covered"):
            self.assertEqual(gauges[name], 0, name)
        for text in self.views():
            self.assertIn("down: no slot has an owner", text)
            self.assertIn(f"127.0.0.1:{first} recover", text)
        self.expect(1, "nothing was changed, because no majority", first, "set-config", "late")
        self.expect(0, "a newer version may exist", first, "config")

    def check_page(self, yielder):
        if test_watching.CHROMIUM is None:
            return
        page = test_watching.Tree(self.browse("--dump-dom")).root
        self.assertEqual(page.all("body")[0].attributes.get("data-ready"), "yes")
        self.assertNotRegex(page.all("main")[0].text(), OF_DATA)
        self.assertEqual(page.all("img"), [])
        self.assertIn("100%", page.all(id="ring")[0].text())
        status = self.status(self.ports[0])
        own = self.node({"nodes": status["group"]["members"]}, self.ports[0])
        row = page.all("tr", data_node=own["id"])[0].text()
        for words in (ZONE, "8,192", str(own["greatest_token"])):
            self.assertIn(words, row)
        row = page.all("tr", data_node=self.node(status, yielder)["id"])[0].text()
        self.assertIn("yielding", row)

    def test_members_that_differ_in_their_partitions(self):
        self.start_group(["--partitions=6"], ["--partitions=6"], [])
        self.wait_shares(8192, 8192, 0)
        self.assertRegex(self.expect(1, "6 partitions", self.ports[0], "status"), r"online +3 +100")
        for text in self.views():
            self.assertIn(f"number of partitions: none at 127.0.0.1:{self.ports[2]}", text)
        for gauges, own in ((self.gauges(0), 6), (self.gauges(2), 0)):
            self.assertEqual(gauges["group_partitions"], own)
            self.assertEqual(gauges["group_partitions_differ"], 1)
        # The key has slot 12739, which lies in the fifth sixth of the slots.
        self.assertRegex(self.expect(0, "token", self.ports[2], "owner", "123456789"),
                         r"^slot +12739\npartition +4\nowner .*\nid .*\ntoken +\d+\n$")

    def test_the_configuration_is_read_and_set(self):
        self.start_group([])
        port, = self.ports
        self.wait_shares(SLOTS)
        self.expect(0, "version 0", port, "config")
        self.expect(0, "has version 1", port, "set-config", "secret", "--if-version=0")
        self.expect(1, "has version 1 by now", port, "set-config", "other", "--if-version", "0")
        read = self.raw("config")
        self.assertEqual((read.stdout, read.stderr), (b"secret", b"version 1\n"))
        self.assertNotIn("secret", self.programs[port].wait_for("has set version 1"))
        self.assertEqual(self.gauges()["group_config_version"], 1)
        self.expect(0, "configuration version 1", port, "status")

        text = "limit=5\f\x1b\nname=\u202eZoë \U0001f600\n"
        windows = "\ufeff" + text.replace("\n", "\r\n")
        binary = bytes(range(256)) * 63 + b"\r\n" * 128
        for given in (text.encode(), windows.encode(), windows.encode("utf-16-le"), binary):
            done = self.raw("set-config", "-", given=given)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertEqual(self.raw("config").stdout, given)
        shown = json.loads(self.raw("config", "--json").stdout)
        self.assertEqual((shown["version"], shown["value"]), (5, None))
        self.assertEqual(base64.b64decode(shown["value_base64"]), binary)

        (self.directory / "value").write_bytes(b"x")
        for code, words, arguments in [
                (1, "16 KiB", ["x" * 16385]), (1, "16 KiB", ["--file=/dev/zero"]),
                (1, "no such file", ["--file=none"]),
                (1, "is a directory", ["--file=."]), (1, "the input is empty", ["-"]),
                (2, "takes one of", []), (2, "takes one of", ["x", "--file=value"]),
                (2, "--if-version", ["x", "--if-version=-1"]),
                (2, "not expected: --version", ["x", "--version"])]:
            self.expect(code, words, port, "set-config", *arguments)
        self.expect(0, "has version 6", port, "set-config", "")
        self.expect(0, '"value": ""', port, "config", "--json")
        for value in "[1,2]", "{}", "status", "++", "-x":
            self.expect(0, "has version", port, "set-config", "--", value)
            self.expect(0, f'"value": "{value}"', port, "config", "--json")
        self.assertRegex(self.expect(0, "", "--version"), r"^clusterkit-ctl \d+\.\d+\.\d+\n$")

    def test_a_service_names_a_primary_and_refuses_the_commands_of_a_group(self):
        port, = self.found(1, "--copies=1")
        self.expect(0, f"primary    127.0.0.1:{port}", port, "owner", "key")
        self.assertIsNone(self.status(port)["group"])
        for command in (["config"], ["set-config", "x"]):
            self.expect(1, "only a group has a configuration", port, *command)
        self.expect(1, "use handover", port, "yield")


if __name__ == "__main__":
    unittest.main()
