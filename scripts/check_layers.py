#!/usr/bin/env python3
"""Compares #include lines with the layers of docs/internals/architecture.md.

  scripts/check_layers.py [--root DIR]   one line for each violation; exit status 1 if any
  scripts/check_layers.py --selftest     proves that each rule finds what it is for
"""

import argparse
import pathlib
import re
import sys
import tempfile
from typing import Dict, Iterator, List, NamedTuple, Optional, Set, Tuple

# The protocol's folders. Each may include those before it, and none knows a clock, a thread or I/O.
PROTOCOL = ["base", "slots", "view", "events", "membership", "metadata", "health", "controller",
            "node", "bare_node", "bare_node/gossip", "node/core"]
VALUES = {"base", "slots", "view", "events"}
PURE = {*PROTOCOL, "client/rules"}
RUNTIME = {*PROTOCOL, "port", "adapters/os", "node/runtime", "group"} - {
    "bare_node", "bare_node/gossip"}
PROCESS = RUNTIME | {"adapters/wire", "admin/overview", "process/core"}

# What a layer may include, besides itself. A layer is a folder of src, without the folders below it
# that are named here. The public interfaces are the layer `port`.
ALLOWED: Dict[str, Set[str]] = {
    **{layer: set(PROTOCOL[:place]) for place, layer in enumerate(PROTOCOL)},
    "port": VALUES,
    "node/runtime": RUNTIME,
    "group": RUNTIME,
    "service": RUNTIME | {"client/rules"},
    "client/rules": VALUES,
    "client": VALUES | {"port", "client/rules", "adapters/os", "adapters/uv", "adapters/wire"},
    "adapters/os": set(),
    "adapters/wire": VALUES | {"port", "client/rules"},
    "adapters/file": VALUES | {"port", "adapters/os"},
    "adapters/uv": VALUES | {"port", "adapters/os"},
    "adapters/tls": VALUES | {"port", "adapters/os"},
    "adapters/redis": VALUES | {"port", "node/runtime", "adapters/os", "adapters/file",
                                "adapters/uv"},
    "adapters/rocksdb": VALUES | {"adapters/os", "service"},
    "adapters/postgres": VALUES | {"adapters/os", "group"},
    "adapters/kubernetes": VALUES | {"adapters/file", "group"},
    "admin/overview": VALUES | {"metadata"},
    "admin/commands": VALUES | {"controller", "admin/overview"},
    "admin/http": VALUES | {"adapters/os"},
    "admin/log": RUNTIME | {"adapters/uv", "process/core"},
    "process/core": PROCESS | {"client/rules"},
    "process": PROCESS | {"adapters/file", "adapters/uv", "admin/http", "admin/log"},
    "server/core": PROCESS | {"service"},
    "server": PROCESS | {"adapters/file", "adapters/uv", "admin/log", "process", "service",
                         "server/core"},
    "sim": PROCESS | {"bare_node", "client/rules", "service", "server/core", "admin/commands",
                      "server"},
}

# Includes against that order, by the layer that has them. This list must only shrink.
BACKWARD: Dict[str, Set[str]] = {
    # The bus carries the metadata's messages, and dials the seeds.
    "membership": {"metadata/hosting.h", "metadata/control_message.h",
                   "metadata/bootstrap/seed_dialer.h"},
    "metadata": {"health/condition.h", "health/thresholds.h"},
    "node/runtime": {"bare_node/failover_warning.h"},
    # The gateway makes the requests of a service, which are plain values.
    "process/core": {"service/requests/request.h"},
}

# Public headers that are plain values, which each layer may include.
PUBLIC_VALUES = {
    "cluster_view.h", "describe.h", "event.h", "message.h", "metrics.h", "node_status.h",
    "options.h", "placement.h", "printable.h", "random.h", "record.h", "replication_status.h",
    "routing.h", "slot.h", "slot_map.h", "time.h", "trace.h", "types.h", "voter_sets.h",
    # These are interfaces too, but the protocol needs their values.
    "codec.h", "framing.h", "secure_channel.h", "state_store.h",
}
# The other public headers. One in a directory that is not named here belongs to the layer of that
# name, or to the adapter.
PUBLIC: Dict[str, str] = {
    **{header: "base" for header in PUBLIC_VALUES},
    "failure_detector.h": "membership",
    "gossip_engine.h": "membership",
    "failover_coordinator.h": "bare_node/gossip",
    "client_core.h": "client/rules",
    "event_loop.h": "port",
    "observer.h": "port",
    "transport.h": "port",
    "node.h": "node/runtime",
    "arbiter.h": "group",
    "group_handle.h": "group",
    "group_worker.h": "group",
    "http/endpoint.h": "admin/http",
    # A process of either kind uses the values of these, and calls nothing of a service.
    "service/options.h": "group",
    "service/report.h": "group",
    "service/service.h": "group",
    "service/state_machine.h": "base",
    "server/options.h": "process/core",
    "server/group.h": "process",
}

