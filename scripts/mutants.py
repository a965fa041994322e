#!/usr/bin/env python3
"""Plants mistakes in the protocol, one at a time, and tells which kind of test notices each.

  scripts/mutants.sh                   all mutants of tests/mutants
  scripts/mutants.sh vote lease        those with one of these words in their name
  scripts/mutants.sh --sample 6        six of them; which ones depends on the commit, or on --seed
  scripts/mutants.sh --by campaign     asks tests of this kind only: unit, scenario, script, or the
                                       seeds of campaign, servers, groups or pods
  scripts/mutants.sh --reseed NAME     gives a script that no longer notices its mutant a new seed
  scripts/mutants.sh --list            tells the mutants, with the rule that each breaks
  scripts/mutants.sh --check           whether each is still about one place in the sources
  scripts/mutants.sh --selftest        proves that --check finds what it is for

A mutant in tests/mutants is a name, a line with the rule that it breaks, lines with "-" that are
found once in the protocol's .cc files, in the body of a function, and lines with "+" that take
their place. Blanks, line breaks and comments do not matter. Each rule of docs/internals/rules.md
stands there after "==", with mutants against it, and so does each case in a file's opening comment.
Without --by, only the campaign of servers is asked about a mutant whose name begins with
"servers-", and that of pods about those that begin with "pods-", and about no other.

All mutants are compiled at once, into copies of the sources, and linked with what the build
`release` has. Each test case and script runs once without a mutant, and then only for the mutants
whose functions it has entered. Ends with status 1 if one went unnoticed, 2 if something else is
wrong.
"""

import argparse
import hashlib
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Dict, Iterator, List, NamedTuple, Optional, Sequence, Tuple

sys.dont_write_bytecode = True
from mutant_trials import (KINDS, OUT, ROOT, SWITCH, Problem, Test, Verdict,  # noqa: E402
                           drawn_tests, judge, likeliest_first, reseed, survey)

BUILD = ROOT / "build/release"
LAYERS = ("base", "slots", "view", "events", "membership", "metadata", "health", "controller",
          "node", "bare_node", "group", "service")


class Source(NamedTuple):
    text: str
    squeezed: str  # Without blanks and comments.
    index: List[int]  # Of each squeezed character in the text.


Sources = Dict[str, Source]  # By path.


class Mutant(NamedTuple):
    name: str
    rule: str
    heading: str
    old: str
    new: str
    faults: str = ""  # For --faults of servers or pods, or a script. Empty: all kinds.


class Place(NamedTuple):
    """Of a mutant, and of the function around it."""
    path: str
    begin: int
    end: int
    body: int
    body_end: int
    returns: bool  # A value.


# --- The catalogue ------------------------------------------------------------------------------

def parse(text: str, path: str) -> Iterator[Mutant]:
    heading = ""
    for part in re.split(r"\n\s*\n", text):
        lines = [line for line in part.splitlines() if line and not line.startswith("#")]
        if lines and lines[0].startswith("== "):
            heading = lines.pop(0)[3:]
        if not lines:
            continue
        old = [line[2:] for line in lines if line.startswith("-")]
        new = [line[2:] for line in lines if line.startswith("+")]
        faults = [line[2:] for line in lines if line.startswith("?")]
        if (len(lines) != 2 + len(old) + len(new) + len(faults) or not old or
                not re.fullmatch(r"[a-z0-9-]+", lines[0])):
            raise Problem(f"{path}: {lines[0]}: not a name, a rule, and what takes whose place")
        yield Mutant(lines[0], lines[1], heading, "\n".join(old), "\n".join(new),
                     ",".join(faults))


def read_catalogue() -> List[Mutant]:
    return [mutant for path in sorted((ROOT / "tests/mutants").glob("*.txt"))
            for mutant in parse(path.read_text(), path.relative_to(ROOT).as_posix())]


def source(text: str) -> Source:
    index = [match.start() for match in re.finditer(r"//[^\n]*|/\*.*?\*/|(\S)", text, re.S)
             if match.group(1)]
    return Source(text, "".join(text[at] for at in index), index)


def read_sources() -> Sources:
    return {path.relative_to(ROOT).as_posix(): source(path.read_text())
            for layer in LAYERS for path in sorted((ROOT / "src" / layer).rglob("*.cc"))}


