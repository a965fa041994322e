"""Finds the test that notices a mutant, with the programs that scripts/mutants.py has built."""

import os
import re
import shlex
import signal
import subprocess
import threading
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parent.parent
OUT = ROOT / "build/mutants"
SIMULATOR = "clusterkit-sim"
SCENARIOS = "scenario_test"
KINDS = {
    "unit": ["node_test", "service_unit_test", "unit_test"],
    "scenario": [SCENARIOS, "deployment_test", "sim_test"],
    "script": [SIMULATOR],
    "campaign": [SIMULATOR],
    "servers": [SIMULATOR],
    "groups": [SIMULATOR],
    "pods": [SIMULATOR],
}
# A test that takes all memory, or so many times as long as usual, has noticed something, too.
LIMIT_BYTES = 4 << 30
LIMIT_FACTOR = 10
LIMIT_WALL_SECONDS = 1800
MOST_NEW_SEEDS = 150

# Precedes each source with mutants. A program without a mutant names the mutants that it passes by.
SWITCH = """#include <atomic>
#include <cstdio>
#include <cstdlib>
static const int planted_mutant = [] {
  const char* number = std::getenv("CLUSTERKIT_MUTANT");
  return number == nullptr ? -1 : std::atoi(number);
}();
static bool IsPlanted(int number) {
  static std::atomic<bool> told[1 << 16];
  if (planted_mutant == 0 && !told[number]) {
    told[number] = true;
    std::fprintf(stderr, "reached mutant %d\\n", number);
  }
  return planted_mutant == number;
}
"""


class Problem(Exception):
    """The catalogue, the build or the tests are broken."""


class Test(NamedTuple):
    kind: str
    name: str  # Empty for a band of seeds, which ends the command.
    command: list[str]
    # Without a mutant: the processor time, and the mutants whose functions run.
    seconds: float = 60
    reaches: frozenset[int] = frozenset()


class Verdict(NamedTuple):
    kind: str | None  # None: no test noticed the mutant.
    seconds: float  # Of processor time.
    what: str


def ask(test: Test, number: int) -> tuple[Verdict, str]:
    """Runs a test with the mutant of this number, or none for zero. Also returns the output."""
    limits = ["prlimit", f"--cpu={int(LIMIT_FACTOR * (1 + test.seconds))}", f"--as={LIMIT_BYTES}"]
    output, seed = "", None
    with subprocess.Popen([*limits, *test.command], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace",
                          env={**os.environ, "CLUSTERKIT_MUTANT": str(number)}) as process:
        deadlock = threading.Timer(LIMIT_WALL_SECONDS, os.kill, (process.pid, signal.SIGKILL))
        deadlock.daemon = True
        deadlock.start()
        for line in process.stdout or ():
            output += line
            if not test.name and (seed := re.search(r"^(seed \d+:)\n ( .*)", output, re.M)):
                os.kill(process.pid, signal.SIGKILL)  # Popen.kill() might reap the process.
                break
        deadlock.cancel()
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    what = "".join(seed.groups()) if seed else test.name or f"seeds {test.command[-1]}"
    if process.returncode < 0 and not seed:
        what = f"{signal.Signals(-process.returncode).name} in {what}"
    kind = test.kind if seed or process.returncode != 0 else None
    return Verdict(kind, usage.ru_utime + usage.ru_stime, what), output


def measured(test: Test) -> Test:
    verdict, output = ask(test, 0)
    if verdict.kind or "No tests ran" in output:
        raise Problem(f"this fails without any mutant: {shlex.join(test.command)}")
    reaches = frozenset(map(int, re.findall(r"reached mutant (\d+)", output)))
    return test._replace(seconds=verdict.seconds, reaches=reaches)


def replay(script: Path) -> Test:
    return Test("script", script.stem, [str(OUT / SIMULATOR), "--replay", str(script)])


