#!/usr/bin/env python3
"""The Python client in ordinary programs: with signals, exits, names, event loops and gevent.

Each test runs a program of its own against scripted nodes. It must end in time, with status 0, and
without a word on stderr.
"""

import asyncio
import contextlib
import importlib.util
import os
import signal
import subprocess
import sys
import textwrap
import threading
import unittest

from built import kvtools
from mock_nodes import PATIENCE, Cluster, hold, until, wire
from side_by_side import side_by_side

PRELUDE = """
import os, sys, time
SEEDS, PORT = [sys.argv[1]], int(sys.argv[1].rpartition(":")[2])
def count(what): return len(os.listdir("/proc/self/" + what))
def until(done):
    while not done(): time.sleep(0.01)
def error_of(call, *arguments, **options):
    try: call(*arguments, **options)
    except clusterkit.Error as error: return error
"""


class Program(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(1))
        self.node, = self.cluster.nodes

    def start(self, text):
        # Python warns of any fork in a process with threads.
        program = self.enterContext(kvtools.spawn(
            [sys.executable, "-B", "-u", "-W", "error::ResourceWarning", "-W",
             "ignore::DeprecationWarning", "-c", PRELUDE + textwrap.dedent(text), self.node.seed],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
            start_new_session=True))

        def kill():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(program.pid, signal.SIGKILL)
        watchdog = threading.Timer(PATIENCE, kill)  # For a test that waits for a line of output.
        watchdog.start()
        self.addCleanup(kill)
        self.addCleanup(watchdog.cancel)
        return program

    def finish(self, program):
        output, errors = program.communicate(timeout=PATIENCE)
        self.assertEqual((errors, program.returncode), ("", 0))
        return output.strip()

    def output(self, text):
        return self.finish(self.start(text))

    def identities(self):
        return {frame.client for frame in self.node.frames if frame.requests}


class Signals(Program):
    def test_a_handler_can_call_wherever_it_interrupts_a_call(self):
        # A trace function runs between any two lines, as a handler may.
        self.assertGreater(int(self.output("""
            import clusterkit
            client, calls = clusterkit.Client(SEEDS), []
            def interrupt(frame, event, argument):
                calls.append(client.read("k", ""))
                return interrupt
            sys.settrace(interrupt)
            client.write("k", "")
            sys.settrace(None)
            print(calls.count(b"a"))
        """)), 20)

    def test_a_handler_can_close_wherever_it_interrupts_the_first_call(self):
        self.assertEqual(self.output("""
            import clusterkit, itertools
            for line in itertools.count(0, 7):
                client, lines = clusterkit.Client(SEEDS, connect_timeout=0), itertools.count()
                def interrupt(frame, event, argument):
                    if "clusterkit" not in frame.f_code.co_filename: return None
                    if next(lines) == line: client.close()
                    return interrupt
                sys.settrace(interrupt)
                error = error_of(client.read, "k", "")
                sys.settrace(None)
                client.close()
                assert not error or error.code.name == "CANCELLED", error
                if next(lines) <= line: break
            until(lambda: count("task") == 1)
            print(line > 20)
        """), "True")

    def test_a_handler_can_call_while_its_thread_is_writing_to_the_log(self):
        self.assertEqual(self.output("""
            import clusterkit, logging
            logging.basicConfig(level=logging.INFO, filename=os.devnull)
            with logging.root.handlers[0].lock, clusterkit.Client(SEEDS) as client:
                print(client.read("k", ""))
        """), "b'a'")

    def test_a_handler_can_call_while_its_thread_is_starting_another(self):
        self.assertEqual(self.output("""
            import clusterkit, logging, threading
            logging.basicConfig(level=logging.INFO, filename=os.devnull)
            with threading._active_limbo_lock, clusterkit.Client([f"localhost:{PORT}"]) as client:
                print(client.read("k", ""))
        """), "b'a'")

    def test_ctrl_c_cancels_the_call_at_the_node(self):
        program = self.start("""
            import clusterkit, math, signal
            signal.signal(signal.SIGINT, signal.default_int_handler)
            client = clusterkit.Client(SEEDS)
            try: client.read("k", "", until_not="a", timeout=math.inf)
            except KeyboardInterrupt: print(client.read("k", ""))
            input()
        """)
        until(lambda: self.node.requests, "the read waits")
        program.send_signal(signal.SIGINT)
        until(lambda: self.node.cancels, "the cancel arrives")
        self.assertEqual(self.node.cancels, [self.node.requests[0].number])
        print(file=program.stdin)
        self.assertEqual(self.finish(program), "b'a'")

    def test_a_process_that_was_stopped_blames_no_node(self):
        self.node.respond = hold
        program = self.start("import clusterkit; print(clusterkit.Client(SEEDS).read('k', ''))")
        until(lambda: self.node.links, "the client connects")
        self.node.fall_silent()
        until(lambda: self.node.requests, "the read arrives")
        program.send_signal(signal.SIGSTOP)
        self.assertRaises(subprocess.TimeoutExpired, program.wait, 3.5)
        program.send_signal(signal.SIGCONT)
        self.assertRaises(subprocess.TimeoutExpired, program.wait, 0.2)
        self.node.tell(answers=[{"number": self.node.requests[0].number, "text": b"late"}])
        self.assertEqual((self.finish(program), self.node.dials), ("b'late'", 1))


