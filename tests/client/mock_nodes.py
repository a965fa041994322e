"""Nodes on loopback that speak client.proto, do what a test says, and record what they get."""

import contextlib
import socket
import threading
import time

from built import kvtools
from with_python import clusterkit

wire = clusterkit._wire
PATIENCE = 60


def until(done, what):
    kvtools.wait_until(done, PATIENCE, what, pause=0.01)


def hold(_request):
    """As Node.respond: no request is answered."""


class Node:
    """By default it answers with its name, and a read that waits for another answer waits."""

    def __init__(self, cluster, name):
        self.cluster, self.name = cluster, name
        self.hello = {"cluster_name": b"mock", "max_request_bytes": 1 << 20,
                      "max_frame_bytes": 2 << 20, "names_owners": True, "extends_reads": True,
                      "tracks_calls": True}
        self.extra = {}  # Fields of each frame, such as `version`.
        self.table = None  # In place of the cluster's.
        self._silent = []
        self.frames, self.requests, self.cancels = [], [], []
        self.dials = 0
        self.links = []  # The open ones.
        self._lock = threading.Lock()
        self._listener = socket.create_server((kvtools.HOST, 0))
        self.port = self._listener.getsockname()[1]
        self.seed = f"{kvtools.HOST}:{self.port}"
        threading.Thread(target=self._accept, daemon=True).start()

    def respond(self, request):
        """The fields of an Answer, "waiting", or None."""
        if request.wait_ms and request.until_not == self.name:
            return "waiting"
        return {"text": b"\x40\0" if request.page else self.name}

    def redirect_to(self, other):
        self.respond = lambda _: {"kind": wire.ELSEWHERE, "to": {"port": other.port}}

    def tell(self, links=None, **fields):
        frame = wire.MESSAGES["Answers"](**{"time": time.time_ns(), **self.extra, **fields})
        self.send(len(data := frame.SerializeToString()).to_bytes(4) + data, links)

    def tell_table(self):
        self.tell(table=self.table or self.cluster.table())

    def send(self, data, links=None):
        with self._lock:
            for link in links or list(self.links):
                with contextlib.suppress(OSError):
                    link.sendall(data)

    def count(self, flag):
        return sum(getattr(frame, flag) for frame in list(self.frames))

    def fall_silent(self):
        """The present connections get no more frames."""
        self._silent = list(self.links)

    def hang_up(self):
        for link in list(self.links):
            with contextlib.suppress(OSError):
                link.shutdown(socket.SHUT_RDWR)

    def stop(self):
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self.hang_up()

    def close(self):
        self.stop()
        self._listener.close()

    def greet(self, link):
        self.send(b"clusterkit/1 plain\n", [link])
        self.tell([link], hello=self.hello, table=self.table or self.cluster.table())

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                link, _ = self._listener.accept()
                self.dials += 1
                threading.Thread(target=self._serve, args=(link,), daemon=True).start()

    def _serve(self, link):
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.links.append(link)
        with link, link.makefile("rb") as reader, contextlib.suppress(OSError):
            reader.readline()
            self.greet(link)
            while size := reader.read(4):
                frame = wire.MESSAGES["Requests"].FromString(reader.read(int.from_bytes(size)))
                self._take(link, frame)
        self.links.remove(link)

    def _take(self, link, frame):
        silent = link in self._silent
        said = [] if silent else [(each.number, self.respond(each)) for each in frame.requests]
        self.frames.append(frame)
        self.requests += frame.requests
        self.cancels += frame.cancel
        fields = {"answers": [{"number": n, **what} for n, what in said if isinstance(what, dict)],
                  "waiting": [number for number, what in said if what == "waiting"]}
        if frame.wants_table:
            fields["table"] = self.table or self.cluster.table()
        if not silent and (frame.ping or frame.cancel or any(fields.values())):
            self.tell([link], **fields)


class Cluster(contextlib.AbstractContextManager):
    """One shard on the nodes a, b and so on, whose zones are their names. The first one leads."""

    def __init__(self, size=3):
        self.nodes = [Node(self, bytes([ord("a") + n])) for n in range(size)]
        self.members, self.leader = list(self.nodes), self.nodes[0]

    def __exit__(self, *_):
        for node in self.nodes:
            node.close()

    def table(self, leader=None):
        members, leader = self.members, leader or self.leader
        first = members.index(leader) if leader else 0
        run = {"last": 16383, "node": first,
               "replicas": [n for n in range(len(members)) if n != first]}
        return {"nodes": [{"port": node.port, "zone": node.name} for node in members],
                "runs" if leader else "leaderless": [run]}
