#!/usr/bin/env python3
"""Everything that the public headers of a release declared still compiles and links.

  tests/released/surface.py COMMIT BUILD_DIRECTORY [--keep FILE]

clang lists the declarations of the release. Each becomes one line of a program that uses it as a
user would: it calls each function with each number of arguments, overrides each virtual function,
reads and assigns each member, fills each struct by name and by position, and compares the number
of each enumerator. g++ builds that program against today's installation. Each header must also
provide what it provided. conflicts.txt lists the uses on which two releases contradict each other.
"""

import argparse
import itertools
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any, Dict, Iterator, List, Set, Tuple

from releases import Installation, run, skip, sources_of
from uses import PRELUDE, Use, uses_in

HERE = Path(__file__).resolve().parent


def headers_in(include: Path) -> List[str]:
    return sorted(str(path.relative_to(include)) for path in include.rglob("*.h"))


def included_by(include: Path, header: str, found: Set[str]) -> Set[str]:
    if header not in found and (include / header).exists():
        found.add(header)
        for other in re.findall(r'#include "(clusterkit/.*)"', (include / header).read_text()):
            included_by(include, other, found)
    return found


def provided_by(include: Path, header: str) -> Set[str]:
    """The headers that come with this one, and the names that they declare at the left margin."""
    headers = included_by(include, header, set())
    text = "".join((include / other).read_text() for other in headers)
    types = re.findall(r"^(?:struct|class|enum class|using) (\w+)", text, re.MULTILINE)
    others = re.findall(r"^[\w\[][^\n]*?\b(k?[A-Z]\w*)(?:\(| =)", text, re.MULTILINE)
    return headers | {*types, *others}


def lost_includes(then: Path, now: Path) -> List[str]:
    return [f"{header} no longer provides {lost}" for header in headers_in(then)
            for lost in sorted(provided_by(then, header) - provided_by(now, header))][:20]


def declarations(clang: str, include: Path, source: Path) -> Iterator[Dict[str, Any]]:
    """The syntax tree of each block `namespace clusterkit`."""
    text = subprocess.run(
        [clang, "-std=c++20", "-fsyntax-only", "-w", f"-I{include}", "-Xclang", "-ast-dump=json",
         "-Xclang", "-ast-dump-filter=clusterkit", str(source)],
        check=True, stdout=subprocess.PIPE, text=True).stdout
    decoder, at = json.JSONDecoder(), 0
    while (at := text.find("{", at)) >= 0:
        node, at = decoder.raw_decode(text, at)
        if node["kind"] == "NamespaceDecl":
            yield node


def conflicts_of(commit: str) -> Set[str]:
    lines = (HERE / "conflicts.txt").read_text().splitlines()
    return {line.split(" ", 1)[1] for line in lines if line.startswith(commit + " ")}


def write_program(path: Path, includes: str, uses: List[Use]) -> Dict[int, Use]:
    """Returns the uses by the numbers of their lines."""
    lines = (includes + PRELUDE).splitlines()
    by_line = {}
    for scope, group in itertools.groupby(uses, lambda use: use.scope):
        before, after = scope.around()
        lines.append(before)
        for use in group:
            lines.append(use.member)
            by_line[len(lines)] = use
        lines.append(after)
    path.write_text("\n".join([*lines, "int main() {}\n"]))
    return by_line


def broken_uses(errors: str, program: Path, by_line: Dict[int, Use]) -> List[Tuple[Use, str]]:
    """An error inside a template is put down to the use that g++ named last."""
    broken: Dict[Use, str] = {}
    use = None
    for line in errors.splitlines():
        place = re.match(rf"{re.escape(str(program))}:(\d+):\d+: (?!note)", line)
        use = by_line.get(int(place[1]), use) if place else use
        if " error: " in line and use:
            broken.setdefault(use, line.split(" error: ", 1)[1])
    return list(broken.items())


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("commit")
    parser.add_argument("build", type=Path)
    parser.add_argument("--keep", type=Path, help="where to keep the program")
    arguments = parser.parse_args()
    clang = shutil.which("clang++-22") or skip("clang++-22 is missing")

    with sources_of(arguments.commit, "include") as work:
        today = Installation(arguments.build, work / "prefix")
        faults = lost_includes(work / "include", today.prefix / "include")
        includes = "".join(f'#include "{header}"\n' for header in headers_in(work / "include"))
        (work / "headers.cc").write_text(includes)
        uses = list(uses_in(declarations(clang, work / "include", work / "headers.cc")))
        conflicts = conflicts_of(arguments.commit)
        faults += [f"conflicts.txt names what the release has not: {name}"
                   for name in sorted(conflicts - {use.name for use in uses})]
        uses = [use for use in uses if use.name not in conflicts]
        if len(uses) < 1000:
            faults.append(f"only {len(uses)} uses were found: the syntax tree was not understood")

        program = Path("surface.cc")
        by_line = write_program(work / program, includes, uses)
        if arguments.keep:
            shutil.copy(work / program, arguments.keep)
        built = run([*today.compile, "-c", program, "-o", "surface.o"])
        if built.returncode == 0:
            built = run(["g++", work / "surface.o", "-o", work / "surface", *today.link])
        if built.returncode != 0:
            faults += [f"{use.name}: {error[:200]}" for use, error in
                       broken_uses(built.stdout, program, by_line)] or [built.stdout[-4000:]]
    print("\n".join([*faults, f"{len(uses)} uses of {arguments.commit}, {len(conflicts)} known "
                              f"conflicts left out, {len(faults)} faults"]))
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