class Ends(Program):
    def test_a_finalizer_may_call_and_close_while_the_interpreter_ends(self):
        self.assertRegex(self.output("""
            import clusterkit
            class Counters:
                def __init__(self): self.client = clusterkit.Client(SEEDS)
                def __del__(self, write=os.write):
                    try: self.client.read("k", "")
                    except Exception as error: write(1, f"{error}".encode())
                    self.client.close()
            counters = Counters()
        """), "FAILED_PRECONDITION.*atexit")

    def test_an_atexit_function_may_call_and_close(self):
        self.assertEqual(self.output("""
            import atexit
            atexit.register(lambda: (print(client.write("k", "")), client.close()))
            import clusterkit
            client = clusterkit.Client(SEEDS)
        """), "b'a'")

    def test_a_finalizer_on_the_clients_own_thread_is_refused_and_may_close(self):
        self.assertRegex(self.output("""
            import clusterkit, gc, threading
            client, done = clusterkit.Client(SEEDS), []
            def finalize(*_):
                if threading.get_native_id() != os.getpid() and not done:
                    done.append(error_of(client.read, "k", ""))
                    client.close()
            gc.callbacks.append(finalize)
            gc.set_threshold(1)
            while not done: error_of(client.read, "k", "")
            until(lambda: count("task") == 1)
            print(done[0])
        """), "FAILED_PRECONDITION.*own thread")

    def test_a_call_ends_although_a_finalizer_holds_the_clients_thread_up(self):
        self.assertRegex(self.output("""
            import clusterkit, gc, threading
            client = clusterkit.Client(SEEDS)
            def finalize(*_):
                if threading.get_native_id() != os.getpid(): time.sleep(600)
            gc.callbacks.append(finalize)
            gc.set_threshold(1)
            while not (error := error_of(client.write, "k", "", timeout=0.4)): pass
            print(error)
        """), "UNKNOWN.*held up")

    def test_dropped_clients_leave_no_thread_and_no_descriptor(self):
        self.output("""
            import asyncio, clusterkit, gc
            gc.disable()
            before = count("task"), count("fd")
            for _ in range(10):
                clusterkit.Client(SEEDS).write("k", "")
                assert error_of(clusterkit.Client(SEEDS).read, "k", "", until_not="a", timeout=0.01)
                assert error_of(clusterkit.Client, [f"no..name:{PORT}"], connect_timeout=0.01)
                asyncio.run(clusterkit.AsyncClient(SEEDS).write("k", ""))
            until(lambda: (count("task"), count("fd")) == before)
        """)

    def test_a_client_that_gets_no_descriptor_or_thread_says_so_and_recovers(self):
        self.assertRegex(self.output("""
            import clusterkit, resource, threading
            client, before = clusterkit.Client(SEEDS, connect_timeout=0), count("fd")
            limits = resource.getrlimit(resource.RLIMIT_NOFILE)
            for free in range(3):
                resource.setrlimit(resource.RLIMIT_NOFILE, (before - 1 + free, limits[1]))
                print(error_of(client.read, "k", "", timeout=0.3))
            resource.setrlimit(resource.RLIMIT_NOFILE, limits)
            threading.stack_size(1 << 50)
            print(error_of(client.read, "k", ""))
            threading.stack_size(0)
            print(count("fd") - before, client.read("k", ""))
        """), r"^(RESOURCE_EXHAUSTED.*descriptors.*\n){3}RESOURCE_EXHAUSTED.*thread.*\n0 b'a'$")


