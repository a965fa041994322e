#!/usr/bin/env python3
"""Calls lock_service. Needs the client: pip install ./python

  locks.py SEED,... NAME SECONDS    waits for the lock, prints its token, and holds it so long
  locks.py SEED,...                 lists the locks that are held

CLIENT_PEM names the file for TLS, if the service has one.
"""

import math
import os
import ssl
import sys
import time
import uuid

import clusterkit

LEASE = 3  # Seconds. A holder that dies keeps the others waiting for so long at most.


def acquire(client: clusterkit.Client, name: str, holder: str) -> int:
    """Returns the fencing token, which is greater than that of each earlier holder."""
    while True:
        state = client.write(name, f"{name} {holder} {LEASE}")
        token, owner = state.decode().split()
        if owner == holder:
            return int(token)
        client.read(name, name, until_not=state, timeout=math.inf)


def hold(client: clusterkit.Client, name: str, seconds: float) -> None:
    holder = uuid.uuid4().hex
    token = acquire(client, name, holder)
    print(f"{name}: token {token}", flush=True)
    end = time.monotonic() + seconds
    try:
        while (left := end - time.monotonic()) > 0:
            time.sleep(min(left, LEASE / 3))
            if client.write(name, f"{name} {holder} {LEASE}") != f"{token} {holder}".encode():
                sys.exit(f"{name}: the lease has run out")
    finally:
        client.write(name, f"{name} {holder} 0")


def security() -> ssl.SSLContext | None:
    pem = os.environ.get("CLIENT_PEM")
    if pem is None:
        return None
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False  # All nodes show this one certificate, and no other is trusted.
    try:
        context.load_verify_locations(pem)
        context.load_cert_chain(pem)
    except OSError as error:
        sys.exit(f"CLIENT_PEM: {pem!r} is no PEM file with a certificate and its key: {error}")
    return context


def main(arguments: list[str]) -> None:
    holds = (len(arguments) == 3 and arguments[1].split() == [arguments[1]]
             and arguments[2].replace(".", "", 1).isdecimal())
    if not holds and (len(arguments) != 1 or arguments[0].startswith("-")):
        sys.exit(__doc__)
    with clusterkit.Client(arguments[0].split(","), tls=security()) as client:
        if holds:
            return hold(client, arguments[1], float(arguments[2]))
        for _, lines in client.read_all(""):
            sys.stdout.buffer.write(lines)


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except clusterkit.Error as error:
        sys.exit(str(error))
