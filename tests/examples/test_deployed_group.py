#!/usr/bin/env python3
"""The group of examples/deploy as it stands, with TLS and PostgreSQL, in network namespaces.

It needs root, and takes minutes. scripts/check_deploy.sh runs it.
"""

import contextlib
import itertools
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import threading
import time
import unittest

from deploy_files import DEPLOY, alerts, lines_of, program
from operated_service import OperatedTest, make_certificate
from pods import Deployment, Sandbox, ask
from postgres_server import PostgresServer, find_programs
from programs import ROOT, kvtools

sys.path.insert(0, str(ROOT / "tests/process"))

import network  # noqa: E402

SLOTS = 16384


def metrics_of(host):
    """The samples without labels; none if the member does not answer."""
    status, page = ask(host, 7002, "/metrics")
    return {name: float(value) for name, value in re.findall(r"(?m)^(\w+) (\S+)$", page)
            if status == 200}


class Callers:
    """Within `with`, threads count for their own tenants, and never repeat a request."""

    THREADS, TENANTS = 4, 200

    def __init__(self, endpoints):
        self.counts = {f"tenant-{number}": 0 for number in range(self.TENANTS)}
        self._endpoints = endpoints

    def __enter__(self):
        self.failures, self.seconds, self._ending = [], [], threading.Event()
        self._threads = [threading.Thread(target=self._call, args=[number])
                         for number in range(self.THREADS)]
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self._ending.set()
        for thread in self._threads:
            thread.join()

    def take(self, tenant, amount):
        endpoints = self._endpoints()
        if not endpoints:
            return 0, "no member is ready"
        return ask(*random.choice(endpoints), f"/take?tenant={tenant}&amount={amount}", "POST")

    def _call(self, number):
        for tenant in itertools.cycle(list(self.counts)[number::self.THREADS]):
            if self._ending.wait(0.02):
                return
            began = time.monotonic()
            status, text = self.take(tenant, 1)
            self.seconds.append(time.monotonic() - began)
            if (status, text) != (200, f"{self.counts[tenant] + 1}\n"):
                self.failures.append((tenant, self.counts[tenant], status, text))
            if status == 200:
                self.counts[tenant] = int(text)


