"""A client of a clusterkit service, blocking (Client) and for asyncio (AsyncClient).

    with clusterkit.Client(["10.0.0.1:7001", "10.0.0.2:7001"]) as client:
        count = client.write("apples", b"apples")
        newer = client.read("apples", b"apples", until_not=count)

The calls and their promises are those of the C++ client: see docs/client.md. Times are seconds,
and may be math.inf. A str is sent as UTF-8, and answers are bytes.
"""

import asyncio
import binascii
import bisect
import concurrent.futures
import dataclasses
import enum
import ipaddress
import math
import os
import random
import secrets
import ssl
import struct
import threading
import time
from typing import Any, AsyncIterator, Coroutine, Iterator, Optional, Self, Sequence, TypeVar

from google.protobuf import descriptor_pb2, descriptor_pool  # type: ignore[import]
from google.protobuf import message, message_factory

__all__ = ["AsyncClient", "Client", "Code", "DeadlineExceeded", "Error", "Owner", "Unknown",
           "slot_for_key"]

SLOTS = 16384
Data = bytes | str
Target = bytes | str | int  # A key, or a slot.
Address = tuple[str, int]
_T = TypeVar("_T")

_MAX_CALLS, _MAX_WAITERS, _MAX_CALL_BYTES = 4096, 16384, 64 << 20
_MAX_FRAME_BYTES, _BATCH_BYTES, _ENVELOPE_BYTES = 15 << 20, 64 << 10, 64
_LONGEST_WAIT = 60
# Patience is counted in ticks, so an event loop that has stood still blames no node for it.
_TICK = 0.1
_SUSPECT_TICKS, _WATCH_TICKS, _SILENCE_TICKS = 2, 5, 30


class Code(enum.IntEnum):
    """The canonical status codes. client.h tells what each means for a call."""
    CANCELLED = 1
    UNKNOWN = 2
    INVALID_ARGUMENT = 3
    DEADLINE_EXCEEDED = 4
    NOT_FOUND = 5
    ALREADY_EXISTS = 6
    PERMISSION_DENIED = 7
    RESOURCE_EXHAUSTED = 8
    FAILED_PRECONDITION = 9
    ABORTED = 10
    OUT_OF_RANGE = 11
    UNIMPLEMENTED = 12
    INTERNAL = 13
    UNAVAILABLE = 14
    DATA_LOSS = 15
    UNAUTHENTICATED = 16


class Error(Exception):
    """A call has failed. Unless the error is an Unknown, the call has changed nothing."""

    def __init__(self, code: Code, text: str) -> None:
        super().__init__(code, text)
        self.code, self.text = code, text

    def __str__(self) -> str:
        return f"{self.code.name}: {self.text}"


class Unknown(Error):
    """A write may have been executed, or may still be, but not twice."""


class DeadlineExceeded(Error):
    """The timeout has passed, and nothing was changed."""


@dataclasses.dataclass(frozen=True)
class Owner:
    """The node that holds the grant of a slot."""
    address: Address
    id: str
    token: int
    metadata: dict[str, str]


def slot_for_key(key: Data) -> int:
    """Keys with the same {tag} share a slot."""
    key = _bytes(key)
    tag, brace, _ = key.partition(b"{")[2].partition(b"}")
    return binascii.crc_hqx(tag if tag and brace else key, 0) % SLOTS


# --- The messages --------------------------------------------------------------------------------

# The fields of client.proto by their numbers, with * for a list. Generated code would tie this
# module to one version of the protobuf package. A test compares both.
_SCHEMA = {
    "Requests": "requests:*Request client:fixed64 answered_below:uint64 wants_table:bool ping:bool",
    "Request": "number:uint64 slot:uint32 data:bytes write:bool fast:bool once:bool since:sfixed64 "
               "owner:bool wait_ms:uint32 until_not:bytes at_replica:bool max_age_us:uint64 "
               "page:bool",
    "Answers": "answers:*Answer time:sfixed64 hello:Hello table:Table lacks_once:bool "
               "farewell:bytes",
    "Hello": "cluster_name:bytes max_request_bytes:uint64 max_frame_bytes:uint64 names_owners:bool "
             "extends_reads:bool",
    "Address": "host:bytes port:uint32 zone:bytes",
    "Table": "nodes:*Address runs:*Run",
    "Run": "first:uint32 last:uint32 node:uint32 replicas:*uint32",
    "Answer": "number:uint64 kind:int32 text:bytes to:Address use_since:sfixed64 error:uint32",
}
_DONE, _ELSEWHERE, _REFUSED, _UNKNOWN, _UNTIMELY, _INVALID, _LIMITED, _TOO_LONG = range(8)