def locate(mutant: Mutant, sources: Sources) -> Place:
    wanted = source(mutant.old).squeezed
    found = [(path, match.start()) for path, text in sources.items()
             for match in re.finditer(f"(?={re.escape(wanted)})", text.squeezed)]
    if len(found) != 1:
        places = [f"{path}:{sources[path].text.count(chr(10), 0, sources[path].index[at]) + 1}"
                  for path, at in found]
        raise Problem(f"{mutant.name}: must be found once, is found "
                      f"{', '.join(places) or 'nowhere'}:\n{mutant.old}")
    path, at = found[0]
    text, _, index = sources[path]
    begin, end = index[at], index[at + len(wanted) - 1] + 1
    # By the layout that clang-format gives: only a function begins and ends without a blank.
    *_, head = re.finditer(r"^\w", text[:begin + 1], re.M)
    opened = re.compile(r"(?:\)|const) \{").search(text, head.start())
    one_line = opened and re.compile(r".*\}$", re.M).match(text, opened.end())
    closed = re.compile(r"\}$" if one_line else r"^\}$", re.M).search(text, head.start())
    if not opened or not closed or not opened.end() <= begin < end <= closed.start():
        raise Problem(f"{mutant.name}: must be in the body of a function")
    signature = text[head.start():opened.end()]
    returns = not re.match(r"void |(?:\w+::)*(\w+)::\1\(", signature)
    return Place(path, begin, end, opened.end(), closed.start(), returns)


def rules_of(text: str) -> List[str]:
    """The items of the rules' page, each as one plain line. Of numbered ones those with a name."""
    items = re.findall(r"^(?:- |\d+\. (?=\*\*))(.*?)(?=\n\n|\n- |\n\d+\. |\n#|\Z)", text,
                       re.M | re.S)
    return [" ".join(re.sub(r"[*`]", "", item).split()) for item in items]


def read_rules() -> List[str]:
    """Those of the rules' page, and the cases that the opening comments of the catalogue list."""
    heads = [re.sub(r"^# ?", "", path.read_text().partition("\n\n")[0], flags=re.M)
             for path in sorted((ROOT / "tests/mutants").glob("*.txt"))]
    return rules_of("\n\n".join([(ROOT / "docs/internals/rules.md").read_text(), *heads]))


def problems(mutants: Sequence[Mutant], sources: Sources, rules: Sequence[str]) -> Iterator[str]:
    names = [mutant.name for mutant in mutants]
    for mutant in mutants:
        if names.count(mutant.name) > 1:
            yield f"{mutant.name}: the name of several mutants"
        if source(mutant.old).squeezed == source(mutant.new).squeezed:
            yield f"{mutant.name}: changes nothing"
        if mutant.faults.endswith(".txt") and not (ROOT / mutant.faults).is_file():
            yield f"{mutant.name}: there is no script {mutant.faults}"
        try:
            locate(mutant, sources)
        except Problem as problem:
            yield str(problem)
    headings = {mutant.heading for mutant in mutants}
    for rule in rules:
        if not any(heading and rule.startswith(heading) for heading in headings):
            yield f"docs/internals/rules.md or tests/mutants: no mutant is against: {rule[:80]}"


# --- Building -----------------------------------------------------------------------------------

def plant(mutants: Sequence[Mutant], sources: Sources) -> Dict[str, str]:
    """The sources that have mutants, by path, with all of these at once. Each function begins with
    its mutated copies, of which the environment chooses one."""
    copies: Dict[str, Dict[int, str]] = {}  # By path and position.
    for number, mutant in enumerate(mutants, 1):
        place = locate(mutant, sources)
        text = sources[place.path].text
        mutated = text[place.body:place.begin] + mutant.new + text[place.end:place.body_end]
        added = copies.setdefault(place.path, {})
        added[place.body] = added.get(place.body, "") + (
            f'\nif (IsPlanted({number})) {{\n#line 1 "{mutant.name}"\n{mutated}'
            f'{"" if place.returns else "return;"}\n}}')
    planted = {}
    for path, added in copies.items():
        text = sources[path].text
        for position in sorted(added, reverse=True):
            text = text[:position] + added[position] + text[position:]
        planted[path] = text
    return planted


def run_shell(command: str, what: str) -> str:
    done = subprocess.run(command, shell=True, cwd=BUILD, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, universal_newlines=True, check=False)
    if done.returncode != 0:
        raise Problem(f"{what}:\n{done.stdout}")
    return done.stdout


class Unit(NamedTuple):
    """What the compiler is given at once: a source, or a batch of them that CMake has made."""
    file: str
    command: str
    sources: Tuple[str, ...]


