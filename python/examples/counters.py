"""The calls of the client, against examples/sharded_counter.

    python3 counters.py 127.0.0.1:7001 127.0.0.1:7002
"""

import asyncio
import math
import sys
import threading

import clusterkit


def count(seeds: list[str]) -> None:
    with clusterkit.Client(seeds) as client:
        print("counted", client.write("apples", "apples"))
        print("read", client.read("apples", "apples"))
        print("read at any copy", client.read("apples", "apples", max_age=5))


async def count_together(seeds: list[str]) -> None:
    async with clusterkit.AsyncClient(seeds) as client:
        counts = await asyncio.gather(*(client.write("pears", "pears") for _ in range(100)))
        print("counted to", max(map(int, counts)))


def look_for_change(client: clusterkit.Client, known: bytes) -> None:
    try:
        print("now", client.read("apples", "apples", until_not=known, timeout=2))
    except clusterkit.Unchanged:
        print("still", known)
    except clusterkit.DeadlineExceeded as error:
        print("the count may have changed:", error)


def wait_until_stopped(client: clusterkit.Client, known: bytes) -> None:
    stop = clusterkit.Stop()
    threading.Timer(0.1, stop.request).start()
    try:
        client.read("apples", "apples", until_not=known, timeout=math.inf, stop=stop)
    except clusterkit.Cancelled:
        print("stopped")


def main(seeds: list[str]) -> None:
    count(seeds)
    asyncio.run(count_together(seeds))
    with clusterkit.Client(seeds) as client:
        known = client.read("apples", "apples")
        look_for_change(client, known)
        wait_until_stopped(client, known)


if __name__ == "__main__":
    main(sys.argv[1:])
