#!/usr/bin/env python3
"""Whether each library exports what it should: its public headers and its INTERNAL_API.

  scripts/check_exports.py BUILD       shared libraries: one line for each name that is too much
                                       static ones: for each name that would keep shared ones from
                                       linking; exit status 1 if any
  scripts/check_exports.py --selftest  proves that each rule finds what it is for
"""

import argparse
import pathlib
import re
import subprocess
import sys
import tempfile
from typing import Dict, Iterator, List, NamedTuple, Set

ROOT = pathlib.Path(__file__).resolve().parent.parent
PREFIX = "libclusterkit_"
# Programs that a shared build has, with the folders of their objects.
TOOLS = {"clusterkit-ctl": ["tools/ctl", "src/CMakeFiles/clusterkit_commands.dir",
                            "src/CMakeFiles/clusterkit_overview.dir"],
         "clusterkit-sim": ["tools/CMakeFiles/clusterkit-sim.dir"],
         "clusterkit-top": ["tools/top"]}

# Types as nm prints them: defined here alone, or wherever it is used.
STRONG = set("TDRB")
WEAK = set("WVu")

# Generated classes, and what only our sources know.
INTERNAL = re.compile(r"\bclusterkit::v1::|::Impl::|\bgoogle::protobuf::")
SPECIAL = re.compile(r"^((vtable|VTT|typeinfo|typeinfo name) for|non-virtual thunk to) ")
WORD = re.compile(r"[A-Za-z_]\w*")


class Symbol(NamedTuple):
    kind: str
    name: str  # With parameters.
    short: str  # Without.


def run(*command: str, text: str = "") -> str:
    return subprocess.run(command, input=text, stdout=subprocess.PIPE, check=True,
                          universal_newlines=True).stdout


def parse(listing: str) -> List[Symbol]:
    """Symbols from the output of nm --format=posix."""
    pairs = [line.split()[:2] for line in listing.splitlines() if line.strip()]
    mangled = "".join(name + "\n" for name, _ in pairs)
    names = run("c++filt", text=mangled).splitlines()
    shorts = run("c++filt", "--no-params", text=mangled).splitlines()
    return [Symbol(kind, name, re.sub(r"\[abi:\w+\]", "", short))
            for (_, kind), name, short in zip(pairs, names, shorts)]


def words_of_headers(root: pathlib.Path, first: pathlib.Path) -> Set[str]:
    """The words of `first`, and of the project's headers that it includes at any depth."""
    words: Set[str] = set()
    waiting, seen = [first], {first}
    while waiting:
        text = re.sub(r"//.*", "", waiting.pop().read_text())
        words.update(WORD.findall(text))
        for name in re.findall(r'^#include "(.*)"', text, re.M):
            for header in (root / "include" / name, root / "src" / name):
                if header.exists() and header not in seen:
                    seen.add(header)
                    waiting.append(header)
    return words


def broken_rules(symbols: List[Symbol], declared: Set[str]) -> Iterator[str]:
    for symbol in symbols:
        if INTERNAL.search(symbol.name):
            yield f"internal: {symbol.name}"
            continue
        if symbol.kind in WEAK:
            continue
        if symbol.kind not in STRONG:
            yield f"of unexpected type {symbol.kind}: {symbol.name}"
            continue
        # c++filt leaves a thunk its parameters.
        short = SPECIAL.sub("", symbol.short).split("(")[0]
        if not short.startswith("clusterkit::"):
            yield f"not in namespace clusterkit: {symbol.name}"
            continue
        unknown = [word for word in WORD.findall(short) if word not in declared]
        if unknown:
            yield f"in no exported header is {unknown[0]}: {symbol.name}"


def symbols_of(*arguments: str) -> List[Symbol]:
    listing = run("nm", "--format=posix", *arguments)
    return parse("".join(line for line in listing.splitlines(True) if not line.endswith(":\n")))


