"""Runs clang-tidy in batches, and not at all on files that passed with the same content.

Most of clang-tidy's time goes into the headers of the standard library, Abseil and Catch2, so the
files of one directory share a translation unit, as they do in a unity build. Such a build lists no
command for a single source, and no build lists one for a header. All files therefore get the
include paths and definitions of the whole build.
"""

import hashlib
import json
import re
import shlex
import tempfile
from functools import cache, partial
from pathlib import Path

from linting.tools import CannotLint, Job, Result, find, run

BATCH_SIZE = 12
# The analyzer follows the paths of a function for this many steps. Its default of 225,000 costs
# seconds for each test case.
ANALYZER_STEPS = 10_000

INCLUDE = re.compile(r'^\s*#\s*include\s*["<]([^">]+)[">]', re.M)
ENTRY_POINT = re.compile(r"\bint (main|LLVMFuzzerTestOneInput)\(")
USING_DECLARATION = re.compile(r"^using [\w:]+;", re.M)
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
    return ["-std=c++20", "-w", *flags, *definitions.values()]


@cache
def text_of(path: Path) -> str:
    return path.read_text(errors="replace")


class Tidy:
    def __init__(self, root: Path, build: Path) -> None:
        self.root = root
        self.program = find("clang-tidy-14", "clang-tidy")
        self.flags = flags_of(root, build)
        self.search = [Path(flag[2:]) for flag in self.flags if flag.startswith("-I")]
        self.passed = build / "lint/clang-tidy"
        self.passed.mkdir(parents=True, exist_ok=True)
        self.settings = [run("", [self.program, "--version"], root).output, *self.flags,
                         text_of(root / ".clang-tidy"), text_of(Path(__file__))]

    def stamp(self, name: str) -> Path:
        """The file that exists if `name` passed with the project's headers as they are now."""
        digest = hashlib.sha256("\0".join([name, *self.settings]).encode())
        queue = [self.root / name]
        for path in queue:
            digest.update(text_of(path).encode())
            for header in INCLUDE.findall(text_of(path)):
                places = (directory / header for directory in (path.parent, *self.search))
                found = next((place.resolve() for place in places if place.is_file()), None)
                if found and found not in queue:
                    queue.append(found)
        return self.passed / digest.hexdigest()

    def invoke(self, source: Path, names: list[str], *options: str) -> Result:
        shown = json.dumps([{"name": f"/{name}"} for name in names])
        analyzer = ("-Xclang", "-analyzer-config", "-Xclang", f"max-nodes={ANALYZER_STEPS}")
        result = run("clang-tidy",
                     [self.program, "--quiet", f"--config-file={self.root / '.clang-tidy'}",
                      "--header-filter=.*", f"--line-filter={shown}", *options, str(source), "--",
                      *self.flags, *analyzer], self.root)
        return result._replace(output=NOISE.sub("", result.output))

    def check_together(self, names: list[str]) -> list[Result]:
        with tempfile.TemporaryDirectory() as directory:
            # Only for a file of this name does the analyzer look into the sources it includes.
            batch = Path(directory) / "UnifiedSource.cc"
            # Each test file may have its own Fixture: see tests/CMakeLists.txt.
            batch.write_text("".join(
                f'#define Fixture Fixture{number}\n#include "{self.root / name}"\n#undef Fixture\n'
                for number, name in enumerate(names)))
            result = self.invoke(batch, names)
        if len(names) > 1 and "[clang-diagnostic-error]" in result.output:
            # Files of different programs may use the same names.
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
    if ENTRY_POINT.search(text_of(root / name)):
        return name
    # A component's public headers go with its sources.
    return "/".join(Path(name.replace("include/clusterkit", "src", 1)).parent.parts[:2])


def jobs(root: Path, names: list[str], build: Path) -> list[Job]:
    if not names:
        return []
    tidy = Tidy(root, build)
    stamps = {name: tidy.stamp(name) for name in names}
    groups: dict[str, list[str]] = {}
    for name in sorted(names):
        if not stamps[name].exists():
            groups.setdefault(group_of(root, name), []).append(name)
    batches = []
    for group in groups.values():
        sources = [name for name in group if not is_header(name)]
        parts = [sources[i:i + BATCH_SIZE] for i in range(0, len(sources), BATCH_SIZE)] or [[]]
        parts[-1] += filter(is_header, group)
        batches += parts
    # Long jobs first, so that the cores finish together.
    batches.sort(key=lambda batch: (batch[0].startswith("tests/"), len(batch)), reverse=True)
    return [partial(tidy.check, {name: stamps[name] for name in batch}) for batch in batches]
