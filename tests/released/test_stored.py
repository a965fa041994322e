#!/usr/bin/env python3
"""What each release stored opens whole, and a newer format is refused.

stored/<commit>/ holds files as that release wrote them. expected.json has what the release was told
and what it reported then, and under `made` how an unusual state came about. `live_backup` is the
digest of a backup that 0.4.0 made while it ran those files. KVSERVER names today's program; the
others are beside it.
"""

import ctypes
import fcntl
import json
import os
import re
import shutil
import socket
import struct
import tarfile
import tempfile
import unittest
from pathlib import Path
from typing import Any, Dict, Iterator, List, Tuple

from migrate import digest_of_data, migrate
from releases import run, skip
from servers import PATIENCE, Store, ask_stores, kvtools, owner_of, value_at, wait_for_shares

import fleet  # In scripts/, which servers.py has put on the path.

STORED = Path(__file__).resolve().parent / "stored"
BIN = Path(os.environ["KVSERVER"]).parent
PORTS = [base + number for base in (7001, 17001) for number in range(6)]


def setUpModule() -> None:
    """The state files name fixed ports. A network namespace keeps them apart from other users."""
    new_user, new_network, set_flags, up = 0x10000000, 0x40000000, 0x8914, 1
    libc, user, group = ctypes.CDLL(None), os.geteuid(), os.getegid()
    if libc.unshare(new_network) != 0:
        if libc.unshare(new_user | new_network) != 0:
            return require_free_ports()
        for name, text in ("setgroups", "deny"), ("uid_map", f"0 {user} 1"), \
                ("gid_map", f"0 {group} 1"):
            Path("/proc/self", name).write_text(text)
    with socket.socket() as control:
        fcntl.ioctl(control, set_flags, struct.pack("16sH22x", b"lo", up))


def require_free_ports() -> None:
    for port in PORTS:
        try:
            socket.create_server((kvtools.HOST, port)).close()
        except OSError:
            skip(f"network namespaces are not allowed here, and port {port} is in use")


def view_of(server: kvtools.Server) -> Dict[str, Any]:
    """What a node remembers, without what depends on who else runs."""
    view: Dict[str, Any] = {"epoch": int(server.cluster_info()["cluster_current_epoch"])}
    for fields in map(str.split, server.text("CLUSTER", "NODES").splitlines()):
        flags = [flag for flag in fields[2].split(",") if flag not in ("fail", "fail?")]
        epoch = None if "slave" in flags else int(fields[6])
        view[fields[0]] = [fields[1], flags, fields[3], epoch, fields[8:]]
    return view


def votes_in(state_file: Path) -> Dict[str, List[str]]:
    words = state_file.read_text().split()
    ledger = words[words.index("ledger") + 1]
    votes = [] if ledger == "-" else [vote.split(":") for vote in ledger.split(";")]
    return {vote[0]: [vote[1].partition("/")[0], *vote[2:]] for vote in votes}


def contents_of(folders: List[Path]) -> Dict[Path, Any]:
    return {path: (path.stat().st_mode, path.is_file() and path.read_bytes())
            for folder in folders for path in folder.rglob("*")}


def needs(program: str) -> Any:
    return unittest.skipUnless((BIN / program).exists(), f"{program} was not built")


