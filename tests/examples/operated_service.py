"""A cluster of sharded_counter as an operator sees it: through clusterkit-ctl and HTTP."""

import contextlib
import json
import subprocess
import urllib.error
import urllib.request

from line_clients import Client
from programs import ExampleTest, free_ports, kvtools, path_of

wait_until = kvtools.wait_until
KEYS = [f"key{n}" for n in range(16)]
DURABLE = ("lock_service", "session_store", "sharded_rocksdb")


def get(port, path):
    """Status and body; status 0 if nobody listens."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"http://127.0.0.1:{port}{path}", timeout=20) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError:
        return 0, ""


class OperatedTest(ExampleTest):
    def setUp(self):
        super().setUp()
        self.programs = {}

    def start_node(self, port, *arguments, program="sharded_counter"):
        """With loopback seeds, the cluster of any program begins by itself."""
        if program in DURABLE and any(str(word).startswith("--seeds=") for word in arguments):
            arguments = ("--bootstrap=automatic", *arguments)
        self.programs[port] = self.start(program, port, *arguments)

    def found(self, count, *arguments):
        ports = free_ports(count)
        self.seeds = "--seeds=" + ",".join(map(str, ports))
        for port in ports:
            self.start_node(port, self.seeds, *arguments)
        self.wait_ok(ports[0], count)
        return ports

    def ctl(self, *arguments, **options):
        options.setdefault("stdin", subprocess.DEVNULL)
        return subprocess.run([path_of("clusterkit-ctl"), *map(str, arguments)], text=True,
                              capture_output=True, timeout=180, cwd=self.directory, **options)

    def expect(self, code, words, *arguments, **options):
        done = self.ctl(*arguments, **options)
        said = done.stdout + done.stderr
        self.assertEqual(done.returncode, code, said)
        self.assertIn(words, said)
        return said

    def status(self, port, *arguments):
        return json.loads(self.ctl(port, "status", "--json", *arguments).stdout)

    def wait_status(self, port, done, what, *arguments):
        seen = []

        def look():
            seen[:] = [self.status(port, *arguments)]
            return seen[0]["state"] != "unknown" and done(seen[0])
        try:
            wait_until(look, 90, what, pause=0.1)
        except kvtools.Timeout as late:
            self.fail(f"{late}\n{self.ctl(port, 'status', *arguments).stdout or seen}")
        return seen[0]

    def wait_ok(self, port, nodes, *arguments):
        return self.wait_status(
            port, lambda status: status["state"] == "ok" and len(status["nodes"]) == nodes
            and status["spare_voters"] >= (nodes - 1) // 2,
            f"{nodes} nodes are ok", *arguments)

    def node(self, status, port):
        return next(node for node in status["nodes"] if node["address"] == f"127.0.0.1:{port}")

    def answer(self, line):
        """The number that a running node answers with."""
        found = []

        def ask():
            for port, program in self.programs.items():
                if program.process.poll() is not None:
                    continue
                with contextlib.suppress(OSError), contextlib.closing(Client(port, 20)) as client:
                    text = client.ask(line)
                    if text.isdigit():
                        found.append(int(text))
                        return True
            return False
        wait_until(ask, 60, f"{line} is answered")
        return found[0]

    def fill(self):
        self.counts = [self.answer(f"INCR {key}") for key in KEYS]

    def assert_data_is_kept(self):
        self.assertEqual([self.answer(f"GET {key}") for key in KEYS], self.counts)


make_certificate = kvtools.make_certificate
