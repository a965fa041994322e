"""The known nodes, and the connections to them."""

import asyncio
import bisect
import dataclasses
import math
import os
import random
import secrets
import ssl
import struct
import time
from typing import Any, Optional

from google.protobuf import message  # type: ignore[import]

from ._errors import Code, DeadlineExceeded, Error, Unknown
from ._slots import SLOTS
from ._wire import BATCH_BYTES, ENVELOPE_BYTES, MAX_FRAME_BYTES, MESSAGES, Address, printable

_MAX_CALLS, _MAX_WAITERS, _MAX_CALL_BYTES = 4096, 16384, 64 << 20
_LONGEST_WAIT = 60
# Patience is counted in ticks, so an event loop that has stood still blames no node for it.
_TICK = 0.1
_SUSPECT_TICKS, _WATCH_TICKS, _SILENCE_TICKS = 2, 5, 30


class _Backoff:
    """Each pause is up to a quarter of the time that the trouble has lasted."""

    def __init__(self) -> None:
        self.since = math.inf

    def next(self) -> float:
        self.since = min(self.since, time.monotonic())
        pause = min(max((time.monotonic() - self.since) / 4, 0.01), 0.5)
        return random.uniform(pause / 2, pause)


@dataclasses.dataclass(eq=False)
class _Call:
    request: Any
    size: int
    max_age: Optional[float]
    in_doubt: bool = False  # An attempt of this write may have been executed.
    reason: str = ""  # Why the last attempt has failed.
    tick: int = 0  # Of the last attempt.
    left: tuple["_Link", ...] = ()  # Where attempts were given up without an answer.

    def error(self, code: Code, why: str) -> Error:
        """The one place that chooses an error, so that no write in doubt passes for undone."""
        if self.in_doubt:
            return Unknown(Code.UNKNOWN, "the write may have been executed: " + why)
        kinds = {Code.UNKNOWN: Unknown, Code.DEADLINE_EXCEEDED: DeadlineExceeded}
        return kinds.get(code, Error)(code, why)


class _Link:
    """A connection whose node has greeted."""

    def __init__(self, writer: asyncio.StreamWriter, hello: Any) -> None:
        self.writer, self.hello = writer, hello
        self.clock_origin = 0  # The node's time when this process's monotonic clock was zero.
        self.lacks_once = False
        # An attempt that is given up gets None, and stays until its answer or the end of its call.
        self.attempts: dict[int, tuple[_Call, asyncio.Future[Any]]] = {}
        self.frames: list[Any] = []
        self.frame_bytes = 0


class _Node:
    def __init__(self, address: Address) -> None:
        self.address, self.zone = address, b""
        self.task: Optional[asyncio.Task[None]] = None  # Dials, and then reads.
        self.link: Optional[_Link] = None
        self.owes_since: Optional[int] = None  # The tick since which it owes a frame.
        self.trouble: Optional[Error] = None  # Why the last link ended, until another one greets.
        self.backoff = _Backoff()
        self.dial_at = 0.0

    def quote(self, words: str) -> str:
        return f"{printable(self.address[0].encode())}:{self.address[1]}: {words}"

    def state(self) -> str:
        return self.quote(self.trouble.text if self.trouble else "no answer yet")


