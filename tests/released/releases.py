"""What the tests of releases share: running a command, and the sources of a release."""

import contextlib
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Iterator, NoReturn, Sequence, Union

ROOT = Path(__file__).resolve().parents[2]
GIT = ["git", "-C", str(ROOT)]
SKIPPED = 77
Words = Sequence[Union[str, Path]]


def skip(why: str) -> NoReturn:
    print(f"skipped: {why}")
    sys.exit(SKIPPED)


def run(words: Words) -> "subprocess.CompletedProcess[str]":
    """Standard output and error come as one text."""
    return subprocess.run([str(word) for word in words], text=True, errors="replace",
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)


def output_of(words: Words) -> str:
    done = run(words)
    if done.returncode != 0:
        sys.exit(f"failed: {' '.join(map(str, words))}\n{done.stdout[-4000:]}")
    return done.stdout


@contextlib.contextmanager
def sources_of(commit: str, *paths: str) -> Iterator[Path]:
    """A temporary directory with these paths of the release."""
    if not shutil.which("git") or run([*GIT, "cat-file", "-e", commit]).returncode != 0:
        skip(f"the release {commit} is not in the git history of {ROOT}")
    with tempfile.TemporaryDirectory(prefix=f"clusterkit-{commit}-") as name:
        output_of([*GIT, "archive", f"--output={name}/sources.tar", commit, *paths])
        output_of(["tar", "-xf", f"{name}/sources.tar", "-C", name])
        yield Path(name)
