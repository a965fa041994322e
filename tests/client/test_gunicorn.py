#!/usr/bin/env python3
"""A web application with one Client for its module, under gunicorn: each request counts once."""

import concurrent.futures
import contextlib
import http.client
import importlib.util
import itertools
import os
import signal
import socket
import subprocess
import sys
import unittest

from built import BIN, ROOT, fleet, kvtools
from with_python import clusterkit

PATIENCE = 60


@unittest.skipUnless(importlib.util.find_spec("gunicorn"), "needs gunicorn")
class Gunicorn(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        nodes = cls.enterClassContext(fleet.running(BIN / "sharded_counter", 3))
        nodes.start(*nodes.ports)
        cls.seeds = [f"localhost:{port}" for port in nodes.ports]
        cls.client = cls.enterClassContext(clusterkit.Client(cls.seeds, connect_timeout=PATIENCE))

    def check(self, *options):
        listener = self.enterContext(socket.create_server((kvtools.HOST, 0)))
        server = self.enterContext(kvtools.spawn(
            [sys.executable, "-B", "-m", "gunicorn", "--chdir", ROOT / "python/examples",
             f"--bind=fd://{listener.fileno()}", "--workers=2", "--log-level=warning", *options,
             "visits:application"], pass_fds=[listener.fileno()], stderr=subprocess.PIPE, text=True,
            env={**os.environ, "SEEDS": ",".join(self.seeds)}, start_new_session=True))
        self.addCleanup(lambda: server.poll() is None and os.killpg(server.pid, signal.SIGKILL))
        path = "/" + "".join(options)

        def visit(_):
            with contextlib.closing(http.client.HTTPConnection(*listener.getsockname(),
                                                               timeout=PATIENCE)) as browser:
                browser.request("GET", path)
                count, worker = browser.getresponse().read().split()[1::3]
                return int(count), worker
        visits = []
        with concurrent.futures.ThreadPoolExecutor(8) as threads:
            for _ in itertools.takewhile(lambda _: len({worker for _, worker in visits}) < 2,
                                         range(500)):
                visits += threads.map(visit, range(24))
        self.assertEqual(len({worker for _, worker in visits}), 2)
        self.assertCountEqual([count for count, _ in visits], range(1, len(visits) + 1))
        self.assertEqual(int(self.client.read(path, path)), len(visits))
        server.terminate()
        log = server.communicate(timeout=PATIENCE)[1]
        self.assertNotRegex(log, "Traceback|TIMEOUT|SIGKILL|signal 9")
        self.assertEqual(server.returncode, 0)

    def check_both(self, *options):
        for preload in (), ("--preload",):
            with self.subTest(preload):
                self.check(*options, *preload)

    def test_sync_workers(self):
        self.check_both("--worker-class=sync")

    def test_workers_with_threads(self):
        self.check_both("--worker-class=gthread", "--threads=4")

    @unittest.skipUnless(importlib.util.find_spec("gevent"), "needs gevent")
    def test_gevent_workers(self):
        self.check_both("--worker-class=gevent")


if __name__ == "__main__":
    unittest.main()
