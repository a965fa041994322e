"""The component `kubernetes`, in the example rooms, before a small imitation of the API server.
tests/kubernetes has the real one. This needs root, to mount the pod's token for the process."""

import base64
import http.server
import json
import os
import ssl
import subprocess
import threading
import unittest
import urllib.parse

from programs import ExampleTest, kvtools, path_of

import demo_rooms  # isort: skip


def token_of(claims, signature):
    payload = base64.urlsafe_b64encode(json.dumps({"kubernetes.io": claims}).encode())
    return f"head.{payload.decode().rstrip('=')}.{signature}"


OWN = {"namespace": "shop", "pod": {"uid": "own"}}


class Api(http.server.BaseHTTPRequestHandler):
    def answer(self, status, body):
        data = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def do_GET(self):
        state, url = self.server, urllib.parse.urlparse(self.path)
        patch = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        if self.headers["Authorization"] != f"Bearer {state.token}":
            return self.answer(401, {})
        if url.path == "/api/v1/namespaces/shop/pods":
            if not state.may_list:
                return self.answer(403, {"message": "pods is forbidden"})
            page = int(urllib.parse.parse_qs(url.query).get("continue", [0])[0])  # Of one pod.
            more = {"continue": str(page + 1)} if page + 1 < len(state.pods) else {}
            return self.answer(200, {"metadata": more,
                                     "items": [{"metadata": {"uid": state.pods[page]}}]})
        if url.path != "/api/v1/namespaces/shop/configmaps/rooms":
            return self.answer(404, {"message": "not found"})
        if patch and patch["metadata"]["resourceVersion"] != str(state.version):
            return self.answer(409, {})
        if patch:
            state.value, state.version = patch["data"]["clusterkit"], state.version + 1
        self.answer(200, {"metadata": {"resourceVersion": str(state.version)},
                          "data": {"clusterkit": state.value}})

    do_PATCH = do_GET

    def log_message(self, *_):
        pass


@unittest.skipUnless(subprocess.run(["unshare", "--mount", "true"]).returncode == 0, "needs root")
class InAPod(ExampleTest):
    def setUp(self):
        super().setUp()
        self.certify("ca.crt")
        self.api = http.server.HTTPServer(("127.0.0.1", 0), Api)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.directory / "ca.crt")
        self.api.socket = tls.wrap_socket(self.api.socket, server_side=True)
        vars(self.api).update(token=token_of(OWN, "first"), may_list=True, pods=["own", "other"],
                              value="", version=1)
        threading.Thread(target=self.api.serve_forever, daemon=True).start()
        self.addCleanup(self.api.server_close)
        self.addCleanup(self.api.shutdown)
        (self.directory / "token").write_text(self.api.token + "\n")

    def certify(self, name):
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/CN=api", "-addext",
                        "subjectAltName=IP:127.0.0.1", "-keyout", name, "-out", name],
                       cwd=self.directory, check=True, capture_output=True)

    def start_member(self, config_map="rooms"):
        self.port, = demo_rooms.with_chat_ports(1)
        account = "/var/run/secrets/kubernetes.io/serviceaccount"
        mount = f'mount -t tmpfs tmpfs /var/run/; mkdir -p {account}; mount --bind . {account}'
        with (self.directory / "log").open("w") as log:
            self.member = kvtools.spawn(
                ["unshare", "--mount", "sh", "-ec", mount + '; exec "$@"', "sh", path_of("rooms"),
                 str(self.port), f"--seeds={self.port}", "--node-timeout=1s"],
                cwd=self.directory, stderr=log,
                env=dict(os.environ, ARBITER_CONFIG_MAP=config_map,
                         KUBERNETES_SERVICE_HOST="127.0.0.1",
                         KUBERNETES_SERVICE_PORT=str(self.api.server_port)))
        self.addCleanup(self.member.wait)
        self.addCleanup(self.member.kill)

    def is_told(self, words):
        def says():
            return words in self.run_to_end("clusterkit-ctl", self.port, "status").stdout
        kvtools.wait_until(says, 60, f"status says: {words}", pause=0.2)

    def holders_are(self, pod):
        kvtools.wait_until(lambda: f" holders={pod}@{self.port + 10000}@127.0.0.1" in self.api.value
                           and "," not in self.api.value, 60, f"{pod} is the only holder")

    def test_a_member_waits_for_a_silent_pod_until_that_is_deleted(self):
        self.api.value = ("clusterkit-group-1 name= cluster=9 generation=0 counter=1 ceiling=1 "
                          "term_ms=900000 holders=other@17000@")
        self.start_member()
        self.is_told("in the pod other is silent")
        self.api.pods = ["own"]
        self.holders_are("own")

    def test_each_trouble_is_named_and_ends_with_its_cause(self):
        self.api.may_list = False
        self.start_member()
        self.is_told("pods is forbidden: give the service account a Role")
        self.api.may_list = True
        self.holders_are("own")

        self.api.token = token_of(OWN, "second")
        self.is_told("refuses the pod's token")
        (self.directory / "token").write_text(self.api.token)
        version = self.api.version
        kvtools.wait_until(lambda: self.api.version > version, 60, "the new token is used")

        self.certify("ca.crt")
        self.is_told("ca.crt does not vouch for the API server")
        self.assertNotIn("has lost", (self.directory / "log").read_text())

    def test_a_member_does_not_start_with_a_bad_name_or_without_a_token_of_its_pod(self):
        def refusal(config_map="rooms"):
            self.start_member(config_map)
            self.assertEqual(self.member.wait(60), 1)
            return (self.directory / "log").read_text()
        self.assertIn("lower-case letters", refusal("../secrets/rooms"))
        for token in (token_of({"namespace": "shop"}, "old"), "", "a.e30.b", "a.W10.b", "a.!.b"):
            (self.directory / "token").write_text(token)
            self.assertIn("is bound to no pod", refusal())
        (self.directory / "token").unlink()
        self.assertIn("automountServiceAccountToken", refusal())


if __name__ == "__main__":
    unittest.main()