class Forks(Program):
    def test_a_child_has_its_own_identity_and_no_copy_of_the_parents_connection(self):
        program = self.start("""
            import clusterkit
            client = clusterkit.Client(SEEDS)
            client.write("k", "")
            if os.fork() == 0:
                input()
                print(client.write("k", "", timeout=30))
        """)
        self.assertEqual(program.wait(PATIENCE), 0)
        until(lambda: not self.node.links, "the parent's connection ends with the parent")
        print(file=program.stdin)
        self.assertEqual((self.finish(program), len(self.identities())), ("b'a'", 2))

    def test_children_call_although_threads_were_amid_calls_at_their_forks(self):
        self.output("""
            import clusterkit, threading
            client = clusterkit.Client(SEEDS)
            def work():
                while True: client.read("k", "")
            threading.Thread(target=work, daemon=True).start()
            for _ in range(10):
                if os.fork() == 0:
                    os._exit(client.write("k", "") != b"a")
                assert os.wait()[1] == 0
        """)
        self.assertEqual(len(self.identities()), 11)

    def test_no_fork_happens_while_a_handler_of_the_log_holds_a_lock(self):
        # The lock stands for that of sys.stderr, which a child inherits as it is.
        self.assertEqual(self.output("""
            import clusterkit, logging, threading
            lock = threading.Lock()
            class Slow(logging.Handler):
                def emit(self, record):
                    with lock: os.write(writing[1], b"x"), time.sleep(0.1)
            writing = os.pipe()
            logging.basicConfig(level=logging.INFO, handlers=[Slow()])
            client = clusterkit.Client(SEEDS, connect_timeout=0)
            threading.Thread(target=client.read, args=("k", "")).start()
            os.read(writing[0], 1)
            if os.fork() == 0: os._exit(lock.locked())
            print(os.wait()[1])
        """), "0")

    def test_a_copy_is_a_client_of_its_own(self):
        self.output("""
            import clusterkit, copy
            client = clusterkit.Client(SEEDS)
            for way in copy.copy, copy.deepcopy:
                with way(client) as other: other.write("k", "")
            client.write("k", "")
        """)
        self.assertEqual(len(self.identities()), 3)

    def test_a_child_knows_the_nodes_and_has_seen_the_writes_of_its_parent(self):
        successor, = self.enterContext(Cluster(1)).nodes
        self.cluster.members, self.cluster.leader = [successor], successor
        program = self.start("""
            import clusterkit
            client = clusterkit.Client(SEEDS)
            print(client.write("k", ""))
            input()
            if os.fork() == 0:
                client.read("unused", "", max_age=3600)
                print(client.read("k", "", max_age=3600))
        """)
        self.assertEqual(program.stdout.readline(), "b'a'\n")
        self.node.stop()
        print(file=program.stdin)
        self.assertEqual(self.finish(program), "b'a'")
        self.assertEqual(successor.requests[-2].max_age_us, 3600 * 10**6)
        self.assertLess(successor.requests[-1].max_age_us, PATIENCE * 10**6)

    def test_a_write_that_is_open_at_a_fork_is_acknowledged_to_the_parent_alone(self):
        self.node.respond = hold
        program = self.start("""
            import clusterkit, signal
            signal.signal(signal.SIGUSR1, lambda *_: os.fork() and os.wait())
            try: print(clusterkit.Client(SEEDS).write("k", ""))
            except clusterkit.Unknown as error: print(error)
        """)
        until(lambda: self.node.requests, "the write arrives")
        program.send_signal(signal.SIGUSR1)
        self.assertIn("before a fork", program.stdout.readline())
        self.node.tell(answers=[{"number": self.node.requests[0].number, "text": b"done"}])
        self.assertEqual((self.finish(program), len(self.node.requests)), ("b'done'", 1))


