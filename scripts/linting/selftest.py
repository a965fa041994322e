"""Plants faults in a small repository, and shows that each linter finds its own."""

import os
import shutil
import tempfile
from pathlib import Path
from typing import Callable, Iterator

from linting import clang_tidy, files
from linting.tools import CannotLint, Result

Lint = Callable[[Path, list[str], Path], list[Result]]

# Each of these would have findings.
RELEASED = {
    "src/a/old.h": "int  bad_Name();\n",
    "scripts/kept.py": "import os\n",
    "scripts/moves.py": "import sys\n" * 9,
    "scripts/moves.sh": "echo $1\n" * 9,
}
CLEAN = {
    "src/a/good.h": "#pragma once\nint Good();\n",
    "src/a/good.cc": '#include "a/good.h"\n\n#include "a/old.h"\n\nint Good() { return 1; }\n',
    # These two do not compile as one unit.
    "src/a/one.cc": "static int Twin() { return 1; }\n",
    "src/a/two.cc": "static int Twin() { return 2; }\n",
    "scripts/good.py": "def good() -> int:\n    return 1\n",
    "tests/test_untyped.py": "def untyped(x):\n    return x\n",
    "scripts/good": '#!/bin/sh\necho "$1"\n',
}
# A file, its content, the linter that must object, and a part of the objection.
PLANTED = [
    ("src/b/format.cc", "int  Spaced();\n", "clang-format", "clang-format-violations"),
    ("src/b/name.cc", "int bad_Name();\n", "clang-tidy", "readability-identifier-naming"),
    ("src/b/null.cc", "int Null() {\n  int* p = nullptr;\n  return *p;\n}\n", "clang-tidy",
     "core.NullDereference"),
    ("src/b/using.cc", "namespace n {\nclass C;\n}\nusing n::C;\n", "clang-tidy", "unused-using"),
    ("src/b/reserved.cc", "int two__lines;\n", "clang-tidy", "reserved-identifier"),
    ("src/b/macro.cc", "#define _MACRO\n", "clang-tidy", "reserved-macro-identifier"),
    ("include/clusterkit/alone.h", "class lower {};\n", "clang-tidy", "identifier-naming"),
    ("tests/c/broken_test.cc", "int Broken() { return missing; }\n", "clang-tidy", "undeclared"),
    ("tests/test_import.py", "import os\n", "flake8", "F401"),
    ("scripts/long.py", f"X = '{'x' * 95}'\n", "flake8", "E501"),
    ("scripts/untyped.py", "def untyped(x):\n    return x\n", "mypy", "type annotation"),
    ("scripts/tool", "#!/usr/bin/env python3\nX: int = ''\n", "mypy", "Incompatible types"),
    ("scripts/quote.sh", "#!/bin/sh\necho $1\n", "shellcheck", "SC2086"),
    (".ci/hook", "#!/usr/bin/env bash\necho $1\n", "shellcheck", "SC2086"),
]


def write(root: Path, contents: dict[str, str]) -> None:
    for name, content in contents.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(content)
    clang_tidy.text_of.cache_clear()


def commit(root: Path) -> str:
    files.git(root, "add", "--all")
    files.git(root, "-c", "user.name=selftest", "-c", "user.email=selftest@example.invalid",
              "-c", "commit.gpgsign=false", "commit", "--no-verify", "--message=selftest")
    return files.git(root, "rev-parse", "HEAD")[0]


def refuses(action: Callable[[], object], words: str) -> bool:
    try:
        action()
    except CannotLint as error:
        return words in str(error)
    return False


def claims(root: Path, lint: Lint) -> Iterator[tuple[str, bool]]:
    build = root / "build"
    write(root, {**RELEASED, ".gitignore": "/build/\n", "build/compile_commands.json": "[]"})
    yield "a tree without history is refused", refuses(lambda: files.added(root, "HEAD"), "git")
    files.git(root, "init")
    release = commit(root)
    yield "a shallow clone is refused", refuses(lambda: files.added(root, "1" * 40), "--unshallow")

    (root / "scripts/moves.py").rename(root / "scripts/moved.py")
    write(root, {"src/a/good.h": CLEAN["src/a/good.h"]})
    commit(root)
    (root / "scripts/moves.sh").rename(root / "scripts/moved.sh")
    write(root, {**CLEAN, "scripts/moved.py": "import rewritten\n", "notes.txt": "no code\n"})
    names = files.added(root, release)
    yield "new files are chosen, and old or moved ones are not", sorted(names) == sorted(CLEAN)
    named = [root / "scripts/kept.py", root / "scripts/good.py"]
    yield "named files are chosen if new", files.chosen(root, release, named) == ["scripts/good.py"]
    yield "a missing build is refused", refuses(lambda: lint(root, names, root / "none"), "--build")
    yield "clean files pass", all(result.clean for result in lint(root, names, build))

    source = ["src/a/good.cc"]
    yield "a file that passed is not checked again", not clang_tidy.jobs(root, source, build)
    clone = Path(shutil.copytree(root, root.with_name("clone")))
    yield "nor is it in another clone", not clang_tidy.jobs(clone, source, clone / "build")
    write(clone, {".clang-tidy": "Checks: '*'\n"})
    yield "other settings end that", bool(clang_tidy.jobs(clone, source, clone / "build"))
    write(root, {"src/a/old.h": "int Other();\n"})
    yield "a changed header ends that", bool(clang_tidy.jobs(root, source, build))

    write(root, {name: content for name, content, _, _ in PLANTED})
    results = lint(root, [name for name, _, _, _ in PLANTED], build)
    for name, _, linter, words in PLANTED:
        yield f"{linter} finds the fault in {name}", any(
            name in line and words in line
            for result in results if result.linter == linter and not result.clean
            for line in result.output.splitlines())
    yield "a file that failed is checked again", bool(
        clang_tidy.jobs(root, ["src/b/name.cc"], build))


def run(project: Path, lint: Lint) -> int:
    with tempfile.TemporaryDirectory() as directory:
        os.environ["XDG_CACHE_HOME"] = directory
        root = Path(directory).resolve() / "tree"
        root.mkdir()
        for settings in (".clang-format", ".clang-tidy", ".flake8"):
            shutil.copy(project / settings, root)
        outcomes = list(claims(root, lint))
    failed = [claim for claim, holds in outcomes if not holds]
    for claim in failed:
        print(f"selftest: not true: {claim}")
    print(f"selftest: {len(outcomes) - len(failed)} passed, {len(failed)} failed")
    return 1 if failed else 0
