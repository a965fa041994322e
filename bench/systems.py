"""Starts three nodes of clusterkit, etcd or NATS, each in a network namespace of its own."""

import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from typing import Any, Callable, Iterator, NamedTuple, Optional, Sequence

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "scripts"))

import kvtools as kvtools  # noqa: E402
from launcher import Launcher, Process  # noqa: E402

HOSTS = [f"10.77.0.{n}" for n in (1, 2, 3)]


def isolate(parser: argparse.ArgumentParser, isolated: bool, *needs: str) -> None:
    """Starts this program again with --isolated, in a network of its own."""
    if os.geteuid() != 0 or not all(map(shutil.which, ["ip", *needs])):
        parser.error("this needs root, and the programs " + ", ".join(["ip", *needs]))
    if not isolated:
        os.execvp("unshare", ["unshare", "--net", sys.executable, "-B", *sys.argv, "--isolated"])


def ip(words: str) -> None:
    subprocess.run(["ip", *words.split()], check=True)


@contextlib.contextmanager
def network() -> Iterator[list[str]]:
    """One namespace for each host, on a bridge in this process's own namespace."""
    names = [f"bench-{os.getpid()}-{n}" for n in range(len(HOSTS))]
    ip("link add hub type bridge")
    ip("addr add 10.77.0.254/24 dev hub")
    ip("link set hub up")
    with contextlib.ExitStack() as stack:
        for n, (name, host) in enumerate(zip(names, HOSTS)):
            ip(f"netns add {name}")
            stack.callback(ip, f"netns delete {name}")
            ip(f"link add cable{n} type veth peer name eth0 netns {name}")
            ip(f"link set cable{n} master hub up")
            ip(f"-n {name} addr add {host}/24 dev eth0")
            ip(f"-n {name} link set eth0 up")
            ip(f"-n {name} link set lo up")
        yield names


def exchange(host: str, port: int, request: str, patience: float) -> str:
    with contextlib.suppress(OSError), socket.create_connection((host, port), patience) as link:
        link.sendall(request.encode())
        return link.makefile().read() if "HTTP" in request else link.makefile().readline()
    return ""


class EtcdMember(NamedTuple):
    host: str
    client_port: int = 2379
    peer_port: int = 2380

    @property
    def name(self) -> str:
        return f"{self.host}-{self.client_port}"

    @property
    def peer_url(self) -> str:
        return f"http://{self.host}:{self.peer_port}"


def etcd_command(program: str, member: EtcdMember, members: Sequence[EtcdMember]) -> list[str]:
    """The member keeps its data in a folder of its own, within the working directory."""
    client, peer = f"http://{member.host}:{member.client_port}", member.peer_url
    return [program, f"--name={member.name}", f"--listen-client-urls={client}",
            f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}",
            "--pre-vote",  # The default from release 3.5 on.
            "--initial-cluster=" + ",".join(f"{each.name}={each.peer_url}" for each in members)]


def ask_etcd(host: str, path: str, body: str, patience: float) -> dict[str, Any]:
    head = f"POST /v3/{path} HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n"
    answer = exchange(host, 2379, head + body, patience)
    return dict(json.loads(answer[answer.index("{"):])) if "header" in answer else {}


def etcd_leads(host: str) -> bool:
    status = ask_etcd(host, "maintenance/status", "{}", 2)
    return bool(status) and status.get("leader") == status["header"]["member_id"]


@dataclasses.dataclass
class System:
    name: str
    command: Callable[[str], list[str]]  # Of one host, as the next two.
    write: Callable[[str, float], bool]
    leads: Callable[[str], bool]
    elected: str  # What a node logs when it has become the leader.
    load: str = "client_load"  # The program that makes the calls of load.h.
    # The addresses that this program gets, if it should call that host.
    targets: Callable[[str], list[str]] = lambda host: [f"{one}:7000" for one in HOSTS]
    files: Callable[[str], dict[str, str]] = lambda host: {}  # For the directory of that host.


def etcd(program: str, name: str = "etcd") -> System:
    def command(host: str) -> list[str]:
        members = [EtcdMember(each) for each in HOSTS]
        return etcd_command(program, EtcdMember(host), members)

    def write(host: str, patience: float) -> bool:
        return bool(ask_etcd(host, "kv/put", '{"key":"aw==","value":"dg=="}', patience))

    return System(name, command, write, etcd_leads, "became leader at term", "etcd_load",
                  lambda host: [f"{host}:2379"])


