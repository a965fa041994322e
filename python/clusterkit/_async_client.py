"""The client for asyncio."""

import asyncio
import functools
import ssl
from typing import AsyncIterator, Optional, Self, Sequence

from ._calls import Call
from ._errors import Error
from ._handle import Handle, HandleOwner, answer_of
from ._session import Receiver
from ._slots import SLOTS, Data, Target
from ._wire import Address, Owner, parse_owner, parse_page


class AsyncClient(HandleOwner):
    """For the tasks of any event loops and threads, which should share it.

    `seeds` are the addresses of some nodes. `timeout` holds for calls that state none. Reads with
    `max_age` prefer copies in `zone`. Nodes with another `cluster_name` are not used. `tls` has the
    authority and the client's certificate; the nodes' certificates must bear `peer_name`, or else
    the host that is dialled. `peer_name` is one whole name, and needs `tls.check_hostname`.

    4,096 calls and 16,384 waiting reads may be open at a time, each kind with 64 MiB. To cancel a
    task cancels its call, also at the nodes. The outcome of such a write is unknown.

    At its first use in a process the client starts a thread, which owns the connections. A forked
    child thus gets an identity and connections of its own.
    """

    def __init__(self, seeds: Sequence[str | Address], *, timeout: float = 30, zone: str = "",
                 cluster_name: Optional[str] = None, tls: Optional[ssl.SSLContext] = None,
                 peer_name: Optional[str] = None) -> None:
        self._handle = Handle(seeds, timeout, zone, cluster_name, tls, peer_name)

    async def connect(self, timeout: float = 5) -> None:
        """Waits for the first node, or raises what each seed has done. Calls do not need this."""
        await self._run(self._handle.connect(timeout))

    async def close(self) -> None:
        """Open calls end with Cancelled, or with Unknown."""
        for session in self._handle.close():
            ended, receiver = _future()
            session.tell_end(receiver)
            await ended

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
        return await self._run(self._handle.write(target, record, timeout, fast))

    async def send(self, target: Target, message: Data, *,
                   timeout: Optional[float] = None) -> bytes:
        """Passes a message to the target's owner in a group, and returns the reply. A message that
        may have arrived is not repeated, so the failure of its owner raises Unknown."""
        return await self._run(self._handle.send(target, message, timeout))

    async def read(self, target: Target, query: Data, *, timeout: Optional[float] = None,
                   fast: bool = False, until_not: Optional[Data] = None,
                   max_age: Optional[float] = None) -> bytes:
        """Asks the state machine.

        With `until_not` the read waits until its answer differs from that; at its timeout it raises
        Unchanged, or a plain DeadlineExceeded in an outage. With `max_age` a replica may answer:
        with all writes older than that, and all that this client has made or seen.
        """
        return await self._run(self._handle.read(target, query, timeout, fast, until_not, max_age))

    async def read_all(self, query: Data, *,
                       timeout: Optional[float] = None) -> AsyncIterator[tuple[int, bytes]]:
        """Runs a query in each slot once, and yields the answers that are not empty.

        Each page is a read with a timeout of its own, so the whole is no snapshot.
        """
        slot = 0
        while slot < SLOTS:
            page = await self._run(self._handle.page(slot, query, timeout))
            answers, slot = parse_page(page, slot)
            for answer in answers:
                yield answer

    async def owner_of(self, target: Target, *, timeout: Optional[float] = None) -> Owner:
        """Asks who holds the grant of a slot, in a group or a service."""
        return parse_owner(await self._run(self._handle.owner_of(target, timeout)))

    async def _run(self, call: Call) -> bytes:
        session = self._handle.session()
        outcome, receiver = _future()
        try:
            session.submit(call, receiver)
            # The calls of one turn of the loop travel together.
            outcome.get_loop().call_soon(session.wake)
            return answer_of(await outcome)
        finally:
            session.cancel(call)


def _future() -> tuple[asyncio.Future[bytes | Error], Receiver]:
    loop = asyncio.get_running_loop()
    future: asyncio.Future[bytes | Error] = loop.create_future()
    return future, Receiver(functools.partial(_resolve, future), loop)


def _resolve(future: asyncio.Future[bytes | Error], outcome: bytes | Error) -> None:
    if not future.done():
        future.set_result(outcome)
