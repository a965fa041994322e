#!/usr/bin/env python3
"""Today's Python package offers all that a released one did, and today's nodes serve the latter.

SESSION_STORE names today's program, if it was built.
"""

import contextlib
import enum
import importlib.util
import inspect
import os
import sys
import tempfile
import unittest
from pathlib import Path
from types import ModuleType
from typing import Any, Iterator

from releases import GIT, releases, run, sources_of
from servers import PATIENCE, Store, kvtools

import python_client  # In scripts/, which servers.py has put on the path.

PACKAGE = "python/clusterkit"
COMMITS = [commit for commit in releases()
           if run([*GIT, "cat-file", "-e", f"{commit}:{PACKAGE}"]).returncode == 0]
SPECIAL = "__init__", "__enter__", "__exit__", "__aenter__", "__aexit__"


@contextlib.contextmanager
def package_of(commit: str) -> Iterator[ModuleType]:
    with sources_of(commit, PACKAGE) as work:
        spec = importlib.util.spec_from_file_location(f"clusterkit_{commit}",
                                                      work / PACKAGE / "__init__.py")
        package = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(package)
        yield package


def broken_calls(name: str, then: Any, now: Any) -> Iterator[str]:
    for kind in inspect.iscoroutinefunction, inspect.isasyncgenfunction:
        if kind(then) and not kind(now):
            yield f"{name} is no longer asynchronous in the same way"
    old, new = (inspect.signature(function).parameters for function in (then, now))
    for position, (word, parameter) in enumerate(old.items()):
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            continue
        if word not in new:
            yield f"{name} has lost the argument {word}"
        elif parameter.kind != parameter.KEYWORD_ONLY and (
                list(new).index(word) != position or new[word].kind != parameter.kind):
            yield f"{name} has moved the argument {word}"
        elif parameter.default is not parameter.empty and new[word].default is parameter.empty:
            yield f"{name} has lost the default of {word}"
    for word, parameter in new.items():
        if word not in old and parameter.default is parameter.empty and \
                parameter.kind not in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            yield f"{name} needs the new argument {word}"


def broken_uses(name: str, then: Any, now: Any) -> Iterator[str]:
    if now is None:
        yield f"{name} is gone"
    elif isinstance(then, enum.EnumMeta):
        yield from (f"{name}.{member.name} is not {member.value}" for member in then
                    if getattr(now, member.name, None) != member.value)
    elif inspect.isclass(then):
        bases = {base.__name__ for base in now.__mro__}
        yield from (f"{name} is no {base.__name__}" for base in then.__mro__
                    if base.__name__ not in bases and not base.__name__.startswith("_"))
        for word, member in vars(then).items():
            if inspect.isfunction(member) and (word in SPECIAL or not word.startswith("_")):
                yield from broken_uses(f"{name}.{word}", member, getattr(now, word, None))
    else:
        yield from broken_calls(name, then, now)


class PythonPackage(unittest.TestCase):
    def packages(self) -> Iterator[ModuleType]:
        self.assertTrue(COMMITS)
        for commit in COMMITS:
            with package_of(commit) as package:
                yield package

    def test_each_name_and_argument_is_still_there(self) -> None:
        today = importlib.import_module("clusterkit")
        for released in self.packages():
            self.assertLessEqual(set(released.__all__), set(today.__all__))
            self.assertEqual([fault for name in released.__all__ for fault in broken_uses(
                name, getattr(released, name), getattr(today, name, None))], [])

    @unittest.skipUnless("SESSION_STORE" in os.environ, "session_store was not built")
    def test_a_released_client_is_served(self) -> None:
        for released in self.packages():
            port, = kvtools.free_ports(1)
            work = Path(self.enterContext(tempfile.TemporaryDirectory()))
            node = Store(os.environ["SESSION_STORE"], work, port, [f"--seeds={port}"])
            self.addCleanup(node.kill)
            node.start()
            with contextlib.closing(released.Client([f"{kvtools.HOST}:{port}"],
                                                    timeout=PATIENCE)) as client:
                self.assertEqual(client.write("a", "3600 a one"), b"OK")
                for how in {}, {"max_age": 1}, {"until_not": "NONE"}:
                    self.assertEqual(client.read("a", "a", **how), b"VALUE one")
                self.assertIn((released.slot_for_key("a"), b"VALUE one"),
                              list(client.read_all("a")))
                with self.assertRaises(released.DeadlineExceeded):
                    client.read("a", "a", until_not="VALUE one", timeout=0.2)


if __name__ == "__main__":
    python_client.prepare()
    unittest.main()
