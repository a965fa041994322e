#!/usr/bin/env python3
"""Runs the linters on every file that was added after the release d980cfe, committed or not.

  scripts/lint.py [--build DIR] [FILE...]   with FILEs only those; status 1 if there are findings
  scripts/lint.py --list                    names the files that would be linted
  scripts/lint.py --selftest                proves that each linter finds a planted fault

C++ gets clang-format and clang-tidy, Python gets flake8 and, outside tests/, mypy --strict, and
shell gets shellcheck. Files of the release are left out, also after a move. The status is 2 if a
linter, the build directory or the git history is missing.

clang-tidy skips a file that has passed, in any clone, with the same content, headers, settings and
version. It keeps that knowledge in $XDG_CACHE_HOME/clusterkit, by default under ~/.cache.
"""

import argparse
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True
from linting import clang_tidy, files, selftest, tools  # noqa: E402

RELEASE = "d980cfe"
BUILDS = ("release", "debug", "dev", "asan")


def default_build(root: Path) -> Path:
    candidates = [root / "build" / name for name in BUILDS]
    return next((build for build in candidates if (build / "compile_commands.json").exists()),
                candidates[0])


def lint(root: Path, names: list[str], build: Path) -> list[tools.Result]:
    """Runs every linter that applies to `names`, as many at a time as there are cores."""
    by_language: dict[str, list[str]] = {"c++": [], "python": [], "shell": []}
    for name in names:
        by_language[files.language(root / name)].append(name)
    jobs = [*clang_tidy.jobs(root, by_language["c++"], build),
            *tools.clang_format(root, by_language["c++"]),
            *tools.flake8(root, by_language["python"]),
            *tools.mypy(root, by_language["python"], build),
            *tools.shellcheck(root, by_language["shell"])]
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        running = [pool.submit(job) for job in jobs]
    return [job.result() for job in running]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("files", nargs="*", type=Path, metavar="FILE")
    parser.add_argument("--build", "-p", type=Path, metavar="DIR",
                        help="has compile_commands.json; by default the first "
                             f"of build/{{{','.join(BUILDS)}}} that is configured")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--selftest", action="store_true")
    arguments = parser.parse_args()
    root = Path(__file__).resolve().parent.parent
    try:
        if arguments.selftest:
            return selftest.run(root, lint)
        names = (files.chosen(root, RELEASE, arguments.files) if arguments.files
                 else files.added(root, RELEASE))
        if arguments.list:
            print("\n".join(names))
            return 0
        results = lint(root, names, (arguments.build or default_build(root)).resolve())
    except tools.CannotLint as error:
        print(f"lint: {error}", file=sys.stderr)
        return 2
    failed = [result for result in results if not result.clean]
    for result in failed:
        print(f"--- {result.linter}\n{result.output.rstrip()}")
    linters = ", ".join(sorted({result.linter for result in failed}))
    print(f"lint: {len(names)} files, " + (f"findings of {linters}" if failed else "no findings"))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
