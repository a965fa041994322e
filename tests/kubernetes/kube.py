"""Commands and questions for the cluster of cluster.sh. Use it under `cluster.sh run`."""

import contextlib
import http.client
import json
import os
import pathlib
import ssl
import subprocess
import time

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
DEPLOY = ROOT / "examples/deploy"
STATE = pathlib.Path(os.environ["KUBECONFIG"]).parent
now = time.monotonic


def sh(command, check=True):
    """What the command has printed. Without `check`, a failure is appended to that."""
    done = subprocess.run(command, shell=True, text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, timeout=600, cwd=STATE)
    assert done.returncode == 0 or not check, f"{command}: exit {done.returncode}: {done.stdout}"
    return done.stdout.strip() + (f"\n[exit {done.returncode}]" if done.returncode else "")


def soon(condition, limit=180, pause=0.5):
    """Returns the seconds until the condition has held."""
    start = now()
    while not condition():
        if now() - start > limit:
            raise TimeoutError(f"not within {limit} s")
        time.sleep(pause)
    return round(now() - start, 1)


def get(host, port, path, timeout=1):
    """The body of the answer, or nothing."""
    with contextlib.closing(http.client.HTTPConnection(host, port, timeout=timeout)) as link:
        try:
            link.request("GET", path)
            return link.getresponse().read().decode()
        except (OSError, http.client.HTTPException):
            return ""


def pods(app, namespace="default", timeout=30):
    """This costs far less than kubectl."""
    tls = ssl.create_default_context(cafile=STATE / "api.crt")
    token = (STATE / "tokens.csv").read_text().split(",")[0]
    link = http.client.HTTPSConnection("10.244.0.1", 6443, context=tls, timeout=timeout)
    with contextlib.closing(link):
        link.request("GET", f"/api/v1/namespaces/{namespace}/pods?labelSelector=app%3D{app}",
                     headers={"Authorization": f"Bearer {token}"})
        return json.load(link.getresponse()).get("items", [])


def name_of(pod):
    return pod["metadata"]["name"]


def uids(app, *names):
    return {pod["metadata"]["uid"] for pod in pods(app) if not names or name_of(pod) in names}


def is_ready(pod):
    conditions = {one["type"]: one["status"] for one in pod["status"].get("conditions", [])}
    return "deletionTimestamp" not in pod["metadata"] and conditions.get("Ready") == "True"


def ready(app, count, but=(), namespace="default", limit=240):
    """Waits until there are just so many pods, all ready, and none with a UID in `but`."""
    def done():
        found = pods(app, namespace)
        return len(found) == count and all(
            is_ready(pod) and pod["metadata"]["uid"] not in but for pod in found)
    return soon(done, limit)


def ctl(words, pod="store-0", namespace="default"):
    return sh(f"kubectl exec -n {namespace} {pod} -- sh -c 'clusterkit-ctl $POD_IP:7000 {words}'",
              check=False)


def evict(pod):
    body = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}})
    path = f"/api/v1/namespaces/default/pods/{pod}/eviction"
    return "[exit" not in sh(f"echo '{body}' | kubectl create --raw {path} -f -", check=False)
