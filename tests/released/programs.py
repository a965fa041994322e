#!/usr/bin/env python3
"""The examples and consumers of a release build against today's installation, and work.

  tests/released/programs.py COMMIT BUILD_DIRECTORY

Each program is compiled as one batch, linked, and run if it ends by itself. Of kvserver, the
terminal view and the gRPC service, which take minutes, only the sources that include a header of
the library are compiled, without code; surface.py links each function that those sources can call.
What the previous release had word for word, with all that it includes, is left to that release's
test. The release's CMake projects are configured, also as on a machine without OpenSSL.
"""

import argparse
import contextlib
import re
import shutil
import sys
from pathlib import Path
from typing import Dict, Iterator, List, Optional, Set

from releases import ROOT, Installation, output_of, releases, run, sources_of

FIRST = "8128097"
IN_PART = {"kvserver", "clusterkit_top", "grpc_service"}
NEEDS = {"sharded_rocksdb": "rocksdb/version.h", "session_store": "rocksdb/version.h",
         "clusterkit_top": "nlohmann/json_fwd.hpp", "grpc_service": "grpcpp/version_info.h",
         "lock_service": "rocksdb/version.h", "workers": "sqlite3.h"}
LINKS = {"workers": ["-lsqlite3"]}
# Sources that are programs of their own, in the folder of another one.
APART = {"workers/smallest.cc": "smallest_worker"}
# A program of the release that has the sources of another one in it, but for main.cc.
BUILT_ON = {"host_under_simulation": "sharded_counter"}
# The programs that end by themselves, with their arguments.
RUNS: Dict[str, List[str]] = {
    "app_main": [], "parts_core": [], "parts_node": [], "sim_failover": [],
    "host_under_simulation": ["--seeds", "0-9"], "replicated_register": ["--seeds", "0-9"],
    "service_under_simulation": ["0-2", "--small"], "servers_under_simulation": ["--seeds", "0-1"]}
# Parsed once. No header of the library is here, so that a lost #include shows.
COMMON = """algorithm deque functional iostream map memory optional set sstream string variant
    vector absl/container/btree_map.h absl/container/btree_set.h absl/functional/any_invocable.h
    absl/status/statusor.h absl/strings/str_cat.h absl/time/time.h""".split()


class Builder:
    def __init__(self, work: Path, today: Installation) -> None:
        self.work, self.today = work, today
        common = work / "common.h"
        common.write_text("".join(f"#include <{header}>\n" for header in COMMON))
        output_of([*today.compile, "-c", "-x", "c++-header", common, "-o", f"{common}.gch"])
        self.compile = [*today.compile, "-include", str(common), f"-I{work}/examples"]

    def objects(self, name: str, sources: List[Path], mode: str = "-c") -> List[Path]:
        """Raises RuntimeError. Sources whose private names collide are compiled one by one."""
        batch = self.work / f"{name}.cc"
        batch.write_text("".join(f'#include "{source.relative_to(self.work)}"\n'
                                 for source in sources))
        done = run([*self.compile, mode, batch, "-o", batch.with_suffix(".o")])
        if done.returncode == 0:
            return [batch.with_suffix(".o")]
        if len(sources) == 1 or not re.search("error: (redefinition|conflicting)", done.stdout):
            raise RuntimeError(done.stdout)
        half = len(sources) // 2
        return (self.objects(name + "_a", sources[:half], mode)
                + self.objects(name + "_b", sources[half:], mode))

    def whole(self, name: str, sources: List[Path]) -> None:
        program = self.work / name
        commands = [["g++", *map(str, self.objects(name, sources)), "-o", str(program),
                     *self.today.link, *LINKS.get(name, [])]]
        if name in RUNS:
            commands.append(["env", "-C", str(self.work), str(program), *RUNS[name]])
        for command in commands:
            if (done := run(command)).returncode != 0:
                raise RuntimeError(done.stdout)


@contextlib.contextmanager
def programs_of(commit: str) -> Iterator[Path]:
    """The release's sources, with a folder in examples/ for each program."""
    with sources_of(commit, "examples", "tests/consumer", "CMakeLists.txt") as work:
        examples = work / "examples"
        for source in (work / "tests/consumer").glob("*/*.cc"):
            folder = examples / f"{source.parent.name}_{source.stem}"
            folder.mkdir()
            shutil.copy(source, folder)
        for path, name in APART.items():
            if (examples / path).exists():
                (examples / name).mkdir()
                (examples / path).rename(examples / name / "main.cc")
        yield work


def sources_in(folder: Path) -> List[Path]:
    sources = sorted(folder.rglob("*.cc"))
    if folder.name in BUILT_ON:
        base = folder.with_name(BUILT_ON[folder.name])
        sources += [source for source in sorted(base.glob("*.cc")) if source.name != "main.cc"]
    return sources


