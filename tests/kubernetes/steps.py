#!/usr/bin/env python3
"""The operations and bad days of the manual's pages on deployment. run.sh gives their order.

  cluster.sh run python3 steps.py STEP...     Each step prints a line of figures, or fails.
"""

import json
import os
import re
import signal
import subprocess
import sys
import time
import urllib.parse

from kube import (DEPLOY, HERE, STATE, ctl, evict, get, is_ready, name_of, now, pods, ready, sh,
                  soon, uids)
from loads import RoomsLoad, StoreLoad, missing_of

BAD_FLAG = json.dumps([{"op": "add", "path": "/spec/template/spec/containers/0/args/-",
                        "value": "--node-timout=2s"}])
ROLL_OUT = DEPLOY / "service/roll_out.sh"


def furnish(namespace):
    sh(f"kubectl label namespace {namespace} pod-security.kubernetes.io/enforce=restricted")
    for secret in ("rooms-tls", "store-tls"):
        sh(f"kubectl create secret generic {secret} -n {namespace} --from-file=cluster.pem "
           "--from-file=clients.pem")


def prepare():
    for name in ("cluster", "clients"):
        sh("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 365 "
           f"-subj /CN={name} -keyout {name}.pem -out {name}.pem")
    sh("kubectl create namespace laptop")
    furnish("default")
    furnish("laptop")


def evict_all(app):
    names, old = [name_of(pod) for pod in pods(app)], uids(app)
    soon(lambda: evict(names[0]), pause=1)
    assert not evict(names[1]), "the budget must refuse a second eviction"
    for name in names[1:]:
        soon(lambda: evict(name), pause=1)
    ready(app, len(names), old)


def on_one_machine(job):
    """Applies the overlay in a namespace whose pods may use only one node."""
    text = sh(f"kubectl kustomize {DEPLOY}/{job}/one-machine")
    text, count = re.subn(r"(?m)^      containers:$", r"      nodeSelector: "
                          r"{kubernetes.io/hostname: node-4}\n\g<0>", text)
    assert count == 1
    (STATE / f"{job}.yaml").write_text(text)
    sh(f"kubectl apply -n laptop -f {job}.yaml")


# --- The group -----------------------------------------------------------------------------------

def group_start():
    sh(f"kubectl apply -k {DEPLOY}/group/base")
    print("group_start:", ready("rooms", 3), "s")
    print(sh("kubectl exec deploy/rooms -- clusterkit-ctl 7000 status").splitlines()[-1])


def group_change(name, command, count=3, replaces=True, disaster=False):
    with RoomsLoad(name, disaster):
        old = uids("rooms") if replaces else ()
        sh(command)
        ready("rooms", count, old)


def group_rollout():
    group_change("group_rollout", "kubectl rollout restart deploy/rooms")


def group_scale():
    for count in (7, 2, 1, 3):
        group_change(f"group_scale to {count}", f"kubectl scale deploy/rooms --replicas={count}",
                     count, replaces=False)


def group_zero():
    with RoomsLoad("group_zero", disaster=True):
        for count in (0, 3):
            sh(f"kubectl scale deploy/rooms --replicas={count}")
            ready("rooms", count)


def group_delete():
    group_change("group_delete", "kubectl delete pod -l app=rooms --wait=false", disaster=True)


def group_force():
    group_change("group_force", "kubectl delete pod -l app=rooms --force --grace-period=0",
                 disaster=True)


def group_evict():
    with RoomsLoad("group_evict"):
        evict_all("rooms")


def group_bad_rollout():
    for name, command in (("image", "kubectl set image deploy/rooms rooms=missing"),
                          ("flag", f"kubectl patch deploy/rooms --type=json -p '{BAD_FLAG}'")):
        with RoomsLoad(f"group_bad_rollout of a bad {name}"):
            sh(command)
            time.sleep(10)
            sh("kubectl rollout undo deploy/rooms")
            ready("rooms", 3)


def group_arbiter_messages():
    """Each mistake is named, and costs no request."""
    def is_told(words):
        return words in sh("kubectl exec deploy/rooms -- clusterkit-ctl 7000 status", check=False)
    apply = f"kubectl apply -k {DEPLOY}/group/base"
    foreign = """kubectl patch configmap rooms-arbiter -p '{"data": {"clusterkit": "mine"}}'"""
    with RoomsLoad("group_arbiter_messages"):
        for mistake, words, mend in (
                ("kubectl delete rolebinding rooms", "a Role with get and patch", apply),
                (foreign, "a value that no group has written", foreign.replace('"mine"', "null")),
                ("kubectl delete configmap rooms-arbiter", "create it without data", apply)):
            sh(mistake)
            soon(lambda: is_told(words), 60, 2)
            sh(mend)
            soon(lambda: is_told("ok: survives"), 60, 2)


def group_laptop():
    on_one_machine("group")
    print("group_laptop:", ready("rooms", 3, namespace="laptop"), "s")
    sh("kubectl delete -n laptop -f group.yaml")


