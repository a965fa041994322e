"""The kinds of fault. Each strikes, yields the nodes that it hurts, and then mends what it did."""

import contextlib
import shutil
import signal
import subprocess
import time

from cluster import BUS_PORT, COPIES_PORT

KINDS = {}
# These are promised only to a cluster that is whole.
CHANGES = ("wipe", "new-address", "join", "remove")


def kind(function):
    KINDS[function.__name__.replace("_", "-")] = function
    return function


class Fault:
    """Strikes when it is made. `alone`: there is no other fault, so commands must succeed."""

    def __init__(self, name, cluster, node, rng, alone):
        self.name, self.cluster, self.node, self.rng, self.alone = name, cluster, node, rng, alone
        cluster.say(f"{name} strikes {node} at {cluster.host(node)}")
        self.began, self.ended = time.monotonic(), None
        self._steps = KINDS[name](self, cluster, node)
        # A node may move, and a rule of the network stays where it was.
        self.places = {hurt.place for hurt in next(self._steps)}

    def mend(self):
        self.cluster.say(f"{self.name} at {self.node} ends")
        next(self._steps, None)
        self.ended = time.monotonic()

    def peer(self):
        peer = self.rng.choice(self.cluster.others(self.node))
        self.cluster.say(f"  with {peer}")
        return peer

    @contextlib.contextmanager
    def command(self, asked, *words):
        tool = self.cluster.ctl(asked, *words)
        yield
        with contextlib.suppress(subprocess.TimeoutExpired):
            tool.wait(60 if self.alone else 0)
        # Amid faults the tool may be refused, get no answer, or run out of time.
        if tool.poll() not in ((0,) if self.alone else (None, 0, 1, 3, 4)):
            self.cluster.complain(f"clusterkit-ctl {words[0]} has the status {tool.poll()}")
        tool.kill()


def sent_by(cluster, nodes):
    return f"ip saddr {{ {', '.join(map(cluster.host, nodes))} }}"


@contextlib.contextmanager
def apart(cluster, some, others, share=""):
    """Packets vanish where they arrive, because a sender would hear of its own filter."""
    with contextlib.ExitStack() as rules:
        for hearers, senders in ((some, others), (others, some)):
            for node in hearers:
                rule = f"{sent_by(cluster, senders)} {share} drop"
                rules.enter_context(cluster.filtered(node, "input", rule))
        yield


@contextlib.contextmanager
def disk(cluster, node, word):
    """See counters.cc. The next process of the node has a good disk."""
    marker = cluster.directory / f"{word}-{node.process and node.process.pid}"
    marker.touch()
    yield
    marker.unlink(missing_ok=True)


def ask_to_end(node):
    node.may_end = True
    node.signal(signal.SIGTERM)


def start_after_end(cluster, node):
    """As a supervisor does, it kills a node that takes too long."""
    if node.process and node.may_end:
        with contextlib.suppress(subprocess.TimeoutExpired):
            node.process.wait(3)
        cluster.kill(node)
    cluster.start(node)


@kind
def kill(fault, cluster, node):
    cluster.kill(node)
    yield [node]
    cluster.start(node)


@kind
def kill_all(fault, cluster, node):
    cluster.kill(*cluster.nodes)
    for each in cluster.nodes:
        cluster.start(each)
    yield cluster.nodes


@kind
def term(fault, cluster, node):
    ask_to_end(node)
    yield [node]
    if fault.alone and node.process:
        cluster.complain(f"{node} still runs after SIGTERM")
    start_after_end(cluster, node)


@kind
def restart(fault, cluster, node):
    cluster.kill(node)
    time.sleep(fault.rng.uniform(0, 0.2))
    cluster.start(node)
    yield [node]


@kind
def reboot(fault, cluster, node):
    """No connection is closed or refused, so the node is back before the others miss it."""
    with cluster.filtered(node, "output", "tcp flags & (fin | rst) != 0 drop"):
        cluster.kill(node)
        cluster.start(node)
        cluster.await_bus(node)
    yield [node]


@kind
def hang(fault, cluster, node):
    node.signal(signal.SIGSTOP)
    yield [node]
    node.signal(signal.SIGCONT)


@kind
def partition(fault, cluster, node):
    two = not fault.alone and fault.rng.random() < 0.5
    side = [node, fault.peer()] if two else [node]
    with apart(cluster, side, cluster.others(*side)):
        yield side


@kind
def cut_link(fault, cluster, node):
    with apart(cluster, [node], [fault.peer()]):
        yield [node]


@kind
def one_way(fault, cluster, node):
    """The node does not hear one peer, or all of them, and they hear it."""
    unheard = cluster.others(node) if fault.rng.random() < 0.5 else [fault.peer()]
    with cluster.filtered(node, "input", f"{sent_by(cluster, unheard)} drop"):
        yield [node]


@kind
def no_dial(fault, cluster, node):
    """The node loses the connections that it has opened, and still accepts those of others."""
    rule = f"tcp dport {{ {BUS_PORT}, {COPIES_PORT} }} reject with tcp reset"
    with cluster.filtered(node, "output", rule):
        yield [node]


@kind
def cut_port(fault, cluster, node):
    """The node's bus works, and no replication reaches it."""
    with cluster.filtered(node, "input", f"tcp dport {COPIES_PORT} drop"), \
            cluster.filtered(node, "input", f"tcp sport {COPIES_PORT} drop"):
        yield [node]


@kind
def slow_disk(fault, cluster, node):
    with disk(cluster, node, "slow"):
        yield [node]


@kind
def hung_disk(fault, cluster, node):
    with disk(cluster, node, "hangs"):
        yield [node]


@kind
def failed_disk(fault, cluster, node):
    node.may_fail = True
    with disk(cluster, node, "fails"):
        yield [node]
    cluster.kill(node)
    cluster.start(node)


@kind
def full_disk(fault, cluster, node):
    with disk(cluster, node, "full"):
        yield [node]
    log = (cluster.directory / f"{node}.log").read_bytes()
    if fault.alone and b"down to its reserve" not in log:
        cluster.complain(f"{node} has not told of its full disk")


@kind
def loss(fault, cluster, node):
    percent = fault.rng.choice((2, 10, 30))
    cluster.say(f"  {percent} % of its packets")
    with apart(cluster, [node], cluster.others(node), f"numgen random mod 100 < {percent}"):
        yield [node]


@kind
def wipe(fault, cluster, node):
    cluster.kill(node)
    shutil.rmtree(node.directory)
    cluster.lost = node
    cluster.start(node)
    yield [node]


@kind
def new_address(fault, cluster, node):
    cluster.kill(node)
    cluster.move(node)
    cluster.start(node)
    yield [node]


@kind
def join(fault, cluster, node):
    cluster.start(cluster.add())
    yield []


@kind
def remove(fault, cluster, node):
    """If other faults get in its way, the command is repeated when all has healed."""
    node.leaving = node.may_end = True
    cluster.lost = node
    with fault.command(fault.peer(), "remove", cluster.address(node)):
        yield [node]


@kind
def handover(fault, cluster, node):
    """Maintenance ends with a restart, after which the node takes primaries again."""
    with fault.command(node, "handover"):
        yield [node]
    ask_to_end(node)
    start_after_end(cluster, node)


@kind
def backup(fault, cluster, node):
    with fault.command(node, "backup", cluster.directory / f"backup-{time.monotonic_ns()}"):
        yield []
