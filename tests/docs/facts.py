"""Tables of the documentation that must be complete: what the code has, the page names.

Names stand in backquotes, in a page or in the comment of a file to which a page refers. Fields of
the bus and engines explain themselves: each needs a comment. The findings of `status` have no
names, so the page on troubleshooting must quote their words.
"""

import pathlib
import re
from typing import Iterator, List, NamedTuple, Set

BUS = "proto/clusterkit/v1/bus.proto"
FIELD = re.compile(r"^\s+(?:(?:repeated|optional) )?([\w.]+) (\w+) = \d+\s*[;\[]")

TROUBLESHOOTING = "docs/troubleshooting.md"
STRING = r'"(?:[^"\\\n]|\\.)*"'
# Findings whose words are made outside the call, by a part of their expression.
FINDINGS_MADE_ELSEWHERE = {
    "fatal_call": "processes have died within",
    "folder": "keeps a damaged database in",
    "own.disagreement()": "differed from the primary's after entry",
    "own.arbiter_trouble()": "no slot has an owner while no member can renew the value",
}


class Fact(NamedTuple):
    what: str
    page: str
    names: List[str]  # As the code has them.


def facts(root: pathlib.Path) -> List[Fact]:
    server = (root / "include/clusterkit/server/options.h").read_text()
    service = (root / "include/clusterkit/service/options.h").read_text()
    return [
        Fact("scenario", "tests/bare_node/scenarios/CMakeLists.txt",
             sorted(file.stem for file in (root / "tests/bare_node/scenarios").glob("*.txt")
                    if file.name != "CMakeLists.txt")),
        Fact("pair of the state file", "src/adapters/file/nodes_conf_text.h",
             re.findall(r'string_view k\w+ = "([\w-]+)"',
                        (root / "src/adapters/file/nodes_conf_text.h").read_text())),
        Fact("option", "docs/options.md",
             _members((root / "include/clusterkit/options.h").read_text(), "Options")),
        Fact("option of a server", "docs/options.md",
             _members(server, "ServerOptions") + _members(service, "ServiceOptions")
             + _members(service, "PlacementOptions")),
        Fact("flag of a server", "docs/options.md",
             _found(r'\{"(--[a-z-]+)",', root, "src/process/flags.cc")),
        Fact("event", "docs/events.md",
             _alternatives((root / "include/clusterkit/event.h").read_text(), "Event")),
        Fact("fault", "docs/internals/testing.md",
             _found(r'\{\{"([a-z-]+)",', root, "src/sim/campaign/draw*.cc")),
        Fact("rule of a checker", "docs/internals/testing.md",
             _found(r'Checker\("([a-z-]+)"\)', root, "include/clusterkit/sim/*.h",
                    "src/sim/checkers/*.h")),
        Fact("fuzz target", "docs/internals/testing.md",
             _found(r"(?m)^ *clusterkit_fuzzer\((\w+)", root, "fuzz/CMakeLists.txt")),
        Fact("folder", "docs/internals/architecture.md",
             sorted({file.parent.name for file in root.glob("src/**/*.h")})),
        Fact("model", "verification/README.md",
             sorted(file.stem for file in (root / "verification").glob("*.pml"))),
    ]


def faults(root: pathlib.Path) -> Iterator[str]:
    for fact in facts(root):
        if not fact.names:
            yield f"{fact.page}: found no {fact.what} in the code to look for"
        known = _named((root / fact.page).read_text())
        for name in fact.names:
            if name not in known:
                yield f"{fact.page}: {fact.what} {name} is missing"
    phrases = _finding_phrases(root)
    if not phrases:
        yield f"{TROUBLESHOOTING}: found no finding in the code to look for"
    for phrase in _unquoted(phrases, (root / TROUBLESHOOTING).read_text()):
        yield f"{TROUBLESHOOTING}: the finding '{phrase}' is missing"
    for name in _unexplained_fields((root / BUS).read_text()):
        yield f"{BUS}: {name} has no comment"
    for name in _unexplained_classes(root):
        yield f"src: {name}.h does not begin with a comment"


def count(root: pathlib.Path) -> int:
    return sum(len(fact.names) for fact in facts(root)) + len(_finding_phrases(root))


