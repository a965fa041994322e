#!/usr/bin/env python3
"""Sums up what ctest ran: a table, what failed or was skipped and why, and a closing line.

  scripts/test_summary.py <build directory> ...         exit status 1 if a test failed or none ran
  scripts/test_summary.py --skipped <build directory>   names the programs that were skipped, as a
                                                        pattern for ctest -R; nothing if none was
  scripts/test_summary.py --left-out <build directory>  the same, and those with the label ci
  scripts/test_summary.py --selftest                    proves that failures are told from skips

Each directory holds tests.xml (ctest --output-junit) and tests.json (ctest --show-only=json-v1).
A ctest test is a program; where its output says how many cases it ran, those are counted. A program
is skipped if it ends with its status for that; one that was not built has failed.
"""

import contextlib
import io
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import xml.etree.ElementTree as ET
from typing import Dict, Iterator, List, NamedTuple, Tuple

ALL_PASSED = re.compile(r"^All tests passed \(.* in (\d+) test cases?\)", re.M)
CATCH = re.compile(r"^test cases: +(\d+)(?: \| +(\d+) passed)?(?: \| +(\d+) failed)?", re.M)
UNITTEST = re.compile(r"^Ran (\d+) tests? in .*\n\s*(OK|FAILED)(?: \((.*)\))?", re.M)
PLAIN = re.compile(r"(\d+) passed, (\d+) failed\s*$", re.M)
SKIPPED_CASE = re.compile(r"""^(\w+)\b.* skipped (['"])(.*)\2$""", re.M)


class Count(NamedTuple):
    passed: int = 0
    failed: int = 0
    skipped: int = 0

    def __add__(self, other: "Count") -> "Count":  # type: ignore[override]
        return Count(*(a + b for a, b in zip(self, other)))


def is_skipped(test: ET.Element) -> bool:
    """ctest says "notrun" of other programs, too: of those that are not there, for one."""
    reason = test.find("skipped")
    return (test.get("status") == "disabled"
            or reason is not None and reason.get("message", "").startswith("SKIP_"))


def cases(test: ET.Element, output: str) -> Count:
    status = test.get("status", "")
    if is_skipped(test):
        return Count(skipped=1)
    if status == "notrun":
        return Count(failed=1)
    count = Count(passed=1)
    if found := ALL_PASSED.search(output):
        count = Count(passed=int(found[1]))
    elif found := CATCH.search(output):
        count = Count(int(found[2] or 0), int(found[3] or 0))
    elif found := UNITTEST.search(output):
        details = dict(re.findall(r"(\w+)=(\d+)", found[3] or ""))
        failed = int(details.get("failures", 0)) + int(details.get("errors", 0))
        skipped = int(details.get("skipped", 0))
        count = Count(max(int(found[1]) - failed - skipped, 0), failed, skipped)
    elif found := PLAIN.search(output):
        count = Count(int(found[1]), int(found[2]))
    if status == "fail" and count.failed == 0:  # It crashed or took too long.
        count = Count(max(count.passed - 1, 0), 1, count.skipped)
    return count


def reasons(test: ET.Element, output: str) -> Iterator[str]:
    """Why the program, or cases of it, were skipped, by their own words."""
    if is_skipped(test):
        yield (output.strip().splitlines() or ["without a word"])[-1].removeprefix("skipped: ")
    else:
        for case, _, reason in SKIPPED_CASE.findall(output):
            yield f"{case}: {reason}"


def results(directory: pathlib.Path) -> Iterator[ET.Element]:
    return ET.parse(directory / "tests.xml").getroot().iter("testcase")


def labels(directory: pathlib.Path) -> Dict[str, List[str]]:
    found = {}
    for test in json.loads((directory / "tests.json").read_text())["tests"]:
        properties = {p["name"]: p["value"] for p in test.get("properties", [])}
        found[test["name"]] = properties.get("LABELS") or []
    return found


