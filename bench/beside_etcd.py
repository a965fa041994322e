#!/usr/bin/env python3
"""The default form beside NATS and etcd, each as its users run it.

  bench/fetch_peers.sh
  bench/beside_etcd.py --bin build/release/bin rates [--seconds 25] [--rounds 3] [--only NAME...]
  bench/beside_etcd.py --bin build/release/bin counts|cold [--seconds 8]
  bench/beside_etcd.py --bin build/release/bin grey [--seconds 20] [--rounds 3] [--only NAME...]
  bench/beside_etcd.py --bin build/release/bin overload [--seconds 600]

Each system has three nodes, which sync each write, and otherwise have their default options.
clusterkit has seeds, RocksDB and one Client. NATS and etcd have one connection to their leader.
bench/load.h describes the calls.

  rates     calls a second, and the processor time of nodes and client. The systems take turns, and
            each figure is the median of the rounds. floor_load.cc describes the floor. --other
            adds the programs of another build, such as an earlier release.
  counts    allocations, copies of the value, sends and syncs for each call, in nodes and client.
  cold      reads of a store that is ten times as large as its block cache.
  grey      100 writes a second while one node is slow: a follower, or the leader. clusterkit's
            "leader" is its controller, and each of its nodes leads a third of the shards. The
            trials differ much, so each round gets a line, and the quickest comes first.
  overload  whether a node is set aside under 64 writes in flight, beside four busy loops.

The nodes run in network namespaces. Needs root, etcd and iproute2; grey also strace and nftables.
"""

import argparse
import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import threading
import time
from typing import Callable, Iterator

import rates
import systems
from systems import HOSTS, Cluster, System, client, ours
import kvtools

NEW_PRIMARY = " a new primary: "
SLOW = 0.1  # Seconds. The latency is back when no later write takes so long.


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
    with kvtools.spawn(["strace", "-qqf", "-o", "/dev/null", "-p", str(node.pid), "-e",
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
            systems.ip(f"netns exec {name} nft delete table ip loss")


def fault(kind: str, cluster: Cluster, namespaces: list[str],
          victim: int) -> "contextlib.AbstractContextManager[None]":
    node = cluster.processes[victim]
    if kind == "pauses":
        return in_turns(lambda: node.send_signal(signal.SIGSTOP),
                        lambda: node.send_signal(signal.SIGCONT), 0.3, 0.2)
    if kind == "flapping":
        return in_turns(lambda: systems.ip(f"link set cable{victim} nomaster"),
                        lambda: systems.ip(f"link set cable{victim} master hub"), 2, 4)
    if kind == "loss":
        return lossy(namespaces, victim)
    return slow_syncs(node, 300 if kind == "slow disk" else 2000)


def p99_in_ms(calls: list[tuple[float, float]], start: float, end: float) -> float:
    took = sorted(length for began, length in calls if start <= began < end)
    return 1e3 * took[len(took) * 99 // 100]


def grey_trial(programs: pathlib.Path, cluster: Cluster, namespaces: list[str], kind: str,
               at_leader: bool, seconds: int) -> tuple[float, str]:
    """The seconds until the latency is back, and a description of the trial."""
    leader = HOSTS.index(cluster.leader() or "")
    victim = leader if at_leader else (leader + 1) % len(HOSTS)
    asked = HOSTS[(leader + 1) % len(HOSTS) if at_leader else leader]
    command = client(programs, cluster, asked, "put", "100/s", seconds + 4)
    with kvtools.spawn(command, stdout=subprocess.PIPE, text=True) as load:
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
    return back, (f"{f'back after {back:.1f} s' if lasts else 'never back':18} "
                  f"p99 {after:6.1f} ms, before {p99_in_ms(calls, 0, struck - SLOW):.1f} ms; "
                  f"{len(slow)} slow writes")


def grey(programs: pathlib.Path, namespaces: list[str], compared: list[System], seconds: int,
         rounds: int) -> None:
    for kind in ("slow disk", "very slow disk", "pauses", "loss", "flapping"):
        for at_leader in (False, True):
            for system in compared:
                trials = []
                for _ in range(rounds):
                    with systems.running(system, namespaces) as cluster:
                        trials.append(
                            grey_trial(programs, cluster, namespaces, kind, at_leader, seconds))
                place = "leader" if at_leader else "follower"
                for _, result in sorted(trials):
                    print(f"{kind:15} {place:9} {system.name:11} {result}", flush=True)


def overload(programs: pathlib.Path, namespaces: list[str], seconds: int) -> None:
    with systems.running(ours(programs), namespaces) as cluster, contextlib.ExitStack() as stack:
        for _ in range(4):
            stack.callback(kvtools.spawn([sys.executable, "-c", "while True: pass"]).kill)
        before = cluster.count(NEW_PRIMARY)
        rate = rates.measure(client(programs, cluster, "", "put", 64, seconds), seconds)[0]
        print(f"{rate:.0f} writes a second at a load of {os.getloadavg()[0]:.1f}; "
              f"{cluster.count(cluster.system.elected)} log lines say that a node is set aside, "
              f"and {cluster.count(NEW_PRIMARY) - before} that primaries have changed")


def rivals(programs: pathlib.Path, peers: pathlib.Path) -> list[System]:
    def version(program: str) -> str:
        return subprocess.check_output([program, "--version"], text=True).split("\n")[0].split()[-1]

    found = [systems.floor(programs), ours(programs, "in memory", rocksdb=False),
             systems.etcd("etcd", "etcd " + version("etcd"))]
    for name, file, system in ("etcd", "etcd", systems.etcd), ("NATS", "nats-server", systems.nats):
        if (peers / file).exists():
            found.append(system(str(peers / file), f"{name} {version(str(peers / file))}"))
        else:
            print(f"{peers / file} is missing: run bench/fetch_peers.sh", file=sys.stderr)
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("measure", choices=["rates", "counts", "cold", "grey", "overload"])
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--seconds", type=int)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--peers", type=pathlib.Path,
                        default=pathlib.Path(__file__).parents[1] / "build/peers")
    parser.add_argument("--other", type=pathlib.Path)
    parser.add_argument("--only", nargs="*", default=[""], metavar="NAME",
                        help="compares only with the systems whose names contain one of these; "
                             "without a name, clusterkit runs alone")
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    systems.isolate(parser, arguments.isolated, "etcd",
                    *(["strace", "nft"] if arguments.measure == "grey" else []))
    programs = arguments.bin.resolve()

    def choose(peers: list[System]) -> list[System]:
        return [peer for peer in peers if any(name in peer.name for name in arguments.only)]

    with systems.network() as namespaces:
        if arguments.measure == "rates":
            chosen = choose(rivals(programs, arguments.peers.resolve()))
            if arguments.other:
                chosen.append(ours(arguments.other.resolve(), "the other"))
            rates.rates(programs, namespaces, [ours(programs), *chosen], arguments.seconds or 25,
                        arguments.rounds)
        elif arguments.measure == "counts":
            rates.counts(programs, namespaces, arguments.seconds or 8)
        elif arguments.measure == "cold":
            rates.cold(programs, namespaces, arguments.seconds or 8)
        elif arguments.measure == "grey":
            grey(programs, namespaces, [ours(programs), *choose([systems.etcd("etcd")])],
                 arguments.seconds or 20, arguments.rounds)
        else:
            overload(programs, namespaces, arguments.seconds or 600)


if __name__ == "__main__":
    main()
