#!/usr/bin/env python3
"""Faults against real processes: seeds, many shards, RocksDB, the Client and default timeouts.

  tests/process/nemesis/run.py [--seed N] [--bin DIR] [--out DIR] [ROUND...]

A ROUND is `storm`, in which faults overlap, or one KIND of fault, or KIND@controller, or
KIND@split. In each, the faults of one node stay while all slots must serve. Without ROUNDs there
are three storms, the first from the start of the nodes, and each kind once: about 20 minutes.
The seed fixes the draws, but not the timing.

It needs root, iproute2 and nftables, and touches only network namespaces that it makes. The status
is 1 after a problem, whose logs are kept, and 2 if something is missing.
"""

import argparse
import contextlib
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time

sys.dont_write_bytecode = True
ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path += [str(ROOT / "scripts"), str(ROOT / "tests/process")]

import network  # noqa: E402
from cluster import FOUNDERS, Broken, Cluster  # noqa: E402
from faults import CHANGES, KINDS  # noqa: E402
from history import History  # noqa: E402
from load import Load  # noqa: E402
from rounds import OCCASIONS, RECOVERY, Rounds  # noqa: E402

PROGRAMS = ("nemesis_counters", "clusterkit-ctl", "check_history")
SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
PLACES = 8


def draw_plan(rng):
    plan = [name + rng.choice(("", "@controller")) for name in KINDS]
    plan += ["storm", "storm", rng.choice(("hang", "kill", "partition", "term")) + "@split"]
    rng.shuffle(plan)
    return ["storm", *plan]


def parse():
    parser = argparse.ArgumentParser(description=__doc__, epilog="kinds: " + " ".join(KINDS),
                                     formatter_class=argparse.RawDescriptionHelpFormatter,
                                     usage=argparse.SUPPRESS)
    parser.add_argument("rounds", nargs="*", metavar="ROUND")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    parser.add_argument("--bin", type=pathlib.Path, default=ROOT / "build/release/bin")
    parser.add_argument("--out", type=pathlib.Path, default=tempfile.gettempdir(),
                        help="where the folder for logs and data is made")
    arguments = parser.parse_args()
    known = {"storm", *KINDS, *(f"{name}@controller" for name in KINDS),
             *(f"{name}@split" for name in KINDS if name not in CHANGES)}
    for name in set(arguments.rounds) - known:
        parser.error(f"there is no round {name}; the kinds are {', '.join(KINDS)}")
    if os.geteuid() != 0:
        parser.error("network namespaces need root")
    for tool, package in (("ip", "iproute2"), ("nft", "nftables")):
        if not shutil.which(tool):
            parser.error(f"`{tool}` is missing: install the package {package}")
    if not all((arguments.bin / name).exists() for name in PROGRAMS):
        parser.error(f"{arguments.bin} lacks programs: install librocksdb-dev, and run "
                     f"scripts/build.sh release {' '.join(PROGRAMS)}")
    return arguments


def ignore_signals():
    for number in SIGNALS:
        signal.signal(number, signal.SIG_IGN)


def interrupt(number, _):
    ignore_signals()
    raise Broken(f"ended by {signal.Signals(number).name}")


def play(rounds, plan, seed):
    cluster = rounds.cluster
    for node in [cluster.add() for _ in range(FOUNDERS)]:
        cluster.start(node)
    for number, name in enumerate(plan, 1):
        cluster.say(f"round {number} of {len(plan)}: {name}")
        rng = random.Random(f"{seed} {number}")
        if name == "storm":
            rounds.storm(rng)
        else:
            kind, _, aim = name.partition("@")
            rounds.single(kind, aim, rng)
    # The last reads show whether each write has counted once.
    rounds.load.command = "GET"
    if not rounds.serves("GET", time.monotonic(), RECOVERY):
        raise Broken("not all counters can be read at the end")


def report(longest):
    print(f"{'longest pause in seconds':24}" + "".join(f"{name:>13}" for name in OCCASIONS))
    for name, pauses in sorted(longest.items()):
        cells = (f"{pauses[each]:.1f}" if each in pauses else "-" for each in OCCASIONS)
        print(f"{name:24}" + "".join(f"{cell:>13}" for cell in cells))


def main():
    arguments = parse()
    seed, programs = arguments.seed, arguments.bin.resolve()
    plan = arguments.rounds or draw_plan(random.Random(seed))
    with contextlib.ExitStack() as stack:
        # A signal waits until all that it would leave behind is on the stack.
        early = []
        for number in SIGNALS:
            signal.signal(number, lambda *signalled: early.append(signalled))
        try:
            net = stack.enter_context(network.Network(PLACES))
        except network.Unavailable as reason:
            print(reason, file=sys.stderr)
            return 2
        arguments.out.mkdir(parents=True, exist_ok=True)
        directory = pathlib.Path(tempfile.mkdtemp(prefix=f"nemesis-{seed}-", dir=arguments.out))
        cluster = stack.enter_context(Cluster(net, programs, directory.resolve()))
        cluster.say(f"seed {seed}, in {directory}: {' '.join(plan)}")
        history = stack.enter_context(contextlib.closing(History(directory / "history.log")))
        load = stack.enter_context(Load(cluster, history, random.Random(seed)))
        rounds = Rounds(cluster, load, history)
        stack.callback(ignore_signals)
        try:
            for number in SIGNALS:
                signal.signal(number, interrupt)
            if early:
                interrupt(*early[0])
            play(rounds, plan, seed)
        except (Broken, subprocess.SubprocessError) as error:
            cluster.complain(str(error))
    for number in SIGNALS:
        signal.signal(number, signal.SIG_DFL)

    violations = history.violations(programs / "check_history")
    for violation in violations[:10]:
        cluster.complain(f"not linearizable: {violation}")
    report(rounds.longest)
    print(f"calls: {dict(history.ends)}; {len(violations)} counters are not linearizable")
    if cluster.problems:
        print(*cluster.problems, sep="\n")
        print(f"FAILED. The logs are in {directory}. To repeat it: {sys.argv[0]} --seed {seed}",
              *arguments.rounds)
        return 1
    shutil.rmtree(directory)
    print(f"seed {seed} passed")
    return 0


if __name__ == "__main__":
    sys.exit(main())
