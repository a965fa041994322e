"""kvserver with TLS: who is let in, and how certificates change while a cluster serves."""

import contextlib
import os
import pathlib
import resource
import select
import signal
import socket
import ssl
import subprocess
import threading
import time
import unittest
from typing import Iterator, Optional
from unittest import mock

import harness
import kvtools
from bus_client import (MEET, bytes_field, fixed_field, heartbeat, hello, message, number_field,
                        slots_field)
from harness import RespError, wait_until
from kvtools import HOST, Cluster, Connection, Server, redis_cli, tag_in

DAY = 24 * 60 * 60


def openssl(*arguments: object) -> None:
    subprocess.run(["openssl", *map(str, arguments)], check=True, capture_output=True, timeout=30)


class Authority:
    """A CA in a directory, and what it signs."""

    KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes")

    def __init__(self, directory: pathlib.Path, name: str = "authority") -> None:
        self.directory = directory / name
        self.directory.mkdir()
        self.ca = self.directory / "ca.pem"
        self.key = self.directory / "ca.key"
        openssl("req", "-x509", *self.KEY, "-days", 30, "-subj", f"/CN={name}", "-keyout", self.key,
                "-out", self.ca)

    def issue(self, name: str, days: int = 20) -> pathlib.Path:
        """A file with certificate and key."""
        request, made = self.directory / f"{name}.csr", self.directory / f"{name}.pem"
        key, extensions = self.directory / f"{name}.key", self.directory / f"{name}.ext"
        extensions.write_text(f"subjectAltName=DNS:{name},IP:127.0.0.1\n")
        openssl("req", "-new", *self.KEY, "-subj", f"/CN={name}", "-keyout", key, "-out", request)
        openssl("x509", "-req", "-in", request, "-CA", self.ca, "-CAkey", self.key,
                "-CAcreateserial", "-days", days, "-extfile", extensions, "-out", made)
        made.write_text(made.read_text() + key.read_text())
        return made


def tls_arguments(port: int, ca: pathlib.Path, own: pathlib.Path, *more: str) -> list:
    """For a server of kvtools, whose --port they overrule."""
    return ["--port", "0", "--tls-port", str(port), "--tls-cluster", "yes", "--tls-replication",
            "yes", "--tls-ca-cert-file", str(ca), "--tls-cert-file", str(own), "--tls-key-file",
            str(own), *more]


