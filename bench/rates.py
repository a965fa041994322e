"""The measures of beside_etcd.py that run as many calls as they can: rates, counts and cold."""

import collections
import contextlib
import dataclasses
import os
import pathlib
import resource
import statistics
import struct
import subprocess
import sys
import tempfile
import threading
import time
from typing import Sequence

from systems import HOSTS, Cluster, System, client, ours, running
import kvtools

# The heaviest load comes first, so that the later ones meet a store that is filled.
LOADS = [("put", 1024), ("put", 64), ("put", 1), ("get", 64)]


def processor_seconds(nodes: Sequence["subprocess.Popen[bytes]"]) -> float:
    """Of these, and of the children that have ended."""
    stats = (pathlib.Path(f"/proc/{node.pid}/stat").read_text().rpartition(")")[2].split()
             for node in nodes)
    ended = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (sum(int(stat[11]) + int(stat[12]) for stat in stats) / os.sysconf("SC_CLK_TCK")
            + ended.ru_utime + ended.ru_stime)


def measure(command: list[str], seconds: int,
            nodes: Sequence["subprocess.Popen[bytes]"] = ()) -> list[float]:
    """Calls a second, p50 and p99 in ms, and microseconds of processor time for each call."""
    before = processor_seconds(nodes)
    rate, p50, p99, _, failed = map(int, subprocess.check_output(command).split())
    if failed:
        sys.exit(f"{failed} calls have failed: {' '.join(command)}")
    return [rate, p50 / 1e3, p99 / 1e3, (processor_seconds(nodes) - before) * 1e6 / rate / seconds]


def rates(programs: pathlib.Path, namespaces: list[str], systems: list[System], seconds: int,
          rounds: int) -> None:
    """The first system is the one with which the others are compared."""
    seen: dict[tuple[str, int, str], list[list[float]]] = collections.defaultdict(list)
    for system in systems * rounds:
        with running(system, namespaces) as cluster:
            leader = cluster.leader() or HOSTS[0]
            # NATS and the floor have no linearizable reads.
            for call, count in LOADS if system.load in ("client_load", "etcd_load") else LOADS[:3]:
                command = client(programs, cluster, leader, call, count, seconds)
                seen[call, count, system.name].append(measure(command, seconds, cluster.processes))
                if system is systems[0] and not any(cluster.directory.rglob("*.sst")):
                    print(f"no memtable was flushed by the end of {call} {count}: raise --seconds",
                          file=sys.stderr)
    print("call  in flight  system        a second   least    most  ours/this  p50 ms  p99 ms"
          "  processor us")
    for (call, count, name), rows in sorted(seen.items(), key=lambda row: LOADS.index(row[0][:2])):
        rate, p50, p99, micros = (float(statistics.median(column)) for column in zip(*rows))
        ratio = statistics.median(row[0] for row in seen[call, count, systems[0].name]) / rate
        print(f"{call:5} {count:9}  {name:12} {rate:9.0f} {min(rows)[0]:7.0f} {max(rows)[0]:7.0f}"
              f" {ratio:10.2f} {p50:7.2f} {p99:7.2f} {micros:13.0f}")


def counts(programs: pathlib.Path, namespaces: list[str], seconds: int) -> None:
    layout, plain = struct.Struct("4q"), ours(programs)
    with tempfile.NamedTemporaryFile() as file:
        file.truncate(layout.size)
        counting = ["env", f"LD_PRELOAD={programs}/libcall_counter.so", f"CALL_COUNTS={file.name}"]
        system = dataclasses.replace(plain, command=lambda host: counting + plain.command(host))
        with running(system, namespaces) as cluster:
            print("call  in flight  allocations       copies        sends        syncs")
            for call, count in LOADS:
                os.pwrite(file.fileno(), bytes(layout.size), 0)
                command = counting + client(programs, cluster, "", call, count, seconds)
                calls = measure(command, seconds)[0] * seconds
                sums = layout.unpack(os.pread(file.fileno(), layout.size, 0))
                print(f"{call:5} {count:9}", *(f"{total / calls:12.2f}" for total in sums))


def evict_tables(cluster: Cluster, over: threading.Event) -> None:
    """Keeps the tables out of the kernel's cache, as on a machine with less memory than data."""
    while not over.wait(0.2):
        for table in cluster.directory.rglob("*.sst"):
            with contextlib.suppress(FileNotFoundError), table.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def cold(programs: pathlib.Path, namespaces: list[str], seconds: int) -> None:
    keys = 2_500_000
    with running(ours(programs), namespaces) as cluster, contextlib.ExitStack() as stack:
        def reads(among: int, in_flight: int) -> list[str]:
            return ["env", f"LOAD_KEYS={among}",
                    *client(programs, cluster, "", "get", in_flight, seconds)]

        def report(name: str, among: int) -> None:
            with kvtools.spawn(reads(among, 64), stdout=subprocess.PIPE) as load:
                _, p50, p99, _ = measure(reads(1, 1), seconds)
                print(f"{name:22} {int(load.communicate()[0].split()[0]):6} reads a second; one "
                      f"cached key beside them: p50 {p50:.1f} ms, p99 {p99:.1f} ms", flush=True)

        subprocess.run(client(programs, cluster, "", "fill", 0, keys), check=True)
        for _ in range(60):  # The compactions after the fill would take the cores.
            before = processor_seconds(cluster.processes)
            time.sleep(1)
            if processor_seconds(cluster.processes) - before < 0.6:
                break
        report("from the block cache", 1000)
        report("from the kernel's cache", keys)
        over = threading.Event()
        stack.callback(over.set)
        threading.Thread(target=evict_tables, args=(cluster, over)).start()
        report("from the disk", keys)
        print(f"{keys} keys; a node peaks at {cluster.peak_mebibytes(HOSTS[0])} MiB")