def sum_up(directories: List[pathlib.Path]) -> int:
    rows: Dict[Tuple[str, str], Tuple[int, float, Count]] = {}
    failures: List[Tuple[str, str, str]] = []
    skips: List[Tuple[str, str, str]] = []
    for directory in directories:
        run, label_of = directory.name, labels(directory)
        for test in results(directory):
            output = test.findtext("system-out") or ""
            count = cases(test, output)
            name = test.get("name", "?")
            key = (run, next((label for label in label_of.get(name, []) if label != "ci"), "-"))
            programs, seconds, total = rows.get(key, (0, 0.0, Count()))
            rows[key] = (programs + 1, seconds + float(test.get("time") or 0), total + count)
            if count.failed:
                failures.append((run, name, output))
            skips += [(run, name, reason) for reason in reasons(test, output)]

    for run, name, output in failures:
        print(f"\n--- failed: {name} ({run}) " + "-" * 40)
        print("\n".join(output.rstrip().splitlines()[-25:]))

    print(f"\n{'run':14}{'label':12}{'programs':>9}{'passed':>9}{'failed':>9}{'skipped':>9}"
          f"{'seconds':>10}")
    total = Count()
    for (run, label), (programs, seconds, count) in sorted(rows.items()):
        total += count
        print(f"{run:14}{label:12}{programs:9}{count.passed:9}{count.failed:9}{count.skipped:9}"
              f"{seconds:10.1f}")
    if skips:
        print("\nskipped:")
    for run, name, reason in skips:
        print(f"  {name} ({run}): {reason}")
    print(f"\n{total.passed} passed, {total.failed} failed, {total.skipped} skipped")
    return 1 if total.failed or not total.passed else 0


def skipped_programs(directory: pathlib.Path) -> List[str]:
    return [test.get("name", "") for test in results(directory) if is_skipped(test)]


def left_out(directory: pathlib.Path) -> List[str]:
    slow = [name for name, its in labels(directory).items() if "ci" in its]
    return slow + (skipped_programs(directory) if (directory / "tests.xml").exists() else [])


def pattern(names: List[str]) -> str:
    return f"^({'|'.join(map(re.escape, names))})$" if names else ""


# Each with what the summary says if it runs beside a test that passes, and whether all is well.
PLANTED = [
    ("add_test(t true)", "2 passed, 0 failed, 0 skipped", True),
    ("add_test(t false)", "1 passed, 1 failed, 0 skipped", False),
    ("add_test(t /not/built)", "1 passed, 1 failed, 0 skipped", False),
    ("add_test(t sh -c \"exit 77\")", "1 passed, 0 failed, 1 skipped", True),
    ("add_test(t sh -c \"echo skipped: no browser: get one; exit 77\")",
     "t (run): no browser: get one", True),
    ("add_test(t sh -c \"echo \\\"test_a (x.Y) ... skipped 'no disk'\\\"\")",
     "t (run): test_a: no disk", True),
    ("add_test(t sh -c \"printf 'Ran 3 tests in 1 s\\\\n\\\\nOK (skipped=2)\\\\n'\")",
     "2 passed, 0 failed, 2 skipped", True),
]


def selftest() -> int:
    failed = 0
    for planted, expected, good in PLANTED:
        with tempfile.TemporaryDirectory() as top:
            directory = pathlib.Path(top) / "run"
            directory.mkdir()
            (directory / "CTestTestfile.cmake").write_text(
                f"add_test(good true)\n{planted}\n"
                "set_tests_properties(t PROPERTIES SKIP_RETURN_CODE 77)\n")
            ctest = ["ctest", "--test-dir", str(directory)]
            shown = subprocess.run([*ctest, "--show-only=json-v1"], capture_output=True, check=True)
            (directory / "tests.json").write_bytes(shown.stdout)
            subprocess.run([*ctest, "--output-junit", "tests.xml"], capture_output=True)
            with contextlib.redirect_stdout(io.StringIO()) as text:
                status = sum_up([directory])
            output = text.getvalue()
        if expected not in output or (status == 0) != good:
            failed += 1
            print(f"selftest: {planted}: expected {expected!r}, status {status}:{output}")
    print(f"selftest: {len(PLANTED) - failed} passed, {failed} failed")
    return 1 if failed else 0


def main(arguments: List[str]) -> int:
    if arguments[:1] in (["--help"], ["-h"]):
        print(__doc__)
        return 0
    if arguments == ["--selftest"]:
        return selftest()
    if arguments[:1] == ["--skipped"]:
        print(pattern(skipped_programs(pathlib.Path(arguments[1]))))
        return 0
    if arguments[:1] == ["--left-out"]:
        print(pattern(left_out(pathlib.Path(arguments[1]))))
        return 0
    return sum_up([pathlib.Path(argument) for argument in arguments])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
