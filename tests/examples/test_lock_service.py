#!/usr/bin/env python3
"""examples/lock_service and its caller, as processes. lock_rules_test.cc has the state machine."""

import asyncio
import concurrent.futures
import os
import signal
import subprocess
import sys
import time
import unittest
import unittest.mock

from programs import BIN, ROOT, kvtools

import fleet
import python_client

python_client.prepare()
EXAMPLE = ROOT / "examples/lock_service"
sys.path.insert(0, str(EXAMPLE))

import clusterkit  # noqa: E402
import locks  # noqa: E402

PATIENCE = 120
LONG = 600  # A lease that no test outlasts.
os.environ["MAX_LEASE"] = str(LONG)


class Watched(clusterkit.Client):
    """Notes its writes. Once it is cut off, each write hangs until its timeout."""

    def __init__(self, seeds, timeout=PATIENCE):
        super().__init__(seeds, timeout=timeout, connect_timeout=PATIENCE)
        self.answers, self.cut_off = [], False

    def write(self, target, record, timeout=None, stop=None):
        if self.cut_off:
            time.sleep(timeout)
            raise clusterkit.Unknown(clusterkit.Code.UNKNOWN, "cut off")
        answer = super().write(target, record, timeout=timeout, stop=stop)
        self.answers.append(answer)
        return answer


def seeds_of(nodes):
    return [f"127.0.0.1:{port}" for port in nodes.ports]


class Callers(unittest.TestCase):
    def caller(self, nodes, *arguments):
        process = self.enterContext(kvtools.spawn(
            [sys.executable, "-B", EXAMPLE / "locks.py", ",".join(seeds_of(nodes)), *arguments],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            # A shell's background job inherits an ignored SIGINT.
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)))
        self.addCleanup(process.kill)
        return process

    def token_of(self, caller):
        line = caller.stdout.readline()
        self.assertRegex(line, r"^\w+: token \d+\n$")
        return int(line.split()[-1])