def _named(text: str) -> Set[str]:
    return {word for quoted in re.findall(r"`([^`\n]+)`", text)
            for word in re.findall(r"[\w-]+", quoted)}


def _found(pattern: str, root: pathlib.Path, *globs: str) -> List[str]:
    """What the group of `pattern` matches in the files of these globs."""
    return sorted({name for glob in globs for file in root.glob(glob)
                   for name in re.findall(pattern, file.read_text())})


def _finding_phrases(root: pathlib.Path) -> List[str]:
    """The fixed words of each finding, without its remedy. The expression, if it shows no words."""
    phrases: Set[str] = set()
    for file in root.glob("src/**/*.cc"):
        source = file.read_text()
        if '"admin/overview/findings.h"' not in source:
            continue
        for call in re.finditer(r"\bfindings_?\.Add(Recovery)?\(", source):
            text = _arguments(source[call.end():])[0 if call[1] else 1]
            variable = re.match(r"(\w+)(?: \+|$)", text)
            values = variable and re.findall(rf"\b{variable[1]}(?:\[\])? =((?:{STRING}|[^;])*);",
                                             source[:call.start()])
            literals = re.findall(STRING, " ".join([text, *(values or [])[-1:]]))
            words = [_words(literal) for literal in literals]
            # Shorter pieces mostly choose between a singular and a plural.
            phrases.update([one for one in words if len(one.split()) > 2]
                           or [one for one in words if len(one.split()) == 2]
                           or [one for key, one in FINDINGS_MADE_ELSEWHERE.items() if key in text]
                           or [text])
    return sorted(phrases)


def _arguments(source: str) -> List[str]:
    """Those of the call whose opening parenthesis stands just before `source`."""
    arguments, depth = [""], 0
    for token in re.findall(rf"(?s){STRING}|.", source):
        depth += (token == "(") - (token == ")")
        if depth < 0:
            break
        if token == "," and depth == 0:
            arguments.append("")
        else:
            arguments[-1] += token
    return [argument.strip() for argument in arguments]


def _unquoted(phrases: List[str], page: str) -> List[str]:
    """Only the sections on findings count, because the log has similar words."""
    sections = re.findall(r"(?ms)^## Findings.*?(?=^## |\Z)", page)
    quotes = [f" {_words(quote)} " for quote in re.findall(r"`([^`\n]+)`", "".join(sections))]
    return [phrase for phrase in phrases
            if not any(f" {_words(phrase)} " in quote for quote in quotes)]


def _words(text: str) -> str:
    return " ".join(re.findall(r"\w[\w'-]*", text))


def _unexplained_fields(proto: str) -> List[str]:
    """Fields with no comment beside or above them; for those that choose a kind, the messages."""
    found: List[str] = []
    in_choice = False
    lines = proto.splitlines()
    for above, line in zip(["", *lines], lines):
        in_choice = "oneof " in line or in_choice and "}" not in line
        field = FIELD.match(line)
        if field and in_choice:
            if not re.search(rf"^//.*\nmessage {field[1]} ", proto, re.M):
                found.append(field[1])
        elif field and "//" not in line and not above.lstrip().startswith("//"):
            found.append(field[2])
    return found


def _unexplained_classes(root: pathlib.Path) -> List[str]:
    """The private headers that do not begin by naming their subject."""
    return sorted(file.stem for file in root.glob("src/**/*.h")
                  if not file.read_text().startswith("//"))


def _members(header: str, name: str) -> List[str]:
    """The data members of a struct whose functions are static or const."""
    body = re.sub(r"//.*", "", header.partition(f"struct {name} {{")[2].partition("\n};")[0])
    found: List[str] = []
    for statement in body.split(";"):
        statement = re.sub(r"std::function<.*>", "Function", statement)
        if "(" in statement.partition("=")[0] or "constexpr" in statement:
            continue
        declared = re.sub(r"\{[^}]*\}|=.*", "", statement, flags=re.S).strip()
        if declared:
            first, *others = declared.split(",")
            found += [first.split()[-1], *(word.strip() for word in others)]
    return found


def _alternatives(header: str, name: str) -> List[str]:
    variant = header.partition(f"using {name} =")[2].partition(";")[0]
    return re.findall(r"\b[A-Z]\w*", variant)
