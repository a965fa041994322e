"""Runs clang-tidy in batches, and not at all on files that passed with the same content.

Most of clang-tidy's time goes into the headers of the standard library, Abseil and Catch2, so many
files share a translation unit, as they do in a unity build. Such a build lists no command for a
single source, and no build lists one for a header. All files therefore get the include paths and
definitions of the whole build.

What passed is remembered outside the tree, and by no absolute path, so all clones share it.
"""

import hashlib
import json
import os
import re
import shlex
import tempfile
from functools import cache, partial
from pathlib import Path

from linting.tools import CannotLint, Job, Result, find, run

BATCH_SIZE = 120  # Sources; headers come on top.
# The outside headers of a batch cost about as much as so many sources.
SMALL_BATCH = 20
# The analyzer follows the paths of a function for this many steps. Its default of 225,000 costs
# seconds for each test case.
ANALYZER_STEPS = 10_000
# A syntax tree of hundreds of megabytes is walked a tenth faster in huge pages.
HUGE_PAGES = {"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"}

INCLUDE = re.compile(r'^\s*#\s*include\s*["<]([^">]+)[">]', re.M)
ENTRY_POINT = re.compile(r"\bint (main|LLVMFuzzerTestOneInput)\(")
# What a source declares at the left margin: a type, or a function or constant.
DECLARED = re.compile(r"^(?:struct|class|enum class|using) (\w+) [{:=f]"
                      r"|^\w[^(=\n]* ([\w:]+)(?:\(| =)", re.M)
# Each source of a batch gets names of its own for these. On Fixture see tests/CMakeLists.txt.
RENAMED = ("Fixture", "main", "LLVMFuzzerTestOneInput")
USING_DECLARATION = re.compile(r"^using [\w:]+;", re.M)
CERTIFICATES = "tests with certificates"
NOISE = re.compile(r"^\d+ (warnings?|errors?)\b.*(generated|treated as errors?)\.?\n", re.M)


def flags_of(root: Path, build: Path) -> list[str]:
    database = build / "compile_commands.json"
    if not database.exists():
        raise CannotLint(f"clang-tidy needs {database}: run scripts/build.sh release, or name "
                         "another build directory with --build")
    flags = {f"-I{root / name}": "" for name in ("include", "src", "tests", "examples", "fuzz")}
    definitions: dict[str, str] = {}
    for entry in json.loads(database.read_text()):
        words = iter(entry.get("arguments") or shlex.split(entry["command"]))
        for word in words:
            if word == "-isystem":
                flags[word + next(words)] = ""
            elif word.startswith("-I"):
                flags[word] = ""
            elif word.startswith("-D"):
                definitions.setdefault(word.partition("=")[0], word)
    # Clang would read the C++ library of Debian's own GCC, which may be older than the one in PATH.
    gcc = Path(run("", ["g++", "-print-libgcc-file-name"], root).output.strip()).resolve().parent
    return ["-std=c++23", f"--gcc-install-dir={gcc}", "-Wno-everything", "-Wreserved-identifier",
            *flags, *definitions.values()]


@cache
def text_of(path: Path) -> str:
    return path.read_text(errors="replace")


