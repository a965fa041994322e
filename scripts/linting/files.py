"""Decides which files are linted: those that are newer than a release and are code."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Optional

from linting.tools import CannotLint

SUFFIXES = {".h": "c++", ".hpp": "c++", ".cc": "c++", ".cpp": "c++", ".cxx": "c++",
            ".py": "python", ".sh": "shell", ".bash": "shell"}
FIRST_LINES = {"python": re.compile(rb"#!.*\bpython"), "shell": re.compile(rb"#!.*\b(ba|da)?sh\b")}


def language(path: Path) -> str:
    """The language of a file by its suffix or else its first line; empty if it has no linter."""
    if not path.is_file() or path.is_symlink():
        return ""
    if path.suffix:
        return SUFFIXES.get(path.suffix, "")
    with path.open("rb") as file:
        line = file.readline(200)
    return next((name for name, pattern in FIRST_LINES.items() if pattern.match(line)), "")


def git(root: Path, *arguments: str, index: Optional[Path] = None) -> list[str]:
    """The fields that git prints with -z."""
    environment = {**os.environ, **({"GIT_INDEX_FILE": str(index)} if index else {})}
    done = subprocess.run(["git", "-C", str(root), *arguments], env=environment,
                          capture_output=True, check=False)
    if done.returncode != 0:
        raise CannotLint(f"git {arguments[0]} failed: {os.fsdecode(done.stderr).strip()}")
    return [field.strip("\n") for field in os.fsdecode(done.stdout).split("\0") if field.strip()]


def has_history(root: Path, release: str) -> bool:
    if not shutil.which("git") or not (root / ".git").exists():
        return False
    return subprocess.run(["git", "-C", str(root), "cat-file", "-e", f"{release}^{{commit}}"],
                          capture_output=True, check=False).returncode == 0


def follow(old: set[str], renames: list[str]) -> set[str]:
    """Adds the later names of files. `renames` has triples of similarity, source and target."""
    for source, target in zip(renames[1::3], renames[2::3]):
        if source in old:
            old.add(target)
    return old


def added(root: Path, release: str) -> list[str]:
    """The code files of the working tree that `release` did not have under any name."""
    if not has_history(root, release):
        raise CannotLint(f"only git can tell which files are newer than {release}, and this tree "
                         "lacks that commit. In a shallow clone run git fetch --unshallow; "
                         "otherwise name the files: scripts/lint.py FILE...")
    renames = ("-z", "--name-status", "--find-renames", "--diff-filter=R", "-l0")
    old = set(git(root, "ls-tree", "-r", "-z", "--name-only", release))
    # Commit by commit, since a file that moved may later change beyond recognition.
    old = follow(old, git(root, "log", "--reverse", "--topo-order", "--format=", *renames,
                          f"{release}..HEAD"))
    with tempfile.TemporaryDirectory() as directory:
        # An index of its own shows git the untracked files, and leaves the developer's alone.
        index = Path(directory) / "index"
        git(root, "read-tree", "HEAD", index=index)
        git(root, "add", "--all", "--intent-to-add", index=index)
        for base in ("HEAD", release):
            old = follow(old, git(root, "diff", *renames, base, index=index))
        present = git(root, "ls-files", "-z", index=index)
    return [name for name in present if name not in old and language(root / name)]


def chosen(root: Path, release: str, paths: list[Path]) -> list[str]:
    """Those of `paths` that are to be linted. Without a git history that is all code among them."""
    new = set(added(root, release)) if has_history(root, release) else None
    names = []
    for path in paths:
        if not path.is_file():
            raise CannotLint(f"{path} is not a file")
        if not path.resolve().is_relative_to(root):
            raise CannotLint(f"{path} is outside of {root}")
        name = path.resolve().relative_to(root).as_posix()
        if not language(path):
            print(f"lint: {name} is left out: it is not C++, Python or shell", file=sys.stderr)
        elif new is not None and name not in new:
            print(f"lint: {name} is left out: {release} had it, or git ignores it", file=sys.stderr)
        elif name not in names:
            names.append(name)
    return names