class _Cluster:
    """The known nodes, the links to them, and which of them have each slot."""

    def __init__(self, seeds: list[Address], tls: Optional[ssl.SSLContext],
                 peer_name: Optional[str], name: Optional[bytes]) -> None:
        self.seeds, self.tls, self.peer_name, self.name = seeds, tls, peer_name, name
        self.nodes = {seed: _Node(seed) for seed in random.sample(seeds, len(seeds))}
        self.leaders: list[Optional[_Node]] = [None] * SLOTS
        self.told_leaders = self.leaders.copy()  # At the last announce().
        self.copies: list[tuple[int, int, list[_Node]]] = []  # By the first and last slot.
        self.id = secrets.randbelow(2**64 - 1) + 1
        self.pid = os.getpid()  # The id and the numbers are those of this process alone.
        self.next_number = 1
        self.open_writes: dict[int, None] = {}  # Their numbers, ascending.
        self.tick = self.turn = 0
        self.uses_replicas = self.closed = False
        self.table_at = 0.0
        self.table_backoff = _Backoff()
        self.news = asyncio.Event()  # Of links or routes.
        self.wanted: set[Optional[_Node]] = set()  # By the calls that wait for news. None: any.
        self.watcher: Optional[asyncio.Task[None]] = None

    def inherited(self) -> bool:
        return self.pid != os.getpid()

    def announce(self) -> None:
        """Wakes the calls that have no link, which may be thousands."""
        self.wanted.clear()
        self.told_leaders = self.leaders.copy()
        self.news.set()
        self.news = asyncio.Event()

    def linked(self) -> list[_Node]:
        return [node for node in self.nodes.values() if node.link]

    def answers(self, node: _Node) -> bool:
        return node.owes_since is None or self.tick - node.owes_since <= _SUSPECT_TICKS

    def add(self, address: Any, teller: _Node) -> _Node:
        found = address.host.decode(errors="replace") or teller.address[0], address.port
        return self.nodes.get(found) or self.nodes.setdefault(found, _Node(found))

    def dial(self, node: _Node) -> None:
        if not node.task and not self.closed and time.monotonic() >= node.dial_at:
            node.owes_since = self.tick
            node.task = asyncio.create_task(self.serve(node))
            self.watcher = self.watcher or asyncio.create_task(self.watch())

    async def serve(self, node: _Node) -> None:
        writer = None
        try:
            reader, writer = await asyncio.open_connection(*node.address)
            await self.preface(node, reader, writer)
            while True:
                left, = struct.unpack(">I", await reader.readexactly(4))
                if left > MAX_FRAME_BYTES:
                    raise Error(Code.UNAVAILABLE, f"a frame of {left} bytes is too long")
                parts = []
                while left > 0:
                    node.owes_since = self.tick
                    parts.append(await reader.readexactly(min(left, BATCH_BYTES)))
                    left -= BATCH_BYTES
                self.take(node, writer, MESSAGES["Answers"].FromString(b"".join(parts)))
        except Error as error:
            self.lose(node, error)
        except ssl.SSLError as error:
            self.lose(node, Error(Code.PERMISSION_DENIED, f"TLS has failed: {error}"))
        except EOFError:
            self.lose(node, Error(Code.UNAVAILABLE, "the connection has ended"))
        except (OSError, ValueError, OverflowError, IndexError, message.DecodeError) as error:
            self.lose(node, Error(Code.UNAVAILABLE, str(error) or type(error).__name__))
        finally:
            if writer:
                writer.transport.abort()

    async def preface(self, node: _Node, reader: asyncio.StreamReader,
                      writer: asyncio.StreamWriter) -> None:
        writer.write(b"\0clusterkit/1 client\n")
        line = await reader.read(BATCH_BYTES) if self.tls else await reader.readline()
        while self.tls and line and b"\n" not in line and len(line) < BATCH_BYTES:
            line += await reader.read(BATCH_BYTES) or b"\n"
        line, _, unprotected = line.partition(b"\n")
        protocol, verdict, *_ = line.split(b" ") + [b""]
        if not line or verdict == b"busy" or line.startswith(b"REFUSED too many"):
            raise Error(Code.UNAVAILABLE, printable(line) or "the connection has ended")
        if protocol != b"clusterkit/1" or verdict not in (b"plain", b"tls"):
            code = Code.PERMISSION_DENIED if verdict == b"denied" else Code.FAILED_PRECONDITION
            raise Error(code, "the server does not take this client: " + printable(line))
        if (verdict == b"tls") != (self.tls is not None):
            raise Error(Code.PERMISSION_DENIED, "only one of client and server has TLS")
        if unprotected:
            raise Error(Code.PERMISSION_DENIED, "bytes have come before TLS")
        if self.tls:
            await writer.start_tls(self.tls, server_hostname=self.peer_name or node.address[0])

    def take(self, node: _Node, writer: asyncio.StreamWriter, frame: Any) -> None:
        if not node.link:
            if not frame.HasField("hello"):
                raise Error(Code.FAILED_PRECONDITION, "the node has sent no hello")
            self.name = frame.hello.cluster_name if self.name is None else self.name
            if frame.hello.cluster_name != self.name:
                raise Error(Code.FAILED_PRECONDITION,
                            f'this node is of the cluster "{printable(frame.hello.cluster_name)}"'
                            f', and not of "{printable(self.name)}"')
            node.link, node.trouble = _Link(writer, frame.hello), None
            self.announce()
        link = node.link
        node.owes_since = None
        link.clock_origin, link.lacks_once = frame.time - time.monotonic_ns(), frame.lacks_once
        for answer in frame.answers:
            attempt = link.attempts.pop(answer.number, None)
            if attempt and not attempt[1].done():
                attempt[1].set_result(answer)
        if frame.HasField("table"):
            self.learn(frame.table, node)
        if frame.farewell:
            raise Error(Code.UNAVAILABLE, printable(frame.farewell))

    def learn(self, table: Any, teller: _Node) -> None:
        """A slot that the table omits keeps its leader: the teller may merely be cut off."""
        listed = [self.add(address, teller) for address in table.nodes]
        for node, address in zip(listed, table.nodes):
            node.zone = address.zone
        self.copies = []
        for run in table.runs:
            if not run.first <= run.last < SLOTS:
                raise ValueError("a run of slots is out of range")
            self.leaders[run.first:run.last + 1] = [listed[run.node]] * (run.last + 1 - run.first)
            copies = [listed[index] for index in sorted([run.node, *run.replicas])]
            self.copies.append((run.first, run.last, copies))
        if len(self.nodes) > len(listed) + len(self.seeds):
            kept = {*listed, *self.leaders}
            self.nodes = {address: node for address, node in self.nodes.items()
                          if node in kept or node.task or address in self.seeds}
        if self.leaders != self.told_leaders:
            self.announce()

    def lose(self, node: _Node, why: Error) -> None:
        if node.task and node.task is not asyncio.current_task():
            node.task.cancel()
        link, known = node.link, node.trouble
        node.task = node.link = node.owes_since = None
        node.trouble, node.dial_at = why, time.monotonic() + node.backoff.next()
        if link:
            self.table_at, self.table_backoff = 0, _Backoff()  # This may be a new failover.
            for _, future in link.attempts.values():
                if not future.done():
                    future.set_result(None)
            link.attempts.clear()
        if not known or known.text != why.text:
            self.announce()

    def frame_for(self, node: _Node, link: _Link, size: int = 0) -> Any:
        """The requests of one turn of the loop travel together."""
        if not link.frames:
            asyncio.get_running_loop().call_soon(self.flush, node, link)
        if not link.frames or link.frame_bytes + size > min(BATCH_BYTES,
                                                            link.hello.max_frame_bytes):
            link.frames.append(MESSAGES["Requests"](client=self.id))
            link.frame_bytes = ENVELOPE_BYTES
        link.frame_bytes += size
        node.owes_since = self.tick if node.owes_since is None else node.owes_since
        return link.frames[-1]

    def flush(self, node: _Node, link: _Link) -> None:
        frames, link.frames = link.frames, []
        for frame in frames:
            if node.link is not link or link.writer.is_closing() or self.inherited():
                return
            frame.answered_below = next(iter(self.open_writes), self.next_number)
            data = frame.SerializeToString()
            link.writer.write(len(data).to_bytes(4) + data)
            if link.writer.transport.get_write_buffer_size() > 3 * _MAX_CALL_BYTES:
                self.lose(node, Error(Code.UNAVAILABLE, "the node reads no requests"))

    def ask_for_table(self, may_dial: bool = True) -> None:
        """The nodes take turns, since any one of them may be behind."""
        if time.monotonic() < self.table_at:
            return
        if time.monotonic() > self.table_at + 2 * _TICK:
            self.table_backoff = _Backoff()
        self.table_at = time.monotonic() + self.table_backoff.next()
        nodes = list(self.nodes.values())
        for _ in nodes:
            self.turn += 1
            node = nodes[self.turn % len(nodes)]
            if node.link and self.answers(node):
                self.frame_for(node, node.link).wants_table = True
                return
            if may_dial and not node.task:
                self.dial(node)  # The hello brings a table.
                if not node.trouble:
                    return

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(_TICK)
            self.tick += 1
            regular = self.tick % _WATCH_TICKS == 0
            late = [self.look_at(node, regular) for node in list(self.nodes.values()) if node.task]
            for node in filter(None, self.wanted):
                self.dial(node)
            answering = sum(map(self.answers, self.linked()))
            if any(late) or self.wanted or not answering or (regular and self.uses_replicas):
                self.uses_replicas = False
                # A few links are enough for one to be outside a minority.
                self.ask_for_table(may_dial=answering < 3 or not regular)

    def look_at(self, node: _Node, regular: bool) -> bool:
        """Returns whether calls wait for this node, which a successor may have replaced."""
        if node.owes_since is not None and self.tick - node.owes_since > _SILENCE_TICKS:
            self.lose(node, Error(Code.UNAVAILABLE, f"silent for {_SILENCE_TICKS * _TICK:.0f} s"))
        if not node.link:
            if node.owes_since == self.tick - _SUSPECT_TICKS - 1 and not node.trouble:
                self.announce()  # Another copy may do.
            return False
        late = False
        for call, future in node.link.attempts.values():
            request = call.request
            if self.tick - call.tick < _SUSPECT_TICKS or future.done():
                continue
            late = late or regular or not request.wait_ms
            if self.leaders[request.slot] not in (node, None) and request.write == request.once:
                future.set_result(None)
        if late and node.owes_since is None:
            self.frame_for(node, node.link).ping = True
        return late

    def nearest_copy(self, slot: int, zone: bytes) -> Optional[_Node]:
        """A client keeps to one copy of a shard, and clients differ in that copy."""
        self.uses_replicas = True
        at = bisect.bisect_left(self.copies, slot, key=lambda run: run[1])
        copies = self.copies[at][2] if at < len(self.copies) and self.copies[at][0] <= slot else []
        for node in copies:
            if node.trouble:
                self.dial(node)
        able = [node for node in copies if not node.trouble and self.answers(node)
                and (not node.link or node.link.hello.extends_reads)]
        best = [node for node in able if zone and node.zone == zone] or able
        return best[self.id % len(best)] if best else None

    async def close(self) -> None:
        self.closed = True
        tasks = [task for task in (self.watcher, *(node.task for node in self.nodes.values()))
                 if task]
        for node in self.nodes.values():
            self.lose(node, Error(Code.CANCELLED, "the client is closed"))
        self.announce()
        if self.watcher:
            self.watcher.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
