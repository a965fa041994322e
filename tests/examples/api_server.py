"""A kube-apiserver with its etcd, on free ports of loopback. It has no nodes, and runs no pod."""

import contextlib
import http.client
import json
import secrets
import ssl
import subprocess
from typing import List, NamedTuple

from deploy_files import program
from programs import free_ports, kvtools


class Answer(NamedTuple):
    status: int
    message: str
    warnings: List[str]


class ApiServer:
    """A context manager. It keeps its files in `folder`."""

    def __init__(self, folder):
        self._folder = folder
        self._token = secrets.token_hex()
        self._processes = {}

    def __enter__(self):
        with contextlib.ExitStack() as undo:
            undo.callback(self.__exit__)
            self._start()
            undo.pop_all()
        return self

    def __exit__(self, *_):
        for process in self._processes.values():
            process.kill()
            process.wait()

    def create(self, document, namespace=None):
        """A field that the server does not know is an error."""
        version, kind = document["apiVersion"], document["kind"].lower()
        path = ["", "apis" if "/" in version else "api", version,
                *(["namespaces", namespace] if namespace else []),
                kind[:-1] + "ies" if kind.endswith("y") else kind + "s"]
        return self._ask("POST", "/".join(path) + "?fieldValidation=Strict", json.dumps(document))

    def _start(self):
        self._port, clients, peers = free_ports(3)
        clients, peers = f"http://127.0.0.1:{clients}", f"http://127.0.0.1:{peers}"
        (self._folder / "tokens").write_text(f"{self._token},tester,1\n")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2",
                        "-subj", "/CN=api", "-addext", "subjectAltName=IP:127.0.0.1",
                        "-keyout", "key.pem", "-out", "certificate.pem"],
                       cwd=self._folder, check=True, capture_output=True)
        self._launch("etcd", "--data-dir=data", f"--listen-client-urls={clients}",
                     f"--advertise-client-urls={clients}", f"--listen-peer-urls={peers}",
                     f"--initial-advertise-peer-urls={peers}", f"--initial-cluster=default={peers}")
        self._launch("kube-apiserver", f"--etcd-servers={clients}", "--bind-address=127.0.0.1",
                     "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
                     f"--secure-port={self._port}", "--tls-cert-file=certificate.pem",
                     "--tls-private-key-file=key.pem", "--token-auth-file=tokens",
                     "--service-account-key-file=key.pem", "--service-account-issuer=test",
                     "--service-account-signing-key-file=key.pem", "--anonymous-auth=false",
                     "--service-cluster-ip-range=10.96.0.0/24")
        kvtools.wait_until(self._is_ready, 180, "kube-apiserver is ready", pause=0.5)

    def _launch(self, name, *arguments):
        path = program(name, "micromamba, or kubernetes-server and etcd of conda-forge")
        with open(self._folder / f"{name}.log", "wb") as log:
            self._processes[name] = kvtools.spawn(
                [path, *arguments], cwd=self._folder, stdout=log, stderr=log,
                preexec_fn=kvtools.die_with_parent)

    def _is_ready(self):
        for name, process in self._processes.items():
            if process.poll() is not None:
                log = (self._folder / f"{name}.log").read_text()
                raise AssertionError(f"{name} has ended:\n{log[-2000:]}")
        with contextlib.suppress(OSError):
            return self._ask("GET", "/readyz").status == 200
        return False

    def _ask(self, method, path, body=None):
        tls = ssl.create_default_context(cafile=self._folder / "certificate.pem")
        with contextlib.closing(http.client.HTTPSConnection(
                "127.0.0.1", self._port, context=tls, timeout=60)) as link:
            link.request(method, path, body, {"Authorization": f"Bearer {self._token}",
                                              "Content-Type": "application/json"})
            answer = link.getresponse()
            return Answer(answer.status, answer.read().decode(),
                          answer.headers.get_all("Warning", []))
