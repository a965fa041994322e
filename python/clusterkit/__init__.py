"""A client of a clusterkit service, blocking (Client) and for asyncio (AsyncClient).

    with clusterkit.Client(["10.0.0.1:7001", "10.0.0.2:7001"]) as client:
        count = client.write("apples", b"apples")
        newer = client.read("apples", b"apples", until_not=count)

The calls and their promises are those of the C++ client, and docs/python.md is the manual. Times
are seconds, and may be math.inf. A str is sent as UTF-8, and answers are bytes.
"""

from ._async_client import AsyncClient
from ._blocking_client import Client, Stop
from ._errors import Cancelled, Code, DeadlineExceeded, Error, Unchanged, Unknown
from ._slots import SLOTS, Data, Target, slot_for_key
from ._wire import Address, Owner

__version__ = "0.5.0"
__all__ = ["Address", "AsyncClient", "Cancelled", "Client", "Code", "Data", "DeadlineExceeded",
           "Error", "Owner", "SLOTS", "Stop", "Target", "Unchanged", "Unknown", "slot_for_key"]

# Tracebacks and pickles name the package, and not the modules inside it.
for _class in (AsyncClient, Cancelled, Client, Code, DeadlineExceeded, Error, Owner, Stop,
               Unchanged, Unknown):
    _class.__module__ = __name__