# Engines do not know each other; the core hands results from one to the next.
ENGINES = {"copy_exit", "copy_sets", "data_guard", "empty_shard", "failover_coordinator",
           "failure_detector", "gossip_engine", "handover", "lease_quorum", "membership",
           "own_copy", "replica_migration", "serving", "slot_marks", "slot_mover",
           "vote_ledger", "voter_admission"}
ENGINE_MAY_USE = {"failover_coordinator": {"vote_ledger", "voter_admission"},
                  "voter_admission": {"failover_coordinator"}}

# Headers that bring a clock, a thread, a lock, a file, a socket or foreign randomness.
OUTSIDE = re.compile(
    r"^(chrono|condition_variable|ctime|filesystem|fstream|future|iostream|mutex|random|"
    r"semaphore|shared_mutex|stop_token|thread|time\.h|unistd\.h|fcntl\.h|signal\.h|"
    r"pthread\.h|poll\.h|netdb\.h|(sys|arpa|netinet|linux)/.*|"
    r"absl/(log|random|synchronization|base/log)[/_.].*|absl/time/clock\.h)$")
PROTOBUF = re.compile(r"^google/protobuf/|\.pb\.h$")
OPENSSL = re.compile(r"^openssl/")
UV = re.compile(r"^uv\.h$|^uv/.*\.h$")

INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]')
SUFFIXES = {".h", ".cc"}


class Violation(NamedTuple):
    path: str
    line: int
    text: str

    def __str__(self) -> str:
        return f"{self.path}:{self.line}: {self.text}"


def layer_of(path: str) -> Optional[str]:
    """The layer of a file, named from the root of the repository; None if it has none."""
    parts = path.split("/")
    if parts[:2] == ["include", "clusterkit"]:
        name = "/".join(parts[2:])
        if name in PUBLIC or len(parts) == 3:
            return PUBLIC.get(name)
        candidates = [parts[2], f"adapters/{parts[2]}"]
    elif parts[0] == "src":
        candidates = ["/".join(parts[1:-1][:depth]) for depth in (2, 1)]
    else:
        return None
    return next((layer for layer in candidates if layer in ALLOWED), None)


def target_of(header: str) -> Optional[str]:
    """The file that an include of ours names, from the root; None if it is not ours."""
    first, _, rest = header.partition("/")
    if PROTOBUF.search(header):
        return None
    if first == "clusterkit":
        return f"include/{header}"
    if rest and first in {layer.partition("/")[0] for layer in ALLOWED}:
        return f"src/{header}"
    return None


def includes(path: pathlib.Path) -> Iterator[Tuple[int, bool, str]]:
    for number, line in enumerate(path.read_text(errors="replace").splitlines(), 1):
        found = INCLUDE.match(line)
        if found:
            yield number, found.group(1) == '"', found.group(2)


def cpp_files(root: pathlib.Path, *tops: str) -> Iterator[pathlib.Path]:
    for top in tops:
        for path in sorted((root / top).rglob("*")):
            if path.suffix in SUFFIXES and path.is_file():
                yield path


