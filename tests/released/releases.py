"""What the tests of released programs share: the sources of a release, and today's library."""

import contextlib
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Iterator, List, NoReturn, Sequence, Union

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


def require(commit: str) -> None:
    if not shutil.which("git") or run([*GIT, "cat-file", "-e", commit]).returncode != 0:
        skip(f"the release {commit} is not in the git history of {ROOT}")


def releases() -> List[str]:
    """The commits that name the directories in stored/, the oldest first."""
    def ancestors(commit: str) -> int:
        require(commit)
        return int(output_of([*GIT, "rev-list", "--count", commit]))
    return sorted((path.name for path in (ROOT / "tests/released/stored").iterdir()), key=ancestors)


@contextlib.contextmanager
def sources_of(commit: str, *paths: str) -> Iterator[Path]:
    """A temporary directory with these paths of the release."""
    require(commit)
    with tempfile.TemporaryDirectory(prefix=f"clusterkit-{commit}-") as name:
        output_of([*GIT, "archive", f"--output={name}/sources.tar", commit, *paths])
        output_of(["tar", "-xf", f"{name}/sources.tar", "-C", name])
        yield Path(name)


class Installation:
    """A finished build, installed under `prefix`, as a user's program meets it.

    `compile` runs beside `prefix`. Through ccache it compiles a source there only if that source
    or one of its headers is new, whatever the directory is called.
    """

    def __init__(self, build: Path, prefix: Path) -> None:
        output_of(["cmake", "--install", build, "--prefix", prefix])
        self.prefix = prefix
        # pkg-config takes ten seconds to walk from the library's own packages to those of Abseil,
        # so it is asked only for what they require. tests/consumer tries the package files.
        required = {name for path in prefix.rglob("clusterkit-*.pc")
                    for line in path.read_text().splitlines() if line.startswith("Requires:")
                    for name in line.replace(",", " ").split()[1:]}
        others = sorted(name for name in required if not name.startswith("clusterkit"))
        named = sorted({word for path in prefix.rglob("clusterkit-*.pc")
                        for line in path.read_text().splitlines() if line.startswith("Libs:")
                        for word in line.split()[1:]
                        if "clusterkit" not in word and "$" not in word})
        # All files are new here, and one is a precompiled header.
        cached = [f"CCACHE_BASEDIR={prefix.parent}", "CCACHE_SLOPPINESS=include_file_ctime,"
                  "include_file_mtime,pch_defines,time_macros", "ccache"]
        self.compile = ["env", "-C", str(prefix.parent), *cached * bool(shutil.which("ccache")),
                        "g++", "-std=c++20", "-O0", "-w", "-fpch-preprocess", f"-I{prefix}/include",
                        *output_of(["pkg-config", "--cflags", *others]).split()]
        self.link = ["-Wl,-S", "-Wl,--start-group", *map(str, sorted(prefix.rglob("*.a"))),
                     "-Wl,--end-group", "-Wl,--as-needed", "-pthread", *named,
                     *output_of(["pkg-config", "--libs", *others]).split()]
        if shutil.which("ld.gold"):
            self.link.append("-fuse-ld=gold")