class Stored(unittest.TestCase):
    maxDiff = 2000

    def cases(self, kind: str) -> Iterator[Tuple[Dict[str, Any], Path]]:
        """Each case with a copy of its release's files. What it started ends with it."""
        listings = sorted(STORED.glob("*/expected.json"))
        self.assertGreaterEqual(len(listings), 2)
        for listing in listings:
            for name, case in json.loads(listing.read_text()).items():
                if case["kind"] != kind:
                    continue
                print(f"{listing.parent.name}: {name}", flush=True)
                work = Path(tempfile.mkdtemp(prefix="clusterkit-stored-"))
                self.addCleanup(shutil.rmtree, work)
                files = Path(shutil.copytree(listing.parent, work / "files"))
                if case.get("file", "").endswith(".tar.gz"):
                    with tarfile.open(files / case["file"]) as archive:
                        archive.extractall(files)
                yield case, files
                self.doCleanups()

    def node(self, program: str, directory: Path, port: int, options: List[Any]) -> Store:
        """Starts one of today's programs that take the flags of a Server."""
        if any(str(option).startswith("--restore") for option in options):
            options = [*options, "--bootstrap=automatic"]  # Stored folders need no such flag.
        node = Store(str(BIN / program), directory, port, options)
        self.addCleanup(node.kill)
        node.start()
        return node

    def server(self, directory: Path, port: Any, options: List[str]) -> kvtools.Server:
        server = kvtools.Server(os.environ["KVSERVER"], directory, int(port), options)
        self.addCleanup(server.kill)
        return server

    def assert_keys(self, servers: List[kvtools.Server], keys: Dict[str, Any]) -> None:
        for name, expected in keys.items():
            key = name.encode("latin-1")
            server = owner_of(servers, key) if len(servers) > 1 else servers[0]
            self.assertEqual(value_at(server, key), expected, name)

    def test_a_snapshot_has_each_value_and_no_other_key(self) -> None:
        for case, files in self.cases("snapshot"):
            server = self.server(files, 7001, ["--dbfilename", case["file"]])
            server.start(PATIENCE)
            kvtools.wait_until(lambda: server.call("DBSIZE") > 0, PATIENCE, "it has loaded")
            self.assert_keys([server], case["keys"])
            self.assertEqual(server.call("DBSIZE"),
                             sum(kind != "none" for kind, _, _ in case["keys"].values()))

    def test_a_node_alone_remembers_its_view_and_saves_its_votes_again(self) -> None:
        for case, files in self.cases("state file"):
            folder = files / case["folder"]
            (folder / "dump.rdb.copy").unlink(missing_ok=True)  # It would stand for election.
            server = self.server(folder, case["port"], case["options"])
            server.start(PATIENCE)
            self.assertEqual(view_of(server), case["view"])
            self.assertEqual(server.call("CLUSTER", "SAVECONFIG"), "OK")
            self.assertIn(" format ", (folder / "nodes.conf").read_text())
            self.assertEqual(votes_in(folder / "nodes.conf"), case["votes"])
            self.assertNotIn("was edited", server.log())

    def test_a_stopped_cluster_serves_each_value_and_takes_writes(self) -> None:
        for case, files in self.cases("cluster"):
            servers = [self.server(files / case["folder"] / port, port, options)
                       for port, options in case["options"].items()]
            for server in servers:
                server.start(PATIENCE)
            self.assertEqual([server.text("CLUSTER", "MYID") for server in servers], case["ids"])

            def serves(server: kvtools.Server) -> bool:
                info = server.info("replication")
                if server.cluster_info()["cluster_state"] != "ok":
                    return False
                if info["role"] == "slave":
                    return info["master_link_status"] == "up"
                return "--safe-writes" not in server.options or (
                    info["safe_writes"], info["safe_writes_tainted"]) == ("ready", "0")

            def whole() -> bool:
                return all(map(serves, servers)) and all(
                    value_at(owner_of(servers, name.encode("latin-1")), name.encode("latin-1"))
                    == expected for name, expected in case["keys"].items())

            kvtools.wait_until(whole, PATIENCE, "each shard serves all of its keys", 0.2)
            kvtools.wait_until(
                lambda: sum(server.call("DBSIZE") for server in servers) == 2 * len(case["keys"]),
                PATIENCE, "each key has two copies")
            for key in b"{a}new", b"{b}new", b"{c}new":
                kvtools.wait_until(lambda: owner_of(servers, key).call("SET", key, 1) == "OK",
                                   PATIENCE, "each shard takes a write")

    def test_safe_writes_by_gossip_are_served_by_a_copy_that_has_them_all(self) -> None:
        """The nodes start with the default, so they may switch to metadata."""
        for case, files in self.cases("gossip"):
            servers = {port: self.server(files / str(port), port, case["options"])
                       for port in case["ports"]}
            for server in servers.values():
                server.start(PATIENCE)
            if case.get("returns"):  # Until then, only replicas that lack safe writes could lead.
                port = case["absent"]
                kvtools.wait_until(
                    lambda: all(one.sees(port).health == "fail" for one in servers.values()),
                    PATIENCE, "the primary counts as failed")
                servers[port] = self.server(files / str(port), port, case["options"])
                servers[port].start(PATIENCE)
            running = list(servers.values())
            for key in b"{a}new", b"{b}new", b"{c}new":
                kvtools.wait_until(lambda: owner_of(running, key).call("SET", key, 1) == "OK",
                                   PATIENCE, "each shard takes a write")
            # The switch may pause a node once more. A wrong value ends the wait at once.
            kvtools.wait_until(lambda: self.assert_keys(running, case["keys"]) is None,
                               PATIENCE, "each key is served")
            for key in b"a", b"b", b"c":
                info = owner_of(running, key).info("replication")
                self.assertEqual(info["safe_writes_tainted"], "0", key)

    def test_a_newer_format_is_refused_and_left_as_it_is(self) -> None:
        newer = {"nodes.conf": ("( format 2)? checksum ", " format 3 checksum "),
                 "dump.rdb.copy": ("( format 2)?\n", " format 3 more\n")}
        for case, files in self.cases("cluster"):
            folder = files / case["folder"] / "7002"
            for path in (folder / name for name in newer if (folder / name).exists()):
                released = path.read_text()
                changed = re.sub(*newer[path.name], released)
                path.write_text(changed)
                server = self.server(folder, 7002, case["options"]["7002"])
                server.start(wait=0)
                kvtools.wait_until(lambda: not server.running(), PATIENCE, "it refuses to start")
                self.assertRegex(server.log_tail(3), f"{path.name} has format .*newer release")
                self.assertEqual(path.read_text(), changed)
                path.write_text(released)

    def assert_answers(self, case: Dict[str, Any], files: Path, peers: List[Any]) -> None:
        stores = [self.node("sharded_rocksdb", files / str(port), port, [*peers, *case["options"]])
                  for port in case["ports"]]
        for key, answer in case["answers"].items():
            self.assertEqual(ask_stores(stores, f"GET {key}"), answer, key)
        self.assertEqual(ask_stores(stores, "SET new 1"), "OK")

    @needs("sharded_rocksdb")
    @needs("clusterkit-ctl")
    def test_the_folders_of_nodes_with_one_shard_are_refused_and_migrate_unchanged(self) -> None:
        for case, files in self.cases("service"):
            ports = case["ports"]
            folders = [files / str(port) for port in ports]
            before = contents_of(folders)
            refused = run([BIN / "sharded_rocksdb", str(ports[0]), f"--seeds={ports[0]}",
                           f"--directory={folders[0]}"])
            self.assertEqual(refused.returncode, 1)
            self.assertIn("run each with --export=DIR", refused.stdout)
            migrate(BIN, files, ports)
            self.assertEqual(contents_of(folders), before)
            self.assertEqual(digest_of_data(files / "backup"), case["live_backup"])
            seeds = "--seeds=" + ",".join(map(str, ports[:3]))
            self.assert_answers({**case, "ports": ports[:3]}, files / "new",
                                [seeds, f"--restore={files}/backup"])

    @needs("sharded_rocksdb")
    @needs("clusterkit-ctl")
    def test_a_merge_names_what_it_lacks_and_leaves_no_backup(self) -> None:
        for case, files in self.cases("service"):
            migrate(BIN, files, case["ports"])
            first, last = (files / f"export-{case['ports'][end]}" for end in (0, -1))
            for exports, cause in (([first], "add th"), ([first, first], "are of one node"),
                                   ([last, files / "backup"], "has no complete export")):
                done = run([BIN / "clusterkit-ctl", "merge", *exports, files / "other"])
                self.assertEqual(done.returncode, 1)
                self.assertIn(cause, done.stdout)
                self.assertFalse((files / "other").exists())
            done = run([BIN / "clusterkit-ctl", "merge", first, last])
            self.assertEqual(done.returncode, 1)
            self.assertIn("is an export", done.stdout)

    @needs("sharded_rocksdb")
    @needs("clusterkit-ctl")
    def test_many_shards_and_their_backup_serve_each_value_and_become_healthy(self) -> None:
        for case, files in self.cases("seeded"):
            self.assert_answers(case, files, ["--seeds=" + ",".join(map(str, case["ports"][:3]))])
            status = [BIN / "clusterkit-ctl", str(case["ports"][0]), "status"]
            kvtools.wait_until(lambda: run(status).returncode == 0, PATIENCE, "all is well", 0.2)

    @needs("sharded_rocksdb")
    def test_a_call_that_has_killed_two_processes_is_refused_until_a_restart(self) -> None:
        for case, files in self.cases("calls"):
            port, fatal = case["ports"][0], f"GET {case['fatal']}"
            node = self.node("sharded_rocksdb", files / str(port), port,
                             [f"--seeds={port}", *case["options"]])
            self.assertEqual(ask_stores([node], "SET new 1"), "OK")
            if "cannot note its running calls" in node.log_tail():
                self.skipTest("this file system cannot hold the file of running calls")
            refusal = f"have died within {case['call']} "
            kvtools.wait_until(lambda: refusal in fleet.ask(port, fatal), PATIENCE, "a refusal")
            node.stop()
            node.start()
            for key, answer in case["answers"].items():
                self.assertEqual(ask_stores([node], f"GET {key}"), answer, key)

    @needs("clusterkit-sim")
    def test_drawn_scripts_are_read_and_break_no_rule(self) -> None:
        for case, files in self.cases("scripts"):
            scripts = sorted((files / case["folder"]).iterdir())
            self.assertEqual(len(scripts), case["count"])
            for script in scripts:
                done = run([BIN / "clusterkit-sim", "--replay", script, "--out", files])
                self.assertEqual(done.returncode, 0, f"{script.name}\n{done.stdout[-2000:]}")

    @needs("session_store")
    def test_sessions_are_kept_and_end_when_they_were_to(self) -> None:
        for case, files in self.cases("sessions"):
            answers = {f"get {name}": answer for name, answer in case["answers"].items()}
            node = self.node("session_store", files, 7001, ["--seeds=7001", "--shards=2"])
            for line, answer in [*answers.items(), ("put new 60 1", "OK")]:
                self.assertEqual(node.command(line), answer, line)

    def members(self, program: str, case: Dict[str, Any], files: Path) -> List[Store]:
        """They expect more members than there are, so they cannot found a new group."""
        seeds = "--seeds=" + ",".join(map(str, case["ports"]))
        return [self.node(program, files / str(port), port, [seeds, "--expect=9"])
                for port in case["ports"]]

    @needs("smallest_worker")
    def test_a_group_goes_on_with_greater_tokens(self) -> None:
        for case, files in self.cases("group"):
            members = self.members("smallest_worker", case, files)
            self.assertGreater(min(wait_for_shares(members)), case["token"])

    @needs("configured_member")
    def test_a_group_has_its_configuration_and_replaces_it(self) -> None:
        for case, files in self.cases("configuration"):
            members = self.members("configured_member", case, files)

            def wait_for(line: str) -> None:
                kvtools.wait_until(lambda: all(line in member.output() for member in members),
                                   PATIENCE, f"each member prints {line[:40]}")

            wait_for(f"config {case['version']} {case['value']}")
            members[0].tell(f"{case['version']} new")
            wait_for(f"config {case['version'] + 1} new")


if __name__ == "__main__":
    unittest.main()