def read_by(source: Path, examples: Path, found: Set[Path]) -> Set[Path]:
    """The files of the examples that go into this one. Generated headers come from the schemas."""
    if source.is_file() and source not in found:
        found |= {source, *source.parent.glob("*.proto")}
        for header in re.findall(r'#include "(.*)"', source.read_text()):
            for folder in source.parent, examples:
                read_by(folder / header, examples, found)
    return found


def differ(file: Path, former: Path) -> bool:
    return not former.exists() or former.read_bytes() != file.read_bytes()


def to_compile(folder: Path, previous: Optional[Path]) -> List[Path]:
    """The sources of a program that the test of the release in `previous` does not compile."""
    examples, sources = folder.parent, sources_in(folder)

    def is_new(source: Path) -> bool:
        return previous is None or any(
            differ(file, previous / "examples" / file.relative_to(examples))
            for file in read_by(source, examples, set()))

    if folder.name in IN_PART:
        return [source for source in sources
                if '#include "clusterkit/' in source.read_text() and is_new(source)]
    return sources if any(map(is_new, sources)) else []  # The linker needs them all.


def has_header(header: str) -> bool:
    return run(["g++", "-E", "-x", "c++", "-include", header, "/dev/null"]).returncode == 0


def build(builder: Builder, folder: Path, sources: List[Path]) -> Optional[str]:
    """Why it was left out; None if it was built."""
    name = folder.name
    if not sources:
        return "nothing new to compile"
    if name in NEEDS and not has_header(NEEDS[name]):
        return f"{NEEDS[name]} is not installed"
    for proto in folder.glob("*.proto"):
        output_of(["protoc", f"-I{folder}", f"--cpp_out={folder}", f"--grpc_out={folder}",
                   f"--plugin=protoc-gen-grpc={shutil.which('grpc_cpp_plugin')}", proto])
    if name in IN_PART:
        builder.objects(name, sources, "-fsyntax-only")
    else:
        builder.whole(name, sources)
    return None


def configure_projects(commit: str, work: Path, today: Installation) -> Iterator[str]:
    """The faults."""
    consumer, without = work / "tests/consumer", "-DCMAKE_DISABLE_FIND_PACKAGE_OpenSSL=ON"
    (consumer / "app/hello.cc").touch()
    (work / "plain").mkdir()
    (work / "plain/CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 3.22)\nproject(plain LANGUAGES CXX)\n"
        "find_package(clusterkit 0.1 REQUIRED)\nfind_package(clusterkit 0.2 REQUIRED)\n"
        "find_package(clusterkit 0.3 REQUIRED)\nfind_package(clusterkit 0.4 REQUIRED)\n"
        "find_package(clusterkit 99 QUIET)\n"
        "if(clusterkit_FOUND OR NOT TARGET clusterkit::uv)\n"
        "  message(FATAL_ERROR wrong)\nendif()\n")
    components = re.search(r"set\((?:CLUSTERKIT_COMPONENTS|clusterkit_all_components) ([a-z ]+)\b",
                           (work / "CMakeLists.txt").read_text())
    assert components is not None
    projects = [(consumer / "app", without), (consumer / "parts", without),
                (ROOT, f"-DCLUSTERKIT_COMPONENTS={';'.join(components[1].split())}")]
    if commit == FIRST:  # These are the same for each release.
        projects += [(work / "plain", without), (ROOT, without)]
    for number, (project, *options) in enumerate(projects):
        done = run(["cmake", "-S", project, "-B", work / f"configured{number}",
                    f"-DCMAKE_PREFIX_PATH={today.prefix}", *options])
        if done.returncode != 0:
            yield f"cmake {project} {' '.join(map(str, options))}:\n{done.stdout[-2000:]}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("commit")
    parser.add_argument("build", type=Path)
    parser.add_argument("only", nargs="*", help="names of examples")
    arguments = parser.parse_args()
    commits = releases()
    earlier = commits[:commits.index(arguments.commit)]
    with contextlib.ExitStack() as stack:
        work = stack.enter_context(programs_of(arguments.commit))
        # A program that is asked for by name is built in any case.
        previous = (stack.enter_context(programs_of(earlier[-1]))
                    if earlier and not arguments.only else None)
        today = Installation(arguments.build, work / "prefix")
        faults = [] if arguments.only else list(configure_projects(arguments.commit, work, today))
        builder = Builder(work, today)
        for folder in sorted(path for path in (work / "examples").iterdir()
                             if any(path.rglob("*.cc"))):
            if arguments.only and folder.name not in arguments.only:
                continue
            try:
                left_out = build(builder, folder, to_compile(folder, previous))
                print(f"{folder.name}: {left_out or 'ok'}", flush=True)
            except RuntimeError as error:
                lines = [line[:300] for line in str(error).splitlines()]
                errors = [line for line in lines if "error" in line]
                faults.append("\n".join([f"{folder.name}:", *(errors[:10] or lines[-30:])]))
    print("\n".join([*faults, f"{len(faults)} faults"]))
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