def written_tests(kind: str) -> Iterator[Test]:
    if kind == "script":
        for folder in ("found", "groups", "pods", "record", "servers"):
            yield from map(replay, sorted((ROOT / "tests/sim" / folder).glob("*.txt")))
    if kind == "scenario":
        for file in sorted((ROOT / "tests/bare_node/scenarios").glob("[a-z]*.txt")):
            yield Test(kind, file.stem,
                       ["env", f"CLUSTERKIT_SCENARIO={file.name}", str(OUT / SCENARIOS)])
    for program in (str(OUT / name) for name in KINDS[kind] if name not in (SIMULATOR, SCENARIOS)):
        # Catch2 ends with the number of the cases as its status.
        listed = subprocess.run([program, "--list-test-names-only"], capture_output=True,
                                text=True, check=False).stdout.splitlines()
        if not listed:
            raise Problem(f"{program} lists no test cases: the mutants need Catch2 in version 2")
        for case in listed:
            yield Test(kind, case, [program, "--abort", re.sub(r'[][,"\\]', r"\\\g<0>", case)])


def survey(kinds: Iterable[str], jobs: int) -> list[Test]:
    """Runs each test case and script of these kinds without a mutant."""
    with ThreadPoolExecutor(jobs) as pool:
        return list(pool.map(measured, [test for kind in kinds for test in written_tests(kind)]))


def drawn_tests(kind: str, faults: str) -> Iterator[Test]:
    """`faults`: the kinds of fault for servers or pods, or a script instead of seeds."""
    command = [str(OUT / SIMULATOR), "--jobs", "1", "--no-minimise", "--out", str(OUT)]
    if kind == "campaign":
        yield Test(kind, "", [*command, "--no-coverage", "--seeds", "0-299"])
    elif kind == "servers" and faults.endswith(".txt"):
        yield replay(ROOT / faults)._replace(kind=kind)
    elif kind in ("servers", "pods") or (kind == "groups" and not faults):
        command += [f"--{kind}", *(["--faults", faults] if faults else [])]
        # In bands, or the limit of time would pass for a finding.
        for first in range(1, 500, 100):
            yield Test(kind, "", [*command, "--seeds", f"{first}-{first + 99}"])


def likeliest_first(tests: Iterable[Test], rule: str) -> list[Test]:
    """Puts quick tests first, and tests whose names share words with the rule."""
    def stems(text: str) -> set[str]:
        return set(re.findall(r"([a-z]{4})[a-z]*", text.lower()))

    wanted = stems(rule)
    return sorted(tests, key=lambda test: test.seconds / 4.0 ** len(wanted & stems(test.name)))


def judge(number: int, tests: Iterable[Test]) -> Verdict:
    """The first test that fails twice with the mutant of this number, and passes without."""
    seconds = 0.0
    for test in tests:
        verdict, _ = ask(test, number)
        seconds += verdict.seconds
        if seed := re.match(r"seed (\d+):", verdict.what):
            test = test._replace(command=[*test.command[:-1], seed[1]])
        if verdict.kind and ask(test, number)[0].kind:
            measured(test)
            return verdict._replace(seconds=seconds)
    return Verdict(None, seconds, "")


def reseed(number: int, script: Path) -> Verdict:
    """Gives the script the first seed under which it fails with the mutant, and passes without.
    A script needs a certain order of events, which any change of the protocol can shift."""
    variant, seconds = OUT / f"reseeded_{number}.txt", 0.0
    for seed in range(1, MOST_NEW_SEEDS + 1):
        text = re.sub(r" seed=\d+", f" seed={seed}", script.read_text(), count=1)
        variant.write_text(text)
        verdict, _ = ask(replay(variant), number)
        seconds += verdict.seconds
        if verdict.kind and not ask(replay(variant), 0)[0].kind:
            script.write_text(text)
            return Verdict("servers", seconds, f"{script.stem}, which now has seed {seed}")
    return Verdict(None, seconds, "")
