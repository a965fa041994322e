"""A round hurts the cluster, demands service while faults stay, and then lets all heal."""

import collections
import subprocess
import time

from cluster import FOUNDERS, Broken
from faults import CHANGES, KINDS, Fault

# In seconds, for the default node timeout of 15.
PAUSE = 5  # The longest that a call may wait while only one node has faults.
RECOVERY = 40  # The same after many faults: a restarted copy may wait two node timeouts for others.
HOLD = 25  # How long faults stay. Leases end meanwhile, and a pause from then on exceeds PAUSE.
STORM = 30  # A node that joins at first has its splits within this time.
HEALING = 120

OCCASIONS = ("alone", "when mended", "in a storm")


def is_needed_after_restarts(status, node_id, restarted):
    """Whether the only other in-sync copy of some shard is at one of the `restarted` ids.

    That copy is no majority of its set, and so waits while the node runs: docs/guarantees.md, "When
    the cluster is live".
    """
    sets = [{copy["node"] for copy in shard["copies"] if copy["state"] == "in-sync"}
            for shard in status.get("shards", [])]
    return any({node_id, other} in sets for other in restarted)


class Rounds:
    def __init__(self, cluster, load, history):
        self.cluster, self.load, self.history = cluster, load, history
        self.longest = collections.defaultdict(dict)  # By kind of fault, and by occasion.

    def storm(self, rng):
        """Faults overlap. Then all nodes but one are healed, and the faults of that one stay."""
        cluster, aimed = self.cluster, None
        founding = not self._has_served()
        processes = {node: node.process for node in cluster.nodes}
        if founding:
            # Amid faults the nodes hardly get as far as a founding, so a lull lets them begin it.
            for fault in self._overlap(rng, STORM / 4, None)[1]:
                fault.mend()
            aimed = self._watch(RECOVERY, cluster.amid_change)
        faults, active = self._overlap(rng, STORM, aimed)

        # Three copies survive the loss of one node, and a founding needs all of its nodes.
        hurt = [fault.places for fault in active if len(fault.places) == 1]
        if cluster.lost:
            hurt = [{cluster.lost.place}]
        outside = rng.choice(hurt) if hurt and self._has_served() else set()
        staying = [fault for fault in active if fault.places <= outside]
        for fault in active:
            if fault not in staying:
                fault.mend()
        if staying and self._waits_for(outside, processes):
            cluster.say("no fault stays, because restarted copies need the node that is hurt")
            while staying:
                staying.pop().mend()
        names = ", ".join(f"{fault.name} at {fault.node}" for fault in staying) or "no fault"
        cluster.say(f"a majority is healed; left: {names}")
        what, healed = f"after a storm, with {names}", time.monotonic()
        if self._recover(what):
            self._hold(what, time.monotonic())
        self._note("(founding)" if founding else "(recovery)", "in a storm", healed,
                   time.monotonic())
        self.heal(staying)
        for fault in [] if founding else faults:  # The wait for a founding is no fault's.
            self._note(fault.name, "in a storm", fault.began, min(fault.ended + 1, healed))

    def single(self, name, aim, rng):
        """One fault strikes a cluster at rest, or at the start of a split, and stays."""
        cluster = self.cluster
        self.heal([])
        if name == "remove" and len(cluster.nodes) == FOUNDERS:
            cluster.start(cluster.add())
            self.heal([])
        # A node that has just returned leads no shard yet, and would be an easy loss.
        node = {"": lambda: rng.choice(cluster.leaders()), "controller": cluster.controller,
                "split": lambda: self._await_split(rng)}[aim]()
        if not node:
            raise Broken(f"there is no {aim} to aim at")
        label = f"{name}@{aim}" if aim else name
        what = f"{label} at {node}"
        fault = Fault(name, cluster, node, rng, True)
        everywhere = len(fault.places) > 1
        if not everywhere or self._recover(what):
            self._hold(what, time.monotonic() if everywhere else fault.began)
        mended = time.monotonic()
        self._note(label, "alone", fault.began, mended)
        self.heal([fault])
        self._note(label, "when mended", mended, time.monotonic())
        self._judge(f"after the end of {what}", mended)

    def heal(self, faults):
        """Mends the faults, and waits until the cluster is whole, at rest, and takes all writes."""
        cluster, began = self.cluster, time.monotonic()
        for fault in faults:
            fault.mend()

        def at_rest():
            status = cluster.status()
            self._finish_removal(status)
            return cluster.is_whole(status) and not status["moves"]
        if not (self._watch(HEALING, at_rest, 1) and self.serves("INCR", began, HEALING)):
            self._keep_status()
            raise Broken(f"the cluster has not healed {HEALING} s after the last fault")
        cluster.lost = None
        cluster.amid_change()

    def serves(self, command, since, seconds):
        return self._watch(seconds, lambda: not self.history.unserved(
            command, self.load.slots, since), 0.1)

    def _watch(self, seconds, found=lambda: None, pause=0.02):
        """Waits until something is found, and returns that. None: the time is up."""
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            self.cluster.reap()
            if self.load.error:
                raise Broken(f"the load has stopped: {self.load.error!r}")
            if result := found():
                return result
            time.sleep(pause)
        return None

    def _overlap(self, rng, seconds, aimed):
        """Returns all faults, and those that are not mended. The first strikes `aimed`, if any."""
        cluster, end = self.cluster, time.monotonic() + seconds
        faults, active = [], []
        while time.monotonic() < end:
            # Only the first fault is likely to find the cluster whole.
            name = rng.choice(CHANGES if not faults and rng.random() < 0.7 else list(KINDS))
            if aimed:
                name = rng.choice(("kill", "restart", "hang", "partition"))
            elif name in CHANGES and not self._allows(name):
                continue
            if len(active) > rng.randrange(3):
                active.pop(rng.randrange(len(active))).mend()
            node = aimed or (rng.random() < 0.3 and cluster.controller())
            faults.append(Fault(name, cluster, node or rng.choice(cluster.nodes), rng, False))
            active.append(faults[-1])
            aimed = self._watch(rng.choice((0.1, 0.5, 1, 2, 4)), cluster.amid_change)
        return faults, active

    def _waits_for(self, places, processes):
        """`processes`: those of the nodes before the storm."""
        cluster = self.cluster
        outside = [node for node in cluster.nodes if node.place in places and node.process]
        restarted = [node.id() for node in cluster.others(*outside)
                     if node.process is not processes.get(node)]
        return any(is_needed_after_restarts(self._await_status(other), node.id(), restarted)
                   for node in outside for other in cluster.others(node)[:1])

    def _await_status(self, node):
        """The end of a fault may have just restarted the node, which then does not listen yet."""
        return self._watch(PAUSE, lambda: self.cluster.status(asked=node)) or {}

    def _has_served(self):
        return not self.history.unserved("INCR", self.load.slots, 0)

    def _allows(self, change):
        size = len(self.cluster.nodes)
        if (change == "join" and size >= 5) or (change == "remove" and size == FOUNDERS):
            return False
        if not (self._has_served() and self.cluster.is_whole(self.cluster.status(patience=0.5))):
            return False
        self.cluster.lost = None
        return True

    def _await_split(self, rng):
        """Shards are never merged, so only a cluster that is larger than ever splits them."""
        cluster = self.cluster
        for _ in range(cluster.most_nodes + 1 - len(cluster.nodes)):
            cluster.start(cluster.add())
        node = self._watch(HEALING, cluster.amid_change)
        time.sleep(rng.uniform(0, 0.3))
        return node

    def _finish_removal(self, status):
        cluster = self.cluster
        for node in [node for node in cluster.nodes if node.leaving and status.get("nodes")]:
            if any(each["address"] == cluster.address(node) for each in status["nodes"]):
                cluster.ctl(cluster.others(node)[0], "remove", cluster.address(node),
                            "--timeout=30s").wait(60)
            elif node.process:
                cluster.kill(node)  # It was forgotten while it was cut off, and could come back.
            else:
                cluster.drop(node)

    def _recover(self, what):
        since = time.monotonic()
        if self.serves("INCR", since, RECOVERY):
            return True
        self._fail(what, self.history.unserved("INCR", self.load.slots, since),
                   f"take no write within {RECOVERY} s")
        return False

    def _hold(self, what, since):
        self._watch(HOLD, pause=0.2)
        if self._judge(what, since) and (idle := self.history.unserved(
                "INCR", self.load.slots, since)):
            self._fail(what, idle, "have taken no write")

    def _judge(self, what, since):
        pauses = self.history.pauses(since, time.monotonic())
        late = [slot for slot, pause in pauses.items() if pause > PAUSE]
        if late:
            self._fail(what, late, f"wait more than {PAUSE} s, up to {max(pauses.values()):.1f} s")
        return not late

    def _fail(self, what, slots, how):
        self.cluster.complain(f"{what}: {len(slots)} of {len(self.load.slots)} counters, in slots "
                              f"between {min(slots)} and {max(slots)}, {how}")
        self._keep_status()

    def _keep_status(self):
        """The first node may be the one that is hurt, so all are asked."""
        tools = [(node, self.cluster.ctl(node, "status", stdout=subprocess.PIPE))
                 for node in self.cluster.nodes]
        with open(self.cluster.directory / "status.log", "a") as log:
            print(f"the controller is {self.cluster.controller()}", file=log)
            for node, tool in tools:
                text = tool.communicate(timeout=60)[0].decode()
                print(f"{time.monotonic():.3f} {node}\n{text}", file=log)

    def _note(self, name, occasion, begin, end):
        pauses = self.history.pauses(begin, end).values()
        self.longest[name][occasion] = max([self.longest[name].get(occasion, 0), *pauses])
