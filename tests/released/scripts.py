#!/usr/bin/env python3
"""The simulator scripts that a release kept are read and run, and break no rule.

  tests/released/scripts.py COMMIT CLUSTERKIT_SIM
"""

import sys
from pathlib import Path

from releases import ROOT, run, sources_of

KEPT = "tests/sim"


def steps_of(path: Path) -> list[str]:
    return [line for line in path.read_text().splitlines() if not line.startswith("#")]


def main() -> int:
    commit, simulator = sys.argv[1:]
    faults = 0
    with sources_of(commit, KEPT) as work:
        scripts = sorted(path.relative_to(work) for path in (work / KEPT).glob("*/*.txt"))
        # Those that are still in the tree with the same steps are tests of their own.
        changed = [script for script in scripts if not (ROOT / script).exists()
                   or steps_of(ROOT / script) != steps_of(work / script)]
        for script in changed:
            done = run([simulator, "--replay", work / script, "--jobs", "1", "--out", work])
            if done.returncode != 0:
                faults += 1
                print(f"{script.name}: status {done.returncode}\n{done.stdout[-2000:]}")
    print(f"{len(scripts)} scripts of {commit}, {len(changed)} changed since, {faults} faults")
    return 1 if faults or not scripts else 0


if __name__ == "__main__":
    sys.exit(main())
