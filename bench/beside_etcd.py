#!/usr/bin/env python3
"""The default form beside etcd, each as its users run it.

  bench/beside_etcd.py --bin build/release/bin rates [--seconds 4] [--rounds 3]
  bench/beside_etcd.py --bin build/release/bin grey [--seconds 20]
  bench/beside_etcd.py --bin build/release/bin overload [--seconds 600]

Each system has three nodes with default options, which sync each write. clusterkit has seeds,
RocksDB and one Client. etcd has one gRPC channel to its leader. bench/load.h describes the calls.

  rates     calls a second, and the processor time of nodes and client. The systems take turns, and
            each figure is the median of the rounds. The floor is three bare RocksDB stores, each of
            which syncs all writes in flight as one batch, with no network and no client.
  grey      100 writes a second while one node is slow: a follower, or the leader. clusterkit's
            "leader" is its controller, and each of its nodes leads a third of the shards.
  overload  whether a node is set aside under 64 writes in flight, beside four busy loops.

The nodes run in network namespaces. Needs root, etcd and iproute2; grey also strace and nftables.
"""

import argparse
import collections
import contextlib
import json
import os
import pathlib
import resource
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from typing import Callable, Iterator, Optional, Sequence

import silence
from silence import HOSTS, Cluster, System

LOADS = [("put", 1), ("put", 64), ("put", 1024), ("get", 64)]
SLOW = 0.1  # Seconds. The latency is back when no later write takes so long.


def ours(programs: pathlib.Path, name: str = "clusterkit", *, seeds: bool = True,
         rocksdb: bool = True) -> System:
    """Without seeds the nodes are founders, which make one shard."""
    peers = ("--seeds=" if seeds else "") + ",".join(f"{host}:7000" for host in HOSTS)

    def controls(host: str) -> bool:
        asked = subprocess.run([programs / "clusterkit-ctl", f"{host}:7000", "status", "--json"],
                               capture_output=True, check=False)
        status = json.loads(asked.stdout or "{}")
        controller = (status.get("record") or {}).get("controller")
        return asked.returncode == 0 and status["self"] == controller

    return System(name,
                  lambda host: [str(programs / "client_load"), *(["--rocksdb"] if rocksdb else []),
                                f"{host}:7000", peers, "--copies=3", "--open-bus"],
                  lambda host, patience: False, controls, " is set aside")


def client(programs: pathlib.Path, cluster: Cluster, host: str, *words: object) -> list[str]:
    """etcd's client speaks to that host alone."""
    if cluster.system.name == "etcd":
        return [str(programs / "etcd_load"), *map(str, words), f"{host}:2379"]
    return [str(programs / "client_load"), *map(str, words), *(f"{one}:7000" for one in HOSTS)]


def processor_seconds(nodes: Sequence["subprocess.Popen[bytes]"]) -> float:
    """Of these, and of the children that have ended."""
    stats = (pathlib.Path(f"/proc/{node.pid}/stat").read_text().rpartition(")")[2].split()
             for node in nodes)
    ended = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (sum(int(stat[11]) + int(stat[12]) for stat in stats) / os.sysconf("SC_CLK_TCK")
            + ended.ru_utime + ended.ru_stime)


def measure(command: list[str], seconds: int, nodes: Sequence["subprocess.Popen[bytes]"] = (),
            directory: Optional[str] = None) -> list[float]:
    """Calls a second, p50 and p99 in ms, and microseconds of processor time for each call."""
    before = processor_seconds(nodes)
    rate, p50, p99, _, failed = map(int, subprocess.check_output(command, cwd=directory).split())
    if failed:
        sys.exit(f"{failed} calls have failed: {' '.join(command)}")
    return [rate, p50 / 1e3, p99 / 1e3, (processor_seconds(nodes) - before) * 1e6 / rate / seconds]


def rates(programs: pathlib.Path, namespaces: list[str], seconds: int, rounds: int) -> None:
    systems = [ours(programs), silence.etcd("etcd"), ours(programs, "one shard", seeds=False),
               ours(programs, "in memory", rocksdb=False),
               ours(programs, "one shard in memory", seeds=False, rocksdb=False)]
    seen: dict[tuple[str, int, str], list[list[float]]] = collections.defaultdict(list)
    for _ in range(rounds):
        for system in systems:
            with silence.running(system, namespaces) as cluster:
                leader = cluster.leader() or HOSTS[0]
                for call, count in LOADS if system in systems[:2] else LOADS[1:3]:
                    command = client(programs, cluster, leader, call, count, seconds)
                    seen[call, count, system.name].append(
                        measure(command, seconds, cluster.processes))
        for _, count in LOADS[:3]:
            with tempfile.TemporaryDirectory() as directory:
                command = [str(programs / "client_load"), "floor", str(count), str(seconds)]
                seen["put", count, "the floor"].append(measure(command, seconds, (), directory))
    medians = {key: [float(statistics.median(column)) for column in zip(*rows)]
               for key, rows in seen.items()}
    print("call  in flight  system                a second  x etcd  p50 ms  p99 ms  processor us")
    for (call, count, name), (rate, p50, p99, micros) in sorted(
            medians.items(), key=lambda row: LOADS.index(row[0][:2])):
        ratio = rate / medians[call, count, "etcd"][0]
        print(f"{call:5} {count:9}  {name:20} {rate:9.0f} {ratio:7.1f}"
              f" {p50:7.2f} {p99:7.2f} {micros:13.0f}")


