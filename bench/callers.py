#!/usr/bin/env python3
"""Callers that wait, list, or use Python, with the nodes of beside_etcd.py.

  bench/callers.py --bin build/release/bin [--seconds 3] [--rounds 5]

One client waits and writes, so one clock times both: see wakes.h. etcd has its watches on one gRPC
stream to its leader. Idle waiters have a key each, which nobody writes, and a process of their own;
they take turns with no waiters. Needs root, etcd and iproute2.
"""

import argparse
import asyncio
import pathlib
import re
import statistics
import subprocess
import time

import rates
import systems
from systems import HOSTS, Cluster, client

import python_client

python_client.prepare()

import clusterkit  # noqa: E402
import kvtools  # noqa: E402

CROWD = 10_000
SEEDS = [f"{host}:7000" for host in HOSTS]


def kibibytes(cluster: Cluster, field: str) -> list[int]:
    texts = (pathlib.Path(f"/proc/{node.pid}/status").read_text() for node in cluster.processes)
    return [int(re.findall(field + r":\s*(\d+)", text)[0]) for text in texts]


def wakes(programs: pathlib.Path, cluster: Cluster) -> None:
    for waiters, keys in (1, 1), (CROWD, CROWD), (CROWD, 1):
        command = client(programs, cluster, cluster.leader() or "", "wake", waiters, keys)
        answer, start = (int(word) / 1e3 for word in subprocess.check_output(command).split())
        print(f"{cluster.system.name:11} {waiters:6} waiters on {keys:6} keys: {answer:7.3f} ms "
              f"after the acknowledgement, {start:7.3f} ms after the write began", flush=True)


def idle(programs: pathlib.Path, cluster: Cluster, seconds: int, rounds: int) -> None:
    writes, ratios = client(programs, cluster, "", "put", 64, seconds), []
    for number in range(rounds):
        before = sum(kibibytes(cluster, "VmRSS"))
        with kvtools.spawn(client(programs, cluster, "", "idle", CROWD, CROWD),
                           stdin=subprocess.PIPE, stdout=subprocess.PIPE) as waiters:
            assert waiters.stdout
            waiters.stdout.readline()
            time.sleep(1)
            if number == 0:  # Later the nodes have memory to spare.
                grown = sum(kibibytes(cluster, "VmRSS")) - before
                print(f"a waiter takes {grown / CROWD:.2f} KiB at its node")
                rates.measure(writes, seconds)
            rate = rates.measure(writes, seconds)[0]
        time.sleep(1.5)
        ratios.append(rate / rates.measure(writes, seconds)[0])
    print(f"64 writes in flight beside {CROWD} idle waiters: {statistics.median(ratios):.2f} of "
          f"the rate without ({min(ratios):.2f} to {max(ratios):.2f})", flush=True)


def lists(programs: pathlib.Path, cluster: Cluster) -> None:
    for first, end in (0, 100_000), (100_000, 1_000_000):
        subprocess.check_call(client(programs, cluster, "", "fill", first, end))
        time.sleep(5)  # For compactions.
        before = kibibytes(cluster, "VmRSS")
        for node in cluster.processes:
            pathlib.Path(f"/proc/{node.pid}/clear_refs").write_text("5")  # Resets the peak.
        keys, took, peak = subprocess.check_output(client(programs, cluster, "", "list", 0, 0),
                                                   text=True).split()
        grown = max(now - then for now, then in zip(kibibytes(cluster, "VmHWM"), before))
        print(f"ReadAll of {keys} keys: {float(took):.2f} s; the client's peak is "
              f"{int(peak) >> 10} MiB, and a node grows by {grown >> 10} MiB", flush=True)


async def python_tasks(call: str, data: str, seconds: int) -> int:
    end = time.monotonic() + seconds

    async def task(key: str) -> int:
        calls = 0
        while time.monotonic() < end:
            await getattr(shared, call)(key, key + data)
            calls += 1
        return calls

    async with clusterkit.AsyncClient(SEEDS) as shared:
        return sum(await asyncio.gather(*(task(f"key{number}") for number in range(64))))


def python(seconds: int) -> None:
    for call, data in ("write", " " + "v" * 256), ("read", ""):
        with clusterkit.Client(SEEDS) as blocking:
            calls, end = 0, time.monotonic() + seconds
            while time.monotonic() < end:
                getattr(blocking, call)(f"key{calls}", f"key{calls}{data}")
                calls += 1
        print(f"Python: {calls // seconds} {call}s a second blocking, and "
              f"{asyncio.run(python_tasks(call, data, seconds)) // seconds} with 64 tasks")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    systems.isolate(parser, arguments.isolated, "etcd")
    programs = arguments.bin.resolve()
    with systems.network() as namespaces:
        for system in systems.etcd("etcd"), systems.ours(programs):
            with systems.running(system, namespaces) as cluster:
                wakes(programs, cluster)
        with systems.running(systems.ours(programs), namespaces) as cluster:
            idle(programs, cluster, arguments.seconds, arguments.rounds)
            python(arguments.seconds)
            lists(programs, cluster)


if __name__ == "__main__":
    main()
