#!/usr/bin/env python3
"""examples/deploy, as far as it can be tried without systemd, Docker and Kubernetes running.

The command lines of the unit and of the StatefulSet start real clusters, at free ports of this
machine. So each of their flags is accepted, and is used by a test. test_deployed.py runs them
unchanged, for which it needs root.
"""

import json
import os
import re
import shutil
import subprocess
import unittest
from unittest import mock

from operated_service import OperatedTest, get, make_certificate
from programs import ROOT, free_ports, path_of

try:
    import yaml
except ImportError:
    yaml = None

DEPLOY = ROOT / "examples/deploy"
UNIT = DEPLOY / "sharded-rocksdb.service"


def lines_of(path):
    return [line for line in path.read_text().replace("\\\n", " ").splitlines()
            if line and not line.startswith("#")]


@unittest.skipUnless(os.path.exists(path_of("sharded_rocksdb")), "RocksDB is missing")
class Deploy(OperatedTest):
    def run_three(self, arguments_of, probes):
        """`arguments_of` gets a node's port, the seeds, and a directory."""
        ports = free_ports(9)
        seeds = ",".join(f"127.0.0.1:{port}" for port in ports[:3])
        pem = make_certificate(self.directory / "cluster.pem")
        with mock.patch.dict(os.environ, CLUSTER_PEM=str(pem)):
            for port, copies, http in zip(ports[:3], ports[3:6], ports[6:]):
                (self.directory / str(port)).mkdir()
                moved = {"--copies-port=7001": f"--copies-port={copies}",
                         "--http-port=7002": f"--http-port={http}"}
                arguments = arguments_of(port, seeds, str(self.directory / str(port)))
                self.assertLessEqual(set(moved), set(arguments))
                self.programs[port] = self.start(
                    "sharded_rocksdb", *(moved.get(word, word) for word in arguments))
            self.assertEqual(self.wait_ok(ports[0], 3)["survives"], 1)
        for path in probes:
            self.assertEqual([get(http, path)[0] for http in ports[6:]], [200] * 3)

    def test_the_command_line_of_the_unit_founds_a_cluster(self):
        start, = [line for line in lines_of(UNIT) if line.startswith("ExecStart=")]

        def arguments_of(port, seeds, directory):
            values = {"ADDRESS": f"127.0.0.1:{port}", "SEEDS": seeds, "ZONE": f"zone-{port}",
                      "STATE_DIRECTORY": directory}
            return [re.sub(r"\$\{(\w+)\}", lambda name: values[name[1]], word)
                    for word in start.split()[1:]]
        self.run_three(arguments_of, ["/metrics"])

    @unittest.skipUnless(shutil.which("systemd-analyze"), "systemd is missing")
    def test_systemd_finds_no_fault_in_the_unit(self):
        unit = self.directory / UNIT.name
        unit.write_text(UNIT.read_text().replace("/usr/local/bin/sharded_rocksdb",
                                                 path_of("sharded_rocksdb")))
        done = subprocess.run(["systemd-analyze", "verify", unit], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotIn(UNIT.name, done.stdout + done.stderr)

    @unittest.skipUnless(yaml, "python3-yaml is missing")
    def test_the_arguments_of_the_stateful_set_found_a_cluster_that_passes_its_probes(self):
        specs = {document["kind"]: document["spec"]
                 for document in yaml.safe_load_all((DEPLOY / "statefulset.yaml").read_text())}
        service, pods = specs["Service"], specs["StatefulSet"]
        self.assertEqual((service["clusterIP"], service["publishNotReadyAddresses"]),
                         ("None", True))
        self.assertEqual(pods["podManagementPolicy"], "Parallel")
        self.assertEqual(service["selector"], pods["template"]["metadata"]["labels"])
        container, = pods["template"]["spec"]["containers"]
        self.assertIn(f"--expect={pods['replicas']}", container["args"])
        self.assertIn({"name": "http", "containerPort": 7002}, container["ports"])
        self.assertLessEqual(set(re.findall(r"\$\((\w+)\)", " ".join(container["args"]))),
                             {variable["name"] for variable in container["env"]})

        def arguments_of(port, seeds, directory):
            # No name has three addresses here, so the seeds are written out.
            text = " ".join(container["args"]).replace(
                f"{pods['serviceName']}.$(NAMESPACE).svc.cluster.local:7000", seeds)
            self.assertIn(f"--seeds={seeds} ", text)
            return (text.replace("$(POD_IP):7000", f"127.0.0.1:{port}")
                    .replace("$(ZONE)", "").replace("=*", "=127.0.0.1")
                    .replace("$(NAMESPACE)", "shop").replace("=/data", f"={directory}").split())
        self.run_three(arguments_of, {container[probe]["httpGet"]["path"] for probe in
                                      ("startupProbe", "livenessProbe", "readinessProbe")})

    def test_the_dockerfile_names_what_exists(self):
        steps = [line.split(None, 1) for line in lines_of(DEPLOY / "Dockerfile")]
        for words in (rest.split() for step, rest in steps if step == "COPY"):
            if not words[0].startswith("--from"):
                self.assertEqual([name for name in words[:-1] if not (ROOT / name).exists()], [])
        runs = " ".join(rest for step, rest in steps if step == "RUN")
        for option in re.findall(r"-D(CLUSTERKIT_\w+)", runs):
            self.assertIn(f"option({option} ", (ROOT / "CMakeLists.txt").read_text())
        last = dict(steps)
        command = json.loads(last["ENTRYPOINT"]) + json.loads(last["CMD"])
        self.assertIn(f"--target {command[0]} ", runs)
        self.assertEqual(self.run_to_end(*command).returncode, 0)


if __name__ == "__main__":
    unittest.main()
