"""The rules of connections, which test_conformance.py asks of each client, with scripted nodes."""

import concurrent.futures
import contextlib
import math
import pathlib
import time

from mock_nodes import PATIENCE, Cluster, hold, until, wire
from with_python import clusterkit

Code = clusterkit.Code


def version(number, cluster=1, generation=1):
    return {"version": {"cluster": cluster, "generation": generation, "number": number}}


class ConnectionRules:
    """`make(ports, zone=...)` of the subclass connects a client."""

    def setUp(self):
        self.threads = self.enterContext(concurrent.futures.ThreadPoolExecutor(8))
        self.cluster = self.enterContext(Cluster())
        self.a, self.b, self.c = self.cluster.nodes

    def connect(self, seed=None, **options):
        client = type(self).make([(seed or self.a).port], **options)
        return self.enterContext(contextlib.closing(client))

    def begin(self, node, call, **options):
        """Returns the call's future, and its request once that is at the node."""
        before = len(node.requests)
        future = self.threads.submit(call, "key", "data", **{"timeout": PATIENCE, **options})
        until(lambda: len(node.requests) > before, "the request arrives")
        return future, node.requests[before]

    def error(self, future):
        error = future.exception(PATIENCE)
        self.assertIsInstance(error, clusterkit.Error)
        return error

    def reads_at(self, node, client, **options):
        """A busy machine may make a node seem late, so that a read goes elsewhere."""
        until(lambda: client.read("key", "", **options) == node.name, f"{node.name} answers")

    def link_all(self, client):
        """A read that waits makes the client connect to three nodes."""
        stop = clusterkit.Stop()
        waiter, _ = self.begin(self.a, client.read, until_not="a", stop=stop)
        until(lambda: all(node.count("ping") for node in self.cluster.nodes), "all are pinged")
        stop.request()
        self.error(waiter)

    # --- Pings and silence -----------------------------------------------------------------------

    def test_a_quiet_waiter_pings_and_keeps_its_connections(self):
        self.a.respond = hold  # So the node sends nothing for the read itself.
        waiter, request = self.begin(self.a, self.connect().read, until_not="a")
        until(lambda: self.a.count("ping") >= 9, "pings go on for longer than a node may be silent")
        self.assertEqual([node.dials for node in self.cluster.nodes], [1, 1, 1])
        self.assertEqual(len(self.a.requests), 1)
        self.a.tell(answers=[{"number": request.number, "text": b"new"}])
        self.assertEqual(waiter.result(PATIENCE), b"new")

    def test_a_silent_node_is_given_up_after_3_s_and_gets_the_same_write_again(self):
        client = self.connect()
        self.a.fall_silent()
        began = time.monotonic()
        write, first = self.begin(self.a, client.write)
        self.assertEqual(write.result(PATIENCE), b"a")
        self.assertGreater(time.monotonic() - began, 2.9)
        self.assertEqual((self.a.dials, self.a.count("ping") > 0), (2, True))
        again = self.a.requests[-1]
        self.assertEqual((again.number, again.once, again.since), (first.number, True, first.since))

    def test_a_frame_that_arrives_slowly_is_no_silence(self):
        client = self.connect()
        self.a.fall_silent()
        read, request = self.begin(self.a, client.read)
        frame = wire.MESSAGES["Answers"](answers=[{"number": request.number, "text": b"x" * 9}])
        data = frame.ByteSize().to_bytes(4) + frame.SerializeToString()
        for byte in data:
            self.a.send(bytes([byte]))
            time.sleep(3.5 / len(data))
        self.assertEqual((read.result(PATIENCE), self.a.dials), (b"x" * 9, 1))

    def test_a_late_call_goes_to_the_successor_and_is_cancelled_at_the_old_leader(self):
        self.a.respond = hold
        write, first = self.begin(self.a, self.connect().write)
        self.cluster.leader = self.b
        self.assertEqual(write.result(PATIENCE), b"b")
        self.assertEqual(self.b.requests[0].since, first.since)
        until(lambda: self.a.cancels == [first.number], "the first attempt is cancelled")

    def test_a_waiter_follows_a_failover_that_its_own_node_does_not_know_of(self):
        self.a.table = self.cluster.table()
        waiter, _ = self.begin(self.a, self.connect().read, until_not="a")
        self.cluster.leader = self.b
        self.assertEqual(waiter.result(PATIENCE), b"b")

    # --- Idle clients ----------------------------------------------------------------------------

    def test_an_idle_client_sends_nothing_and_has_the_kernel_probe_its_connection(self):
        self.assertEqual(self.connect().read("key", ""), b"a")
        ends = f"0100007F:{self.a.links[0].getpeername()[1]:04X} 0100007F:{self.a.port:04X}"

        def keepalive_is_near():
            rows = pathlib.Path("/proc/net/tcp").read_text().splitlines()
            timers = [row.split()[5].split(":") for row in rows if ends in row]
            return any(kind == "02" and int(ticks, 16) <= 600 for kind, ticks in timers)
        until(keepalive_is_near, "a keepalive is due within 6 s")

        def is_quiet():
            before = len(self.a.frames)
            time.sleep(1)
            return len(self.a.frames) == before
        until(is_quiet, "the client is quiet")

    def test_an_idle_client_follows_unasked_tables_until_its_seed_is_gone(self):
        self.cluster.members = [self.a]
        client = self.connect()
        for old, new in (self.a, self.b), (self.b, self.c):
            self.cluster.members, self.cluster.leader = [new], new
            old.tell_table()
            old.stop()
            until(lambda: new.links, "the client connects without a call")
            self.assertEqual(client.read("key", ""), new.name)

    def test_a_node_that_hangs_up_is_dialled_with_pauses(self):
        self.cluster.members = [self.a]
        self.connect()
        greet = self.a.greet
        self.a.greet = lambda link: (greet(link), self.a.hang_up())
        began = time.monotonic()
        self.a.hang_up()
        until(lambda: self.a.dials > 22, "the client dials again and again")
        self.assertGreater(time.monotonic() - began, 0.2)

    # --- Redirections and versions ---------------------------------------------------------------

    def test_a_redirection_is_followed_and_kept(self):
        client = self.connect()
        self.a.redirect_to(self.b)
        self.cluster.leader = self.b
        self.assertEqual([client.write("key", "") for _ in range(3)], [b"b"] * 3)
        self.assertEqual(len(self.a.requests), 1)
        until(lambda: self.c.dials or self.a.count("wants_table") + self.b.count("wants_table"),
              "a table is asked for")

    def test_nodes_that_redirect_to_each_other_are_asked_with_pauses(self):
        self.a.redirect_to(self.b)
        self.b.redirect_to(self.a)
        error = self.error(self.threads.submit(self.connect().read, "key", "", timeout=1))
        self.assertEqual(error.code, Code.DEADLINE_EXCEEDED)
        self.assertLess(len(self.a.requests) + len(self.b.requests), 60)

    def test_nodes_that_disagree_about_the_leader_each_get_a_request_once(self):
        self.cluster.members = [self.a, self.b]
        for node in self.a, self.b:
            node.table, node.respond = self.cluster.table(node), hold
        self.begin(self.a, self.connect().read)
        until(lambda: self.b.requests and self.b.count("wants_table") >= 10, "tables alternate")
        self.assertEqual((len(self.a.requests), len(self.b.requests)), (1, 1))

    def test_a_table_ends_the_wait_for_a_leader_that_is_dead(self):
        self.b.stop()
        answers = [{"kind": wire.ELSEWHERE, "to": {"port": self.b.port}}] * 2 + [{"text": b"ok"}]
        self.a.respond = lambda _: answers.pop(0)
        self.assertEqual(self.connect().read("key", ""), b"ok")

    def test_an_older_table_is_ignored_while_the_later_one_has_a_connection(self):
        self.a.extra, self.c.extra = version(7), version(7)
        self.b.extra, self.b.table = version(6), self.cluster.table(self.b)
        client = self.connect()
        self.link_all(client)
        for _ in range(10):
            self.b.tell_table()
            self.assertEqual(client.read("key", ""), b"a")
        self.assertEqual(self.b.requests, [])
        self.a.stop()
        self.c.stop()
        self.assertEqual(client.read("key", ""), b"b")

    def test_of_two_clusters_the_later_generation_counts(self):
        self.a.extra = self.c.extra = version(1, cluster=2, generation=2)
        self.b.extra, self.b.table = version(99), self.cluster.table(self.b)
        client = self.connect()
        self.link_all(client)
        self.assertEqual((client.read("key", ""), self.b.requests), (b"a", []))

    def test_an_older_redirection_is_not_followed(self):
        self.a.extra, self.b.extra, self.c.extra = version(6), version(7), version(7)
        client = self.connect()
        self.link_all(client)
        self.a.redirect_to(self.c)
        before = len(self.a.requests)
        read, _ = self.begin(self.a, client.read)
        until(lambda: len(self.a.requests) > before + 3, "the read is tried again")
        del self.a.respond
        self.assertEqual((read.result(PATIENCE), self.c.requests), (b"a", []))

    def test_a_node_of_another_cluster_gets_no_request(self):
        self.b.hello["cluster_name"] = b"other"
        client = self.connect()
        self.cluster.leader = self.b
        self.a.redirect_to(self.b)
        until(lambda: "other" in str(self.error(
            self.threads.submit(client.read, "key", "", timeout=0.3))), "the error names it")
        self.assertEqual(self.b.requests, [])

    def test_a_client_stays_with_the_first_cluster_that_has_shown_its_id(self):
        nodes = self.a, self.b, self.c
        for node in nodes:
            node.extra["version"] = {"cluster": 5, "lasting_id": 5}
        client = self.connect()
        client.read("key", "")
        self.assertEqual(self.a.frames[-1].lasting_id, 5)
        for node in nodes:
            node.extra["version"] = {"cluster": 7, "lasting_id": 7}
            if node.links:
                node.tell_table()
        until(lambda: not self.a.links, "the client hangs up")
        asked = [len(node.requests) for node in nodes]
        error = self.error(self.threads.submit(client.write, "key", "", timeout=1))
        self.assertEqual(error.code, Code.FAILED_PRECONDITION)
        self.assertIn("make a new client", str(error))
        self.assertEqual([len(node.requests) for node in nodes], asked)

    def test_a_malformed_frame_ends_its_connection_and_not_the_client(self):
        client = self.connect()
        self.cluster.members = [self.a]
        self.a.tell_table()
        nodes = [{"port": self.a.port}]
        for fault in (lambda: self.a.send(b"\0\0\0\1\xff"), lambda: self.a.send(b"\x7f\0\0\0"),
                      lambda: self.a.tell(answers=[{"number": 1, "kind": 99}]),
                      lambda: self.a.tell(table={"nodes": nodes, "runs": [{"node": 1}]}),
                      lambda: self.a.tell(table={"nodes": nodes, "runs": [{"last": 16384}]}),
                      lambda: self.a.tell(table={"nodes": nodes, "leaderless": [{}, {}]}),
                      lambda: self.a.tell(table={"nodes": [{"port": 65536}]}),
                      lambda: self.a.tell(farewell=b"enough")):
            dials = self.a.dials
            fault()
            until(lambda: self.a.dials > dials, "the client dials again")
            self.assertEqual(client.read("key", ""), b"a")

    # --- Reads at replicas -----------------------------------------------------------------------

    def test_reads_keep_to_their_zone_and_return_to_it(self):
        client = self.connect(zone="c")
        self.reads_at(self.c, client, max_age=60)
        self.assertTrue(self.c.requests[0].at_replica)
        self.c.fall_silent()
        self.assertIn(client.read("key", "", max_age=60), (b"a", b"b"))
        self.c.hang_up()
        self.reads_at(self.c, client, max_age=60)

    def test_a_quiet_waiter_does_not_drive_reads_out_of_their_zone(self):
        answer = self.a.respond
        self.a.respond = lambda request: None if request.wait_ms else answer(request)
        client = self.connect(zone="a")
        self.begin(self.a, client.read, until_not="a")
        for pings in 1, 2, 3:
            until(lambda: self.a.count("ping") >= pings, "the node is pinged")
            time.sleep(0.3)
            self.reads_at(self.a, client, max_age=60)
        self.assertEqual(self.a.dials, 1)

    def test_a_replica_must_have_what_another_connection_has_shown(self):
        client = self.connect(zone="c")
        for show in lambda: client.write("key", ""), lambda: list(client.read_all("")):
            self.reads_at(self.c, client, max_age=3600)
            until(lambda: client.read("key", "", max_age=3600)
                  and self.c.requests[-1].max_age_us == 3600 * 10**6, "the replica has caught up")
            began = time.monotonic()
            show()
            _, request = self.begin(self.c, client.read, max_age=3600)
            self.assertLess(request.max_age_us, 1e6 * (time.monotonic() - began))

    def test_the_use_of_one_slot_does_not_shorten_the_age_for_another(self):
        client = self.connect(zone="c")
        client.write("other", "")
        _, request = self.begin(self.c, client.read, max_age=3600)
        self.assertEqual(request.max_age_us, 3600 * 10**6)

    def test_attempts_alternate_between_the_copies_and_the_primary(self):
        for node in self.cluster.nodes:
            node.respond = lambda _: {"kind": wire.REFUSED, "text": b"not now"}
        read, _ = self.begin(self.c, self.connect(zone="c").read, max_age=60)
        until(lambda: all(len(node.requests) > 1 for node in self.cluster.nodes), "all are asked")
        del self.b.respond
        self.assertEqual(read.result(PATIENCE), b"b")

    def test_a_read_does_not_wait_for_a_dead_primary(self):
        client = self.connect(self.c, zone="c")
        self.a.stop()
        self.b.stop()
        answers = [{"kind": wire.ELSEWHERE, "to": {"port": self.a.port}}] * 2 + [{"text": b"c"}]
        self.c.respond = lambda _: answers.pop(0)
        self.assertEqual(client.read("key", "", max_age=60), b"c")

    def test_a_slot_without_a_leader_is_read_at_its_copies(self):
        self.cluster.leader = None
        self.reads_at(self.c, self.connect(zone="c"), max_age=60)

    # --- Timeouts and cancels --------------------------------------------------------------------

    def test_an_attempt_carries_a_little_less_than_the_remaining_time(self):
        client = self.connect()
        for timeout, most in (math.inf, 60_000), (100, 60_000), (20, 19_750), (1.6, 1400):
            for call, options in (client.write, {}), (client.read, {"until_not": "other"}):
                began = time.monotonic()
                _, request = self.begin(self.a, call, timeout=timeout, **options)
                least = most - 1000 * (time.monotonic() - began) - 1
                self.assertTrue(least <= request.timeout_ms <= most, (timeout, request))
                self.assertTrue(request.write or request.timeout_ms <= request.wait_ms <= 60_000)

    def test_a_write_that_is_refused_at_the_end_of_its_time_is_not_in_doubt(self):
        self.a.respond = hold
        write, request = self.begin(self.a, self.connect().write, timeout=2)
        time.sleep(request.timeout_ms / 1000)
        self.a.tell(answers=[{"number": request.number, "kind": wire.REFUSED, "text": b"no room"}])
        in_time = not write.done()
        time.sleep(0.05)
        if in_time and not write.done():  # A busy machine may have delayed the refusal.
            self.assertEqual(self.error(write).code, Code.DEADLINE_EXCEEDED)
            self.assertIn("no room", str(self.error(write)))
        self.error(write)
        self.assertEqual(len(self.a.requests), 1)

    def test_a_stop_ends_a_call_and_frees_its_place(self):
        self.a.respond, client = hold, self.connect()
        for call, options, code in ((client.read, {"until_not": "a"}, Code.CANCELLED),
                                    (client.read, {}, Code.CANCELLED),
                                    (client.write, {}, Code.UNKNOWN)):
            stop = clusterkit.Stop()
            future, request = self.begin(self.a, call, stop=stop, **options)
            stop.request()
            self.assertEqual(self.error(future).code, code)
            until(lambda: request.number in self.a.cancels, "the cancel arrives")
        late = self.threads.submit(client.write, "key", "", stop=stop)
        self.assertEqual((self.error(late).code, len(self.a.requests)), (Code.CANCELLED, 3))

    def test_a_call_is_cancelled_at_its_deadline_but_not_after_its_answer(self):
        client = self.connect()
        client.read("key", "")
        self.a.respond = hold
        _, request = self.begin(self.a, client.read, timeout=1)
        until(lambda: self.a.cancels, "the cancel arrives")
        self.assertEqual(self.a.cancels, [request.number])

    # --- Waiters at their deadline ---------------------------------------------------------------

    def end_of_wait(self, meanwhile=lambda: None, timeout=1.5):
        waiter, _ = self.begin(self.a, self.connect().read, until_not="a", timeout=timeout)
        meanwhile()
        self.assertEqual(self.error(waiter).code, Code.DEADLINE_EXCEEDED)
        return self.error(waiter)

    def test_a_waiter_that_its_primary_watches_ends_unchanged(self):
        self.assertIsInstance(self.end_of_wait(), clusterkit.Unchanged)

    def test_a_waiter_that_has_just_been_told_of_no_change_ends_unchanged(self):
        self.a.respond = lambda _: {"text": b"a"}
        self.assertIsInstance(self.end_of_wait(), clusterkit.Unchanged)

    def test_a_waiter_that_a_node_merely_holds_ends_with_an_outage(self):
        self.a.respond = hold
        self.assertNotIsInstance(self.end_of_wait(), clusterkit.Unchanged)

    def test_a_waiter_whose_primary_is_silent_ends_with_an_outage(self):
        error = self.end_of_wait(self.a.fall_silent, timeout=2.8)
        self.assertNotIsInstance(error, clusterkit.Unchanged)

    def test_a_waiter_whose_nodes_are_dead_ends_with_the_cause(self):
        error = self.end_of_wait(lambda: [node.stop() for node in self.cluster.nodes])
        self.assertNotIsInstance(error, clusterkit.Unchanged)
        self.assertIn(self.a.seed, str(error))

    def test_a_node_of_an_unsupported_release_is_refused(self):
        for node in self.cluster.nodes:
            node.hello["tracks_calls"] = False
        read = self.threads.submit(lambda: self.connect().read("key", "", timeout=2))
        self.assertIn("before 0.4.0", str(self.error(read)))
        self.assertEqual(self.a.requests, [])

    def test_the_table_of_a_node_without_versions_counts(self):
        self.a.extra = self.c.extra = version(7)
        client = self.connect()
        self.link_all(client)
        self.b.table = self.cluster.table(self.b)
        until(lambda: self.b.tell_table() or client.read("key", "") == b"b", "b answers")