class Checker:
    def __init__(self, root: pathlib.Path) -> None:
        self.root = root
        self.violations: List[Violation] = []

    def run(self) -> List[Violation]:
        for path in cpp_files(self.root, "include", "src"):
            self.check_library_file(path)
        for path in cpp_files(self.root, "examples"):
            self.check_host_file(path)
        for path in cpp_files(self.root, "tests", "fuzz", "bench"):
            self.check_test_file(path)
        return self.violations

    def report(self, path: str, line: int, text: str) -> None:
        self.violations.append(Violation(path, line, text))

    def check_library_file(self, file: pathlib.Path) -> None:
        path = file.relative_to(self.root).as_posix()
        layer = layer_of(path)
        if layer is None:
            self.report(path, 1, "belongs to no layer: see PUBLIC in scripts/check_layers.py")
            return
        public = path.startswith("include/")
        for line, quoted, header in includes(file):
            target = target_of(header)
            if target is None:
                self.check_foreign(path, line, layer, public, quoted, header)
                continue
            target_layer = layer_of(target)
            if target_layer is None:
                self.report(path, line, f"{header} belongs to no layer")
                continue
            if public and target.startswith("src/"):
                self.report(path, line, f"a public header includes the private {header}")
            elif (target_layer not in {layer, *ALLOWED[layer]}
                  and header not in BACKWARD.get(layer, ())):
                self.report(path, line,
                            f"layer {layer} must not include {header} of layer {target_layer}")
        if layer in PROTOCOL:
            self.check_engine(file, path)

    def check_foreign(self, path: str, line: int, layer: str, public: bool, quoted: bool,
                      header: str) -> None:
        if PROTOBUF.search(header):
            operators = layer == "admin/overview" and header == "clusterkit/v1/operator.pb.h"
            if (layer != "adapters/wire" and not operators) or public:
                self.report(path, line, f"protobuf ({header}) is for src/adapters/wire only")
        elif UV.match(header):
            if layer != "adapters/uv":
                self.report(path, line, f"libuv ({header}) is for layer uv only")
        elif OPENSSL.match(header):
            if layer != "adapters/tls" or public:
                self.report(path, line, f"OpenSSL ({header}) is for src/adapters/tls only")
        elif layer in PURE and OUTSIDE.match(header):
            self.report(path, line,
                        f"layer {layer} knows no clock, thread, lock or I/O: {header}")
        elif quoted and not header.startswith("absl/"):
            self.report(path, line, f'"{header}" is no header of ours: full path from src/ or '
                                    "include/, angle brackets for the system's")

    def check_engine(self, file: pathlib.Path, path: str) -> None:
        own = file.stem
        if own not in ENGINES:
            return
        may = {own} | ENGINE_MAY_USE.get(own, set())
        for line, _, header in includes(file):
            other = pathlib.PurePosixPath(header).stem
            if other in ENGINES - may:
                self.report(path, line, f"engines do not know each other: {own} -> {other}")

    def check_host_file(self, file: pathlib.Path) -> None:
        """A host sees public headers and its own files only."""
        path = file.relative_to(self.root).as_posix()
        for line, quoted, header in includes(file):
            # A host may have a .proto of its own, beside its sources.
            own_proto = file.parent / (header.split(".")[0] + ".proto")
            if PROTOBUF.search(header) and not own_proto.exists():
                self.report(path, line, f"a host does not see protobuf: {header}")
            if not quoted:
                continue
            own = (self.root / "examples" / header, file.parent / header)
            if header.startswith(("clusterkit/", "absl/")):
                continue
            if target_of(header) is not None and not any(p.exists() for p in own):
                self.report(path, line, f"a host includes public headers only, not {header}")

    def check_test_file(self, file: pathlib.Path) -> None:
        path = file.relative_to(self.root).as_posix()
        for line, _, header in includes(file):
            allowed = path.startswith(("tests/adapters/wire/", "fuzz/", "bench/"))
            if PROTOBUF.search(header) and not allowed:
                self.report(path, line,
                            f"protobuf ({header}) is for tests/adapters/wire, fuzz and bench")


# --- Self-test ------------------------------------------------------------------------------------

CLEAN = {
    "include/clusterkit/types.h": '#include "clusterkit/random.h"\n#include <string>\n',
    "include/clusterkit/random.h": "#include <cstdint>\n",
    "include/clusterkit/failover_coordinator.h": '#include "clusterkit/types.h"\n',
    "include/clusterkit/uv/uv.h": '#include <uv.h>\n#include "clusterkit/transport.h"\n',
    "include/clusterkit/transport.h": '#include "clusterkit/types.h"\n',
    "src/node/core/node_core.h": '#include "metadata/raft.h"\n#include "membership/own_role.h"\n',
    "src/bare_node/gossip/candidate.cc": '#include "clusterkit/failover_coordinator.h"\n',
    "src/adapters/wire/codec.cc": '#include "clusterkit/v1/bus.pb.h"\n#include "base/check.h"\n',
    "src/base/check.h": "#include <cstdlib>\n",
    "src/node/runtime/node.cc": '#include <mutex>\n#include "node/core/node_core.h"\n',
    "examples/kvserver/main.cc":
        '#include <uv.h>\n#include "clusterkit/types.h"\n#include "kvserver/config.h"\n',
    "examples/kvserver/config.h": "#include <string>\n",
    "tests/base/a_test.cc": '#include "base/check.h"\n#include "support/catch.h"\n',
}

