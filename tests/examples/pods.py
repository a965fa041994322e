"""Runs a Deployment of examples/deploy without Kubernetes, as its controllers and kubelets would.

All that a pod is given comes from the manifest and the Dockerfile. A pod has a network and a
read-only root of its own, and runs without privileges. As in a cluster, DNS and the service for
callers learn of each change late. No network policy is enforced. It needs root.
"""

import contextlib
import http.client
import json
import os
import re
import shutil
import subprocess
import threading
import time

from deploy_files import specs, stage
from programs import BIN, kvtools

NAMESPACE = "shop"
LAG_SECONDS = 1


def ask(host, port, path, method="GET", seconds=20):
    """Status and body; status 0 if there is no answer."""
    with contextlib.closing(http.client.HTTPConnection(host, port, timeout=seconds)) as link:
        try:
            link.request(method, path)
            answer = link.getresponse()
            return answer.status, answer.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return 0, repr(error)


class Sandbox:
    """A root in `folder` that has /usr, the built programs in /programs, and `mounts`, which maps
    a path inside to a folder outside and whether it may be written."""

    def __init__(self, folder, place, user, mounts):
        self.log, self._root = folder / "log", folder / "root"
        self._place, self._user = place, user
        self._mounts = {"/usr": ("/usr", False), "/dev": ("/dev", False),
                        "/proc": ("/proc", False), "/programs": (BIN, False), **mounts}
        for path in sorted(self._mounts):
            (self._root / path[1:]).mkdir(parents=True, exist_ok=True)
        for name in ("bin", "lib", "lib64"):
            (self._root / name).symlink_to(f"usr/{name}")

    def start(self, words, variables, **options):
        # Only this process sees the mounts: `ip netns exec` gives it a namespace for them.
        script = 'mount --bind -o ro . "$PWD"; cd "$PWD"'
        for path, (source, writable) in sorted(self._mounts.items()):
            script += f"; mount --bind -o {'rw' if writable else 'ro'} '{source}' '.{path}'"
        return kvtools.spawn(
            ["ip", "netns", "exec", self._place, "sh", "-ec", script + '; exec "$@"', "sh",
             "chroot", ".", "setpriv", f"--reuid={self._user}", f"--regid={self._user}",
             "--clear-groups", "--no-new-privs", "--bounding-set=-all", "--pdeathsig=KILL",
             f"/programs/{os.path.basename(words[0])}", *words[1:]],
            cwd=self._root, env={"PATH": os.environ["PATH"], **variables},
            stdin=subprocess.DEVNULL, **options)

    def start_logged(self, words, variables):
        with self.log.open("ab") as log:
            return self.start(words, variables, stdout=log, stderr=log)


class Pod:
    """One thread runs its container and its probes. `faults` lists what a kubelet would punish."""

    def __init__(self, spec, sandbox, host, variables, revision):
        self.sandbox, self.host, self.variables, self.revision = sandbox, host, variables, revision
        self.created, self.deleted, self.ready, self.faults = time.monotonic(), None, False, []
        self._grace = spec["terminationGracePeriodSeconds"]
        self._container, = spec["containers"]
        self.ports = {port["name"]: port["containerPort"] for port in self._container["ports"]}
        self._process = sandbox.start_logged(
            json.loads(stage("quota")["ENTRYPOINT"])
            + [re.sub(r"\$\((\w+)\)", lambda name: variables[name[1]], word)
               for word in self._container["args"]], variables)
        self._kubelet = threading.Thread(target=self._watch)
        self._kubelet.start()

    def exists(self):
        return self._kubelet.is_alive()

    def kill(self):
        self._process.kill()
        self._kubelet.join()

    def _watch(self):
        failures = {"livenessProbe": 0, "readinessProbe": 0}
        due = dict.fromkeys(failures, 0)
        while self.deleted is None:
            if self._process.poll() is not None:
                return self.faults.append(f"it has ended with status {self._process.returncode}")
            for name in (name for name in failures if due[name] <= time.monotonic()):
                probe = self._container[name]
                due[name] = time.monotonic() + probe["periodSeconds"]
                status, _ = ask(self.host, self.ports[probe["httpGet"]["port"]],
                                probe["httpGet"]["path"], seconds=probe["timeoutSeconds"])
                failures[name] = 0 if status == 200 else failures[name] + 1
                failed = failures[name] == probe["failureThreshold"]
                if name == "livenessProbe" and failed:
                    self.faults.append("its liveness probe has failed")
                if name == "readinessProbe" and (failed or status == 200):
                    self.ready = not failed
            time.sleep(0.05)
        self._stop()

    def _stop(self):
        pause = self._container["lifecycle"]["preStop"]["sleep"]["seconds"]
        time.sleep(pause)
        self._process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(self._grace - pause)
        self._process.kill()
        if self._process.wait() != 0:
            self.faults.append(f"its stop has ended with status {self._process.returncode}")