def outer_address(test: unittest.TestCase) -> str:
    """An address of this machine that is not the loopback's."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect(("192.0.2.1", 9))  # Sends nothing; chooses an address of ours.
            return probe.getsockname()[0]
        except OSError:
            test.skipTest("this machine has no address but the loopback's")


class OneServer(harness.ProcessTest):
    def setUp(self) -> None:
        self.authority = Authority(self.directory)
        self.node = self.authority.issue("nodes.example")
        self.app = self.authority.issue("app.example")

    def start(self, *more: str) -> Server:
        server = self.server()
        server.arguments += tls_arguments(server.port, self.authority.ca, self.node,
                                          "--cluster-enabled", "yes", *more)
        server.start(wait=0)
        wait_until(lambda: "Ready to accept" in server.log(), 20, "it has started")
        return server

    def cli(self, server: Server, *words: str, cert: pathlib.Path = None, check=True) -> str:
        own = ("--cert", str(cert), "--key", str(cert)) if cert else ()
        return redis_cli("--tls", "--cacert", str(self.authority.ca), *own, "-p", str(server.port),
                         *words, check=check).strip()

    def context(self, own: pathlib.Path = None) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=str(self.authority.ca))
        if own:
            context.load_cert_chain(str(own))
        return context

    @contextlib.contextmanager
    def connection(self, server: Server, own: pathlib.Path = None) -> Iterator[Connection]:
        connection = Connection.__new__(Connection)
        connection.buffer = bytearray()
        with socket.create_connection((HOST, server.port), 20) as raw:
            with self.context(own).wrap_socket(raw, server_hostname="nodes.example") as secure:
                connection.socket = secure
                yield connection

    def test_clients_show_a_certificate_unless_told_otherwise(self):
        server = self.start()
        self.assertEqual(self.cli(server, "ping", cert=self.app), "PONG")
        self.assertNotIn("PONG", self.cli(server, "ping", check=False))
        foreign = Authority(self.directory, "foreign").issue("app.example")
        self.assertNotIn("PONG", self.cli(server, "ping", cert=foreign, check=False))
        for setting, without in (("optional", "PONG"), ("no", "PONG")):
            with self.subTest(setting=setting):
                self.cli(server, "config", "set", "tls-auth-clients", setting, cert=self.app)
                self.assertEqual(self.cli(server, "ping"), without)

    def test_who_speaks_in_the_clear_gets_nothing(self):
        server = self.start()
        for port in (server.port, server.port + 10000):
            with self.subTest(port=port), socket.create_connection((HOST, port), 10) as peer:
                with contextlib.suppress(OSError):
                    peer.sendall(b"*1\r\n$4\r\nPING\r\n")
                    self.assertNotIn(b"PONG", peer.recv(1000))
        self.assertEqual(self.cli(server, "ping", cert=self.app), "PONG")

    def test_silent_clients_are_let_go(self):
        server = self.start()
        with socket.create_connection((HOST, server.port), 20) as silent:
            self.assertEqual(silent.recv(1), b"")

    def test_who_only_asks_for_new_keys_is_let_go(self):
        server = self.start("--tls-auth-clients", "no")
        with kvtools.spawn(["openssl", "s_client", "-connect", f"{HOST}:{server.port}"],
                           stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                           stderr=subprocess.DEVNULL, bufsize=0) as client:
            def ask() -> bool:
                with contextlib.suppress(BrokenPipeError):
                    client.stdin.write(b"K\n")
                return "asks for new keys" in server.log()
            self.addCleanup(client.kill)
            wait_until(ask, 20, "it is let go", pause=0.001)

    def crowd(self, server: Server, size: int) -> list:
        """Clients of one address that begin a handshake, and do not go on."""
        hello = ssl.MemoryBIO()
        with contextlib.suppress(ssl.SSLWantReadError):
            self.context().wrap_bio(ssl.MemoryBIO(), hello, server_hostname="x").do_handshake()
        self.hello, members = hello.read(), []
        for _ in range(size):
            member = socket.create_connection((HOST, server.port), 20,
                                              source_address=("127.0.0.2", 0))
            self.addCleanup(member.close)
            member.sendall(self.hello)
            members.append(member)
        return members

    def answered(self, crowd: list) -> int:
        poll = select.poll()
        for member in crowd:
            poll.register(member, select.POLLIN)
        return len(poll.poll(0))

    def test_a_request_waits_for_no_crowd_of_handshakes(self):
        server = self.start("--tls-auth-clients", "no")
        with self.connection(server) as client:
            # The server finds all that follows at once, the request last.
            server.signal(signal.SIGSTOP)
            crowd = self.crowd(server, 250)
            client.send("PING")
            server.signal(signal.SIGCONT)
            self.assertEqual(client.read(), "PONG")
            self.assertLess(self.answered(crowd), 150)

    def test_a_client_waits_for_no_crowd_of_another_address(self):
        server = self.start()
        server.signal(signal.SIGSTOP)
        crowd = self.crowd(server, 250)
        with socket.create_connection((HOST, server.port), 20) as client:
            client.sendall(self.hello)
            server.signal(signal.SIGCONT)
            self.assertEqual(len(client.recv(1)), 1)
            self.assertLess(self.answered(crowd), 150)

    def test_a_crowd_takes_little_memory_and_keeps_nobody_out(self):
        # AddressSanitizer would keep what the server has freed.
        options = os.environ.get("ASAN_OPTIONS", "") + ":quarantine_size_mb=0"
        with mock.patch.dict(os.environ, ASAN_OPTIONS=options):
            server = self.start()
        before = server.resident_bytes()
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        resource.setrlimit(resource.RLIMIT_NOFILE, (limits[1], limits[1]))
        self.crowd(server, 1500)
        self.assertEqual(self.cli(server, "ping", cert=self.app), "PONG")
        self.assertLess(server.resident_bytes() - before, 32 << 20)

    def test_strangers_keep_no_client_out(self):
        server = self.start("--maxclients", "20")
        with contextlib.ExitStack() as silent:
            for _ in range(60):
                silent.enter_context(socket.create_connection((HOST, server.port), 20))
            self.assertEqual(self.cli(server, "ping", cert=self.app), "PONG")

    def test_from_afar_a_certificate_does_as_well_as_a_password(self):
        address = outer_address(self)
        server = self.start("--bind", "0.0.0.0", "--protected-mode", "yes")
        self.assertEqual(self.cli(server, "-h", address, "ping", cert=self.app), "PONG")
        self.cli(server, "config", "set", "tls-auth-clients", "no", cert=self.app)
        self.assertIn("protected mode", self.cli(server, "-h", address, "ping", check=False))
        self.assertEqual(self.cli(server, "ping"), "PONG")

    def test_the_bus_is_for_nodes(self):
        server = self.start("--tls-expected-peer-name", "nodes.example")

        def heard(own: pathlib.Path) -> bool:
            """Whether the bus listens to who shows this certificate."""
            with socket.create_connection((HOST, server.port + 10000), 10) as raw:
                with self.context(own).wrap_socket(raw, server_hostname="nodes.example") as peer:
                    try:
                        peer.sendall(b"\0\0\0\1x")  # What is no message is answered with a reason.
                        return len(peer.recv(1000)) > 0
                    except (ssl.SSLError, ConnectionError):
                        return False
        self.assertTrue(heard(self.node))
        self.assertFalse(heard(self.app))
        wait_until(lambda: "its certificate is refused" in server.log(), 5, "the log says so")

    def test_large_values_pass_in_pieces(self):
        server = self.start()
        self.cli(server, "cluster", "addslotsrange", "0", "16383", cert=self.app)
        value = bytes(range(256)) * 40000
        with self.connection(server, self.app) as connection:
            wait_until(lambda: connection.call("SET", "k", value) == "OK", 10, "it serves")
            for _ in range(3):
                connection.send("GET", "k")
            for _ in range(3):
                self.assertEqual(connection.read(), value)

    def test_files_that_cannot_work_are_refused(self):
        expired = self.authority.issue("expired.example", days=-1)
        foreign = Authority(self.directory, "foreign").issue("nodes.example")
        for own, words in ((pathlib.Path("none.pem"), "No such file"),
                           (expired, "not now"), (foreign, "would refuse it")):
            with self.subTest(words=words):
                port = kvtools.free_ports(1)[0]
                result = self.run_to_end(*tls_arguments(port, self.authority.ca, own))
                self.assert_refused(result, words)
        result = self.run_to_end("--tls-cluster", "yes", "--port", str(kvtools.free_ports(1)[0]))
        self.assert_refused(result, "need a tls-port")
        result = self.run_to_end("--tls-port", str(kvtools.free_ports(1)[0]))
        self.assert_refused(result, "needs tls-cert-file")

    def test_an_expiry_that_is_near_is_told(self):
        server = self.start()  # 20 days left.
        wait_until(lambda: "certificate expires" in server.log(), 10, "the log says so")


class Rotation(harness.ProcessTest):
    """A cluster gets new certificates, and a new authority, while clients write."""

    def setUp(self) -> None:
        self.file = kvtools.speak_tls(self.directory)
        self.addCleanup(setattr, kvtools, "_tls_file", None)

    def test_files_change_without_a_failover(self):
        # The last step ends every link. All six servers shake hands again on the same few cores,
        # and how long that takes is not the subject here.
        node_timeout = 5
        cluster: Cluster = self.cluster(size=6, replicas=1, node_timeout_ms=node_timeout * 1000)
        before = {s.port: s.cluster_info()["cluster_current_epoch"] for s in cluster.servers}
        old = self.file.read_text()
        next_file = kvtools.speak_tls(self.directory_of("next"))
        new = next_file.read_text()
        both = self.directory / "both.pem"
        both.write_text(old + new)
        kvtools._tls_file = both  # What clients trust meanwhile.

        stop, errors, written = threading.Event(), [], []
        tags = {server: tag_in(server.myself().slots) for server in cluster.primaries()}

        def write(server: Server) -> None:
            with server.connect(10) as connection:
                for n in range(10**9):
                    if stop.wait(0.002):
                        return
                    try:
                        connection.call("SET", f"{{{tags[server]}}}{n}", "1")
                        written.append(n)
                    except (OSError, EOFError, RespError) as error:
                        errors.append(error)
                        return
        writers = [threading.Thread(target=write, args=(server,)) for server in tags]
        self.addCleanup(stop.set)
        for writer in writers:
            writer.start()

        def everywhere(**files: pathlib.Path) -> None:
            words = [word for name, path in files.items()
                     for word in (f"tls-{name.replace('_', '-')}-file", str(path))]
            for server in cluster.servers:
                self.assertEqual(server.call("CONFIG", "SET", *words), "OK")
            cluster.wait_healthy()
        everywhere(ca_cert=both)
        everywhere(cert=next_file, key=next_file)
        everywhere(ca_cert=next_file)
        time.sleep(1.2 * node_timeout)  # A link that has not come back shows only then.
        stop.set()
        for writer in writers:
            writer.join()
        self.assertEqual(errors, [])
        self.assertGreater(len(written), 100)
        for server in cluster.servers:
            self.assertEqual(server.cluster_info()["cluster_current_epoch"], before[server.port])
            self.assertTrue(all(node.health == "ok" for node in server.nodes()))

        # Whoever has but the old file is out.
        self.assertEqual(old, self.file.read_text())
        with self.assertRaises(RespError):
            cluster.servers[0].call("CONFIG", "SET", "tls-cert-file", "/none.pem")
        late = self.server("--cluster-enabled", "yes")
        late.arguments += tls_arguments(late.port, self.file, self.file, "--tls-auth-clients", "no")
        late.start()
        late.call("CLUSTER", "MEET", HOST, cluster.servers[0].port)
        wait_until(lambda: "not trusted" in late.log(), 10, "it is told why")
        self.assertEqual(len(cluster.servers[0].nodes()), 6)

    def directory_of(self, name: str) -> pathlib.Path:
        (self.directory / name).mkdir()
        return self.directory / name


class Impostors(harness.ProcessTest):
    """Who knows everything of a cluster but the key of a node."""

    def setUp(self) -> None:
        authority = Authority(self.directory)
        self.node = authority.issue("my-cluster")
        self.addCleanup(setattr, kvtools, "_tls_file", None)
        kvtools._tls_file = authority.ca
        self.servers_ = self.cluster(size=3, replicas=0, arguments=(
            "--tls-cert-file", str(self.node), "--tls-key-file", str(self.node),
            "--tls-expected-peer-name", "my-cluster")).servers
        self.strangers = {
            "in the clear": None,
            "without a certificate": self.context(),
            "of another authority": self.context(
                Authority(self.directory, "foreign").issue("my-cluster")),
            "an application": self.context(authority.issue("app.example")),
            "by an older version": self.context(self.node, ssl.TLSVersion.TLSv1_2)}

    def context(self, own: pathlib.Path = None, version=ssl.TLSVersion.TLSv1_3) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.maximum_version = version
        if own:
            context.load_cert_chain(str(own))
        return context

    def say(self, data: bytes, context: Optional[ssl.SSLContext]) -> None:
        """Until the other end closes."""
        with socket.create_connection((HOST, self.servers_[0].port + 10000), 10) as peer:
            if context:
                peer = context.wrap_socket(peer)
            with peer:
                peer.sendall(data)
                while peer.recv(65536):
                    pass

    def test_what_controls_a_cluster_is_heard_of_nodes_alone(self):
        target, other, third = self.servers_
        name = {server: bytes.fromhex(server.myself().id) for server in self.servers_}
        (first, last), = other.myself().ranges
        stranger = b"s" * 20

        def sees(node: bytes) -> bool:
            return node.hex() in (line.id for line in target.nodes())

        def owned(node: bytes) -> int:
            return sum(len(line.slots) for line in target.nodes() if line.id == node.hex())
        acts = {
            "opens slots in a node's name":
                (hello(sender=name[other])
                 + message(bytes_field(21, slots_field(2, (first, 1))), name[other], epoch=1,
                           claim=fixed_field(7, 1) + slots_field(8, (first, last - first + 1))),
                 lambda: "-<-" in target.text("CLUSTER", "NODES")),
            "joins": (hello() + heartbeat(kind=MEET), lambda: sees(stranger)),
            "raises the epoch":
                (hello() + heartbeat(epoch=1000),
                 lambda: int(target.cluster_info()["cluster_current_epoch"]) >= 1000),
            "takes all slots":
                (hello() + heartbeat(epoch=2000, claim=fixed_field(7, 1)
                                     + slots_field(8, (0, kvtools.SLOTS))),
                 lambda: owned(stranger) == kvtools.SLOTS),
            "has a node forgotten":
                (hello() + heartbeat(more=bytes_field(62, bytes_field(1, name[third])
                                                      + number_field(2, 600))),
                 lambda: not sees(name[third]))}
        other.kill()  # While it runs, even a node that speaks in its name is refused as a twin.
        for who, context in self.strangers.items():
            for act, (data, _) in acts.items():
                with self.subTest(who=who, act=act), contextlib.suppress(OSError):
                    self.say(data, context)
        for act, (data, done) in acts.items():
            with self.subTest(who="a node", act=act):
                self.assertFalse(done())
                with socket.create_connection((HOST, target.port + 10000), 10) as raw:
                    with self.context(self.node).wrap_socket(raw) as peer:
                        peer.sendall(data)
                        wait_until(done, 5, "it is believed")


class OpenBus(harness.ProcessTest):
    """Without TLS."""

    def test_only_this_machine_reaches_a_bus_that_nobody_opened(self):
        address = outer_address(self)
        server = self.server("--cluster-enabled", "yes", "--bind", "0.0.0.0")
        server.start()

        def answer(data: bytes = b"") -> bytes:
            with socket.create_connection((address, server.port + 10000), 10) as peer:
                peer.settimeout(1)
                with contextlib.suppress(OSError):
                    peer.sendall(data)
                    return peer.recv(1000)
            return b"silence, as for somebody who may speak"
        join = hello() + heartbeat(kind=MEET)
        self.assertIn(b"its own machine only", answer())
        answer(join)
        wait_until(lambda: "cluster-bus-port-protected-mode" in server.log(), 5, "it tells a way")
        self.assertEqual(len(server.nodes()), 1)
        server.call("CONFIG", "SET", "cluster-bus-port-protected-mode", "no")
        self.assertIn(b"silence", answer())
        answer(join)
        wait_until(lambda: len(server.nodes()) == 2, 5, "the stranger has joined")


if __name__ == "__main__":
    harness.main()
