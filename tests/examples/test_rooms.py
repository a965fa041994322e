"""The chat server that keeps its rooms in memory, with default options."""

import contextlib
import io
import json
import signal
import unittest

from operated_service import OperatedTest, get, wait_until
from programs import BIN, free_ports

import demo_rooms  # isort: skip
import fleet  # isort: skip
import python_client  # isort: skip

python_client.prepare()

import clusterkit  # noqa: E402


class Rooms(OperatedTest):
    def test_a_rollout_loses_no_room_and_fails_no_request(self):
        said = io.StringIO()
        with fleet.running(BIN / "rooms", 0, zones=False) as members:
            members.ports = demo_rooms.with_chat_ports(3)
            with contextlib.redirect_stdout(said):
                kept = demo_rooms.show(members, rollouts=1)
            self.assertTrue(kept, said.getvalue() + members.logs())

    def test_the_python_client_sends_messages_and_repeats_none(self):
        ports = demo_rooms.with_chat_ports(3)
        http, = free_ports(1)
        for port, flag in zip(ports, [f"--http-port={http}", "--weight=200", "--zone=a"]):
            self.start_node(port, "--seeds=" + ",".join(map(str, ports)), flag, program="rooms")
        self.wait_ok(ports[0], 3)
        with clusterkit.Client([f"127.0.0.1:{port}" for port in ports]) as client:
            self.assertEqual(client.send("lobby", "SAY lobby hello"), b"hello")
            self.assertEqual(demo_rooms.ask(ports[0], "READ lobby"), "OK hello")
            with self.assertRaisesRegex(clusterkit.Error, "write SAY ROOM TEXT"):
                client.send("lobby", "SHOUT")

            def weights():
                members = json.loads(get(http, "/status.json")[1])["service"]["group"]["members"]
                return sorted(member["weight"] for member in members)
            wait_until(lambda: weights() == [100, 100, 200], 30, "a member knows all weights")
            self.assertNotIn("election", get(http, "/metrics")[1])

            owner = self.programs[client.owner_of("lobby").address[1]].process
            owner.send_signal(signal.SIGSTOP)
            self.addCleanup(owner.kill)
            with self.assertRaisesRegex(clusterkit.Unknown, "message may have been handled"):
                client.send("lobby", "SAY lobby lost")
            self.assertEqual(client.send("lobby", "READ lobby"), b"")


if __name__ == "__main__":
    unittest.main()
