#!/usr/bin/env python3
"""A Server over HTTP: probes, metrics, the page in headless Chromium, and clusterkit-top.

STATUS_PAGE_PNG names a file to keep a picture of the page in.
"""

import contextlib
import json
import os
import re
import signal
import socket
import subprocess
import sys
import time
import unittest
from http.client import HTTPConnection

from line_clients import Client, History
from operated_service import KEYS, OperatedTest, get, wait_until
from programs import ROOT, free_ports, path_of

sys.path.insert(0, str(ROOT / "tests/process"))

from test_status_page import CHROMIUM, Tree  # noqa: E402

ZONES = ["a", "<img src=x onerror=alert(1)>", 'c"} 1\\ \u202e']
NAME = "<b>shop</b>\x1b[2J\n"
SAMPLE = re.compile(r'(clusterkit_\w+(?:\{(?:\w+="(?:[^"\\\n]|\\["\\n])*",?)+\})?) (-?[\d.]+)')


class Watching(OperatedTest):
    def start_three(self, count=3, zones=ZONES, name=NAME):
        ports = free_ports(6)
        self.ports, self.http = ports[:3], ports[3:]
        self.arguments = [["--seeds=" + ",".join(map(str, self.ports)), f"--http-port={http}",
                           f"--zone={zone}", f"--cluster-name={name}", "--shards=6"]
                          for http, zone in zip(self.http, zones)]
        for port, arguments in list(zip(self.ports, self.arguments))[:count]:
            self.start_node(port, *arguments)

    def metrics(self, port):
        code, text = get(port, "/metrics")
        self.assertEqual(code, 200)
        samples = {}
        for line in text.splitlines():
            if not line.startswith("# "):
                sample = SAMPLE.fullmatch(line)
                self.assertTrue(sample, line)
                self.assertNotIn(sample[1], samples)
                samples[sample[1]] = float(sample[2])
        return samples

    def browse(self, *arguments):
        done = subprocess.run(
            [CHROMIUM, "--headless", "--no-sandbox", "--disable-gpu", "--hide-scrollbars",
             "--disable-background-networking", "--enable-logging=stderr",
             f"--user-data-dir={self.directory / 'chromium'}", "--virtual-time-budget=3000",
             *arguments, f"http://127.0.0.1:{self.http[0]}/"],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=180)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual([line for line in done.stderr.splitlines() if "CONSOLE" in line], [])
        return done.stdout

    def test_probes_and_metrics_follow_the_cluster(self):
        self.start_three(count=2)
        wait_until(lambda: get(self.http[0], "/healthz")[0] == 200, 60, "the node is healthy")
        self.assertEqual(get(self.http[0], "/readyz")[0], 503)
        self.start_node(self.ports[2], *self.arguments[2])
        self.wait_ok(self.ports[0], 3)
        self.assertEqual([get(port, "/readyz") for port in self.http], [(200, "ok\n")] * 3)
        self.wait_status(self.ports[0], lambda status: not status["moves"] and all(
            node["primaries"] == 2 for node in status["nodes"]), "the primaries are spread")

        with contextlib.closing(Client(self.ports[0], 20)) as client:
            answers = [client.ask(f"INCR {key}") for key in KEYS]
            read = client.ask(f"GET {KEYS[answers.index('1')]}")
        self.assertEqual(read, "1")
        done = answers.count("1")
        own = self.metrics(self.http[0])
        for name, value in {'requests_total{kind="write",outcome="done"}': done,
                            'requests_total{kind="write",outcome="elsewhere"}':
                                sum(answer.startswith("MOVED") for answer in answers),
                            'requests_total{kind="read",outcome="done"}': 1,
                            'request_latency_seconds_bucket{kind="write",le="+Inf"}': done,
                            'copies{state="in-sync"}': 18, 'moves{kind="copy"}': 0,
                            "local_copies": 6, "copies_configured": 3, "survives": 1}.items():
            self.assertEqual(own["clusterkit_" + name], value, name)
        self.assertGreater(own['clusterkit_request_latency_seconds_sum{kind="write"}'], 0)
        self.assertGreater(own["clusterkit_record_version"], 0)
        lags = [name for port in self.http for name in self.metrics(port) if "_lag_" in name]
        self.assertEqual(len(lags), 12)

        self.programs[self.ports[1]].kill()
        wait_until(lambda: self.metrics(self.http[0])["clusterkit_survives"] == 0, 60, "none more")
        self.programs[self.ports[2]].kill()
        wait_until(lambda: self.metrics(self.http[0])["clusterkit_survives"] == -1, 60, "down")
        wait_until(lambda: get(self.http[0], "/readyz")[0] == 503, 60, "the node is not ready")
        self.assertEqual(get(self.http[0], "/healthz")[0], 200)

    def test_a_slow_node_and_the_load_of_shards_are_shown(self):
        self.start_three(zones="abc")
        self.wait_ok(self.ports[0], 3)
        slow, name = self.programs[self.ports[2]].process, f"127.0.0.1:{self.ports[2]}"

        def is_named():
            slow.send_signal(signal.SIGSTOP)
            time.sleep(0.3)
            slow.send_signal(signal.SIGCONT)
            time.sleep(0.1)
            return self.metrics(self.http[0]).get(f'clusterkit_slow_node_seconds{{node="{name}"}}')

        def is_shown():
            text = is_named() and self.ctl(self.ports[0], "status").stdout
            return text and re.search(rf"(?s){name} .* slow .*REQUESTS +LATENCY.* [1-9]\d*/s", text)
        with History([("127.0.0.1", port) for port in self.ports[:2]], KEYS, "INCR {key}") as load:
            for _ in range(4):
                load.add_client()
            wait_until(is_shown, 120, "the metrics and the status name the slow node")
        own = self.metrics(self.http[0])
        self.assertGreater(sum(value for key, value in own.items() if "shard_requests" in key), 0)
        self.assertEqual(own["clusterkit_clock_error_seconds"], 0)

    def test_a_browser_gets_gzip_and_never_brotli(self):
        self.start_three()
        wait_until(lambda: get(self.http[0], "/status.json")[0] == 200, 30, "there is a status")
        for accepted, used in (("gzip, deflate, br, zstd", "gzip"), ("br", None)):
            with contextlib.closing(HTTPConnection("127.0.0.1", self.http[0])) as link:
                link.request("GET", "/status.json", headers={"Accept-Encoding": accepted})
                self.assertEqual(link.getresponse().getheader("Content-Encoding"), used)

    def test_a_port_that_cannot_be_had_is_refused(self):
        port, = free_ports(1)
        self.assertIn("from 1 to 65535",
                      self.run_to_end("sharded_counter", port, "--http-port=0").stdout)
        with socket.create_server(("127.0.0.1", 0)) as taken:
            done = self.run_to_end("sharded_counter", port, f"--seeds={port}",
                                   f"--http-port={taken.getsockname()[1]}")
        self.assertEqual(done.returncode, 1)
        self.assertIn("Could not listen for HTTP", done.stdout)

    def test_page_and_terminals_show_a_failure_and_names_stay_text(self):
        self.start_three()
        self.wait_ok(self.ports[0], 3)
        self.programs[self.ports[2]].kill()
        self.wait_status(self.ports[0], lambda status: any(
            finding["command"] for finding in status["findings"]) and status["survives"] == 0,
            "the failover has ended")
        service = json.loads(get(self.http[0], "/status.json")[1])["service"]
        remedy = next(filter(None, (finding["command"] for finding in service["findings"])))

        terminals = [self.ctl(self.ports[0], "status").stdout]
        if os.path.exists(path_of("clusterkit-top")):
            terminals.append(self.run_to_end("clusterkit-top", "--once", self.http[0]).stdout)
        for text in terminals:
            for words in ["degraded: survives 0 more failures", ZONES[1][:10], remedy,
                          "<b>shop</b>\\x1b[2J\\x0a", f"127.0.0.1:{self.ports[2]}(away)",
                          *(shard["id"][:8] for shard in service["shards"])]:
                self.assertIn(words, text)
            self.assertNotRegex(text, "[\x00-\x09\x0b-\x1f\u202e]")

        if CHROMIUM is None:
            self.skipTest("the page needs chromium; scripts/install_deps.sh --all installs it")
        picture = os.environ.get("STATUS_PAGE_PNG")
        if picture:
            self.browse(f"--screenshot={picture}", "--window-size=1240,1000")
        page = Tree(self.browse("--dump-dom")).root
        self.assertEqual(page.all("body")[0].attributes.get("data-ready"), "yes")
        self.assertEqual(page.all(id="state")[0].text(), "degraded: survives 0 more failures")
        self.assertIn("<b>shop</b>", page.all(id="subtitle")[0].text())
        self.assertEqual(page.all("img") + page.all(id="subtitle")[0].children, [])
        self.assertIn(remedy, page.all(id="now")[0].text())
        self.assertIn("survives the failure of 0 more", page.all(id="events")[0].text())
        self.assertIn("100%", page.all(id="ring")[0].text())
        rows = [page.all("tr", data_node=self.node(service, port)["id"])[0].text()
                for port in self.ports]
        self.assertIn("this node", rows[0])
        self.assertIn(ZONES[1], rows[1])
        self.assertIn("failed", rows[2])
        for shard in service["shards"]:
            row = page.all("tr", data_shard=shard["id"])[0].text()
            self.assertIn("{}-{}".format(*shard["slots"][0]), row)
            self.assertIn(f"127.0.0.1:{self.ports[2]} away", row)


if __name__ == "__main__":
    unittest.main()
