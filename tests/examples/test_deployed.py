#!/usr/bin/env python3
"""The command lines of examples/deploy as they stand, and a stranger who tries all that they offer.

Each node has a network of its own, so addresses, ports, flags and variables are the shipped ones.
Only the folders move below the test's directory.
"""

import contextlib
import os
import re
import socket
import ssl
import subprocess
import sys
import unittest

from deploy_files import DEPLOY, default_program, lines_of, yaml
from line_clients import Client
from operated_service import OperatedTest, make_certificate
from programs import ROOT, kvtools, path_of
from test_deploy import UNIT

sys.path[:0] = [str(ROOT / "tests/process"), str(ROOT / "tests/client")]

import network  # noqa: E402
from with_python import clusterkit  # noqa: E402

SERVICE = "store.shop.svc.cluster.local"


def tls_with(pem):
    """It believes any server, as a stranger would."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if pem:
        context.load_cert_chain(pem)
    return context


def image():
    """The entry point and the variables of the Dockerfile."""
    steps = dict(line.split(None, 1) for line in lines_of(DEPLOY / "Dockerfile"))
    return ([default_program()],
            dict(pair.split("=") for pair in steps.get("ENV", "").split()))


@unittest.skipUnless(os.path.exists(path_of("sharded_rocksdb")), "RocksDB is missing")
class Deployed(OperatedTest):
    def setUp(self):
        super().setUp()
        try:
            self.net = network.Network(3)
        except network.Unavailable as reason:
            self.skipTest(str(reason))
        self.addCleanup(self.net.close)
        self.addCleanup(network.way_back())
        network.enter(self.net.hub)
        self.hosts = self.net.hosts
        self.pem = {name: make_certificate(self.directory / f"{name}.pem", name)
                    for name in ("cluster", "clients", "foreign")}
        self.nodes = []

    def use_ipv6(self):
        self.hosts = [f"fd00::{n + 1}" for n in range(3)]
        for place, host, device in [(self.net.hub, "fd00::fe", "bridge"),
                                    *zip(self.net.places, self.hosts, ["eth0"] * 3)]:
            if subprocess.run(["ip", "-netns", place, "address", "add", f"{host}/64", "dev", device,
                               "nodad"], capture_output=True).returncode != 0:
                self.skipTest("this machine has no IPv6")

    def launch(self, number, command, variables):
        home = self.directory / str(number)
        home.mkdir()
        (home / "hosts").write_text("".join(f"{host} {SERVICE}\n" for host in self.hosts))
        words = [re.sub(r"^--directory=/.*", f"--directory={home}", word) for word in command[1:]]
        moved = {name: re.sub(r"^(/tls|/etc/sharded-rocksdb)/", f"{self.directory}/", value)
                 for name, value in variables.items()}
        with open(home / "log", "wb") as log:
            # The mount is seen by this process alone: `ip netns exec` gives it mounts of its own.
            node = kvtools.spawn(
                ["ip", "netns", "exec", self.net.places[number], "sh", "-c",
                 'mount --bind hosts /etc/hosts && exec "$@"', "sh",
                 path_of(os.path.basename(command[0])), *words],
                cwd=home, env={**os.environ, **moved, "RESOLV_MULTI": "on"}, stdout=log, stderr=log,
                preexec_fn=kvtools.die_with_parent)
        self.addCleanup(node.wait)
        self.addCleanup(node.kill)
        self.nodes.append(node)

    def address(self, number):
        return f"[{self.hosts[number]}]:7000"

    def client(self, tls, **options):
        return contextlib.closing(clusterkit.Client([(self.hosts[0], 7000)], tls=tls, **options))

    def try_each_line(self):
        source = (ROOT / "examples/sharded_rocksdb/main.cc").read_text()
        lines = ["SET colour green", "DEL colour", "GET colour", "SHARDS", "LEAVE"]
        self.assertEqual(set(re.findall(r'"([A-Z]+) ?"', source)),
                         {line.split()[0] for line in lines})
        for host in self.hosts:
            for line in lines:
                with contextlib.closing(Client(7000, 60, host)) as stranger:
                    self.assertRegex(stranger.ask(line), "^REFUSED .*TLS", line)

    def try_each_command(self):
        commands = re.findall(r"^  ([a-z][a-z-]*) \[?(NODE|DIR|KEY|VALUE)?",
                              self.ctl("--help").stdout, re.M)
        self.assertGreaterEqual(len(commands), 14)
        self.assertIn(("set-config", "VALUE"), commands)
        arguments = {"": [], "NODE": [self.address(2)], "DIR": ["stolen"], "KEY": ["colour"],
                     "VALUE": ["green"]}
        for pem in ([], [f"--pem={self.pem['foreign']}"], [f"--pem={self.pem['clients']}"],
                    [f"--pem={self.pem['clients']}", f"--ca={self.pem['cluster']}"]):
            for command, argument in commands:
                done = self.ctl(self.address(0), command, *arguments[argument], "--yes", *pem)
                self.assertIn(done.returncode, (2, 3), done.stdout)
                self.assertRegex(done.stderr, "TLS|certificate")
        self.assertFalse((self.directory / "stolen").exists())

    def try_each_call(self):
        calls = (lambda client: client.write("colour", "SET colour green"),
                 lambda client: client.read("colour", "colour"),
                 lambda client: client.read("colour", "colour", until_not="x"),
                 lambda client: client.read("colour", "colour", max_age=60),
                 lambda client: list(client.read_all("colour")),
                 lambda client: client.owner_of("colour"))
        for tls in (None, tls_with(None), tls_with(self.pem["foreign"])):
            with self.assertRaisesRegex(clusterkit.Error, "TLS"), self.client(tls):
                pass
            with self.client(tls, connect_timeout=0, timeout=0.2) as stranger:
                for call in calls:
                    self.assertRaises(clusterkit.DeadlineExceeded, call, stranger)

    def try_the_ports_of_nodes(self):
        for port in (17000, 7001):
            for pem in (None, self.pem["foreign"], self.pem["clients"]):
                with socket.create_connection((self.hosts[0], port), 60) as plain:
                    with self.assertRaisesRegex(ssl.SSLError, "ALERT"):
                        with tls_with(pem).wrap_socket(plain) as link:
                            link.recv(1)

    def assert_serves_and_is_closed(self, probes=()):
        as_operator = f"--pem={self.pem['cluster']}"
        self.expect(0, "has begun", self.address(0), "bootstrap", as_operator)
        self.wait_ok(self.address(0), 3, as_operator)
        for host in self.hosts:
            for path in probes:
                with socket.create_connection((host, 7002), 60) as probe:
                    probe.sendall(f"GET {path} HTTP/1.1\r\n\r\n".encode())
                    self.assertIn(b" 200 ", probe.makefile("rb").readline())
        self.try_each_line()
        with self.client(tls_with(self.pem["clients"]), connect_timeout=60, timeout=60) as app:
            self.assertEqual(app.write("colour", "SET colour red"), b"OK")
            for record in ("", "x", "GET colour"):
                self.assertRegex(app.write("colour", record), b"^ERROR")
            for place in (self.net.places[0], self.net.hub):
                network.enter(place)
                self.try_each_line()
                self.try_each_command()
            self.try_each_call()
            self.try_the_ports_of_nodes()
            self.assertEqual(app.read("colour", "colour"), b"VALUE red")
        self.assertFalse(self.wait_ok(self.address(0), 3, as_operator)["paused"])
        self.assertEqual([node.poll() for node in self.nodes], [None] * 3)

    def test_the_unit(self):
        settings = [line.split("=", 1) for line in lines_of(UNIT) if "=" in line]
        # Such a copy never changes while the service runs.
        self.assertNotIn("LoadCredential", dict(settings))
        variables = dict(value.split("=") for key, value in settings if key == "Environment")
        for number, host in enumerate(self.hosts):
            values = {"ADDRESS": f"{host}:7000", "ZONE": "abc"[number], "STATE_DIRECTORY": "/state",
                      "SEEDS": ",".join(f"{seed}:7000" for seed in self.hosts)}
            command = re.sub(r"\$\{(\w+)\}", lambda name: values[name[1]],
                             dict(settings)["ExecStart"])
            self.launch(number, command.split(), variables)
        self.assert_serves_and_is_closed()

    def test_the_image(self):
        comments = (DEPLOY / "Dockerfile").read_text().replace("\\\n#", " ")
        run = re.search(r"docker run .* sharded-rocksdb (.*)", comments)[1]
        entry, variables = image()
        for number, host in enumerate(self.hosts):
            words = run.replace("10.0.0.", "10.99.0.").split()
            self.launch(number, [*entry, f"{host}:7000", *words[1:]], variables)
        self.assert_serves_and_is_closed()

    def run_pods(self):
        pods, = (document["spec"] for document in
                 yaml.safe_load_all((DEPLOY / "service/base/statefulset.yaml").read_text())
                 if document["kind"] == "StatefulSet")
        container, = pods["template"]["spec"]["containers"]
        variables = {one["name"]: one["value"] for one in container["env"] if "value" in one}
        for number, host in enumerate(self.hosts):
            values = {"POD_IP": host, "NAMESPACE": "shop", "ZONE": ""}
            arguments = [re.sub(r"\$\((\w+)\)", lambda name: values[name[1]], word)
                         for word in container["args"]]
            self.launch(number, image()[0] + arguments, variables)
        self.assert_serves_and_is_closed({container[probe]["httpGet"]["path"] for probe in
                                          ("startupProbe", "livenessProbe", "readinessProbe")})

    @unittest.skipUnless(yaml, "python3-yaml is missing")
    def test_the_stateful_set(self):
        self.run_pods()

    @unittest.skipUnless(yaml, "python3-yaml is missing")
    def test_the_stateful_set_with_ipv6(self):
        self.use_ipv6()
        self.run_pods()


if __name__ == "__main__":
    unittest.main()
