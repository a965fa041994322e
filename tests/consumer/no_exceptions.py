#!/usr/bin/env python3
"""Whether the libraries that run a user's code compile without exceptions and RTTI.

  tests/consumer/no_exceptions.py BUILD

BUILD is a finished build. subproject.sh also runs such a build, but only of the core and the node.
"""

import concurrent.futures
import json
import os
import pathlib
import subprocess
import sys

LIBRARIES = ("service", "server", "client", "rocksdb")


def complaints(unit):
    done = subprocess.run(unit["command"] + " -fsyntax-only -fno-exceptions -fno-rtti", shell=True,
                          cwd=unit["directory"], capture_output=True, text=True)
    return done.returncode and f"{unit['file']}:\n{done.stderr}"


def main():
    path = pathlib.Path(*sys.argv[1:], "compile_commands.json")
    if not path.exists():
        sys.exit(__doc__)
    units = [unit for unit in json.loads(path.read_text())
             if any(f"/clusterkit_{name}.dir/" in unit["command"] for name in LIBRARIES)]
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        failed = list(filter(None, pool.map(complaints, units)))
    print(*failed, f"no_exceptions: {len(failed)} of {len(units)} failed", sep="\n")
    return 1 if failed or not units else 0


if __name__ == "__main__":
    sys.exit(main())