@contextlib.contextmanager
def in_turns(begin: Callable[[], None], end: Callable[[], None], bad: float,
             good: float) -> Iterator[None]:
    over = threading.Event()

    def run() -> None:
        while not over.is_set():
            begin()
            over.wait(bad)
            end()
            over.wait(good)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


@contextlib.contextmanager
def slow_syncs(node: "subprocess.Popen[bytes]", millis: int) -> Iterator[None]:
    """etcd calls the kernel without a C library, so only a tracer slows both systems alike."""
    with subprocess.Popen(["strace", "-qqf", "-o", "/dev/null", "-p", str(node.pid), "-e",
                           f"inject=fsync,fdatasync:delay_enter={millis}ms"]) as tracer:
        try:
            yield
        finally:
            tracer.terminate()


@contextlib.contextmanager
def lossy(namespaces: list[str], victim: int) -> Iterator[None]:
    """A tenth of the packets between the victim and the other nodes, each way."""
    for number, name in enumerate(namespaces):
        senders = ", ".join(HOSTS if number == victim else [HOSTS[victim]])
        subprocess.run(["ip", "netns", "exec", name, "nft", "-f", "-"], text=True, check=True,
                       input="table ip loss {\nchain in {\ntype filter hook input priority 0\n"
                             f"ip saddr {{ {senders} }} numgen random mod 10 == 0 drop\n}}\n}}\n")
    try:
        yield
    finally:
        for name in namespaces:
            silence.ip(f"netns exec {name} nft delete table ip loss")


def fault(kind: str, cluster: Cluster, namespaces: list[str],
          victim: int) -> "contextlib.AbstractContextManager[None]":
    node = cluster.processes[victim]
    if kind == "pauses":
        return in_turns(lambda: node.send_signal(signal.SIGSTOP),
                        lambda: node.send_signal(signal.SIGCONT), 0.3, 0.2)
    if kind == "flapping":
        return in_turns(lambda: silence.ip(f"link set cable{victim} nomaster"),
                        lambda: silence.ip(f"link set cable{victim} master hub"), 2, 4)
    if kind == "loss":
        return lossy(namespaces, victim)
    return slow_syncs(node, 300 if kind == "slow disk" else 2000)


def p99_in_ms(calls: list[tuple[float, float]], start: float, end: float) -> float:
    took = sorted(length for began, length in calls if start <= began < end)
    return 1e3 * took[len(took) * 99 // 100]


def grey_trial(programs: pathlib.Path, cluster: Cluster, namespaces: list[str], kind: str,
               at_leader: bool, seconds: int) -> str:
    leader = HOSTS.index(cluster.leader() or "")
    victim = leader if at_leader else (leader + 1) % len(HOSTS)
    asked = HOSTS[(leader + 1) % len(HOSTS) if at_leader else leader]
    command = client(programs, cluster, asked, "put", "100/s", seconds + 4)
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as load:
        time.sleep(4)
        struck = time.monotonic()
        with fault(kind, cluster, namespaces, victim):
            lines = load.communicate()[0].splitlines()
    calls = [(float(began), float(took)) for began, took in map(str.split, lines)]
    slow = [began for began, took in calls if began + took > struck and took > SLOW]
    back = max([struck, *slow]) - struck
    # A flap comes every six seconds.
    lasts = back < seconds - 6
    after = p99_in_ms(calls, struck + (back + SLOW if lasts else seconds / 2), struck + seconds)
    return (f"{f'back after {back:.1f} s' if lasts else 'never back':18} p99 {after:6.1f} ms, "
            f"before {p99_in_ms(calls, 0, struck - SLOW):.1f} ms")


def grey(programs: pathlib.Path, namespaces: list[str], seconds: int) -> None:
    for kind in ("slow disk", "very slow disk", "pauses", "loss", "flapping"):
        for at_leader in (False, True):
            for system in (ours(programs), silence.etcd("etcd")):
                with silence.running(system, namespaces) as cluster:
                    result = grey_trial(programs, cluster, namespaces, kind, at_leader, seconds)
                place = "leader" if at_leader else "follower"
                print(f"{kind:15} {place:9} {system.name:11} {result}", flush=True)


def overload(programs: pathlib.Path, namespaces: list[str], seconds: int) -> None:
    with silence.running(ours(programs), namespaces) as cluster, contextlib.ExitStack() as stack:
        for _ in range(4):
            stack.callback(subprocess.Popen([sys.executable, "-c", "while True: pass"]).kill)
        rate = measure(client(programs, cluster, "", "put", 64, seconds), seconds)[0]
        print(f"{rate:.0f} writes a second at a load of {os.getloadavg()[0]:.1f}; "
              f"{cluster.count(cluster.system.elected)} log lines say that a node is set aside")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("measure", choices=["rates", "grey", "overload"])
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--seconds", type=int)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    needs = ["etcd", "ip", *(["strace", "nft"] if arguments.measure == "grey" else [])]
    if os.geteuid() != 0 or not all(map(shutil.which, needs)):
        parser.error("this needs root, and the programs " + ", ".join(needs))
    if not arguments.isolated:
        os.execvp("unshare", ["unshare", "--net", sys.executable, *sys.argv, "--isolated"])
    programs = arguments.bin.resolve()
    with silence.network() as namespaces:
        if arguments.measure == "rates":
            rates(programs, namespaces, arguments.seconds or 4, arguments.rounds)
        elif arguments.measure == "grey":
            grey(programs, namespaces, arguments.seconds or 20)
        else:
            overload(programs, namespaces, arguments.seconds or 600)


if __name__ == "__main__":
    main()
