#!/usr/bin/env python3
"""Silent leaders and needless failovers under the default options, beside etcd at its defaults.

  bench/silence.py --bin build/release/bin pause [--trials 7] [--etcd FILE]
  bench/silence.py --bin build/release/bin overload [--minutes 60] [--busy 4]

Three nodes of examples/sharded_counter, and three members of etcd if it is installed, each in a
network namespace of its own. So the script needs root and iproute2, and touches no other network.

pause: a leader is stopped with SIGSTOP, or its cable is cut. The figure is the time until one of
the other two nodes acknowledges a write. Each trial has a new cluster.
overload: both clusters take writes while so many other processes spin. Changes of leader count.
"""

import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from typing import Any, Callable, Iterator, Optional

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "scripts"))

import etcd_cluster  # noqa: E402
import kvtools  # noqa: E402

HOSTS = [f"10.77.0.{n}" for n in (1, 2, 3)]
PATIENCE = 0.05  # Of one attempt to write after a fault, and so the precision of the figures.


def ip(words: str) -> None:
    subprocess.run(["ip", *words.split()], check=True)


@contextlib.contextmanager
def network() -> Iterator[list[str]]:
    """One namespace for each host, on a bridge in this process's own namespace."""
    names = [f"silence-{os.getpid()}-{n}" for n in range(len(HOSTS))]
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


def clusterkit(program: pathlib.Path) -> System:
    def write(host: str, patience: float) -> bool:
        return exchange(host, 7000, "INCR key\n", patience).strip().isdigit()

    founders = ",".join(f"{host}:7000" for host in HOSTS)
    return System("clusterkit",
                  lambda host: [str(program), f"{host}:7000", founders, "--copies=3", "--open-bus"],
                  write, lambda host: write(host, 2), " won")


def etcd(program: str) -> System:
    def command(host: str) -> list[str]:
        members = [etcd_cluster.Member(each) for each in HOSTS]
        return etcd_cluster.command(program, etcd_cluster.Member(host), members)

    def write(host: str, patience: float) -> bool:
        return bool(ask_etcd(host, "kv/put", '{"key":"aw==","value":"dg=="}', patience))

    return System("etcd", command, write, etcd_leads, "became leader at term")


@dataclasses.dataclass
class Cluster:
    system: System
    processes: list["subprocess.Popen[bytes]"]
    directory: pathlib.Path

    def leader(self) -> Optional[str]:
        return next((host for host in HOSTS if self.system.leads(host)), None)

    def count(self, words: str) -> int:
        return sum(log.read_text(errors="replace").count(words)
                   for log in self.directory.glob("*/log"))


@contextlib.contextmanager
def running(system: System, namespaces: list[str]) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="silence-") as directory:
        cluster = Cluster(system, [], pathlib.Path(directory))
        try:
            for name, host in zip(namespaces, HOSTS):
                home = cluster.directory / host
                home.mkdir()
                with open(home / "log", "wb") as log:
                    cluster.processes.append(subprocess.Popen(
                        ["ip", "netns", "exec", name, *system.command(host)], cwd=home, stdout=log,
                        stderr=log, preexec_fn=kvtools.die_with_parent))
            kvtools.wait_until(cluster.leader, 120, f"{system.name} has a leader")
            time.sleep(3 + random.random())  # A fault comes at any phase of the heartbeats.
            yield cluster
        finally:
            for process in cluster.processes:
                process.kill()
                process.wait()


def trial(system: System, namespaces: list[str], fault: str) -> float:
    with running(system, namespaces) as cluster:
        leader = HOSTS.index(cluster.leader() or "")
        if fault == "SIGSTOP":
            cluster.processes[leader].send_signal(signal.SIGSTOP)
        else:
            ip(f"link set cable{leader} nomaster")
        struck = time.monotonic()
        others = HOSTS[:leader] + HOSTS[leader + 1:]
        while not any(system.write(host, PATIENCE / len(others)) for host in others):
            if time.monotonic() - struck > 60:
                sys.exit(f"{system.name} does not heal")
            time.sleep(0.002)
        took = time.monotonic() - struck
    ip(f"link set cable{leader} master hub")
    return took


def pause(systems: list[System], namespaces: list[str], trials: int) -> None:
    for fault in ("SIGSTOP", "cut"):
        for system in systems:
            took = sorted(trial(system, namespaces, fault) for _ in range(trials))
            print(f"{fault:8} {system.name:11} no write for {statistics.median(took):.2f} s "
                  f"({took[0]:.2f} to {took[-1]:.2f})", flush=True)


def idle_and_all_ticks() -> tuple[int, int]:
    ticks = [int(word) for word in pathlib.Path("/proc/stat").read_text().split()[1:9]]
    return ticks[3] + ticks[4], sum(ticks)


def overload(systems: list[System], namespaces: list[str], minutes: float, busy: int) -> None:
    stop = threading.Event()
    writes = {system.name: 0 for system in systems}

    def load(cluster: Cluster) -> None:
        host = HOSTS[0]
        while not stop.wait(0.05):
            if cluster.system.write(host, 2):
                writes[cluster.system.name] += 1
            else:
                host = cluster.leader() or host

    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(running(system, namespaces)) for system in systems]
        before = [cluster.count(cluster.system.elected) for cluster in clusters]
        for _ in range(busy):
            spinner = subprocess.Popen([sys.executable, "-c", "while True: pass"],
                                       preexec_fn=kvtools.die_with_parent)
            stack.callback(spinner.kill)
        stack.callback(stop.set)
        for cluster in clusters:
            threading.Thread(target=load, args=(cluster,), daemon=True).start()
        began, loads = idle_and_all_ticks(), []
        for _ in range(max(1, round(6 * minutes))):
            time.sleep(10)
            loads.append(os.getloadavg()[0])
        idle, ticks = (now - then for now, then in zip(idle_and_all_ticks(), began))
        print(f"{minutes:g} minutes, processors idle {idle / ticks:.1%}, load "
              f"{statistics.mean(loads):.1f} on average and {max(loads):.1f} at most")
        for cluster, elections in zip(clusters, before):
            name = cluster.system.name
            print(f"{name:11} {cluster.count(cluster.system.elected) - elections} failovers after "
                  f"{elections} at the start, {writes[name]} writes")
        print(f"{systems[0].name:11} {clusters[0].count(' FAIL')} times a node took one for failed")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("measure", choices=["pause", "overload"])
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--etcd", default=shutil.which("etcd"))
    parser.add_argument("--trials", type=int, default=7)
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--busy", type=int, default=4)
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if arguments.trials < 1:
        parser.error("--trials must be 1 or more")
    if os.geteuid() != 0 or not shutil.which("ip"):
        parser.error("network namespaces need root and iproute2")
    if not arguments.isolated:
        os.execvp("unshare", ["unshare", "--net", sys.executable, *sys.argv, "--isolated"])
    systems = [clusterkit((arguments.bin / "sharded_counter").resolve())]
    systems += [etcd(arguments.etcd)] if arguments.etcd else []
    with network() as namespaces:
        if arguments.measure == "pause":
            pause(systems, namespaces, arguments.trials)
        else:
            overload(systems, namespaces, arguments.minutes, arguments.busy)


if __name__ == "__main__":
    main()