# --- The service ---------------------------------------------------------------------------------

def status():
    said = ctl("status --json")
    return json.JSONDecoder().raw_decode(said)[0] if said.startswith("{") else {}


def healthy(count=3, but=()):
    ready("store", count, but)
    soon(lambda: status().get("state") == "ok", pause=1)


def bootstrap(namespace="default"):
    began = now()
    soon(lambda: [pod["status"]["phase"] for pod in pods("store", namespace)] == ["Running"] * 3)
    said = ctl("bootstrap", namespace=namespace)
    assert "[exit" not in said, said
    ready("store", 3, namespace=namespace)
    return round(now() - began, 1)


def store_start():
    sh(f"kubectl apply -k {DEPLOY}/service/base")
    print("store_start:", bootstrap(), "s")
    healthy()


def store_change(name, command, disaster=False):
    with StoreLoad(name, disaster):
        old = uids("store")
        sh(command)
        healthy(but=old)


def store_rollout():
    store_change("store_rollout", f"kubectl rollout restart statefulset/store && {ROLL_OUT}")


def store_sick_rollout():
    """A bad template costs one pod. Another template then replaces that pod first."""
    with StoreLoad("store_sick_rollout"):
        sound = uids("store", "store-0", "store-1")
        sh(f"kubectl patch statefulset/store --type=json -p '{BAD_FLAG}'")
        assert "no further pod was stopped" in sh(f"PATIENCE=15 {ROLL_OUT}", check=False)
        sh("kubectl rollout restart statefulset/store")
        assert "no further pod was stopped" in sh(f"PATIENCE=10 {ROLL_OUT}", check=False)
        assert sound <= uids("store")
        sh(f"kubectl apply -k {DEPLOY}/service/base && {ROLL_OUT}")
        healthy()


def store_delete():
    store_change("store_delete", "kubectl delete pod -l app=store --wait=false", disaster=True)


def store_force():
    store_change("store_force", "kubectl delete pod -l app=store --force --grace-period=0",
                 disaster=True)


def store_zero():
    with StoreLoad("store_zero", disaster=True):
        sh("kubectl scale statefulset/store --replicas=0")
        ready("store", 0)
        sh("kubectl scale statefulset/store --replicas=3")
        healthy()


def store_evict():
    with StoreLoad("store_evict"):
        evict_all("store")
        healthy()


def replace_volume(pod):
    old = uids("store", pod)
    sh(f"kubectl delete pvc data-{pod} --wait=false && kubectl delete pod {pod}")
    healthy(but=old)


def store_volume():
    with StoreLoad("store_volume"):
        replace_volume("store-1")


def store_all_volumes():
    with StoreLoad("store_all_volumes"):
        for number in range(3):
            replace_volume(f"store-{number}")


def failed():
    return [node["id"][:8] for node in status().get("nodes", []) if node["health"] == "failed"]


def store_grow_and_shrink():
    with StoreLoad("store_grow"):
        sh("kubectl scale statefulset/store --replicas=4")
        ready("store", 4)
        assert "[exit" not in ctl("rebalance")
    with StoreLoad("store_shrink"):
        sh("kubectl scale statefulset/store --replicas=3")
        ready("store", 3)
        soon(failed)
        assert "[exit" not in ctl(f"remove {failed()[0]}") + ctl("rebalance")
        sh("kubectl delete pvc data-store-3")
        healthy()


def store_backup_and_restore():
    keys = (STATE / "acknowledged").read_text().split()
    sh(f"kubectl apply -k {DEPLOY}/service/backup")
    with StoreLoad("store_backup"):
        sh("kubectl create job backup-now --from=cronjob/store-backup")
        sh("kubectl wait job/backup-now --for=condition=Complete --timeout=120s")
    (STATE / "acknowledged").write_text("".join(key + "\n" for key in keys))
    began = now()
    sh("kubectl delete statefulset/store && kubectl delete pvc -l app=store")
    sh(f"kubectl apply -k {DEPLOY}/service/restore")
    bootstrap()
    healthy()
    print(f"store_restore: {now() - began:.1f} s")
    store_verify()
    sh(f"kubectl apply -k {DEPLOY}/service/base && {ROLL_OUT}")


def store_laptop():
    on_one_machine("service")
    print("store_laptop:", bootstrap("laptop"), "s")
    sh("kubectl delete -n laptop -f service.yaml")


def store_verify():
    keys = (STATE / "acknowledged").read_text().split()
    missing = missing_of(keys)
    print(f"store_verify: {len(missing)} of {len(keys)} acknowledged writes are lost")
    assert not missing


# --- Both ----------------------------------------------------------------------------------------

