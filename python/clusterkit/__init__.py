"""A client of a clusterkit service, blocking (Client) and for asyncio (AsyncClient).

    with clusterkit.Client(["10.0.0.1:7001", "10.0.0.2:7001"]) as client:
        count = client.write("apples", b"apples")
        newer = client.read("apples", b"apples", until_not=count)

The calls and their promises are those of the C++ client: see docs/client.md. Times are seconds,
and may be math.inf. A str is sent as UTF-8, and answers are bytes.
"""

from ._async_client import AsyncClient
from ._blocking_client import Client
from ._errors import Code, DeadlineExceeded, Error, Unknown
from ._slots import SLOTS, Data, Target, slot_for_key
from ._wire import Address, Owner

__all__ = ["Address", "AsyncClient", "Client", "Code", "Data", "DeadlineExceeded", "Error", "Owner",
           "SLOTS", "Target", "Unknown", "slot_for_key"]