class DeployedGroup(OperatedTest):
    def setUp(self):
        super().setUp()
        self.addCleanup(os.umask, os.umask(0o022))  # The members run as another user.
        self.assertIsNotNone(find_programs(), "PostgreSQL is missing: install postgresql")
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.net = stack.enter_context(network.Network(15))
        self.addCleanup(network.way_back())
        network.enter(self.net.hub)
        self.database = stack.enter_context(PostgresServer(find_programs()))
        sockets = pathlib.Path(re.match(r"host=(\S+)", self.database.url)[1])
        sockets.chmod(0o755)
        self.mounts = {str(sockets): (sockets, False)}
        self.pem = {name: make_certificate(self.directory / f"{name}.pem", name)
                    for name in ("cluster", "clients", "foreign")}
        self.hosts, self.pods = self.net.hosts, None

    def use_ipv6(self):
        self.hosts = [f"fd00::{number + 1:x}" for number in range(len(self.hosts))]
        for place, host, device in [(self.net.hub, "fd00::fe", "bridge"),
                                    *zip(self.net.places, self.hosts, itertools.repeat("eth0"))]:
            if subprocess.run(["ip", "-netns", place, "address", "add", f"{host}/64", "dev", device,
                               "nodad"], capture_output=True).returncode != 0:
                self.skipTest("this machine has no IPv6")

    def wait(self, done, what):
        def look():
            settled = self.pods is None or self.pods.step()
            for pod in self.pods.pods if self.pods else []:
                self.assertEqual(pod.faults, [], f"{pod.host}:\n{pod.sandbox.log.read_text()}")
            return done(settled)
        try:
            kvtools.wait_until(look, 180, what, pause=0.1)
        except kvtools.Timeout as late:
            self.fail("\n".join([str(late), *(f"{log}:\n{log.read_text()[-2000:]}" for log
                                              in sorted(self.directory.glob("*/log")))]))

    def share_all_slots(self, hosts):
        held = [metrics_of(host).get("clusterkit_group_slots_held", 0) for host in hosts]
        return min(held) > 0 and sum(held) == SLOTS

    def members(self):
        return [pod.host for pod in self.pods.living()]

    def settle(self, what):
        self.wait(lambda settled: settled and self.share_all_slots(self.members()), what)

    def deploy(self):
        tls = {f"{name}.pem": self.pem[name].read_text() for name in ("cluster", "clients")}
        self.pods = Deployment(
            self.directory, zip(self.net.places, self.hosts),
            {"quota-tls": tls, "quota-database": {"url": self.database.url}}, self.mounts)
        self.addCleanup(self.pods.close)
        self.settle("the first pods form a group")

    def roll_out(self):
        """How often a slot has moved on average."""
        gained = {}

        def count():
            for pod in filter(lambda pod: pod.exists(), self.pods.pods):
                if total := metrics_of(pod.host).get("clusterkit_slots_gained_total"):
                    gained[pod] = total
            return sum(gained.values())
        before = count()
        self.pods.revision += 1
        self.wait(lambda settled: count() and settled, "the rollout ends")
        self.settle("the new pods share the slots")
        return (count() - before) / SLOTS

    def assert_only_operators_get_in(self, host):
        for pem in ([], [f"--pem={self.pem['foreign']}"],
                    [f"--pem={self.pem['clients']}", f"--ca={self.pem['cluster']}"]):
            for command in (["status"], ["set-config", "0"], ["recover", "--yes"]):
                done = self.ctl(f"[{host}]:7000", *command, *pem)
                self.assertNotEqual(done.returncode, 0, done.stdout)
                self.assertRegex(done.stderr, "TLS|certificate")
        self.wait_ok(f"[{host}]:7000", 3, f"--pem={self.pem['cluster']}")

    def assert_kubectl_exec_works(self):
        pod = self.pods.living()[0]
        words = re.search(r"kubectl exec .* -- (.*)", (DEPLOY / "deployment.yaml").read_text())[1]
        tool = pod.sandbox.start(words.split(), pod.variables, text=True, stdout=subprocess.PIPE,
                                 stderr=subprocess.STDOUT)
        said, _ = tool.communicate()
        self.assertEqual(tool.returncode, 0, said)

    def live_through_a_rollout_and_a_deletion(self):
        self.deploy()
        self.assert_only_operators_get_in(self.members()[0])
        self.assert_kubectl_exec_works()
        with Callers(self.pods.endpoints) as callers:
            self.pods.replicas = 5
            self.settle("two more pods get slots")
            moves = self.roll_out()
        print(f"\n{len(callers.seconds)} requests, {len(callers.failures)} failed, the longest took"
              f" {max(callers.seconds):.3f} s; the rollout moved a slot {moves:.2f} times")
        self.assertEqual(callers.failures, [])
        self.assertGreater(min(callers.counts.values()), 0)
        self.assertTrue(0.99 < moves < 2, moves)

        for pod in self.pods.living():
            self.pods.delete(pod)
        self.settle("the group is back after all pods were deleted")
        for tenant, count in callers.counts.items():
            self.assertEqual(callers.take(tenant, 1), (200, f"{count + 1}\n"))

    def test_the_deployment(self):
        self.live_through_a_rollout_and_a_deletion()

    def test_the_deployment_with_ipv6(self):
        self.use_ipv6()
        self.live_through_a_rollout_and_a_deletion()

    def would_fire(self, names):
        """Whether just these alerts fire if the metrics stay as they are now."""
        series = [{"series": f'{name}{{job="quota",instance="{host}"}}', "values": f"{value}x15"}
                  for host in self.members() for name, value in metrics_of(host).items()]
        query = {"expr": 'group by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "15m",
                 "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1}
                                 for name in names]}
        test = self.directory / "alerts.json"
        test.write_text(json.dumps({
            "rule_files": [str(DEPLOY / "group_alerts.yml")],
            "tests": [{"interval": "1m", "input_series": series, "promql_expr_test": [query]}]}))
        (self.directory / "promtool").mkdir(exist_ok=True)
        with (self.directory / "promtool/log").open("w") as log:
            return subprocess.run([program("promtool", "the package prometheus"), "test", "rules",
                                   test], stdout=log, stderr=log).returncode == 0

    def test_the_alerts_read_what_members_show(self):
        self.deploy()
        named = {name for rule in alerts() for name in re.findall(r"clusterkit_\w+", rule["expr"])}
        self.assertGreaterEqual(len(named), len(alerts()))
        for host in self.members():
            self.assertEqual(named - set(metrics_of(host)), set())
            checked = subprocess.run([program("promtool", "the package prometheus"), "check",
                                      "metrics"], input=ask(host, 7002, "/metrics")[1],
                                     capture_output=True, text=True)
            self.assertEqual((checked.returncode, checked.stderr), (0, ""))

        def expect(*names):
            # The certificates of the tests last for two days.
            self.wait(lambda _: self.would_fire(["GroupCertificateExpires", *names]),
                      f"the alerts are {names}")
        expect()
        self.database.stop()
        expect("GroupSlotsUnowned", "GroupArbiterUnusable", "GroupMemberIdle")
        self.database.start()
        expect()
        self.pods.replicas = 1
        for pod in self.pods.living()[1:]:
            self.pods.delete(pod)
        expect("GroupSurvivesNoFailure")

    def machine(self, number):
        """A function that starts the unit's command, each time with the same folder."""
        settings = [line.split("=", 1) for line in lines_of(DEPLOY / "quota.service")
                    if "=" in line]
        variables = dict(value.split("=") for key, value in settings if key == "Environment")
        variables.update(ADDRESS=f"{self.hosts[number]}:7000", ZONE="abc"[number],
                         SEEDS=",".join(f"{host}:7000" for host in self.hosts[:3]),
                         DATABASE_URL=self.database.url, STATE_DIRECTORY="/var/lib/quota")
        command = [re.sub(r"\$\{(\w+)\}", lambda name: variables[name[1]], word)
                   for word in dict(settings)["ExecStart"].split()]
        folder, user = self.directory / f"machine-{number}", 61184
        for name in ("state", "tls"):
            (folder / name).mkdir(parents=True)
        shutil.chown(folder / "state", user)
        for name in ("cluster", "clients"):
            shutil.chown(shutil.copy(self.pem[name], folder / "tls"), user)
        sandbox = Sandbox(folder, self.net.places[number], user,
                          {"/var/lib/quota": (folder / "state", True),
                           "/etc/quota": (folder / "tls", False), **self.mounts})

        def start():
            process = sandbox.start_logged(command, variables)
            self.addCleanup(process.wait)
            self.addCleanup(process.kill)
            return process
        return start

    def test_the_unit(self):
        def settle(what):
            self.wait(lambda _: self.share_all_slots(self.hosts[:3]), what)
        starts = [self.machine(number) for number in range(3)]
        processes = [start() for start in starts]
        settle("the machines form a group")
        self.assert_only_operators_get_in(self.hosts[0])
        for number, process in enumerate(processes):
            process.terminate()
            self.assertEqual(process.wait(30), 0)
            starts[number]()
            settle("a restarted member gets slots")
            request = self.hosts[number], 8000, "/take?tenant=acme", "POST"
            self.assertEqual(ask(*request)[0], 403)
            network.enter(self.net.places[number])
            self.assertEqual(ask(*request), (200, f"{number + 1}\n"))
            network.enter(self.net.hub)


if __name__ == "__main__":
    unittest.main()
