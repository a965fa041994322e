#!/usr/bin/env python3
"""Three nodes take writes, three more join, one is killed for good: the cluster does the rest.

  scripts/demo_growth.py build/release/bin/sharded_counter

clusterkit-ctl must be in the same folder as the program.
Exit status 0 only if the shards were spread and healed, and no acknowledged write was lost.
"""

import argparse
import pathlib
import subprocess
import sys
import time

import fleet
import kvtools

MARKS = {"primary": "P", "in-sync": "o"}


def draw(nodes: fleet.Fleet) -> None:
    shards = nodes.shards()
    print(f"\n    {'node':<7}{'zone':<6}" + "".join(f"{n + 1:>3}" for n in range(len(shards))))
    for port in nodes.running:
        marks = [MARKS.get(shard.roles.get(port, ""), ".") for shard in shards]
        print(f"    {port:<7}{nodes.zone(port):<6}" + "".join(f"{mark:>3}" for mark in marks)
              + f"   leads {marks.count('P')}, holds {len(marks) - marks.count('.')}", flush=True)


def show(nodes: fleet.Fleet) -> bool:
    print("\nThree nodes with the same --seeds wait for the command that begins their cluster.")
    nodes.start(*nodes.ports[:3])
    command = [str(nodes.ports[0]), "bootstrap"]
    print("  $ clusterkit-ctl", *command, flush=True)
    done = subprocess.run([nodes.program.with_name("clusterkit-ctl"), *command], check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    print("  " + done.stdout.strip().rpartition("\n")[2])
    if done.returncode != 0:
        return False
    nodes.settle()
    print("\nA column is a shard: P is its primary, o a replica.")
    draw(nodes)
    keys = [fleet.key_in(shard) for shard in nodes.shards()]

    def counter(key: str) -> fleet.Client:
        # At this pace no shard counts as busy, so each node gets the same number of primaries.
        return fleet.Client(nodes, lambda _: f"INCR {key}", pace=0.03)
    clients = [counter(key) for key in keys]
    for client in clients:
        client.start()

    def heal(since: float, what: str) -> None:
        took = nodes.settle()
        pause = max(client.longest_pause(since) for client in clients)
        print(f"  {what} after {took:.1f} s. The longest wait of a client was {pause:.3f} s.")
        draw(nodes)

    print("\nA client counts in each shard, and three more nodes are started.")
    nodes.start(*nodes.ports[3:])
    heal(time.monotonic(), "Balanced")
    print(f"\nSIGKILL to {nodes.ports[0]}, which never returns (--replace-after=2s).")
    killed_at = time.monotonic()
    nodes.kill(nodes.ports[0])
    heal(killed_at, "All copies are replaced")

    for client in clients:
        client.stop()
    counted = [int(client.answer(f"GET {key}") or -1) for key, client in zip(keys, clients)]
    good = all(0 < len(client.acknowledged) <= count <= len(client.acknowledged) + client.unknown
               for client, count in zip(clients, counted))
    print(f"\n{sum(len(client.acknowledged) for client in clients):,} writes were acknowledged, "
          f"and {sum(client.unknown for client in clients)} got no answer. The counters add up to "
          f"{sum(counted):,}: " + ("no acknowledged write is lost." if good else "THAT IS WRONG."))
    return good


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=pathlib.Path)
    options = ["--bootstrap=manual", "--replace-after=2s"]  # Manual, as on several machines.
    with fleet.running(parser.parse_args().program, 6, options) as nodes:
        try:
            if show(nodes):
                return 0
        except kvtools.Timeout as timeout:
            print(f"\nThe demo could not go on: {timeout}")
        print("The end of the logs:\n" + nodes.logs()[-4000:])
        return 1


if __name__ == "__main__":
    sys.exit(main())
