#!/usr/bin/env python3
"""Backup and restore of sharded_rocksdb, beside `cp` and `sync` of the backup's folder.

  bench/backup.py --bin build/release/bin [--megabytes 100 1000]

Three nodes on this machine have three copies of 12 shards. During the backup, one client for each
shard writes 100 times a second. A restore has ended when each shard has taken a write.
"""

import argparse
import os
import pathlib
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "scripts"))

import fleet  # noqa: E402
import growth  # noqa: E402
import kvtools  # noqa: E402


def back_up(programs: pathlib.Path, megabytes: int, folder: pathlib.Path) -> None:
    with fleet.running(programs / "sharded_rocksdb", 3) as nodes:
        nodes.start(*nodes.ports)
        nodes.settle()
        growth.fill(nodes, megabytes)
        nodes.settle()
        clients = growth.start_clients(nodes)
        for node in nodes.running.values():
            pathlib.Path(f"/proc/{node.pid}/clear_refs").write_text("5")  # Resets the peak.
        before, began = nodes.peak_mebibytes(), time.monotonic()
        tool = kvtools.spawn(
            [str(programs / "clusterkit-ctl"), str(nodes.ports[0]), "backup", str(folder)],
            stdout=subprocess.DEVNULL)
        _, status, usage = os.wait4(tool.pid, 0)
        if status != 0:
            sys.exit("the backup has failed")
        print(f"backup of {megabytes} MB: {time.monotonic() - began:.2f} s, "
              f"{growth.pause(clients, began)}; the tool took {usage.ru_maxrss >> 10} MiB, and a "
              f"node {nodes.peak_mebibytes()} MiB after {before} MiB before; "
              f"{growth.stop_clients(clients)}", flush=True)


def copy(folder: pathlib.Path) -> None:
    began = time.monotonic()
    subprocess.run(["cp", "-r", "--reflink=never", folder, f"{folder}.copy"], check=True)
    subprocess.run(["sync", f"{folder}.copy/backup.data"], check=True)
    print(f"cp and sync: {time.monotonic() - began:.2f} s", flush=True)


def restore(programs: pathlib.Path, folder: pathlib.Path) -> None:
    with fleet.running(programs / "sharded_rocksdb", 3, [f"--restore={folder}"]) as nodes:
        began = time.monotonic()
        nodes.start(*nodes.ports)
        while not nodes.shards():
            time.sleep(0.05)
        client = fleet.Client(nodes, str, pace=0.02)
        for shard in nodes.shards():
            while client.answer(f"SET {fleet.key_in(shard)} restored") is None:
                print("the restore goes on", flush=True)
        print(f"restore: {time.monotonic() - began:.2f} s, "
              f"a node took {nodes.peak_mebibytes()} MiB", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", type=pathlib.Path, required=True)
    parser.add_argument("--megabytes", type=int, nargs="+", default=[100, 1000])
    arguments = parser.parse_args()
    for megabytes in arguments.megabytes:
        with tempfile.TemporaryDirectory(prefix="clusterkit-backup-") as directory:
            folder = pathlib.Path(directory) / "backup"
            back_up(arguments.bin, megabytes, folder)
            copy(folder)
            restore(arguments.bin, folder)


if __name__ == "__main__":
    main()
