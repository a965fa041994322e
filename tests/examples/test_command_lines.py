"""The tools and examples explain themselves, and refuse what they cannot use."""

import pathlib
import subprocess
import sys
import unittest

from programs import BIN, ROOT, ExampleTest

PROGRAMS = ["check_history", "clusterkit-sim", "custom_transport", "failover", "hello_cluster",
            "sim_failover", "smallest_worker", "topology_watch"]
# Not every build has these.
OPTIONAL = ["clusterkit-top", "links", "mass_failure", "postgres_worker", "safe_writes",
            "sim_speed", "workers"]
CLUSTER = "cluster seed=1 primaries=3 replicas=3 node-timeout=500ms\n"


class Help(ExampleTest):
    def assert_helps(self, command, name):
        with self.subTest(command=command):
            ended = subprocess.run(command, cwd=self.directory, stdin=subprocess.DEVNULL,
                                   capture_output=True, text=True, timeout=120)
            self.assertEqual((ended.returncode, ended.stderr), (0, ""))
            self.assertIn(name, ended.stdout)
            self.assertEqual(list(self.directory.iterdir()), [])

    def test_programs(self):
        for name in PROGRAMS + [name for name in OPTIONAL if (BIN / name).exists()]:
            for flag in ("--help", "-h"):
                self.assert_helps([BIN / name, flag], name)

    def test_scripts(self):
        for name in ("api_docs", "build", "coverage", "demo", "fuzz", "install_deps", "nightly",
                     "package", "test"):
            self.assert_helps([ROOT / f"scripts/{name}.sh", "--help"], f"{name}.sh")
        self.assert_helps([ROOT / "verification/run.sh", "--help"], "run.sh")
        for name in ("scripts/test_summary.py", "bench/full_sync.py", "bench/profile.py",
                     "bench/sync_stall.py"):
            self.assert_helps([sys.executable, "-B", ROOT / name, "--help"],
                              pathlib.Path(name).name)

    def test_what_is_no_port_is_refused(self):
        for command in (["hello_cluster", "http"], ["hello_cluster", "70000"],
                        ["hello_cluster", "17001", "x"], ["custom_transport", "70000"],
                        ["topology_watch", "127.0.0.1:x"], ["topology_watch", "127.0.0.1:72536"],
                        ["hello_cluster", "17001x"], ["hello_cluster", "17001", "x", "17002"],
                        ["sim_failover", "7"], ["failover", "60000"], ["failover", "7001", "x"]):
            with self.subTest(command=command):
                ended = self.run_to_end(*command)
                self.assertEqual(ended.returncode, 2, ended.stdout)
                self.assertIn("usage: ", ended.stdout)


class Simulator(ExampleTest):
    def replay(self, script, *arguments):
        (self.directory / "script.txt").write_bytes(script)
        return self.run_to_end("clusterkit-sim", "--replay=script.txt", *arguments)

    def assert_refused(self, ended, words):
        self.assertEqual(ended.returncode, 2, ended.stdout)
        self.assertIn(words, ended.stdout)

    def test_a_script_runs_the_same_however_it_was_saved(self):
        clean = self.replay(f"{CLUSTER}+1s arm win 9ms crash $node\n+1s crash p1\n".encode())
        self.assertEqual(clean.returncode, 0, clean.stdout)
        edited = (f"{CLUSTER.strip()} # safe-writes=on\r\n"
                  "+1s  arm  win  9ms  crash $node\r\n\t+1s\tcrash  p1 # p2")
        self.assertEqual(self.replay(edited.encode()).stdout, clean.stdout)

    def test_a_faulty_script_is_refused_with_its_line(self):
        self.assert_refused(self.replay(f"{CLUSTER}\n+1s disk p1 snyc=1s\n".encode()),
                            "script.txt: line 3: disk has no key snyc")

    def test_a_rule_does_not_hide_what_is_wrong_with_the_script(self):
        script = f"{CLUSTER}+1s tell-epoch p1 p2 times=0\n".encode()
        self.assert_refused(self.replay(script, "--rule", "heals"), "tell-epoch p1 p2 times=0")

    def test_files_that_are_no_scripts_are_refused(self):
        (self.directory / "huge").touch()
        with open(self.directory / "huge", "r+b") as file:
            file.truncate((16 << 20) + 1)
        for path, words in (("none.txt", "No such file"), (".", "Is a directory"),
                            ("huge", "at most 16 MiB")):
            self.assert_refused(self.run_to_end("clusterkit-sim", "--replay", path), words)

    def test_wrong_arguments_are_named(self):
        for arguments, words in ((["--rule", "nosuch"], "there is no rule nosuch"),
                                 (["--rule="], "there is no rule"),
                                 (["--seed", "3"], "unknown argument --seed"),
                                 (["--trace=on"], "unknown argument --trace=on"),
                                 (["--jobs"], "--jobs: its value is missing")):
            self.assert_refused(self.run_to_end("clusterkit-sim", *arguments), words)

    def test_every_rule_of_a_run_can_be_chosen(self):
        rules = self.run_to_end("clusterkit-sim", "--list-rules").stdout.split()
        source = (ROOT / "src/sim/campaign/run.cc").read_text()
        broken = {part.partition('"')[0] for part in source.split('Broken("')[1:]}
        self.assertLessEqual(broken | {"one-winner", "safe-writes-kept"}, set(rules))


if __name__ == "__main__":
    unittest.main(verbosity=2)