def read_units() -> Dict[str, Unit]:
    """By the path of each source."""
    units: Dict[str, Unit] = {}
    for entry in json.loads((BUILD / "compile_commands.json").read_text()):
        files = [entry["file"]]
        if "/Unity/" in files[0]:
            files = re.findall(r'^#include "(.*)"$', pathlib.Path(files[0]).read_text(), re.M)
        paths = tuple(os.path.relpath(file, ROOT) for file in files)
        for path in paths:
            units.setdefault(path, Unit(entry["file"], entry["command"], paths))
    return units


def compile_planted(unit: Unit, planted: Dict[str, str], name: str) -> str:
    """Makes an object in OUT that has the planted text instead of the sources that it is of."""
    text = SWITCH + "".join(f'#line 1 "{path}"\n{planted.get(path) or (ROOT / path).read_text()}'
                            for path in unit.sources)
    (OUT / f"{name}.cc").write_text(text)
    words = shlex.split(unit.command)
    words[words.index("-o") + 1] = f"{OUT}/{name}.o"
    words[words.index(unit.file)] = f"{OUT}/{name}.cc"
    # What a mutant leaves unused is nothing to warn of.
    run_shell(shlex.join(words + ["-w", "-O1", "-g0"]), "does not compile")
    return f"{OUT}/{name}.o"


def build(planted: Dict[str, str], programs: Sequence[str], jobs: int) -> None:
    """Makes programs in OUT that have the planted text instead of the sources that it is of."""
    subprocess.run([ROOT / "scripts/build.sh", "release", *programs], check=True,
                   stdout=subprocess.DEVNULL)
    OUT.mkdir(parents=True, exist_ok=True)
    units = read_units()
    touched = sorted({units[path] for path in planted})
    with ThreadPoolExecutor(jobs) as pool:
        objects = list(pool.map(
            lambda numbered: compile_planted(numbered[1], planted, f"planted_{numbered[0]}"),
            enumerate(touched)))
    for program in programs:
        command = run_shell(f"ninja -t commands -s bin/{program}", "ninja").strip()
        # They come first, and so win over the originals, also in a library that is linked whole.
        # Those of the service need its library, which not every program links.
        linked = [path for path, unit in zip(objects, touched)
                  if "/service/" not in unit.sources[0] or "clusterkit_service" in command]
        first = " ".join(["-Wl,--allow-multiple-definition", *linked])
        command = command.replace(f" -o bin/{program} ", f" -o {OUT}/{program} ")
        run_shell(re.sub(r"&& \S+", rf"\g<0> {first}", command, count=1),
                  f"{program} cannot be linked")


# --- Choosing and telling -----------------------------------------------------------------------

def choose(mutants: Sequence[Mutant], words: Sequence[str], sample: int,
           seed: str) -> List[Mutant]:
    chosen = [mutant for mutant in mutants
              if not words or any(word in mutant.name for word in words)]
    if not sample:
        return chosen

    # So a new mutant in the catalogue changes little.
    def place(mutant: Mutant) -> str:
        return hashlib.sha256(f"{seed} {mutant.name}".encode()).hexdigest()

    return sorted(chosen, key=place)[:sample]


def commit() -> str:
    done = subprocess.run(["git", "rev-parse", "--short=12", "HEAD"], cwd=ROOT, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                          universal_newlines=True)
    return done.stdout.strip() or "0"


def tell(name: str, by: str, verdict: Verdict) -> None:
    print(f"{name:<44} {by:<9} {verdict.seconds:5.1f} s  {verdict.what[:100]}".rstrip(),
          flush=True)


def kinds_for(mutant: Mutant, by: Sequence[str]) -> Sequence[str]:
    own = [kind for kind in ("servers", "pods") if mutant.name.startswith(f"{kind}-")]
    return by or own or [kind for kind in KINDS if kind != "pods"]


def tests_for(number: int, mutant: Mutant, kinds: Sequence[str],
              written: Sequence[Test]) -> List[Test]:
    entering = [test for test in written if test.kind in kinds and number in test.reaches]
    return [*likeliest_first(entering, f"{mutant.name} {mutant.rule}"),
            *(test for kind in kinds for test in drawn_tests(kind, mutant.faults))]