class Names(Program):
    def test_a_name_resolves_after_the_main_thread_has_ended(self):
        self.assertEqual(self.output("""
            import clusterkit, threading
            client = clusterkit.Client([f"localhost:{PORT}"], connect_timeout=0)
            def work():
                threading.main_thread().join()
                print(client.write("k", ""))
            threading.Thread(target=work).start()
        """), "b'a'")

    def test_a_name_resolves_while_the_default_executor_is_busy(self):
        self.assertEqual(self.output("""
            import asyncio, clusterkit, threading
            async def main(done):
                jobs = asyncio.gather(*(asyncio.to_thread(done.wait) for _ in range(40)))
                await asyncio.sleep(0)
                try: print(await clusterkit.AsyncClient([f"localhost:{PORT}"]).write("k", ""))
                finally: done.set()
                await jobs
            asyncio.run(main(threading.Event()))
        """), "b'a'")

    def test_silent_and_refusing_addresses_of_a_name_are_passed(self):
        # A listener whose queue is full drops further dials.
        self.assertEqual(self.output("""
            import clusterkit, socket
            with socket.create_server(("127.0.0.1", 0), backlog=0) as full, socket.socket() as shut:
                shut.bind(("127.0.0.1", 0))
                with socket.create_connection(full.getsockname()):
                    places = [full.getsockname()] * 12 + [shut.getsockname(), ("127.0.0.1", PORT)]
                    socket.getaddrinfo = lambda *_, **__: [
                        (socket.AF_INET, socket.SOCK_STREAM, 6, "", place) for place in places]
                    with clusterkit.Client(["store.test:1"], connect_timeout=30) as client:
                        print(client.read("k", ""))
        """), "b'a'")

    def test_a_slow_name_server_is_named_and_waited_for_and_holds_up_no_other_seed(self):
        self.assertRegex(self.output("""
            import clusterkit, socket
            resolve, asked = socket.getaddrinfo, []
            def slow(host, *arguments, **options):
                asked.append(host)
                time.sleep(4 if host == "slow.test" else 600)
                return resolve("127.0.0.1", *arguments, **options)
            socket.getaddrinfo = slow
            with clusterkit.Client(["never.test:1", *SEEDS], connect_timeout=30): pass
            with clusterkit.Client([f"slow.test:{PORT}"], connect_timeout=0) as client:
                print(error_of(client.read, "k", "", timeout=3.5))
                print(client.read("k", ""), asked.count("slow.test"))
        """), r"from the name server.*\nb'a' [12]$")


class EventLoops(Program):
    def test_one_client_serves_loops_after_and_beside_each_other(self):
        self.assertEqual(self.output("""
            import asyncio, clusterkit, concurrent.futures
            client = clusterkit.AsyncClient(SEEDS)
            def write(_): return asyncio.run(client.write("k", ""))
            with concurrent.futures.ThreadPoolExecutor(8) as threads:
                print({*threads.map(write, range(40)), write(0), write(0)})
            asyncio.run(client.close())
        """), "{b'a'}")
        self.assertEqual(len(self.identities()), 1)

    def test_cancelled_tasks_and_the_end_of_a_loop_cancel_at_the_node(self):
        program = self.start("""
            import asyncio, clusterkit
            client = clusterkit.AsyncClient(SEEDS)
            async def main():
                tasks = [asyncio.create_task(client.read("k", "", until_not="a"))
                         for _ in range(5000)]
                await asyncio.sleep(0)
                await asyncio.to_thread(input)
                tasks[0].cancel()
            asyncio.run(main())
            input()
        """)
        until(lambda: len(self.node.requests) == 5000, "the reads wait")
        print(file=program.stdin, flush=True)
        until(lambda: len(self.node.cancels) == 5000, "the cancels arrive")
        self.assertCountEqual(self.node.cancels, [each.number for each in self.node.requests])
        self.assertLessEqual(max(len(frame.cancel) for frame in self.node.frames), 4096)
        print(file=program.stdin)
        self.finish(program)

    @unittest.skipUnless(hasattr(asyncio, "eager_task_factory"), "needs Python 3.12")
    def test_with_eager_tasks_a_dial_that_failed_at_once_is_repeated(self):
        self.assertEqual(self.output("""
            import asyncio, clusterkit, errno, socket
            class Unroutable(socket.socket):
                failures = 3
                def __init__(self, family=-1, *arguments, **options):
                    if family == socket.AF_INET and Unroutable.failures:
                        Unroutable.failures -= 1
                        raise OSError(errno.ENETUNREACH, "no route")
                    super().__init__(family, *arguments, **options)
            async def main():
                asyncio.get_running_loop().set_task_factory(asyncio.eager_task_factory)
                socket.socket = Unroutable
                client = clusterkit.AsyncClient(SEEDS)
                print(await asyncio.create_task(client.read("k", "")))
                await client.close()
            asyncio.run(main())
        """), "b'a'")