class Locks(Callers):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(fleet.running(BIN / "lock_service", 3))
        cls.nodes.start(*cls.nodes.ports)

    def setUp(self):
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(40))
        self.client = self.enterContext(Watched(seeds_of(self.nodes)))
        kvtools.wait_until(lambda: self.client.read("free", "free ann place") == b"none", PATIENCE,
                           "the nodes offer queues")

    def wait_for_writes(self, count):
        kvtools.wait_until(lambda: len(self.client.answers) >= count, PATIENCE,
                           "the caller has joined the queue", 0.005)

    def test_records_that_only_try_have_one_holder_and_tell_its_time(self):
        async def calls(client):
            write, read = client.write, client.read
            self.assertEqual(await write("door", "door ann 600"), b"1 ann")
            for record in ("door bob 600", "door bob 0", "door nn 0", "door ann 600"):
                self.assertEqual(await write("door", record), b"1 ann")
            self.assertTrue(0 < int(await read("door", "door left")) <= 600_000)
            self.assertIn(b"door 1 ann\n", [lines async for _, lines in client.read_all("")])
            self.assertIn(b"ERROR", await write("door", "door ann"))
            waits = asyncio.gather(*(read("door", "door", until_not="1 ann") for _ in range(2000)))
            self.assertEqual(await read("door", "door"), b"1 ann")
            self.assertEqual(await write("door", "door ann 0"), b"")
            self.assertEqual(set(await waits), {b""})
            self.assertEqual(await write("door", "door bob 1"), b"2 bob")
            self.assertEqual(await read("door", "door", until_not="2 bob"), b"")
            await client.close()

        asyncio.run(calls(clusterkit.AsyncClient(seeds_of(self.nodes), timeout=PATIENCE)))

    def test_40_waiters_are_served_in_their_order_with_82_writes(self):
        turns = []

        def wait(number):
            with locks.lock(self.client, "herd", lease=LONG) as held:
                turns.append((held.token, number))

        with locks.lock(self.client, "herd", lease=LONG):
            waiters = []
            for number in range(40):
                waiters.append(self.pool.submit(wait, number))
                self.wait_for_writes(number + 2)
        for waiter in waiters:
            waiter.result(PATIENCE)
        self.assertEqual([number for _, number in turns], list(range(40)))
        self.assertEqual(turns, sorted(turns))
        self.assertEqual(len(self.client.answers), 82)

    def test_a_holder_that_asks_again_goes_behind_a_waiter(self):
        with locks.lock(self.client, "fair", lease=LONG):
            waiter = self.pool.submit(locks.acquire, self.client, "fair", "slow")
            self.wait_for_writes(2)
        with locks.lock(self.client, "fair", lease=LONG) as held:
            self.assertLess(waiter.result(PATIENCE), held.token)

    def test_a_holder_keeps_its_lock_for_longer_than_its_lease(self):
        with locks.lock(self.client, "kept", lease=4) as held:
            held.sleep(4.5)
            self.assertEqual(int(self.client.read("kept", "kept").split()[0]), held.token)
        self.assertEqual(self.client.read("kept", "kept"), b"")

    def test_a_holder_that_is_cut_off_knows_before_the_next_has_the_lock(self):
        other = self.enterContext(Watched(seeds_of(self.nodes)))
        with self.assertRaisesRegex(locks.Lost, "^cut: the lease has run out"):
            with locks.lock(other, "cut", lease=3) as first:
                other.cut_off = True
                sleeper = self.pool.submit(first.sleep, LONG)
                with locks.lock(self.client, "cut", lease=LONG):
                    self.assertRaises(locks.Lost, first.check)
                self.assertIsInstance(sleeper.exception(PATIENCE), locks.Lost)

    def test_a_holder_that_only_listens_hears_of_its_loss(self):
        for name in "unheard", "removed":
            self.client.cut_off = False
            with self.assertRaises(locks.Lost), locks.lock(self.client, name, lease=3) as held:
                if name == "removed":
                    holder = self.client.read(name, name).decode().split()[1]
                    self.client.write(name, f"{name} {holder} 0")
                else:
                    self.client.cut_off = True
                self.assertTrue(held.lost.wait(PATIENCE))
        self.assertEqual(self.client.read("removed", "removed"), b"")

    def test_a_holder_that_was_frozen_knows_at_its_first_check(self):
        program = ("import os, signal, sys, clusterkit, locks\n"
                   "sys.setswitchinterval(60)\n"  # The thread that renews gets no turn.
                   "client = clusterkit.Client(sys.argv[1:], connect_timeout=120)\n"
                   "with locks.lock(client, 'ice', lease=3) as held:\n"
                   "    os.kill(os.getpid(), signal.SIGSTOP)\n"
                   "    held.check()\n"
                   "    print('it has gone on')\n")
        frozen = self.enterContext(kvtools.spawn(
            [sys.executable, "-B", "-c", program, *seeds_of(self.nodes)], cwd=EXAMPLE, text=True,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(frozen.kill)
        self.assertTrue(os.WIFSTOPPED(os.waitpid(frozen.pid, os.WUNTRACED)[1]))
        with locks.lock(self.client, "ice", lease=LONG):
            frozen.send_signal(signal.SIGCONT)
            output, errors = frozen.communicate(timeout=PATIENCE)
        self.assertEqual(output, "")
        self.assertIn("Lost: ice: the lease has run out", errors)

    def test_a_lock_cannot_be_used_after_its_block(self):
        with locks.lock(self.client, "left", lease=LONG) as held:
            pass
        self.assertTrue(held.lost.is_set())
        self.assertRaisesRegex(locks.Lost, "its block has ended", held.check)

    def test_a_forked_child_neither_frees_nor_holds_the_lock(self):
        program = ("import os, sys, clusterkit, locks\n"
                   "client = clusterkit.Client(sys.argv[1:], connect_timeout=120)\n"
                   "with locks.lock(client, 'fork', lease=600) as held:\n"
                   "    for last_step in sys.exit, held.check:\n"
                   "        if os.fork() == 0:\n"
                   "            sys.exit(last_step())\n"
                   "        os.wait()\n"
                   "        print(len(client.read('fork', 'fork').split()), flush=True)\n")
        run = subprocess.run([sys.executable, "-B", "-c", program, *seeds_of(self.nodes)],
                             cwd=EXAMPLE, text=True, capture_output=True, timeout=PATIENCE)
        self.assertEqual((run.stdout, run.returncode), ("2\n2\n", 0), run.stderr)
        self.assertIn("Lost: fork: the lock belongs to the parent process", run.stderr)
        self.assertEqual(self.client.read("fork", "fork"), b"")

    def test_a_lease_above_the_longest_is_refused(self):
        with self.assertRaisesRegex(clusterkit.Error, "INVALID_ARGUMENT.*600 seconds at most"):
            self.enterContext(locks.lock(self.client, "long", lease=LONG + 1))
        self.assertEqual(self.client.read("long", "long"), b"")

    def test_a_waiter_goes_on_after_a_write_whose_outcome_is_unknown(self):
        def write(*arguments, **options):
            del self.client.write
            self.client.write(*arguments, **options)
            raise clusterkit.Unknown(clusterkit.Code.UNKNOWN, "it is too old to tell")

        self.client.write = write
        with locks.lock(self.client, "doubt", lease=LONG) as held:
            self.assertEqual(int(self.client.read("doubt", "doubt").split()[0]), held.token)

    def test_a_waiter_that_gives_up_leaves_the_queue(self):
        with locks.lock(self.client, "busy", lease=LONG):
            for timeout in 0, 0.2:
                with self.assertRaises(clusterkit.DeadlineExceeded):
                    self.enterContext(locks.lock(self.client, "busy", lease=LONG, timeout=timeout))
        self.assertEqual(self.client.read("busy", "busy"), b"")

    def test_a_living_waiter_keeps_its_place_among_dead_ones(self):
        for number in range(100):
            self.client.write("dead", f"dead w{number} wait {3 if number else LONG}")
        waiter = self.pool.submit(locks.acquire, self.client, "dead", "alive")
        self.wait_for_writes(101)
        self.client.write("dead", f"dead last wait {LONG}")
        self.client.write("dead", "dead w0 0")
        waiter.result(PATIENCE)  # One lease after the other would take 300 s.
        self.assertEqual(self.client.read("dead", "dead").split()[1], b"alive")

    def test_a_signal_frees_the_lock_at_once(self):
        for number in signal.SIGTERM, signal.SIGINT:
            holder = self.caller(self.nodes, "ended", "600")
            self.token_of(holder)
            holder.send_signal(number)
            self.assertEqual(holder.communicate(timeout=PATIENCE)[0], "")
            self.assertEqual(holder.returncode, 128 + number)
            self.assertEqual(self.client.read("ended", "ended"), b"")

    def test_bad_arguments_and_a_full_queue_are_refused_in_words(self):
        for name, options in (("", {}), ("a b", {}), ("\udcff", {}), ("a", {"lease": 0}),
                              ("a", {"lease": 1.5}), ("a", {"lease": 3601}),
                              ("a", {"timeout": -1})):
            with self.assertRaisesRegex(clusterkit.Error, "INVALID_ARGUMENT"):
                self.enterContext(locks.lock(self.client, name, **options))
        self.assertEqual(self.client.answers, [])
        list(self.pool.map(lambda n: self.client.write("full", f"full w{n} wait 600"), range(501)))
        with self.assertRaisesRegex(clusterkit.Error, "RESOURCE_EXHAUSTED: full: .* 500 callers"):
            self.enterContext(locks.lock(self.client, "full"))

    def test_the_next_caller_gets_the_lock_of_one_that_died_with_a_node(self):
        self.client.write("listed", "listed ann 600")
        self.assertRegex(self.caller(self.nodes).stdout.read(), r"(?m)^listed \d+ ann$")
        first = self.caller(self.nodes, "job", "600", "3")
        token = self.token_of(first)
        second = self.caller(self.nodes, "job", "0")
        port = self.client.owner_of("job").address[1]
        first.kill()
        self.nodes.kill(port)
        self.addCleanup(self.nodes.start, port)
        self.assertGreater(self.token_of(second), token)


class OneNode(Callers):
    def started(self, *options):
        nodes = self.enterContext(fleet.running(BIN / "lock_service", 1, ["--shards=2", *options]))
        nodes.start(*nodes.ports)
        self.enterContext(Watched(seeds_of(nodes))).read("door", "door")
        return nodes

    def test_a_restore_outlasts_the_old_leases_and_tokens_grow_through_it(self):
        self.enterContext(unittest.mock.patch.dict(os.environ, MAX_LEASE="13"))
        nodes = self.started()
        backup = nodes.directory / "backup"
        self.token_of(self.caller(nodes, "door", "0"))
        subprocess.run([BIN / "clusterkit-ctl", str(nodes.ports[0]), "backup", backup], check=True,
                       stdout=subprocess.DEVNULL)
        client = self.enterContext(Watched(seeds_of(nodes)))
        with self.assertRaises(locks.Lost), locks.lock(client, "door", lease=13) as held:
            nodes.kill(*nodes.ports)
            restored = self.started(f"--restore={backup}")
            self.assertGreater(self.token_of(self.caller(restored, "door", "0")), held.token)
            self.assertRaises(locks.Lost, held.check)

    def test_an_outage_neither_stretches_a_timeout_nor_ends_an_unlimited_wait(self):
        nodes = self.started()
        node = nodes.running[nodes.ports[0]]
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        client = self.enterContext(Watched(seeds_of(nodes), timeout=0.1))
        node.send_signal(signal.SIGSTOP)
        unlimited = pool.submit(locks.acquire, client, "door", "ann")
        limited = pool.submit(locks.lock(client, "door", lease=LONG, timeout=0.5).__enter__)
        self.assertIsInstance(limited.exception(20), clusterkit.DeadlineExceeded)
        node.send_signal(signal.SIGCONT)
        self.assertGreater(unlimited.result(PATIENCE), 0)

    def test_an_interrupt_in_an_outage_does_not_wait_for_the_lease(self):
        nodes = self.started()
        client = self.enterContext(Watched(seeds_of(nodes)))
        self.enterContext(unittest.mock.patch.object(locks, "RENEW_AT", 1))  # It renews at once.
        with self.assertRaises(KeyboardInterrupt), locks.lock(client, "door", lease=40):
            nodes.running[nodes.ports[0]].send_signal(signal.SIGSTOP)
            time.sleep(0.5)  # A renewal hangs by now.
            interrupted = time.monotonic()
            raise KeyboardInterrupt
        self.assertLess(time.monotonic() - interrupted, 20)

    def test_a_holder_ends_when_the_service_is_silent(self):
        nodes = self.started()
        holder = self.caller(nodes, "door", "600", "3")
        self.token_of(holder)
        nodes.running[nodes.ports[0]].send_signal(signal.SIGSTOP)
        # A call that had the client's own timeout would take 30 s.
        self.assertIn("door: the lease has run out", holder.communicate(timeout=20)[0])
        self.assertEqual(holder.returncode, 1)


if __name__ == "__main__":
    unittest.main()