class Deployment:
    """`addresses` yields a network namespace and its host for each new pod. `secrets` maps names
    to keys to texts. `mounts` are as for a Sandbox, and stand for what is outside the cluster."""

    def __init__(self, folder, addresses, secrets, mounts):
        self._folder, self._addresses, self._secrets = folder, addresses, secrets
        self._spec = specs("deployment.yaml", "Deployment")["quota"]
        self._services = specs("deployment.yaml", "Service")
        self.replicas, self.revision, self.pods = self._spec["replicas"], 1, []
        (folder / "etc").mkdir()
        (folder / "etc/nsswitch.conf").write_text("hosts: files\n")
        (folder / "etc/host.conf").write_text("multi on\n")
        self._mounts = {"/etc": (folder / "etc", False), **mounts}

    def close(self):
        for pod in self.pods:
            pod.kill()

    def living(self):
        return [pod for pod in self.pods if pod.deleted is None]

    def endpoints(self):
        """Where the service for callers leads."""
        port, = self._services["quota"]["ports"]
        return [(pod.host, pod.ports[port["targetPort"]]) for pod in self.pods if pod.ready
                and (pod.deleted is None or time.monotonic() < pod.deleted + LAG_SECONDS)]

    def delete(self, pod):
        pod.deleted = time.monotonic()

    def step(self):
        """One round of the controllers. True if all pods are ready, and of the newest revision."""
        strategy, living = self._spec["strategy"]["rollingUpdate"], self.living()
        old = [pod for pod in living if pod.revision != self.revision]
        # A pod that is being deleted counts no longer, so its successor starts at once.
        if len(living) < self.replicas + min(strategy["maxSurge"], len(old)):
            self._create()
        elif old and sum(pod.ready for pod in living) > self.replicas - strategy["maxUnavailable"]:
            self.delete(old[0])
        self._publish()
        present = [pod for pod in self.pods if pod.exists()]
        return len(present) == self.replicas and all(
            pod.ready and pod.deleted is None and pod.revision == self.revision for pod in present)

    def _publish(self):
        lines = [f"{pod.host} {name}.{NAMESPACE}.svc.cluster.local\n"
                 for name, service in self._services.items() if service.get("clusterIP") == "None"
                 for pod in self.pods
                 if pod.exists() and time.monotonic() > pod.created + LAG_SECONDS
                 and (pod.ready or service.get("publishNotReadyAddresses"))]
        (self._folder / "hosts").write_text("".join(lines))
        os.replace(self._folder / "hosts", self._folder / "etc/hosts")

    def _create(self):
        spec = self._spec["template"]["spec"]
        container, = spec["containers"]
        place, host = next(self._addresses)
        folder = self._folder / f"pod-{len(self.pods)}"
        volumes = {volume["name"]: self._fill(folder / volume["name"], volume, spec)
                   for volume in spec["volumes"]}
        mounts = {mount["mountPath"]: (volumes[mount["name"]], not mount.get("readOnly"))
                  for mount in container["volumeMounts"]}
        sandbox = Sandbox(folder, place, spec["securityContext"]["runAsUser"],
                          {**self._mounts, **mounts})
        variables = {variable["name"]: self._value_of(variable, host)
                     for variable in container["env"]}
        self.pods.append(Pod(spec, sandbox, host, variables, self.revision))

    def _fill(self, folder, volume, spec):
        folder.mkdir(parents=True)
        if "emptyDir" in volume:
            folder.chmod(0o777)
            return folder
        for key, text in self._secrets[volume["secret"]["secretName"]].items():
            (folder / key).write_text(text)
            (folder / key).chmod(volume["secret"]["defaultMode"])
            shutil.chown(folder / key, group=spec["securityContext"]["fsGroup"])
        return folder

    def _value_of(self, variable, host):
        if "value" in variable:
            return variable["value"]
        if secret := variable["valueFrom"].get("secretKeyRef"):
            return self._secrets[secret["name"]][secret["key"]]
        fields = {"status.podIP": host, "metadata.namespace": NAMESPACE,
                  "metadata.labels['topology.kubernetes.io/zone']": ""}
        return fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