@unittest.skipUnless(importlib.util.find_spec("gevent"), "needs gevent")
class Gevent(Program):
    WORK = """
        waiter = gevent.spawn(client.read, "k", "", until_not="a")
        writes = [gevent.spawn(client.write, "k", "") for _ in range(20)]
        print({write.get() for write in writes}, waiter.ready())
        waiter.kill()
        client.read("k", "")
        client.close()
    """

    def check(self, beginning):
        self.assertEqual(self.output(textwrap.dedent(beginning) + textwrap.dedent(self.WORK)),
                         "{b'a'} False")
        self.assertEqual(len(self.node.cancels), 1)

    def test_greenlets_call_at_the_same_time(self):
        self.check("""
            import gevent.monkey; gevent.monkey.patch_all()
            import clusterkit
            client = clusterkit.Client([f"localhost:{PORT}"], connect_timeout=30)
        """)

    def test_a_client_from_before_the_patch_goes_on(self):
        self.check("""
            import clusterkit, gevent.monkey
            client = clusterkit.Client([f"localhost:{PORT}"], connect_timeout=30)
            gevent.monkey.patch_all(ssl=False)
        """)

    def test_greenlets_that_survive_a_fork_leave_the_parents_connection_alone(self):
        self.check("""
            import gevent.monkey; gevent.monkey.patch_all()
            import clusterkit
            client = clusterkit.Client(SEEDS, connect_timeout=30)
            child = os.fork()
            for _ in range(50): client.write("k", "")
            if child == 0: os._exit(os.fork() and os.wait()[1])
            assert os.waitpid(child, 0)[1] == 0
        """)
        self.assertEqual((len(self.identities()), self.node.dials), (2, 2))


class Logs(Program):
    def test_the_log_tells_of_connections_and_a_peers_text_stays_text(self):
        program = self.start("""
            import clusterkit, logging
            logging.basicConfig(stream=sys.stdout, level=logging.INFO,
                                format="%(name)s %(levelname)s %(message)s")
            client = clusterkit.Client(SEEDS, connect_timeout=30)
            input()
        """)
        self.assertEqual(program.stdout.readline(),
                         f"clusterkit INFO {self.node.seed}: connected\n")
        self.node.tell(farewell=b"%s\n\x1b[2J\xff")
        self.assertEqual(program.stdout.readline(),
                         f"clusterkit WARNING {self.node.seed}: %s\\n\\x1b[2J\\xff\n")
        print(file=program.stdin)
        self.finish(program)

    def test_a_program_without_handlers_hears_nothing(self):
        self.node.stop()
        self.assertIn("UNAVAILABLE", self.output("""
            import clusterkit
            print(error_of(clusterkit.Client, SEEDS, connect_timeout=0.3))
        """))

    def test_a_handler_may_call_the_client(self):
        self.assertEqual(self.output("""
            import clusterkit, logging
            client, answers = clusterkit.Client(SEEDS, connect_timeout=0), []
            class Shipper(logging.Handler):
                def emit(self, record): answers.append(client.write("log", record.getMessage()))
            logging.basicConfig(level=logging.INFO, handlers=[Shipper()])
            client.read("k", "")
            until(lambda: answers)
            print(answers[0])
        """), "b'a'")

    def test_after_a_failure_of_its_thread_the_client_logs_it_and_goes_on(self):
        self.node.respond = lambda request: {"kind": wire.DONE if request.data else wire.LIMITED}
        self.assertRegex(self.output("""
            import clusterkit, io, logging
            logging.basicConfig(stream=(log := io.StringIO()))
            client = clusterkit.Client(SEEDS, connect_timeout=30)
            clusterkit._core.Core._on_failure = None
            print(error_of(client.write, "k", ""), client.write("k", "x"))
            until(lambda: "TypeError" in log.getvalue())
        """), "UNKNOWN.*thread has failed.* b''")


def load_tests(_loader, suites, _pattern):
    return side_by_side(suites, Program, width=4)


if __name__ == "__main__":
    unittest.main()