class Prometheus:
    """Runs the shipped configuration and rules of a job within `with`."""

    def __init__(self, job, port):
        self.source, self.port = DEPLOY / job / "monitoring", port
        self.folder = STATE / f"prometheus-{job}-{time.time_ns()}"

    def __enter__(self):
        self.folder.mkdir()
        config = (self.source / "prometheus.yml").read_text()
        (self.folder / "prometheus.yml").write_text(config.replace("15s", "2s"))
        command = re.search(r"#   (sed .*)", config)[1]
        sh(f"cd {self.folder} && cp {self.source}/rules.yaml . && {command}")
        self.process = subprocess.Popen(
            ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data",
             f"--web.listen-address=127.0.0.1:{self.port}"], cwd=self.folder,
            stderr=subprocess.DEVNULL)
        soon(lambda: len(self.query("up == 1")) == 3)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def ask(self, path):
        answer = get("127.0.0.1", self.port, f"/api/v1/{path}", timeout=10)
        return json.loads(answer).get("data", {}) if answer.startswith("{") else {}

    def query(self, text):
        found = self.ask("query?query=" + urllib.parse.quote(text)).get("result", [])
        return [sample for sample in found if sample["value"][1] != "NaN"]

    def alerts(self):
        return {alert["labels"]["alertname"] for alert in self.ask("alerts")["alerts"]}

    def check(self, job):
        dashboard = json.loads((self.source / "dashboard.json").read_text())
        queries = [target["expr"].replace("$job", job)
                   for panel in dashboard["panels"] for target in panel["targets"]]
        rules = self.ask("rules")["groups"][0]["rules"]
        # A healthy cluster has no sample of a slow node.
        metrics = set(re.findall(r"clusterkit_\w+", " ".join(rule["query"] for rule in rules)))
        for text in [*queries, *metrics - {"clusterkit_slow_node_seconds"}]:
            try:
                soon(lambda: self.query(text), 30)
            except TimeoutError:
                raise AssertionError(f"{text} has no result") from None
        soon(lambda: not self.alerts(), 30)
        assert {rule["health"] for rule in self.ask("rules")["groups"][0]["rules"]} == {"ok"}
        print(f"watching {job}: {len(queries)} queries have results, {len(rules)} rules are quiet")


def watching():
    for job in ("group", "service"):
        sh(f"kubectl kustomize {DEPLOY}/{job}/monitoring")
    with Prometheus("group", 9091) as group, Prometheus("service", 9092) as service:
        with StoreLoad("watching"):
            group.check("rooms")
            service.check("store")


def lost_machine():
    """The group's only pod is on the machine, and so is a pod of the service with its volume."""
    node = next(pod for pod in pods("store") if name_of(pod) == "store-1")["spec"]["nodeName"]
    others = f"-l 'kubernetes.io/hostname!={node}'"
    sh(f"kubectl scale deploy/rooms --replicas=1 && kubectl cordon {others}")
    old = uids("rooms")
    sh("kubectl delete pod -l app=rooms")
    ready("rooms", 1, old)
    sh(f"kubectl uncordon {others}")
    old = uids("rooms") | uids("store", "store-1")
    with Prometheus("service", 9092) as prometheus, StoreLoad("store_lost_machine"):
        with RoomsLoad("group_lost_machine", disaster=True):
            sh(f"{HERE}/cluster.sh _lose {node[-1]}")
            sh("kubectl scale deploy/rooms --replicas=3")
            soon(lambda: "may still own slots" in sh(
                "kubectl logs -l app=rooms --ignore-errors --pod-running-timeout=1s "
                "--request-timeout=5s --max-log-requests=9", check=False), pause=3)
            soon(lambda: "ServiceNodeGone" in prometheus.alerts())
            assert {pod["metadata"]["uid"] for pod in pods("rooms") if is_ready(pod)} <= old
            sh(f"kubectl delete node {node} && kubectl delete pvc data-store-1 --wait=false")
            ready("rooms", 3, old)
        ready("store", 3, old)
        for lost in failed():  # It stays a voter if it was alone in its zone.
            ctl(f"remove {lost}")
        healthy()


def api_outage():
    seconds = int(os.environ.get("OUTAGE_SECONDS", "600"))
    victim = pods("rooms")[0]["status"]["podIP"]
    with RoomsLoad("group_api_outage", disaster=True) as load, StoreLoad("store_api_outage"):
        load.lists_pods = False
        sh(f"{HERE}/cluster.sh _api STOP")
        try:
            time.sleep(seconds / 2)
            killed_at = now()
            os.kill(int(sh(f"pgrep -f '^program {victim}:7000'")), signal.SIGKILL)
            time.sleep(seconds / 2)
        finally:
            sh(f"{HERE}/cluster.sh _api CONT")
        unowned = [at - killed_at for at in load.unowned_at if at > load.start]
        print(f"  a member was killed after {seconds / 2:.0f} s; slots lacked an owner at these "
              f"seconds from then: {[round(at, 1) for at in unowned]}")
        assert all(0 <= at < 5 for at in unowned)
        soon(lambda: "ok: survives" in sh(
            "kubectl exec deploy/rooms -- clusterkit-ctl 7000 status", check=False), pause=2)
        ready("rooms", 3)


if __name__ == "__main__":
    for step in sys.argv[1:]:
        globals()[step]()
