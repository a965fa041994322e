#!/usr/bin/env python3
"""A service: growing, shrinking, losing machines, and its costs.

  bench/growth.py --bin build/release/bin [--megabytes 1000] [--only grow|zones|rate|idle]

All nodes are on this machine, with a node_timeout of 1 s.
"""

import argparse
import base64
import collections
import os
import pathlib
import re
import socket
import subprocess
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "scripts"))

import fleet  # noqa: E402
import kvtools  # noqa: E402

VALUE_BYTES = 20000


def fill(nodes: fleet.Fleet, megabytes: int) -> None:
    """Writes random values, which no compression shortens, over all slots."""
    shards = nodes.shards()
    keys = collections.defaultdict(list)
    for key in map("fill{}".format, range(megabytes * 10**6 // VALUE_BYTES)):
        shard = [shard for shard in shards if shard.first_slot <= kvtools.slot_of(key)][-1]
        keys[next(port for port, role in shard.roles.items() if role == "primary")].append(key)

    def write(port: int) -> None:
        with socket.create_connection((kvtools.HOST, port)) as link, link.makefile("rb") as answers:
            for first in range(0, len(keys[port]), 20):
                batch = keys[port][first:first + 20]
                for key in batch:
                    value = base64.b64encode(os.urandom(VALUE_BYTES * 3 // 4))
                    link.sendall(b"SET %s %s\n" % (key.encode(), value))
                for _ in batch:
                    answers.readline()
    writers = [threading.Thread(target=write, args=(port,)) for port in keys]
    for writer in writers:
        writer.start()
    for writer in writers:
        writer.join()


def start_clients(nodes: fleet.Fleet) -> dict[str, fleet.Client]:
    def setter(key: str) -> fleet.Client:
        return fleet.Client(nodes, lambda n: f"SET {key} {n + 1}", pace=0.01)
    clients = {key: setter(key) for key in map(fleet.key_in, nodes.shards())}
    for client in clients.values():
        client.start()
    time.sleep(1)
    return clients


def stop_clients(clients: dict[str, fleet.Client]) -> str:
    for client in clients.values():
        client.stop()
    lost = sum(int((client.answer(f"GET {key}") or "0").split()[-1]) < len(client.acknowledged)
               for key, client in clients.items())
    return (f"{sum(len(client.acknowledged) for client in clients.values())} writes acknowledged, "
            f"{sum(client.unknown for client in clients.values())} failed, {lost} keys lost one")


def pause(clients: dict[str, fleet.Client], since: float) -> str:
    return f"longest pause {max(client.longest_pause(since) for client in clients.values()):.3f} s"


def grow(programs: pathlib.Path, megabytes: int) -> None:
    with fleet.running(programs / "sharded_rocksdb", 6, zones=False) as nodes:
        nodes.start(*nodes.ports[:3])
        nodes.settle()
        fill(nodes, megabytes)
        nodes.settle()
        clients = start_clients(nodes)

        def report(what: str, began: float, least: int, moved_before: int) -> int:
            took = time.monotonic() - began + nodes.settle(1200, busy=True)
            moved = len(re.findall(r"copy \S+ \S+ to node", nodes.logs()))
            roles = [(port, role) for shard in nodes.shards() for port, role in shard.roles.items()]
            held = [sum(port == other for other, _ in roles) for port in nodes.running]
            led = [roles.count((port, "primary")) for port in nodes.running]
            print(f"{what}: {took:.1f} s, {moved - moved_before} copies moved of at least {least}, "
                  f"copies {held}, primaries {led}, {pause(clients, began)}", flush=True)
            return moved

        began = time.monotonic()
        nodes.start(*nodes.ports[3:])
        moved = report(f"3 to 6 nodes, {megabytes} MB", began, len(nodes.shards()) * 3 // 2, 0)
        leaving, began = nodes.ports[4:], time.monotonic()
        least = sum(port in shard.roles for shard in nodes.shards() for port in leaving)
        for port in leaving:
            fleet.ask(port, "LEAVE")
        for port in leaving:
            nodes.running[port].wait(1200)
            del nodes.running[port]
        report("6 to 4 nodes", began, least, moved)
        print(stop_clients(clients), flush=True)


def zones(programs: pathlib.Path) -> None:
    with fleet.running(programs / "sharded_rocksdb", 6, ["--replace-after=3s"]) as nodes:
        nodes.start(*nodes.ports)
        nodes.settle()
        clients = start_clients(nodes)
        zone, began = nodes.ports[2::3], time.monotonic()
        nodes.kill(*zone)
        time.sleep(2)
        print(f"a zone is killed: {pause(clients, began)}", flush=True)
        nodes.start(*zone)
        nodes.settle(busy=True)
        for port in nodes.ports[3:]:
            began = time.monotonic()
            nodes.kill(port)
            took = nodes.settle(busy=True)
            print(f"a machine is lost: healed in {took:.1f} s, {pause(clients, began)}", flush=True)
        print(stop_clients(clients), flush=True)


def rate(programs: pathlib.Path) -> None:
    for name, kind in (("sharded_counter", "counter"), ("sharded_rocksdb", "store")):
        for many in (False, True, False, True):
            with fleet.running(programs / name, 3, [f"--shards={12 if many else 1}"]) as nodes:
                nodes.start(*nodes.ports)
                first = fleet.Client(nodes, str)
                first.answer("INCR x" if kind == "counter" else "SET x y")
                time.sleep(3)
                measured = subprocess.run(
                    [str(programs / "safe_writes"), kind, str(first.port), "64", "3", "tagged"],
                    stdout=subprocess.PIPE, text=True, check=False)
                print(f"{name}, {12 if many else 1} shards: {measured.stdout.strip()}", flush=True)


def idle(programs: pathlib.Path) -> None:
    def ticks(pid: int) -> int:
        return sum(map(int, pathlib.Path(f"/proc/{pid}/stat").read_text().split()[13:15]))

    for name in ("sharded_counter", "sharded_rocksdb"):
        for shards in (1, 12, 100):
            with fleet.running(programs / name, 3, [f"--shards={shards}"]) as nodes:
                nodes.start(*nodes.ports)
                nodes.settle()
                time.sleep(3)
                pid = nodes.running[nodes.ports[1]].pid
                before = ticks(pid)
                time.sleep(5)
                share = (ticks(pid) - before) / os.sysconf("SC_CLK_TCK") / 5
                pages = int(pathlib.Path(f"/proc/{pid}/statm").read_text().split()[1])
                print(f"{name}, {shards} shards: {pages * os.sysconf('SC_PAGESIZE') >> 20} MiB, "
                      f"{share:.1%} of a core", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--megabytes", type=int, default=1000)
    parser.add_argument("--only", choices=("grow", "zones", "rate", "idle"))
    arguments = parser.parse_args()
    if arguments.only in (None, "grow"):
        grow(arguments.bin, arguments.megabytes)
    for part in (zones, rate, idle):
        if arguments.only in (None, part.__name__):
            part(arguments.bin)


if __name__ == "__main__":
    main()