class Tidy:
    def __init__(self, root: Path, build: Path) -> None:
        self.root = root
        self.program = find("clang-tidy-22")
        self.flags = flags_of(root, build)
        # The project's include paths count by what is found there, generated headers too.
        own = {flag: Path(found[2]) for flag in self.flags
               if (found := re.fullmatch("(-I|-isystem)(.*)", flag))
               and any(map(Path(found[2]).is_relative_to, (root, build)))}
        self.search = list(own.values())
        self.included = cache(self.find_included)
        caches = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
        self.passed = caches / "clusterkit/clang-tidy"
        self.passed.mkdir(parents=True, exist_ok=True)
        self.settings = [run("", [self.program, "--version"], root).output,
                         *(flag.replace(str(root), "") for flag in self.flags if flag not in own),
                         text_of(root / ".clang-tidy"), text_of(Path(__file__))]

    def find_included(self, path: Path) -> list[Path]:
        """The project's headers that this file names."""
        found = []
        for header in INCLUDE.findall(text_of(path)):
            places = (directory / header for directory in (path.parent, *self.search))
            found += [place.resolve() for place in places if place.is_file()][:1]
        return found

    def stamp(self, name: str) -> Path:
        """The file that exists if `name` passed with the project's headers as they are now."""
        digest = hashlib.sha256("\0".join([name, *self.settings]).encode())
        queue = [self.root / name]
        for path in queue:
            digest.update(text_of(path).encode())
            queue += [header for header in self.included(path) if header not in queue]
        return self.passed / digest.hexdigest()

    def invoke(self, source: Path, names: list[str], *options: str) -> Result:
        shown = json.dumps([{"name": f"/{name}"} for name in names])
        analyzer = ("-Xclang", "-analyzer-config", "-Xclang", f"max-nodes={ANALYZER_STEPS}")
        result = run("clang-tidy",
                     [self.program, "--quiet", f"--config-file={self.root / '.clang-tidy'}",
                      "--header-filter=.*", f"--line-filter={shown}", *options, str(source), "--",
                      *self.flags, *analyzer], self.root, HUGE_PAGES)
        return result._replace(output=NOISE.sub("", result.output))

    def check_together(self, names: list[str]) -> list[Result]:
        with tempfile.TemporaryDirectory() as directory:
            # Only for a file of this name does the analyzer look into the sources it includes.
            batch = Path(directory) / "UnifiedSource.cc"
            with batch.open("w") as text:
                for number, name in enumerate(names):
                    for word in RENAMED:
                        print(f"#undef {word}\n#define {word} {word.title()}{number}", file=text)
                    print(f'#include "{self.root / name}"', file=text)
            result = self.invoke(batch, names, "--checks=-misc-unused-using-decls")
        if len(names) > 1 and "[clang-diagnostic-error]" in result.output:
            # A clash of names that `batches` has not foreseen.
            half = len(names) // 2
            return self.check_together(names[:half]) + self.check_together(names[half:])
        return [result]

    def check(self, stamps: dict[str, Path]) -> Result:
        results = self.check_together(list(stamps))
        # This check sees the main file only.
        results += [self.invoke(self.root / name, [name], "--checks=-*,misc-unused-using-decls")
                    for name in stamps
                    if not is_header(name) and USING_DECLARATION.search(text_of(self.root / name))]
        clean = all(result.clean for result in results)
        if clean:
            for stamp in stamps.values():
                stamp.touch()
        return Result("clang-tidy", clean, "".join(result.output for result in results))


def is_header(name: str) -> bool:
    return name.endswith((".h", ".hpp"))


def group_of(root: Path, name: str) -> str:
    """Files of one group include much the same."""
    if ENTRY_POINT.search(text_of(root / name)):
        return "programs"
    # The class Authority of these headers cannot stand beside that of routing.h.
    if re.search(r'[/"](certificates|pki)\.h"', text_of(root / name)):
        return CERTIFICATES
    top = name.partition("/")[0]
    return "src" if top == "include" else top


def batches(root: Path, names: list[str]) -> list[list[str]]:
    """Puts each source into the first batch that has room and none of its names."""
    parts: list[list[str]] = [[]]
    taken: list[set[str]] = [set()]
    for name in sorted(name for name in names if not is_header(name)):
        declared = {"".join(found) for found in DECLARED.findall(text_of(root / name))}
        declared -= set(RENAMED)
        at = next((at for at, part in enumerate(parts)
                   if len(part) < BATCH_SIZE and not declared & taken[at]), len(parts))
        if at == len(parts):
            parts.append([])
            taken.append(set())
        parts[at].append(name)
        taken[at] |= declared
    for header in sorted(filter(is_header, names)):
        # Templates are checked as their directory's sources instantiate them.
        home = Path(header.replace("include/clusterkit", "src", 1)).parent
        max(parts, key=lambda part: sum(Path(name).parent == home for name in part)).append(header)
    return parts


def jobs(root: Path, names: list[str], build: Path) -> list[Job]:
    if not names:
        return []
    tidy = Tidy(root, build)
    stamps = {name: tidy.stamp(name) for name in names}
    groups: dict[str, list[str]] = {}
    for name in names:
        if not stamps[name].exists():
            groups.setdefault(group_of(root, name), []).append(name)
    parts, rest = [], []
    for title, group in groups.items():
        for part in batches(root, group):
            if len(part) < SMALL_BATCH and title != CERTIFICATES:
                rest += part
            else:
                parts.append(part)
    parts += batches(root, rest) if rest else []
    # Long jobs first, so that the cores finish together.
    parts.sort(key=lambda part: (part[0].startswith("tests/"), len(part)), reverse=True)
    return [partial(tidy.check, {name: stamps[name] for name in part}) for part in parts]