def run(mutants: Sequence[Mutant], sources: Sources, by: Sequence[str], jobs: int,
        reseeds: bool) -> int:
    kinds = [kind for kind in KINDS if any(kind in kinds_for(mutant, by) for mutant in mutants)]
    build(plant(mutants, sources), sorted({name for kind in kinds for name in KINDS[kind]}), jobs)
    written = survey(kinds, jobs)

    def try_one(number: int, mutant: Mutant) -> Verdict:
        verdict = judge(number, tests_for(number, mutant, kinds_for(mutant, by), written))
        stale = reseeds and not verdict.kind and mutant.faults.endswith(".txt")
        return reseed(number, ROOT / mutant.faults) if stale else verdict

    verdicts = []
    with ThreadPoolExecutor(jobs) as pool:
        trials = [pool.submit(try_one, number, mutant) for number, mutant in enumerate(mutants, 1)]
        for mutant, trial in zip(mutants, trials):
            verdicts.append(trial.result())
            tell(mutant.name, verdicts[-1].kind or "NOBODY", verdicts[-1])

    print(f"\n{len(verdicts)} mutants")
    for kind in [*kinds, None]:
        seconds = [verdict.seconds for verdict in verdicts if verdict.kind == kind]
        if seconds:
            print(f"  {len(seconds):3} noticed by {kind or 'nobody'}, in {min(seconds):.1f} to "
                  f"{max(seconds):.1f} s of processor time")
    unnoticed = [mutant.name for mutant, verdict in zip(mutants, verdicts) if not verdict.kind]
    if unnoticed:
        print("again: scripts/mutants.sh " + " ".join(unnoticed))
    return 1 if unnoticed else 0


# --- Self-test ------------------------------------------------------------------------------------

SELFTEST_SOURCE = """
constexpr int kD = 1;

void F() {
  if (a &&  // Why.
      b) return;
  if (c) return;
}

int G(int x) {
  return x;
}
"""
SELFTEST_GOOD = "== Rule one\n\nno-b\nB counts.\n- if (a && b)\n+ if (a)\n"
SELFTEST_BAD = [
    ("gone\nX.\n- if (d)\n", "found nowhere"),
    ("twice\nX.\n- return;\n", "found x.cc:6, x.cc:7"),
    ("same\nX.\n- if (c)\n+ if  (c)\n", "changes nothing"),
    ("lost\nX.\n- if (c)\n? nowhere.txt\n", "no script nowhere.txt"),
    ("no-b\nX.\n- if (c)\n", "several mutants"),
    ("outside\nX.\n- kD = 1\n", "body of a function"),
    ("across\nX.\n- if (c) return; } int\n", "body of a function"),
    ("nameless rule\n- if (c)\n", "not a name"),
]


def selftest() -> int:
    sources = {"x.cc": source(SELFTEST_SOURCE)}
    failed = 0
    for added, expected in [("", "")] + SELFTEST_BAD:
        try:
            mutants = list(parse(f"{SELFTEST_GOOD}\n{added}", "x.txt"))
            found = list(problems(mutants, sources, ["Rule one holds."]))
        except Problem as problem:
            found = [str(problem)]
        if not (any(expected in line for line in found) if expected else not found):
            failed += 1
            print(f"selftest: expected {expected or 'nothing'!r}, found {found}")
    rules = rules_of("# A\n\n- *Rule one.* It\n  holds.\n- `Rule` two\n\nText.\n\n"
                     "1. **Three.** Yes.\n2. A step.\n")
    expected = ["Rule one. It holds.", "Rule two", "Three. Yes."]
    if rules != expected or len(list(problems([], {}, rules))) != len(expected):
        failed += 1
        print(f"selftest: a rule without a mutant is not missed; rules are {rules}")
    print(f"selftest: {len(SELFTEST_BAD) + 2 - failed} passed, {failed} failed")
    return 1 if failed else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, usage=argparse.SUPPRESS,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("words", nargs="*")
    parser.add_argument("--sample", type=int, default=0)
    parser.add_argument("--seed", default="")
    parser.add_argument("--by", choices=list(KINDS), action="append")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--reseed", action="store_true")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--check", action="store_true")
    parser.add_argument("--selftest", action="store_true")
    arguments = parser.parse_args()
    if arguments.selftest:
        return selftest()
    try:
        mutants, sources = read_catalogue(), read_sources()
        found = list(problems(mutants, sources, read_rules()))
        if found:
            raise Problem("\n".join(found))
        if arguments.check:
            print(f"mutants: {len(mutants)}, each about one place in the sources")
            return 0
        seed = arguments.seed or commit()
        chosen = choose(mutants, arguments.words, arguments.sample, seed)
        if not chosen:
            raise Problem("none has such a name; see --list")
        if arguments.list:
            for mutant in chosen:
                print(f"{mutant.name:<44} {mutant.rule}")
            return 0
        if arguments.sample:
            print(f"the same again: scripts/mutants.sh --sample {arguments.sample} --seed {seed}")
        return run(chosen, sources, arguments.by or [], arguments.jobs, arguments.reseed)
    except Problem as problem:
        print(f"mutants: {problem}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main())
