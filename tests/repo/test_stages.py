"""What CI relies on: a failed stage fails the run, and no check is skipped without a reason."""

import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]


class InDirectory(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="clusterkit-stages-"))
        self.addCleanup(shutil.rmtree, self.directory)

    def command(self, *words):
        return subprocess.run(words, cwd=self.directory, capture_output=True, text=True)


class IfInterfaceChanged(InDirectory):
    def git(self, *words):
        ended = self.command("git", "-c", "user.name=test", "-c", "user.email=test@example.invalid",
                             "-c", "commit.gpgsign=false", *words)
        self.assertEqual(ended.returncode, 0, ended.stderr)
        return ended.stdout.strip()

    def write(self, name, text):
        (self.directory / name).parent.mkdir(parents=True, exist_ok=True)
        (self.directory / name).write_text(text)

    def status(self, passed, always=""):
        script = (ROOT / "scripts/if_interface_changed.sh").read_text()
        self.write("scripts/guard.sh", re.sub(r"(?m)^passed=.*", f"passed={passed}", script))
        return self.command("env", f"CLUSTERKIT_ALL_TESTS={always}", "bash", "scripts/guard.sh",
                            "sh", "-c", "exit 3").returncode

    def test_a_test_is_skipped_only_while_the_interface_is_that_of_the_commit(self):
        self.write("include/a.h", "a")
        self.write("src/a.cc", "a")
        self.assertEqual(self.status("HEAD"), 3)  # There is no history.
        self.git("init")
        self.git("add", ".")
        self.git("commit", "--message=test")
        self.write("src/a.cc", "b")
        self.assertEqual(self.status("HEAD"), 77)
        self.assertEqual(self.status("HEAD", always="1"), 3)
        self.assertEqual(self.status("1234567"), 3)
        for new in ("include/b.h", "tests/consumer/parts/CMakeLists.txt"):
            self.write(new, "b")
            self.assertEqual(self.status("HEAD"), 3)
            (self.directory / new).unlink()
        self.write("include/a.h", "// A new comment.\na  // Another.")
        self.assertEqual(self.status("HEAD"), 77)
        for changed in ("b", "#define B\na", '#include "b.h"\na'):
            self.write("include/a.h", changed)
            self.assertEqual(self.status("HEAD"), 3)
        (self.directory / "include/a.h").unlink()
        self.assertEqual(self.status("HEAD"), 3)


class Stages(InDirectory):
    def stages(self, lines):
        script = ('set -euo pipefail; source "$0"; mkdir build\n'
                  'summary() { echo "$1" >build/test_summary.txt; return "$2"; }\n'
                  f"{lines}\nsum_up_stages")
        ended = self.command("bash", "-c", script, ROOT / "scripts/stages.sh")
        return ended.returncode, ended.stdout.splitlines()

    def test_the_cases_of_all_stages_are_added(self):
        status, lines = self.stages(
            'stage one summary "7 passed, 0 failed, 1 skipped" 0; stage two true')
        self.assertEqual((status, lines[-1]), (0, "8 passed, 0 failed"))
        self.assertRegex(lines[-4], r"^two +\d+:\d\d  passed$")

    def test_a_failure_fails_the_run_and_stops_no_later_stage(self):
        status, lines = self.stages(
            'stage one false; stage two summary "5 passed, 2 failed, 0 skipped" 1; stage last true')
        self.assertEqual((status, lines[-1]), (1, "6 passed, 3 failed"))
        self.assertRegex(lines[-6], r"^one .* FAILED with status 1$")

    def test_what_began_early_runs_beside_a_stage_and_can_fail_the_run(self):
        status, lines = self.stages(
            "mkfifo pipe; begin_early good true; begin_early bad sh -c 'cat pipe; exit 3'\n"
            "stage one timeout 60 sh -c 'echo finding >pipe'\n"
            "stage two finish bad; stage three finish good")
        self.assertEqual((status, lines[-1]), (1, "2 passed, 1 failed"))
        self.assertIn("finding", lines)
        self.assertRegex(lines[-5], r"^two .* FAILED with status 3$")


class LeftOut(InDirectory):
    def test_slow_and_skipped_tests_are_run_later(self):
        tests = [{"name": name, "properties": [{"name": "LABELS", "value": labels}]}
                 for name, labels in (("quick", ["unit"]), ("slow", ["ci", "sim"]),
                                      ("skipped", ["docs"]))]
        (self.directory / "tests.json").write_text(json.dumps({"tests": tests}))
        (self.directory / "tests.xml").write_text(
            '<testsuite><testcase name="quick" status="run"/><testcase name="skipped">'
            '<skipped message="SKIP_RETURN_CODE=77"/></testcase></testsuite>')
        ended = self.command(sys.executable, "-B", ROOT / "scripts/test_summary.py", "--left-out",
                             self.directory)
        self.assertEqual(ended.stdout, "^(slow|skipped)$\n")


class Models(InDirectory):
    """With a table of one run, since the others take minutes."""

    def searched(self, option):
        ended = self.command("./run.sh", option)
        return ended.returncode, "unchanged since it passed" not in ended.stdout

    def replace(self, name, old, new):
        text = (self.directory / name).read_text()
        self.assertIn(old, text)
        (self.directory / name).write_text(text.replace(old, new))

    def test_a_model_is_searched_unless_it_has_passed_as_it_is(self):
        shutil.copy(ROOT / "verification/run.sh", self.directory)
        self.replace("run.sh", "\nlong_runs='", "\nruns='tiny | - | pass |'\nlong_runs='")
        (self.directory / "tiny.pml").write_text("init { assert(1 < 2) }\n")
        self.assertEqual(self.searched("--record"), (0, True))
        self.assertEqual(self.searched("--changed"), (0, False))

        self.replace("run.sh", "tiny | - | pass", "tiny | - | S1")
        self.assertEqual(self.searched("--changed"), (1, True))
        self.replace("run.sh", "tiny | - | S1", "tiny | - | pass")
        self.replace("tiny.pml", "<", ">")
        self.assertEqual(self.searched("--record"), (1, True))
        self.assertEqual(self.searched("--changed"), (1, True))


if __name__ == "__main__":
    unittest.main(verbosity=2)
