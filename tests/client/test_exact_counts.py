#!/usr/bin/env python3
"""Increments through kills, pauses, moves and restarts of all processes count exactly once.

  tests/client/test_exact_counts.py [INCREMENTS]

Rounds of faults go on until so many are acknowledged. There is one round at least.
"""

import random
import signal
import subprocess
import sys
import time

from built import BIN, fleet, kvtools

PROGRAM = BIN / "exact_counter"


def acknowledged(client):
    print(file=client.stdin, flush=True)
    return int(client.stdout.readline())


def recover(nodes, client):
    kvtools.wait_until(lambda: nodes.is_balanced(busy=True), 120, "all copies are in sync")
    before = acknowledged(client)
    kvtools.wait_until(lambda: acknowledged(client) > before + 500, 120, "the client goes on")


def round_of_faults(nodes, client):
    victim = random.choice(list(nodes.running))
    nodes.kill(victim)
    before = acknowledged(client)
    kvtools.wait_until(lambda: acknowledged(client) > before + 500, 120, "the others go on")
    nodes.start(victim)
    recover(nodes, client)

    paused = random.choice(list(nodes.running.values()))
    paused.send_signal(signal.SIGSTOP)
    time.sleep(2)  # Two node timeouts, so that it is replaced.
    paused.send_signal(signal.SIGCONT)
    recover(nodes, client)

    for port in [port for port in nodes.ports if port not in nodes.running][:1]:
        shards = len(nodes.shards())
        nodes.start(port)
        kvtools.wait_until(lambda: len(nodes.shards()) > shards, 120, "slots move to a new shard")
        recover(nodes, client)

    everyone = list(nodes.running)
    nodes.kill(*everyone)
    nodes.start(*everyone)
    recover(nodes, client)


def main():
    increments = int(sys.argv[1]) if len(sys.argv) > 1 else 1
    with fleet.running(PROGRAM, 5, ["--shards=6"], zones=False) as nodes:
        nodes.start(*nodes.ports[:3])
        client = kvtools.spawn([PROGRAM, "--client", *map(str, nodes.ports[:3])], text=True,
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        try:
            recover(nodes, client)
            rounds = 0
            while rounds == 0 or acknowledged(client) < increments:
                round_of_faults(nodes, client)
                rounds += 1
            verdict, _ = client.communicate(timeout=300)
            print(f"{verdict.strip()} increments and {rounds} rounds of faults")
            assert client.returncode == 0
            kvtools.wait_until(nodes.is_balanced, 120, "the idle primaries are even")
        except BaseException:
            print(nodes.logs()[-6000:], nodes.shards(), file=sys.stderr)
            raise
        finally:
            client.kill()
            client.wait()


if __name__ == "__main__":
    main()