def hidden_uses(used: List[Symbol], defined: List[Symbol], declared: Set[str]) -> Iterator[str]:
    """What `used` needs of a library that defines `defined`, and would not export."""
    needed = {symbol.name for symbol in used if symbol.kind == "U"}
    needed -= {symbol.name for symbol in used if symbol.kind != "U"}
    # A vtable is weak, and yet defined in one library alone.
    taken = {symbol._replace(kind="T") for symbol in defined
             if symbol.name in needed and symbol.kind in STRONG | WEAK}
    return broken_rules(sorted(taken), declared)


def check(build: pathlib.Path) -> int:
    found = {path.stem[len(PREFIX):]: path for suffix in (".a", ".so")
             for path in sorted((build / "src").rglob(f"{PREFIX}*{suffix}"))}
    if not found:
        print(f"check_exports: no library in {build}", file=sys.stderr)
        return 2
    declared = {name: words_of_headers(ROOT, path.with_name(f"clusterkit_{name}_exported.h"))
                for name, path in found.items()}
    trouble: List[str] = []
    static = {name: symbols_of(str(path)) for name, path in found.items() if path.suffix == ".a"}
    users = dict(static)
    for tool, folders in TOOLS.items():
        objects = [str(path) for folder in folders for path in (build / folder).rglob("*.o")]
        if static and objects:
            users[tool] = symbols_of(*objects)
    for name, path in found.items():
        if name not in static:
            symbols = symbols_of("-D", "--defined-only", str(path))
            trouble += [f"{name}: {text}" for text in broken_rules(symbols, declared[name])]
            continue
        for user, used in users.items():
            trouble += [f"{user} needs of {name}, but {text}"
                        for text in hidden_uses(used, static[name], declared[name])]
    for line in trouble:
        print(line)
    print(f"check_exports: {len(found)} libraries, {len(trouble)} names at fault")
    return 1 if trouble else 0


# --- Self-test ------------------------------------------------------------------------------------

HEADER = "namespace clusterkit { class Node { void Meet(); class Impl; }; }  // Not Inside."
CLEAN = ["_ZN10clusterkit4Node4MeetEv T", "_ZTVN10clusterkit4NodeE D", "_ZSt4swapIiEvRT_S1_ W",
         "_ZThn8_N10clusterkit4Node4MeetESs T"]
PLANTED = [
    ("_ZN10clusterkit2v14Node5ClearEv T", "internal"),
    ("_ZN10clusterkit2v14Node5ClearEv W", "internal"),
    ("_ZN10clusterkit4Node4Impl4MeetEv T", "internal"),
    ("_ZN10clusterkit6InsideEv T", "in no exported header"),
    ("_ZN10clusterkit4Node6InsideEv T", "in no exported header"),
    ("_ZN4Node4MeetEv T", "not in namespace"),
    ("Meet T", "not in namespace"),
]


def selftest() -> int:
    failed = 0
    with tempfile.TemporaryDirectory() as directory:
        root = pathlib.Path(directory)
        (root / "include").mkdir()
        (root / "include" / "node.h").write_text(HEADER)
        (root / "all.h").write_text('#include "node.h"\n')
        declared = words_of_headers(root, root / "all.h")
    hidden = "_ZN10clusterkit6InsideEv"
    library = parse("\n".join(CLEAN + [f"{hidden} T"]))
    for uses, count in [("_ZN10clusterkit4Node4MeetEv U", 0), (f"{hidden} U", 1)]:
        if len(list(hidden_uses(parse(uses), library, declared))) != count:
            failed += 1
            print(f"selftest: {uses}: expected {count} hidden uses")
    for line, expected in [("", "")] + PLANTED:
        found = list(broken_rules(parse("\n".join(CLEAN + [line])), declared))
        if not (len(found) == 1 and expected in found[0] if line else not found):
            failed += 1
            print(f"selftest: {line or 'clean'}: expected {expected or 'nothing'!r}, found {found}")
    print(f"selftest: {len(PLANTED) + 3 - failed} passed, {failed} failed")
    return 1 if failed else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", nargs="?", type=pathlib.Path)
    parser.add_argument("--selftest", action="store_true")
    arguments = parser.parse_args()
    if arguments.selftest:
        return selftest()
    if arguments.build is None:
        parser.error("which build?")
    return check(arguments.build)


if __name__ == "__main__":
    sys.exit(main())
