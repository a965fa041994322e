#!/usr/bin/env python3
"""The files of examples/deploy before the programs that read them. Each program is also shown a
planted mistake, which it must refuse. scripts/check_deploy.sh brings the programs, and runs this.
"""

import itertools
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from api_server import ApiServer
from deploy_files import DEPLOY, GROUP, SERVICE, documents, program
from programs import ExampleTest


def pod_of(workload):
    """The pod that the controller of a Deployment or a StatefulSet would create."""
    template = workload["spec"]["template"]
    claims = [claim["metadata"]["name"]
              for claim in workload["spec"].get("volumeClaimTemplates", [])]
    volumes = template["spec"]["volumes"] + [
        {"name": name, "persistentVolumeClaim": {"claimName": name}} for name in claims]
    labels = {**template["metadata"]["labels"], "pod-template-hash": "1"}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "pod", "labels": labels},
            "spec": {**template["spec"], "volumes": volumes}}


class Manifests(unittest.TestCase):
    numbers = itertools.count()

    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory(prefix="clusterkit-api-")
        cls.addClassCleanup(folder.cleanup)
        cls.server = ApiServer(pathlib.Path(folder.name)).__enter__()
        cls.addClassCleanup(cls.server.__exit__)

    def setUp(self):
        self.namespace = f"test-{next(self.numbers)}"
        labels = {f"pod-security.kubernetes.io/{mode}": "restricted"
                  for mode in ("enforce", "warn")}
        self.assert_accepted({"apiVersion": "v1", "kind": "Namespace",
                              "metadata": {"name": self.namespace, "labels": labels}}, None)
        # No controller runs that would create this account.
        self.assert_accepted({"apiVersion": "v1", "kind": "ServiceAccount",
                              "metadata": {"name": "default"}}, self.namespace)

    def assert_accepted(self, document, namespace):
        answer = self.server.create(document, namespace)
        self.assertEqual((answer.status, answer.warnings), (201, []), answer.message)

    def assert_refused(self, document, status, words):
        answer = self.server.create(document, self.namespace)
        self.assertEqual(answer.status, status, answer.message)
        self.assertIn(words, answer.message)

    def apply(self, name):
        objects = documents(name)
        workload, = (document for document in objects if "template" in document["spec"])
        for document in [*objects, pod_of(workload)]:
            self.assert_accepted(document, self.namespace)

    def test_a_restricted_namespace_takes_the_deployment_and_its_pod(self):
        for document in documents("group/base/arbiter.yaml"):
            self.assert_accepted(document, self.namespace)
        self.apply(GROUP)

    def test_a_restricted_namespace_takes_the_stateful_set_and_its_pod(self):
        self.apply(SERVICE)

    def test_a_pod_that_keeps_its_capabilities_is_refused(self):
        pod = pod_of(documents(GROUP)[-1])
        del pod["spec"]["serviceAccountName"]
        del pod["spec"]["containers"][0]["securityContext"]["capabilities"]
        self.assert_refused(pod, 403, "unrestricted capabilities")

    def test_a_misspelled_field_is_refused(self):
        service = documents(GROUP)[0]
        service["spec"]["publishNotReadyAdresses"] = service["spec"].pop("publishNotReadyAddresses")
        self.assert_refused(service, 400, "publishNotReadyAdresses")


class FilesTest(ExampleTest):
    """Works on a copy of the files."""

    def setUp(self):
        super().setUp()
        shutil.copytree(DEPLOY, self.directory, dirs_exist_ok=True)

    def edit(self, name, pattern, replacement):
        text, count = re.subn(pattern, replacement, (DEPLOY / name).read_text())
        self.assertGreater(count, 0, pattern)
        (self.directory / name).write_text(text)

    def judge(self, *words):
        """The exit status, and all that was printed."""
        done = subprocess.run(words, cwd=self.directory, text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT)
        return done.returncode, done.stdout


class Units(FilesTest):
    NAMES = ("quota.service", "sharded-rocksdb.service")

    def analyze(self, *words):
        return self.judge(program("systemd-analyze", "the package systemd"), *words)

    def verify(self, name, more=""):
        """The complaints. The unit's program is not installed, so another stands in for it."""
        self.edit(name, r"ExecStart=\S+", f"{more}ExecStart=/bin/true")
        status, said = self.analyze("verify", f"./{name}")
        return said if status != 0 or name in said else ""

    def exposure(self, name):
        """It fails above 2.5 on a scale of 10."""
        return self.analyze("security", "--offline=true", "--threshold=25", f"./{name}")

    def test_systemd_finds_no_fault(self):
        for name in self.NAMES:
            self.assertEqual(self.verify(name), "")
            self.assertIn("Restrat", self.verify(name, "Restrat=always\n"))

    def test_systemd_rates_the_exposure_as_low(self):
        for name in self.NAMES:
            status, said = self.exposure(name)
            self.assertEqual(status, 0, said)
            self.edit(name, r"(?m)^(SystemCall|Capability).*", "")
            self.assertNotEqual(self.exposure(name)[0], 0)


class Alerts(FilesTest):
    def check(self, words, name, pattern, mistake):
        """Runs promtool in the folder of each job, and again with a mistake in the file `name`."""
        for job in ("group", "service"):
            folder = f"{job}/monitoring"
            make = re.search(r"#   (sed .*)", (DEPLOY / folder / "prometheus.yml").read_text())[1]
            tool = program("promtool", "the package prometheus")
            command = ["sh", "-ec", f"cd {folder}; {make}; {tool} {words}"]
            status, said = self.judge(*command)
            self.assertEqual(status, 0, said)
            self.edit(f"{folder}/{name}", pattern, mistake)
            self.assertNotEqual(self.judge(*command)[0], 0)

    def test_the_rules_are_valid(self):
        self.check("check rules alerts.yml", "rules.yaml", r"absent\(", "missing(")

    def test_the_scrape_configuration_is_valid(self):
        self.check("check config prometheus.yml", "prometheus.yml", ", port: 7002", "")

    def test_the_rules_fire_when_their_tests_say(self):
        self.check("test rules rules_test.yml", "rules.yaml", "min by", "max by")


if __name__ == "__main__":
    unittest.main()
