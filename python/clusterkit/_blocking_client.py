"""The client for threads."""

import asyncio
import concurrent.futures
import os
import ssl
import threading
from typing import Any, Coroutine, Iterator, Optional, Self, Sequence, TypeVar

from ._async_client import AsyncClient
from ._errors import Code, Error
from ._slots import SLOTS, Data, Target
from ._wire import Address, Owner

_T = TypeVar("_T")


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