def _message_classes() -> dict[str, Any]:
    file = descriptor_pb2.FileDescriptorProto(name="client.proto", syntax="proto3")
    for name, fields in _SCHEMA.items():
        described = file.message_type.add(name=name)
        for number, text in enumerate(fields.split(), 1):
            key, kind = text.replace("*", "").split(":")
            field = described.field.add(name=key, number=number)
            field.label = field.LABEL_REPEATED if "*" in text else field.LABEL_OPTIONAL
            field.type = getattr(field, "TYPE_" + ("MESSAGE" if kind in _SCHEMA else kind.upper()))
            if kind in _SCHEMA:
                field.type_name = "." + kind
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    make = getattr(message_factory, "GetMessageClass", None)  # From version 4.22 on.
    make = make or message_factory.MessageFactory(pool).GetPrototype
    return {name: make(pool.FindMessageTypeByName(name)) for name in _SCHEMA}


_MESSAGES = _message_classes()


def _bytes(data: Data) -> bytes:
    return data.encode() if isinstance(data, str) else bytes(memoryview(data))


def _printable(text: bytes) -> str:
    return repr(text[:512])[2:-1]


def _address(seed: str | Address) -> Address:
    host, _, port = (seed if isinstance(seed, str) else f"{seed[0]}:{seed[1]}").rpartition(":")
    if not port.isdecimal() or not 0 < int(port) < 65536:
        raise Error(Code.INVALID_ARGUMENT, f"the seed {seed!r} is not HOST:PORT")
    host = host.strip("[]")
    try:
        if set(host) & set(":/,; "):
            ipaddress.IPv6Address(host)
    except ValueError:
        raise Error(Code.INVALID_ARGUMENT,
                    f"the seed {seed!r} is not one HOST:PORT, or [ADDRESS]:PORT for IPv6") from None
    return host or "127.0.0.1", int(port)


def _parse_page(text: bytes, first: int) -> tuple[list[tuple[int, bytes]], int]:
    """The answers, and the next slot."""
    answers, end, at = [], int.from_bytes(text[:2]), 2
    while at + 6 <= len(text):
        slot, length = struct.unpack_from(">HI", text, at)
        if not first <= slot < end:
            break
        answers.append((slot, text[at + 6:at + 6 + length]))
        first, at = slot + 1, at + 6 + length
    if at != len(text) or not first + (not answers) <= end <= SLOTS:
        raise Error(Code.INVALID_ARGUMENT, "the node's page is malformed")
    return answers, end


# --- Connections ---------------------------------------------------------------------------------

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
        return f"{_printable(self.address[0].encode())}:{self.address[1]}: {words}"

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
                if left > _MAX_FRAME_BYTES:
                    raise Error(Code.UNAVAILABLE, f"a frame of {left} bytes is too long")
                parts = []
                while left > 0:
                    node.owes_since = self.tick
                    parts.append(await reader.readexactly(min(left, _BATCH_BYTES)))
                    left -= _BATCH_BYTES
                self.take(node, writer, _MESSAGES["Answers"].FromString(b"".join(parts)))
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
        line = await reader.read(_BATCH_BYTES) if self.tls else await reader.readline()
        while self.tls and line and b"\n" not in line and len(line) < _BATCH_BYTES:
            line += await reader.read(_BATCH_BYTES) or b"\n"
        line, _, unprotected = line.partition(b"\n")
        protocol, verdict, *_ = line.split(b" ") + [b""]
        if not line or verdict == b"busy" or line.startswith(b"REFUSED too many"):
            raise Error(Code.UNAVAILABLE, _printable(line) or "the connection has ended")
        if protocol != b"clusterkit/1" or verdict not in (b"plain", b"tls"):
            code = Code.PERMISSION_DENIED if verdict == b"denied" else Code.FAILED_PRECONDITION
            raise Error(code, "the server does not take this client: " + _printable(line))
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
                            f'this node is of the cluster "{_printable(frame.hello.cluster_name)}"'
                            f', and not of "{_printable(self.name)}"')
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
            raise Error(Code.UNAVAILABLE, _printable(frame.farewell))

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
        if not link.frames or link.frame_bytes + size > min(_BATCH_BYTES,
                                                            link.hello.max_frame_bytes):
            link.frames.append(_MESSAGES["Requests"](client=self.id))
            link.frame_bytes = _ENVELOPE_BYTES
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


