"""What the tests of released programs share: the sources of a release, and today's library."""

import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Iterator, NoReturn, Sequence, Union

ROOT = Path(__file__).resolve().parents[2]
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
    git = ["git", "-C", str(ROOT)]
    if not shutil.which("git") or run([*git, "cat-file", "-e", commit]).returncode != 0:
        skip(f"the release {commit} is not in the git history of {ROOT}")
    with tempfile.TemporaryDirectory(prefix=f"clusterkit-{commit}-") as name:
        output_of([*git, "archive", f"--output={name}/sources.tar", commit, *paths])
        output_of(["tar", "-xf", f"{name}/sources.tar", "-C", name])
        yield Path(name)


class Installation:
    """A finished build, installed under `prefix`, as a user's program meets it."""

    def __init__(self, build: Path, prefix: Path) -> None:
        output_of(["cmake", "--install", build, "--prefix", prefix])
        self.prefix = prefix
        package_files = next(prefix.rglob("clusterkit-core.pc")).parent
        os.environ["PKG_CONFIG_PATH"] = os.pathsep.join(
            filter(None, [str(package_files), os.environ.get("PKG_CONFIG_PATH")]))
        flags = output_of(["pkg-config", "--cflags", "--libs", "clusterkit-sim",
                           "clusterkit"]).split()
        to_link = [flag for flag in flags if flag.startswith(("-l", "-L", "-Wl,", "-pthread"))]
        self.compile = ["g++", "-std=c++20", "-O0", "-w", *(f for f in flags if f not in to_link)]
        self.link = ["-Wl,-S", *to_link, *(["-fuse-ld=gold"] if shutil.which("ld.gold") else [])]
