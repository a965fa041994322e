#!/usr/bin/env python3
"""examples/deploy, as far as it can be tried without systemd, Docker and Kubernetes running.

The command lines of the unit and of the StatefulSet start real clusters, at free ports of this
machine. So each of their flags is accepted, and is used by a test. test_deployed.py runs them
unchanged, for which it needs root. Of the group's files, only what must agree between them is
checked here; tests/kubernetes runs them.
"""

import os
import re
import shutil
import subprocess
import unittest
from unittest import mock

from deploy_files import (DEPLOY, GROUP, SERVICE, default_program, documents, image, lines_of,
                          specs, yaml)
from operated_service import OperatedTest, get, make_certificate
from programs import ROOT, free_ports, path_of

UNIT = DEPLOY / "sharded-rocksdb.service"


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
            self.expect(0, "has begun", ports[0], "bootstrap")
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
                 for document in yaml.safe_load_all((DEPLOY / SERVICE).read_text())}
        service, pods = specs["Service"], specs["StatefulSet"]
        self.assertEqual((service["clusterIP"], service["publishNotReadyAddresses"]),
                         ("None", True))
        self.assertEqual(pods["podManagementPolicy"], "Parallel")
        self.assertEqual(pods["updateStrategy"], {"type": "OnDelete"})
        self.assertTrue(pods["template"]["spec"]["shareProcessNamespace"])
        self.assertEqual(service["selector"], pods["template"]["metadata"]["labels"])
        container, = pods["template"]["spec"]["containers"]
        self.assertEqual(pods["replicas"], 3)  # A bootstrap by a DNS name expects so many.
        self.assertIn("--cluster-name=store.$(NAMESPACE)", container["args"])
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
                self.assertTrue((ROOT / words[0].replace("$CLUSTERKIT", ".")).exists(), words)
        runs = " ".join(rest for step, rest in steps if step == "RUN")
        for option in re.findall(r"-D(CLUSTERKIT_\w+)", runs):
            self.assertIn(f"option({option} ", (ROOT / "CMakeLists.txt").read_text())
        self.assertIn("--target $PROGRAM clusterkit-ctl ", runs)
        self.assertEqual(image()["CMD"], '["--help"]')
        self.assertEqual(self.run_to_end(default_program(), "--help").returncode, 0)


@unittest.skipUnless(yaml, "python3-yaml is missing")
class FilesOfAGroup(unittest.TestCase):
    """Mistakes that Kubernetes would accept."""

    def setUp(self):
        self.template = specs(GROUP, "Deployment")["rooms"]["template"]
        self.container, = self.template["spec"]["containers"]
        self.flags = dict(word.split("=") for word in self.container["args"][1:])
        self.ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}

    def test_all_objects_select_the_pods(self):
        for document in documents(GROUP):
            selector = document["spec"].get("selector") or document["spec"]["podSelector"]
            self.assertEqual(selector.get("matchLabels", selector),
                             self.template["metadata"]["labels"], document["kind"])

    def test_the_seed_lists_all_pods_and_callers_get_the_ready_ones(self):
        services = specs(GROUP, "Service")
        seed = services.pop(self.flags["--seeds"].partition(".")[0])
        self.assertEqual((seed["clusterIP"], seed["publishNotReadyAddresses"]), ("None", True))
        self.assertNotIn("--expect", self.flags)
        self.assertNotIn("publishNotReadyAddresses", services["rooms"])

    def test_the_named_ports_are_those_of_the_command_line(self):
        own = int(self.container["args"][0].rpartition(":")[2])
        self.assertEqual(self.ports, {"client": own, "bus": own + 10000,
                                      "http": int(self.flags["--http-port"]),
                                      "chat": own + 1000})

    def test_only_the_ports_with_tls_are_open_to_all(self):
        rules = specs(GROUP, "NetworkPolicy")["rooms"]["ingress"]
        self.assertEqual({port["port"] for rule in rules for port in rule["ports"]},
                         set(self.ports))
        self.assertEqual({port["port"] for rule in rules if not rule.get("from")
                          for port in rule["ports"]}, {"bus", "client"})
        self.assertLessEqual({"CLUSTER_PEM", "CLIENT_PEM"},
                             {variable["name"] for variable in self.container["env"]})

    def test_the_times_fit_those_of_a_member(self):
        longest_stop, wait_in_a_rollout = 27.5, 5
        pause = self.container["lifecycle"]["preStop"]["sleep"]["seconds"]
        self.assertGreater(self.template["spec"]["terminationGracePeriodSeconds"],
                           pause + longest_stop)
        self.assertLess(pause + self.container["readinessProbe"]["periodSeconds"],
                        wait_in_a_rollout)

    def test_the_pods_have_the_user_of_the_image_and_get_each_signal(self):
        context = self.template["spec"]["securityContext"]
        self.assertEqual(image()["USER"], f"{context['runAsUser']}:{context['runAsGroup']}")
        self.assertTrue(self.template["spec"]["shareProcessNamespace"])

    def test_the_role_covers_the_config_map_that_the_members_use(self):
        objects = {one["kind"]: one for one in documents("group/base/arbiter.yaml")}
        name = objects["ConfigMap"]["metadata"]["name"]
        self.assertNotIn("data", objects["ConfigMap"])
        self.assertIn({"name": "ARBITER_CONFIG_MAP", "value": name}, self.container["env"])
        self.assertEqual(objects["Role"]["rules"][0]["resourceNames"], [name])
        self.assertEqual(objects["RoleBinding"]["subjects"][0]["name"],
                         self.template["spec"]["serviceAccountName"])


@unittest.skipUnless(yaml, "python3-yaml is missing")
class Monitoring(unittest.TestCase):
    def test_both_ways_scrape_the_http_port_of_all_pods_under_the_job_of_the_alerts(self):
        for folder, manifest in (("group/monitoring", GROUP), ("service/monitoring", SERVICE)):
            template = documents(manifest)[-1]["spec"]["template"]
            labels, (container,) = template["metadata"]["labels"], template["spec"]["containers"]
            flags = dict(word.split("=") for word in container["args"][1:])
            seed = flags["--seeds"].replace("$(NAMESPACE)", "default").split(":")[0].rstrip(".")
            job, = documents(f"{folder}/prometheus.yml")[0]["scrape_configs"]
            self.assertEqual({(*source["names"], source["port"])
                              for source in job["dns_sd_configs"]},
                             {(seed, int(flags["--http-port"]))})
            monitor = documents(f"{folder}/pod_monitor.yaml")[0]["spec"]
            self.assertEqual(monitor["selector"]["matchLabels"], labels)
            self.assertIn({"name": monitor["podMetricsEndpoints"][0]["port"],
                           "containerPort": int(flags["--http-port"])}, container["ports"])
            jobs = set(re.findall(r'job="(\w+)"', (DEPLOY / folder / "rules.yaml").read_text()))
            self.assertEqual((jobs, jobs), ({job["job_name"]}, {labels[monitor["jobLabel"]]}))


if __name__ == "__main__":
    unittest.main()