def ours(programs: pathlib.Path, name: str = "clusterkit", *, rocksdb: bool = True) -> System:
    addresses = ",".join(f"{host}:7000" for host in HOSTS)
    peers = [f"--seeds={addresses}", "--bootstrap=automatic"]

    def controls(host: str) -> bool:
        asked = subprocess.run([programs / "clusterkit-ctl", f"{host}:7000", "status", "--json"],
                               capture_output=True, check=False)
        status = json.loads(asked.stdout or "{}")
        controller = (status.get("record") or {}).get("controller")
        return asked.returncode == 0 and status["self"] == controller

    return System(name,
                  lambda host: [str(programs / "client_load"), *(["--rocksdb"] if rocksdb else []),
                                f"{host}:7000", *peers, "--copies=3", "--open-bus"],
                  lambda host, patience: False, controls, " is set aside")


def nats(program: str, name: str = "NATS") -> System:
    """One key-value bucket with three replicas, each of which syncs each write."""
    bucket = json.dumps({"name": "KV_b", "subjects": ["$KV.b.>"], "num_replicas": 3,
                         "storage": "file", "max_msgs_per_subject": 1, "discard": "new",
                         "allow_direct": True, "allow_rollup_hdrs": True, "deny_delete": True})
    routes = [f"nats://{host}:6222" for host in HOSTS]

    def files(host: str) -> dict[str, str]:
        return {"nats.conf": json.dumps({
            "server_name": f"n{HOSTS.index(host)}", "listen": f"{host}:4222",
            "jetstream": {"store_dir": "data", "sync_interval": "always"},
            "cluster": {"name": "bench", "listen": f"{host}:6222", "routes": routes}}, indent=1)}

    def leads(host: str) -> bool:
        """Creates the bucket, if that is still missing."""
        with contextlib.suppress(OSError), socket.create_connection((host, 4222), 1) as link:
            link.sendall(f"CONNECT {{}}\r\nSUB ack 1\r\nPUB $JS.API.STREAM.CREATE.KV_b ack "
                         f"{len(bucket)}\r\n{bucket}\r\n".encode())
            answer = next((line for line in link.makefile() if line.startswith("{")), "")
            return f'"leader":"n{HOSTS.index(host)}"' in answer
        return False

    return System(name, lambda host: [program, "-c", "nats.conf"], lambda host, patience: False,
                  leads, "new stream leader", "nats_load", lambda host: [host], files)


def floor(programs: pathlib.Path) -> System:
    return System("the floor",
                  lambda host: [str(programs / "floor_load"), "node", *set(HOSTS) - {host}],
                  lambda host, patience: False, lambda host: True, "", "floor_load",
                  lambda host: HOSTS)


class Cluster(Launcher[str]):
    """The nodes of one system by their hosts, each with a directory of its own."""

    def __init__(self, system: System, directory: pathlib.Path) -> None:
        super().__init__(directory)
        self.system = system

    @property
    def processes(self) -> list[Process]:
        return list(self.running.values())

    def start(self, host: str, namespace: str) -> None:
        home = self.directory / host
        home.mkdir()
        for file, text in self.system.files(host).items():
            (home / file).write_text(text)
        self.launch(host, self.system.command(host), namespace, cwd=home)

    def leader(self) -> Optional[str]:
        return next((host for host in HOSTS if self.system.leads(host)), None)

    def count(self, words: str) -> int:
        return sum(self.log(host).read_text(errors="replace").count(words) for host in HOSTS)


@contextlib.contextmanager
def running(system: System, namespaces: list[str]) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="bench-") as directory, \
            Cluster(system, pathlib.Path(directory)) as cluster:
        for namespace, host in zip(namespaces, HOSTS):
            cluster.start(host, namespace)
        kvtools.wait_until(cluster.leader, 120, f"{system.name} has a leader")
        time.sleep(3 + random.random())  # A fault comes at any phase of the heartbeats.
        yield cluster


def client(programs: pathlib.Path, cluster: Cluster, host: str, *words: object) -> list[str]:
    """The clients of etcd and NATS speak to that host alone."""
    return [str(programs / cluster.system.load), *map(str, words), *cluster.system.targets(host)]
