"""The client for asyncio."""

import asyncio
import math
import ssl
import time
from typing import Any, AsyncIterator, Optional, Self, Sequence

from ._cluster import (_LONGEST_WAIT, _MAX_CALL_BYTES, _MAX_CALLS, _MAX_WAITERS, _Backoff, _Call,
                       _Cluster, _Link, _Node)
from ._errors import Code, Error
from ._slots import SLOTS, Data, Target, as_bytes, slot_for_key
from ._wire import (DONE, ELSEWHERE, ENVELOPE_BYTES, INVALID, LIMITED, MESSAGES, REFUSED, TOO_LONG,
                    UNKNOWN, UNTIMELY, Address, Owner, parse_page, parse_seed, printable)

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
        self._settings = ([parse_seed(seed) for seed in seeds], tls, peer_name,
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
        return await self._call(target, timeout, data=as_bytes(record), write=True, fast=fast)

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
        waits = {} if until_not is None else {"until_not": as_bytes(until_not), "wait_ms": 1}
        return await self._call(target, timeout, max_age, data=as_bytes(query), fast=fast, **waits)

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
        return parse_page(await self._call(slot, timeout, data=as_bytes(query), page=True), slot)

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
        call = _Call(MESSAGES["Request"](number=number, slot=slot, **fields), size, max_age)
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
            kind = UNKNOWN if answer is None else answer.kind
            if kind in (DONE, INVALID, TOO_LONG):
                self._note_answer(request, link)
            if kind == DONE and not (request.wait_ms and answer.text == request.until_not):
                node.backoff.since = math.inf
                return bytes(answer.text)
            if kind in (ELSEWHERE, REFUSED, UNTIMELY, INVALID, LIMITED):
                call.in_doubt = in_doubt
            if request.wait_ms and time.monotonic() - began > 0.5:  # That wait was no trouble.
                backoff, hops = _Backoff(), 0
            if kind != DONE:
                self._judge(call, node, answer)
            hops += 1
            if hops > 2 or (answer is not None and kind not in (ELSEWHERE, UNTIMELY)):
                await asyncio.sleep(backoff.next())
            if kind in (REFUSED, UNKNOWN):
                cluster.ask_for_table()

    def _judge(self, call: _Call, node: _Node, answer: Any) -> None:
        """Raises the error that ends the call, or prepares its next attempt."""
        cluster, request = self._cluster, call.request
        kind = UNKNOWN if answer is None else answer.kind
        call.reason = node.state() if answer is None else node.quote(printable(answer.text))
        if kind == INVALID:
            code = Code(answer.error) if 0 < answer.error <= max(Code) else Code.INVALID_ARGUMENT
            raise call.error(code, call.reason)
        if kind == TOO_LONG:
            raise call.error(Code.OUT_OF_RANGE, call.reason)
        # A write in doubt goes on, since only a repeat can tell what became of it.
        if kind == LIMITED and not call.in_doubt:
            raise call.error(Code.RESOURCE_EXHAUSTED, call.reason)
        if call.in_doubt and (kind == UNTIMELY or not request.once):
            raise call.error(Code.UNKNOWN, "no repeat can tell: " + call.reason)
        request.once = call.in_doubt  # Otherwise no shard has seen it, so it is as good as new.
        if kind == UNTIMELY:
            self._hints[request.slot] = (answer.use_since - time.monotonic_ns(),
                                         time.monotonic() + 60)
        elif kind == ELSEWHERE:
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
            frame = self._cluster.frame_for(node, link, call.size + ENVELOPE_BYTES)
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