# A file, the one header that it includes, and a part of the one message that is expected.
PLANTED = [
    ("src/base/x.cc", '"slots/slot_runs.h"', "layer base must not include"),
    ("src/view/x.cc", '"clusterkit/gossip_engine.h"', "layer view must not include"),
    ("src/metadata/x.cc", '"controller/proposal.h"', "layer metadata must not include"),
    ("src/metadata/bootstrap/x.cc", '"bare_node/handover.h"', "layer metadata must not include"),
    ("src/node/x.cc", '"bare_node/gossip/lease_quorum.h"', "layer node must not include"),
    ("src/node/x.cc", '"clusterkit/transport.h"', "layer node must not include"),
    ("src/node/x.cc", '"clusterkit/node.h"', "layer node must not include"),
    ("src/node/runtime/x.cc", '"clusterkit/wire/protobuf_codec.h"', "node/runtime must not"),
    ("src/group/x.cc", '"service/context.h"', "layer group must not include"),
    ("src/process/x.cc", '"service/context.h"', "layer process must not include"),
    ("src/process/x.cc", '"clusterkit/server/server.h"', "layer process must not include"),
    ("src/adapters/file/x.cc", '"adapters/wire/limits.h"', "adapters/file must not include"),
    ("src/adapters/uv/x.cc", '"clusterkit/sim/cluster.h"', "adapters/uv must not include"),
    ("src/adapters/tls/x.cc", '"clusterkit/uv/uv.h"', "adapters/tls must not include"),
    ("include/clusterkit/transport.h", '"clusterkit/gossip_engine.h"', "port must not include"),
    ("include/clusterkit/slot.h", '"base/check.h"', "includes the private"),
    ("include/clusterkit/strange.h", "<string>", "belongs to no layer"),
    ("src/extra/x.cc", "<string>", "belongs to no layer"),
    ("src/node/x.cc", '"clusterkit/strange.h"', "belongs to no layer"),
    ("src/membership/gossip_engine.cc", '"clusterkit/failure_detector.h"', "do not know each"),
    ("src/bare_node/gossip/vote_ledger.cc", '"clusterkit/failover_coordinator.h"', "do not know"),
    ("src/bare_node/x.cc", '"bare_node/gossip/claims.h"', "layer bare_node must not include"),
    ("src/node/x.h", "<mutex>", "no clock, thread, lock or I/O"),
    ("src/events/x.cc", "<chrono>", "no clock, thread, lock or I/O"),
    ("src/health/x.cc", '"absl/time/clock.h"', "no clock, thread, lock or I/O"),
    ("src/base/x.cc", "<sys/socket.h>", "no clock, thread, lock or I/O"),
    ("src/group/x.cc", "<google/protobuf/message_lite.h>", "for src/adapters/wire only"),
    ("include/clusterkit/wire/x.h", '"clusterkit/v1/bus.pb.h"', "for src/adapters/wire only"),
    ("src/admin/overview/x.cc", '"clusterkit/v1/bus.pb.h"', "for src/adapters/wire only"),
    ("src/group/x.cc", "<uv.h>", "layer uv only"),
    ("src/adapters/uv/x.cc", "<openssl/ssl.h>", "for src/adapters/tls only"),
    ("include/clusterkit/tls/tls.h", "<openssl/ssl.h>", "for src/adapters/tls only"),
    ("src/node/x.cc", '"links.h"', "no header of ours"),
    ("examples/kvserver/x.cc", '"base/check.h"', "public headers only"),
    ("examples/kvserver/x.cc", '"clusterkit/v1/bus.pb.h"', "does not see protobuf"),
    ("tests/base/x_test.cc", '"clusterkit/v1/bus.pb.h"', "for tests/adapters/wire"),
]


def write(root: pathlib.Path, files: Dict[str, str]) -> None:
    for name, text in files.items():
        path = root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


def selftest() -> int:
    failed = 0
    for name, text, expected in [("", "", "")] + PLANTED:
        with tempfile.TemporaryDirectory() as directory:
            root = pathlib.Path(directory)
            write(root, {**CLEAN, name: f"#  include {text}\n"} if name else CLEAN)
            found = [str(v) for v in Checker(root).run()]
        good = not found if not name else len(found) == 1 and expected in found[0]
        if not good:
            failed += 1
            print(f"selftest: {name or 'clean tree'}: expected {expected or 'nothing'!r}, "
                  f"found {found}")
    print(f"selftest: {len(PLANTED) + 1 - failed} passed, {failed} failed")
    return 1 if failed else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--root", type=pathlib.Path,
                        default=pathlib.Path(__file__).resolve().parent.parent)
    parser.add_argument("--selftest", action="store_true")
    arguments = parser.parse_args()
    if arguments.selftest:
        return selftest()
    violations = Checker(arguments.root.resolve()).run()
    for violation in violations:
        print(violation)
    print(f"check_layers: {len(violations)} violations")
    return 1 if violations else 0


if __name__ == "__main__":
    sys.exit(main())
