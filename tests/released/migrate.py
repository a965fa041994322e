#!/usr/bin/env python3
"""Migrates stopped nodes of sharded_rocksdb with one shard each, as docs/versioning.md says.

  tests/released/migrate.py BIN_DIR FOLDER PORT...

Each node has its files in FOLDER/PORT. The backup is left in FOLDER/backup.
"""

import hashlib
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path


def migrate(programs: Path, folder: Path, ports: Sequence[int]) -> None:
    exports = [folder / f"export-{port}" for port in ports]
    for port, export in zip(ports, exports):
        subprocess.run([programs / "sharded_rocksdb", str(port), f"--directory={folder}/{port}",
                        f"--export={export}"], check=True)
    subprocess.run([programs / "clusterkit-ctl", "merge", *exports, folder / "backup"], check=True)


def digest_of_data(backup: Path) -> str:
    """Of each slot's number and data. src/adapters/file/backup_format.h has the format."""
    words = (backup / "backup.index").read_text().split()
    data = (backup / "backup.data").read_bytes()
    digest, at = hashlib.sha256(), 0
    for slot, size in enumerate(words[words.index("slots") + 1:words.index("checksum")]):
        digest.update(f" {slot} ".encode())
        end = at + int(size)
        while at < end:
            length = int.from_bytes(data[at:at + 4], "little")
            piece, at = data[at + 12:at + 12 + length], at + 12 + length
            if piece.endswith(b"d"):
                digest.update(piece[:-1])
    return digest.hexdigest()


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    migrate(Path(sys.argv[1]), Path(sys.argv[2]), [int(port) for port in sys.argv[3:]])
