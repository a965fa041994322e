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
import os
import pathlib
import shutil
import signal
import statistics
import sys
import threading
import time

from systems import HOSTS, Cluster, System, etcd, exchange, ip, isolate, kvtools, network, running

PATIENCE = 0.05  # Of one attempt to write after a fault, and so the precision of the figures.


def clusterkit(program: pathlib.Path) -> System:
    def write(host: str, patience: float) -> bool:
        return exchange(host, 7000, "INCR key\n", patience).strip().isdigit()

    seeds = "--seeds=" + ",".join(f"{host}:7000" for host in HOSTS)
    return System("clusterkit",
                  lambda host: [str(program), f"{host}:7000", seeds, "--bootstrap=automatic",
                                "--open-bus"],
                  write, lambda host: write(host, 2), "leads shard")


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
            spinner = kvtools.spawn([sys.executable, "-c", "while True: pass"])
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
    isolate(parser, arguments.isolated)
    systems = [clusterkit((arguments.bin / "sharded_counter").resolve())]
    systems += [etcd(arguments.etcd)] if arguments.etcd else []
    with network() as namespaces:
        if arguments.measure == "pause":
            pause(systems, namespaces, arguments.trials)
        else:
            overload(systems, namespaces, arguments.minutes, arguments.busy)


if __name__ == "__main__":
    main()
