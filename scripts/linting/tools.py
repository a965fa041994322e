"""Finds and runs linters. A job is a function that runs one linter on some files."""

import os
import shutil
import subprocess
from functools import partial
from pathlib import Path
from typing import Callable, NamedTuple, Optional

# Directories whose modules the scripts import by extending sys.path.
PYTHON_PATH = ("python", "scripts", "tests/process", "tests/examples")


class CannotLint(Exception):
    """Something that linting needs is missing. The text names the way out."""


class Result(NamedTuple):
    linter: str
    clean: bool
    output: str


Job = Callable[[], Result]


def find(*names: str) -> str:
    """Prefers the system's program: a Python that comes first on PATH may bring other versions."""
    for name in names:
        if found := shutil.which(name, path="/usr/bin") or shutil.which(name):
            return found
    raise CannotLint(f"{names[-1]} is not installed; scripts/install_deps.sh --all installs it")


def run(linter: str, command: list[str], root: Path,
        environment: Optional[dict[str, str]] = None) -> Result:
    done = subprocess.run(command, cwd=root, env={**os.environ, **(environment or {})},
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
    return Result(linter, done.returncode == 0, done.stdout)


def clang_format(root: Path, names: list[str]) -> list[Job]:
    if not names:
        return []
    # Versions disagree on details, so one version decides.
    command = [find("clang-format-22"), "--dry-run", "--Werror",
               "--ferror-limit=3", *names]
    return [partial(run, "clang-format", command, root)]


def flake8(root: Path, names: list[str]) -> list[Job]:
    return [partial(run, "flake8", [find("flake8"), "--jobs=1", *names], root)] if names else []


def mypy(root: Path, names: list[str], build: Path) -> list[Job]:
    """One job for each directory, because two directories may have modules of the same name."""
    by_directory: dict[Path, list[str]] = {}
    for name in names:
        if not name.startswith("tests/"):
            by_directory.setdefault(Path(name).parent, []).append(name)
    search = {"MYPYPATH": os.pathsep.join(str(root / path) for path in PYTHON_PATH)}
    # Older modules lend their types to new ones, but their own faults are not reported.
    return [partial(run, "mypy",
                    [find("mypy"), "--strict", "--follow-imports=silent", "--scripts-are-modules",
                     "--no-error-summary", f"--cache-dir={build / 'lint/mypy' / directory}",
                     *group], root, search)
            for directory, group in by_directory.items()]


def shellcheck(root: Path, names: list[str]) -> list[Job]:
    if not names:
        return []
    command = [find("shellcheck"), "--external-sources", "--source-path=SCRIPTDIR", "--format=gcc",
               *names]
    return [partial(run, "shellcheck", command, root)]