# --- Calls ---------------------------------------------------------------------------------------

_FORKED = "the call was begun before a fork, and belongs to the parent process"


class AsyncClient:
    """For the tasks of one event loop, which should share it.

    `seeds` are the addresses of some nodes. `timeout` holds for calls that state none. Reads with
    `max_age` prefer copies in `zone`. Nodes with another `cluster_name` are not used. `tls` has the
    authority and the client's certificate; the nodes' certificates must bear `peer_name`, or else
    the host that is dialled. `peer_name` is one whole name, and needs `tls.check_hostname`.

    4,096 calls and 16,384 waiting reads may be open at a time, each kind with 64 MiB. The outcome
    of a write whose task is cancelled is unknown. A waiting read whose task is cancelled counts
    against the node's limits until its answer changes, or for up to a minute; a timeout does not.

    A forked child that uses the client gets an identity and connections of its own.
    """

    def __init__(self, seeds: Sequence[str | Address], *, timeout: float = 30, zone: str = "",
                 cluster_name: Optional[str] = None, tls: Optional[ssl.SSLContext] = None,
                 peer_name: Optional[str] = None) -> None:
        if not seeds or isinstance(seeds, str) or not timeout > 0:
            raise Error(Code.INVALID_ARGUMENT,
                        "a client needs a list of seeds, and a timeout above zero")
        if peer_name and (not tls or not tls.check_hostname or peer_name.startswith(".")):
            raise Error(Code.INVALID_ARGUMENT,
                        "peer_name must be one whole name, and needs tls with check_hostname")
        self._settings = ([_address(seed) for seed in seeds], tls, peer_name,
                          None if cluster_name is None else cluster_name.encode())
        # The last one is in use. Those of a parent process stay, since their end would close its
        # connections.
        self._clusters: list[_Cluster] = []
        self._timeout, self._zone = timeout, zone.encode()
        self._open = {False: [0, 0], True: [0, 0]}  # Calls and their bytes, by whether they wait.
        # By slot: the link of the last answer, its time, and that of the last one on another link.
        self._last: dict[int, tuple[Optional[_Link], float, float]] = {}
        self._last_page = -math.inf
        self._hints: dict[int, tuple[int, float]] = {}  # A slot's own clock, and until when.

    @property
    def _cluster(self) -> _Cluster:
        """Each process draws its identity at its first use, so no copy of a client shares one.

        A shard would take the write of a second user of an identity for a repeat, and skip it.
        """
        if not self._clusters or self._clusters[-1].inherited():
            cluster = _Cluster(*self._settings)
            for earlier in self._clusters[-1:]:
                cluster.closed, cluster.name = earlier.closed, earlier.name
            self._clusters.append(cluster)
            self._open = {False: [0, 0], True: [0, 0]}
        return self._clusters[-1]

    async def connect(self, timeout: float = 5) -> None:
        """Waits for the first node, or raises what each seed has done. Calls do not need this."""
        cluster, deadline = self._cluster, time.monotonic() + timeout
        while not cluster.linked():
            nodes = cluster.nodes.values()
            codes = [node.trouble.code if node.trouble else Code.UNAVAILABLE for node in nodes]
            if Code.UNAVAILABLE not in codes or time.monotonic() >= deadline:
                raise Error(Code.UNAVAILABLE if Code.UNAVAILABLE in codes else codes[0],
                            "; ".join(node.state() for node in nodes))
            cluster.ask_for_table()
            await asyncio.sleep(0.01)

    async def close(self) -> None:
        """Open calls end with CANCELLED, or with Unknown."""
        await self._cluster.close()

    async def __aenter__(self) -> Self:
        try:
            await self.connect()
        except BaseException:
            await self.close()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def write(self, target: Target, record: Data, *, timeout: Optional[float] = None,
                    fast: bool = False) -> bytes:
        """Has the state machine apply a record, once. A failover may undo a `fast` write."""
        return await self._call(target, timeout, data=_bytes(record), write=True, fast=fast)

    async def read(self, target: Target, query: Data, *, timeout: Optional[float] = None,
                   fast: bool = False, until_not: Optional[Data] = None,
                   max_age: Optional[float] = None) -> bytes:
        """Asks the state machine.

        With `until_not` the read waits until its answer differs from that. With `max_age` a replica
        may answer: with all writes older than that, and all that this client has made or seen.
        """
        if fast + (until_not is not None) + (max_age is not None) > 1 or not (max_age or 0) >= 0:
            raise Error(Code.INVALID_ARGUMENT, "until_not, max_age and fast exclude each other, "
                                               "and max_age must not be below zero")
        waits = {} if until_not is None else {"until_not": _bytes(until_not), "wait_ms": 1}
        return await self._call(target, timeout, max_age, data=_bytes(query), fast=fast, **waits)

    async def read_all(self, query: Data, *,
                       timeout: Optional[float] = None) -> AsyncIterator[tuple[int, bytes]]:
        """Runs a query in each slot once, and yields the answers that are not empty.

        Each page is a read with a timeout of its own, so the whole is no snapshot.
        """
        slot = 0
        while slot < SLOTS:
            answers, slot = await self._page(slot, query, timeout)
            for answer in answers:
                yield answer

    async def owner_of(self, target: Target, *, timeout: Optional[float] = None) -> Owner:
        """Asks who holds the grant of a slot, in a group or a service."""
        text = await self._call(target, timeout, owner=True)
        try:
            host, port, node, token, *pairs = text.decode(errors="replace").split("\n")
            return Owner((host, int(port)), node, int(token),
                         dict(pair.partition("=")[::2] for pair in pairs))
        except ValueError:
            raise Error(Code.INVALID_ARGUMENT, "the node has named a malformed owner") from None

    async def _page(self, slot: int, query: Data,
                    timeout: Optional[float]) -> tuple[list[tuple[int, bytes]], int]:
        return _parse_page(await self._call(slot, timeout, data=_bytes(query), page=True), slot)

    async def _call(self, target: Target, timeout: Optional[float],
                    max_age: Optional[float] = None, **fields: Any) -> bytes:
        cluster = self._cluster
        slot = target if isinstance(target, int) else slot_for_key(target)
        size = len(fields.get("data", b"")) + len(fields.get("until_not", b""))
        timeout = self._timeout if timeout is None else timeout
        if not 0 <= slot < SLOTS or size > _MAX_CALL_BYTES or math.isnan(timeout):
            raise Error(Code.INVALID_ARGUMENT, f"a call needs a slot below {SLOTS}, at most "
                                               f"{_MAX_CALL_BYTES} bytes, and a number as timeout")
        if timeout <= 0:
            raise Error(Code.DEADLINE_EXCEEDED, "the deadline had passed before the call began")
        waits = "wait_ms" in fields
        used, most = self._open[waits], _MAX_WAITERS if waits else _MAX_CALLS
        if used[0] >= most or used[1] + size > _MAX_CALL_BYTES:
            raise Error(Code.RESOURCE_EXHAUSTED, f"{most} such calls with {_MAX_CALL_BYTES} bytes "
                                                 "may be open: wait for answers")
        number = cluster.next_number
        cluster.next_number += 1
        call = _Call(_MESSAGES["Request"](number=number, slot=slot, **fields), size, max_age)
        used[:] = used[0] + 1, used[1] + size
        if call.request.write:
            cluster.open_writes[number] = None
        limit = asyncio.timeout(None if timeout == math.inf else timeout)
        task = asyncio.current_task()
        cancellations = task.cancelling() if task else 0
        try:
            async with limit:
                return await self._repeat(call, time.monotonic() + timeout)
        except (TimeoutError, asyncio.CancelledError):
            # In the clean-up of a cancelled task, Python 3.11.2 reports a timeout as cancellation.
            if not limit.expired() or (task and task.cancelling() > cancellations):
                raise
            raise call.error(Code.DEADLINE_EXCEEDED,
                             f"the deadline has passed for slot {slot}; {call.reason}") from None
        finally:
            used[:] = used[0] - 1, used[1] - size
            cluster.open_writes.pop(number, None)
            for link in call.left:
                link.attempts.pop(number, None)

    async def _repeat(self, call: _Call, deadline: float) -> bytes:
        cluster, request, backoff, hops = self._cluster, call.request, _Backoff(), 0
        while True:
            node, link = await self._route(cluster, call)
            self._prepare(call, node, link, deadline)
            began, in_doubt = time.monotonic(), call.in_doubt
            call.in_doubt = request.write
            answer = await self._attempt(call, node, link)
            if cluster.inherited():
                raise call.error(Code.CANCELLED, _FORKED)
            kind = _UNKNOWN if answer is None else answer.kind
            if kind in (_DONE, _INVALID, _TOO_LONG):
                self._note_answer(request, link)
            if kind == _DONE and not (request.wait_ms and answer.text == request.until_not):
                node.backoff.since = math.inf
                return bytes(answer.text)
            if kind in (_ELSEWHERE, _REFUSED, _UNTIMELY, _INVALID, _LIMITED):
                call.in_doubt = in_doubt
            if request.wait_ms and time.monotonic() - began > 0.5:  # That wait was no trouble.
                backoff, hops = _Backoff(), 0
            if kind != _DONE:
                self._judge(call, node, answer)
            hops += 1
            if hops > 2 or (answer is not None and kind not in (_ELSEWHERE, _UNTIMELY)):
                await asyncio.sleep(backoff.next())
            if kind in (_REFUSED, _UNKNOWN):
                cluster.ask_for_table()

    def _judge(self, call: _Call, node: _Node, answer: Any) -> None:
        """Raises the error that ends the call, or prepares its next attempt."""
        cluster, request = self._cluster, call.request
        kind = _UNKNOWN if answer is None else answer.kind
        call.reason = node.state() if answer is None else node.quote(_printable(answer.text))
        if kind == _INVALID:
            code = Code(answer.error) if 0 < answer.error <= max(Code) else Code.INVALID_ARGUMENT
            raise call.error(code, call.reason)
        if kind == _TOO_LONG:
            raise call.error(Code.OUT_OF_RANGE, call.reason)
        # A write in doubt goes on, since only a repeat can tell what became of it.
        if kind == _LIMITED and not call.in_doubt:
            raise call.error(Code.RESOURCE_EXHAUSTED, call.reason)
        if call.in_doubt and (kind == _UNTIMELY or not request.once):
            raise call.error(Code.UNKNOWN, "no repeat can tell: " + call.reason)
        request.once = call.in_doubt  # Otherwise no shard has seen it, so it is as good as new.
        if kind == _UNTIMELY:
            self._hints[request.slot] = (answer.use_since - time.monotonic_ns(),
                                         time.monotonic() + 60)
        elif kind == _ELSEWHERE:
            leader = cluster.add(answer.to, node)
            call.reason = leader.quote("the slot is said to be here")
            if cluster.leaders[request.slot] is not leader:
                cluster.leaders[request.slot] = leader
                # The next table is news, even if it only undoes this redirection.
                cluster.told_leaders[request.slot] = None
                cluster.ask_for_table()

    async def _route(self, cluster: _Cluster, call: _Call) -> tuple[_Node, _Link]:
        slot = call.request.slot
        while not cluster.closed:
            if cluster.inherited():
                call.in_doubt = call.request.write  # The parent goes on with it.
                raise call.error(Code.CANCELLED, _FORKED)
            near = None if call.max_age is None else cluster.nearest_copy(slot, self._zone)
            # Any node holds the request until the slot has a leader, or says why it has none.
            node = near or cluster.leaders[slot] or next(iter(cluster.linked()), None)
            if node and node.link:
                return node, node.link
            if node:
                cluster.dial(node)
            cluster.ask_for_table()
            call.reason = node.state() if node else "no node is reached: " + "; ".join(
                known.state() for known in cluster.nodes.values())
            cluster.wanted.add(node)
            await cluster.news.wait()
        raise call.error(Code.CANCELLED, "the client is closed")

    def _prepare(self, call: _Call, node: _Node, link: _Link, deadline: float) -> None:
        request, hello, now = call.request, link.hello, time.monotonic()
        if call.size > hello.max_request_bytes:
            raise call.error(Code.INVALID_ARGUMENT,
                             f"a request of {call.size} bytes, the limit is "
                             f"{hello.max_request_bytes} (ServiceOptions::max_request_bytes)")
        if ((request.owner and not hello.names_owners)
                or ((request.wait_ms or request.page) and not hello.extends_reads)):
            raise call.error(Code.UNIMPLEMENTED,
                             node.quote("this node lacks such calls: upgrade it to release 0.3"))
        if request.write and not request.once and not link.lacks_once:
            origin, until = self._hints.get(request.slot, (0, -math.inf))
            request.once = True
            since = (origin if now < until else link.clock_origin) + time.monotonic_ns()
            request.since = min(since, 2**63 - 1)
        if request.wait_ms:
            request.wait_ms = int(1000 * min(max(deadline - now, 0), _LONGEST_WAIT)) + 1
        request.at_replica = call.max_age is not None
        if call.max_age is not None:
            # Data that is younger than an answer has all that the answer showed, and the data
            # behind one link only advances. The replica's clock may be slower.
            last_link, at, elsewhere = self._last.get(request.slot, (None, -math.inf, -math.inf))
            seen = max(self._last_page, elsewhere if last_link is link else at)
            request.max_age_us = int(1e6 * min(call.max_age, (now - seen) / 2, 1e9))
            call.max_age = None  # Further attempts go to the leader.

    async def _attempt(self, call: _Call, node: _Node, link: _Link) -> Any:
        future = asyncio.get_running_loop().create_future()
        number = call.request.number
        # Nodes may disagree about the leader for long, and repeats would pile up at each.
        if number not in link.attempts:
            frame = self._cluster.frame_for(node, link, call.size + _ENVELOPE_BYTES)
            frame.requests.append(call.request)
        link.attempts[number] = call, future
        call.tick = self._cluster.tick
        if not call.reason or call.request.wait_ms:
            call.reason = "no other answer has come" if call.request.wait_ms else "no answer yet"
        try:
            answer = await future
        except asyncio.CancelledError:
            link.attempts.pop(number, None)
            raise
        if answer is None and node.link is link and link not in call.left:
            call.left += (link,)
        return answer

    def _note_answer(self, request: Any, link: _Link) -> None:
        if request.page:
            self._last_page = time.monotonic()
            return
        last_link, at, elsewhere = self._last.get(request.slot, (None, -math.inf, -math.inf))
        self._last[request.slot] = link, time.monotonic(), elsewhere if last_link is link else at


