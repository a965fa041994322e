#!/usr/bin/env python3
"""examples/grpc_service as three processes, called through gRPC alone."""

import contextlib
import os
import signal
import socket
import ssl
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from built import BIN, kvtools


def call(port, *arguments):
    return int(subprocess.run([BIN / "grpc_call", f"127.0.0.1:{port}", *arguments], text=True,
                              stdout=subprocess.PIPE, check=True, timeout=60).stdout)


def openssl(directory, arguments):
    return subprocess.run(["openssl", *arguments.split()], cwd=directory, check=True,
                          capture_output=True, text=True).stdout


def make_file_for_clients(directory):
    openssl(directory, "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes "
            "-subj /CN=clients -addext subjectAltName=IP:127.0.0.1 -keyout clients.pem "
            "-out clients.pem")


class GrpcService(unittest.TestCase):
    def test_any_node_takes_any_request_also_after_a_kill(self):
        directory = tempfile.TemporaryDirectory(prefix="clusterkit-grpc-")
        self.addCleanup(directory.cleanup)
        free = kvtools.free_ports(6)
        apis, ports = free[:3], free[3:]
        nodes = []
        for api, port in zip(apis, ports):
            nodes.append(kvtools.spawn(
                [BIN / "grpc_service", f"127.0.0.1:{api}", str(port),
                 f"--seeds={','.join(map(str, ports))}"],
                cwd=directory.name, preexec_fn=kvtools.die_with_parent))
            self.addCleanup(nodes[-1].wait)
            self.addCleanup(nodes[-1].kill)
        keys = ("apples", "pears", "plums", "figs", "two\nlines")
        for key in keys:
            self.assertEqual([call(api, key, "2") for api in apis], [2, 4, 6])
        nodes[0].kill()
        for key in keys:
            self.assertEqual((call(apis[1], key, "1"), call(apis[2], key)), (7, 7))
        nodes[1].send_signal(signal.SIGTERM)
        self.assertEqual(nodes[1].wait(timeout=60), 0)

    def test_with_a_file_for_clients_only_its_holders_call(self):
        directory = self.enterContext(tempfile.TemporaryDirectory(prefix="clusterkit-grpc-"))
        make_file_for_clients(directory)
        api, port = kvtools.free_ports(2)
        with mock.patch.dict(os.environ, CLIENT_PEM=f"{directory}/clients.pem"):
            node = kvtools.spawn(
                [BIN / "grpc_service", f"127.0.0.1:{api}", str(port), f"--seeds={port}"],
                cwd=directory, preexec_fn=kvtools.die_with_parent)
            self.addCleanup(node.wait)
            self.addCleanup(node.kill)
            self.assertEqual(call(api, "apples", "5"), 5)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(f"{directory}/clients.pem")
        context.set_alpn_protocols(["h2"])

        def greeting():
            with contextlib.suppress(ssl.SSLError, ConnectionError):
                with socket.create_connection(("127.0.0.1", api), 60) as plain:
                    with context.wrap_socket(plain, server_hostname="127.0.0.1") as link:
                        return link.recv(1)
            return b""
        self.assertFalse(greeting())
        context.load_cert_chain(f"{directory}/clients.pem")
        self.assertTrue(greeting())

    def test_a_port_that_strangers_could_use_is_refused(self):
        directory = self.enterContext(tempfile.TemporaryDirectory(prefix="clusterkit-grpc-"))
        api, port = kvtools.free_ports(2)
        for host in "0.0.0.0", "[::]":
            ended = subprocess.run(
                [BIN / "grpc_service", f"{host}:{api}", str(port), f"--seeds={port}"],
                cwd=directory, capture_output=True, text=True, timeout=20)
            self.assertEqual(ended.returncode, 1)
            self.assertIn("--open-clients", ended.stderr)

    def test_a_revocation_list_that_grpc_would_ignore_is_refused(self):
        directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="clusterkit-grpc-")))
        make_file_for_clients(directory)
        (directory / "index").touch()
        (directory / "ca.conf").write_text("[ca]\ndefault_ca=own\n[own]\ndatabase=index\n")
        revoked = openssl(directory, "ca -config ca.conf -gencrl -crldays 1 -md sha256 "
                          "-cert clients.pem -keyfile clients.pem")
        own = (directory / "clients.pem").read_bytes()
        for encoding in ("ascii", "utf-8-sig"):
            with self.subTest(encoding):
                saved = "".join(f"{line}\r\n" for line in revoked.splitlines())
                (directory / "listed.pem").write_bytes(own + saved.encode(encoding))
                api, port = kvtools.free_ports(2)
                ended = subprocess.run(
                    [BIN / "grpc_service", f"127.0.0.1:{api}", str(port), f"--seeds={port}"],
                    cwd=directory, env={**os.environ, "CLIENT_PEM": "listed.pem"},
                    capture_output=True, text=True, timeout=20)
                self.assertEqual(ended.returncode, 1)
                self.assertIn("revocation list, which gRPC would ignore", ended.stderr)

    def test_a_second_cluster_cannot_share_the_port(self):
        directory = tempfile.TemporaryDirectory(prefix="clusterkit-grpc-")
        self.addCleanup(directory.cleanup)
        api, *ports = kvtools.free_ports(3)

        def start(port):
            node = kvtools.spawn(
                [BIN / "grpc_service", f"127.0.0.1:{api}", str(port), f"--seeds={port}"],
                cwd=directory.name, preexec_fn=kvtools.die_with_parent)
            self.addCleanup(node.wait)
            self.addCleanup(node.kill)
            return node
        start(ports[0])
        self.assertEqual(call(api, "apples", "5"), 5)
        self.assertEqual(start(ports[1]).wait(timeout=30), 1)


if __name__ == "__main__":
    unittest.main()
