"""The life of one cluster: power cuts under writes, a backup, and power cuts amid its restore."""

import collections
import contextlib
import random
import subprocess
import time

from cluster import Broken, Cluster
from disks import Disk
from ledger import Ledger

NODES = 3
# Each start flushes each shard, so few shards save time. But a restore needs many, so that a cut
# meets one of them amid a snapshot.
SHARDS, RESTORED_SHARDS = 4, 12
LEAST_BACKUP_BYTES = 12 << 20  # A smaller restore may end before its cuts.
MOST_RESTORES = 8


class Episode:
    """`counts` and `problems` have the result. All files are in `directory`."""

    def __init__(self, programs, directory, ports, seed):
        self.programs, self.directory, self.ports = programs, directory, ports
        self.rng = random.Random(seed)
        self.ledger = Ledger(ports)
        self.counts = collections.Counter()
        self.problems = []

    def run(self, cuts_under_writes, cuts_amid_restore):
        backup = self.directory / "backup"
        try:
            with self._new_cluster(SHARDS):
                self.cluster.wait_until_whole()
                self._cut_under_writes(cuts_under_writes)
                if cuts_amid_restore > 0:
                    self._back_up(backup)
            for _ in range(MOST_RESTORES):
                if left := cuts_amid_restore - self.counts["amid a restore"]:
                    with self._new_cluster(RESTORED_SHARDS, f"--restore={backup}"):
                        self._cut_amid_restore(left)
            if self.counts["amid a restore"] < cuts_amid_restore:
                raise Broken(f"{MOST_RESTORES} restores have ended before their cuts")
        except (Broken, OSError, subprocess.SubprocessError) as error:
            self.problems.append(str(error))
        self.counts["acknowledged"] = len(self.ledger.acknowledged)
        self.counts["lost"] = len(self.ledger.lost)

    @contextlib.contextmanager
    def _new_cluster(self, shards, *arguments):
        if self.problems:
            raise Broken("the episode ends here, so that its disks stay as they are")
        with contextlib.ExitStack() as stack:
            self.disks = [stack.enter_context(Disk(self.directory / f"disk{node}"))
                          for node in range(NODES)]
            self.cluster = stack.enter_context(Cluster(
                self.programs, self.directory, [disk.path for disk in self.disks], self.ports,
                [f"--shards={shards}", *arguments]))
            self.cluster.note(" ".join(["a new cluster", *arguments]))
            try:
                yield
            finally:
                for folder in self.cluster.set_aside():
                    self.counts["set aside"] += 1
                    self.problems.append(f"{folder} was set aside")

    def _draw_victims(self):
        return sorted(self.rng.sample(range(NODES), self.rng.choice((1, 2, NODES, NODES))))

    def _cut(self, victims, after=0.0):
        with contextlib.ExitStack() as stack:
            for node in victims:
                stack.enter_context(self.disks[node].shared())
            time.sleep(after)
            self.cluster.cut_power(self.disks, *victims)
        self.counts["cuts"] += 1
        self.counts[f"of {len(victims)}"] += 1
        self.cluster.note(f"cut {self.counts['cuts']}, of the nodes {victims}")
        for node in victims:
            self.disks[node].power_on()

    def _check(self, when, first=0):
        self.cluster.wait_until_whole()
        if lost := self.ledger.look_for(first):
            self.problems.append(f"{lost} acknowledged keys are lost {when}")

    def _cut_under_writes(self, cuts):
        def flows():
            return len(self.ledger.acknowledged) > first

        while self.counts["cuts"] < cuts:
            first = len(self.ledger.acknowledged)
            with self.ledger.writing():
                self.cluster.wait_until(flows, "no write is acknowledged", pause=0.02)
                time.sleep(self.rng.uniform(0, 0.4))
                # One cut in five is followed by another, while the nodes start.
                for _ in range(min(self.rng.choice((1, 1, 1, 1, 2)), cuts - self.counts["cuts"])):
                    victims = self._draw_victims()
                    self._cut(victims, after=self.rng.uniform(0.02, 0.3))
                    # The other nodes may elect new primaries meanwhile, and take writes.
                    time.sleep(self.rng.choice((0, 0, 1)) if len(victims) == 1 else 0)
                    self.cluster.start(*victims)
            self._check(f"after cut {self.counts['cuts']}", first)
        self._check("after the cuts under writes")

    def _back_up(self, backup):
        with self.ledger.writing(pause=0):
            self.cluster.wait_until(lambda: self.ledger.bytes() >= LEAST_BACKUP_BYTES,
                                    "too few writes are acknowledged", pause=0.5)
        done = self.cluster.ctl("backup", backup)
        if done.returncode != 0:
            raise Broken(f"the backup has failed: {done.stdout}")

    def _cut_amid_restore(self, cuts):
        """Each node gets all shards, so the restore goes on while none has as many bytes as the
        backup's values. Makes fewer cuts if it ends too soon."""
        whole = self.ledger.bytes()

        def progress():
            return max(map(self.cluster.stored_bytes, self.cluster.nodes)) / whole

        for share in sorted(self.rng.uniform(0.05, 0.8) for _ in range(cuts)):
            victims = self._draw_victims()
            # A restore that stops short never gets there, and its keys are then missed below.
            deadline = time.monotonic() + 15
            while (reached := progress()) < share and time.monotonic() < deadline:
                time.sleep(0.005)
            if not share <= reached < 1:
                break
            self._cut(victims)
            self.counts["amid a restore"] += 1
            self.cluster.start(*victims)
            # Mostly the next cut waits until the nodes have replayed their logs.
            if self.rng.random() < 0.8:
                self.cluster.wait_until(lambda: self.cluster.listens(*victims),
                                        "the nodes do not start", pause=0.01)
        self._check("after the restore")