class Client:
    """AsyncClient for any threads, which should share it. It has a thread of its own.

    The constructor waits for the first node, for `connect_timeout` at most, or not at all if that
    is zero. A forked child lacks that thread, and needs a new client: calls of an inherited one
    raise FAILED_PRECONDITION.
    """

    def __init__(self, seeds: Sequence[str | Address], *, timeout: float = 30, zone: str = "",
                 cluster_name: Optional[str] = None, tls: Optional[ssl.SSLContext] = None,
                 peer_name: Optional[str] = None, connect_timeout: float = 5) -> None:
        self._client = AsyncClient(seeds, timeout=timeout, zone=zone, cluster_name=cluster_name,
                                   tls=tls, peer_name=peer_name)
        self._pid = os.getpid()
        self._lock = threading.Lock()
        self._closed = False
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()
        try:
            if connect_timeout > 0:
                self._run(self._client.connect(connect_timeout))
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """Open calls end with CANCELLED, or with Unknown."""
        if self._pid != os.getpid():
            return
        with self._lock:
            if self._closed:
                return
            self._closed = True
        asyncio.run_coroutine_threadsafe(self._end(), self._loop).result()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def write(self, target: Target, record: Data, *, timeout: Optional[float] = None,
              fast: bool = False) -> bytes:
        return self._run(self._client.write(target, record, timeout=timeout, fast=fast))

    def read(self, target: Target, query: Data, *, timeout: Optional[float] = None,
             fast: bool = False, until_not: Optional[Data] = None,
             max_age: Optional[float] = None) -> bytes:
        return self._run(self._client.read(target, query, timeout=timeout, fast=fast,
                                           until_not=until_not, max_age=max_age))

    def read_all(self, query: Data, *,
                 timeout: Optional[float] = None) -> Iterator[tuple[int, bytes]]:
        slot = 0
        while slot < SLOTS:
            answers, slot = self._run(self._client._page(slot, query, timeout))
            yield from answers

    def owner_of(self, target: Target, *, timeout: Optional[float] = None) -> Owner:
        return self._run(self._client.owner_of(target, timeout=timeout))

    async def _end(self) -> None:
        await self._client.close()
        await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()},
                             return_exceptions=True)

    def _run(self, call: Coroutine[Any, Any, _T]) -> _T:
        if self._pid != os.getpid():
            call.close()
            raise Error(Code.FAILED_PRECONDITION,
                        "this Client belongs to the process that made it: make another after fork")
        with self._lock:
            if self._closed:
                call.close()
                raise Error(Code.CANCELLED, "the client is closed")
            result: concurrent.futures.Future[_T] = asyncio.run_coroutine_threadsafe(call,
                                                                                     self._loop)
        try:
            return result.result()
        finally:
            result.cancel()  # After a KeyboardInterrupt.
