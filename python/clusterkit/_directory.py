"""The nodes that a client knows, its links to them, and which of them have each slot."""

import bisect
import math
from typing import Any, Iterable, NamedTuple, Optional, Sequence

from ._backoff import RANDOM, Backoff
from ._errors import Error
from ._slots import SLOTS
from ._wire import MAX_TABLE_NODES, Address, describe

SUSPECT_AFTER = 0.2  # A node that owes a frame for so long may have been replaced.
_MAX_NODES = 2 * MAX_TABLE_NODES  # Nodes that are named beyond this number are ignored.


class Version(NamedTuple):
    cluster: int
    generation: int
    number: int

    def is_after(self, other: "Version") -> bool:
        if self.cluster == other.cluster:
            return self.number > other.number
        return self.generation > other.generation


class Node:
    def __init__(self, address: Address) -> None:
        self.address, self.zone = address, b""
        self.link: Optional[Link] = None
        self.trouble: Optional[Error] = None  # Why the last link ended, until another one greets.
        self.backoff = Backoff()
        self.dial_at = -math.inf  # Not before.

    def ready_link(self) -> Optional["Link"]:
        return self.link if self.link and self.link.hello is not None else None

    def is_prompt(self, now: float) -> bool:
        """Nothing speaks against this node. It need not be connected."""
        return not self.trouble and (not self.link or now < self.link.owes_since + SUSPECT_AFTER)

    def quote(self, words: str) -> str:
        return f"{describe(self.address)}: {words}"

    def state(self) -> str:
        return self.quote(self.trouble.text if self.trouble else "no answer yet")


class Link:
    """One connection to a node, from its dial to its end."""

    def __init__(self, node: Node, now: float) -> None:
        self.node = node
        self.hello: Any = None  # Requests wait for it.
        self.owes_since = now  # Since when the node owes a frame. Infinite: it owes none.
        self.pinged = False  # Since its last frame.
        self.clock_origin = 0  # The node's nanoseconds when the client's clock was zero.
        self.version: Optional[Version] = None  # The last that it has shown.

    def is_open(self) -> bool:
        return self.node.link is self


class Directory:
    def __init__(self, seeds: Sequence[Address], others: Iterable[Address]) -> None:
        self._seeds = frozenset(seeds)
        self.nodes = {address: Node(address) for address in (*seeds, *others)}
        self.links: dict[Link, None] = {}  # The oldest first.
        self.leaders: list[Optional[Node]] = [None] * SLOTS
        self.listed = 0  # The nodes of the last table.
        self._copies: list[tuple[int, int, list[Node]]] = []  # By the first and the last slot.
        # Clients with the same seeds do not all begin with the same one.
        self._turn = RANDOM.randrange(len(self.nodes))

    def seeds(self) -> list[Node]:
        return [node for address, node in self.nodes.items() if address in self._seeds]

    def ready_links(self) -> list[Link]:
        return [link for link in self.links if link.hello is not None]

    def in_turn(self) -> Iterable[Node]:
        """Each node once, beginning after the one that was given last."""
        nodes = list(self.nodes.values())
        for _ in nodes:
            self._turn = (self._turn + 1) % len(nodes)
            yield nodes[self._turn]

    def copies_of(self, slot: int) -> list[Node]:
        """The copies by the last table, in an order that a handover does not change."""
        at = bisect.bisect_left(self._copies, slot, key=lambda run: run[1])
        return self._copies[at][2] if at < len(self._copies) and self._copies[at][0] <= slot else []

    def is_behind(self, teller: Link) -> bool:
        """Whether another link has shown a later version.

        A version counts only while its link lasts, so a client follows a cluster back to a backup.
        """
        own = teller.version
        return own is not None and any(link.version is not None and link.version.is_after(own)
                                       for link in self.links)

    def learn(self, table: Any, teller: Node) -> None:
        """A slot that the table omits keeps its leader: the teller may merely be cut off."""
        listed = [self._add(address, teller) for address in table.nodes]
        self.listed = len(listed)
        for node, address in zip(listed, table.nodes):
            if node:
                node.zone = address.zone
        for run in table.runs:
            self.leaders[run.first:run.last + 1] = [listed[run.node]] * (run.last + 1 - run.first)
        self._copies = []
        for run in sorted([*table.runs, *table.leaderless], key=lambda run: int(run.last)):
            copies = [copy for index in (run.node, *run.replicas) if (copy := listed[index])]
            self._copies.append((run.first, run.last,
                                 sorted(copies, key=lambda copy: copy.address)))
        if len(self.nodes) > len(listed) + len(self._seeds):
            kept = {*listed, *self.leaders}
            self.nodes = {address: node for address, node in self.nodes.items()
                          if node in kept or node.link or address in self._seeds}

    def redirect(self, slot: int, to: Any, teller: Node) -> None:
        self.leaders[slot] = self._add(to, teller) or self.leaders[slot]

    def link(self, node: Node, now: float) -> Link:
        node.link = Link(node, now)
        self.links[node.link] = None
        return node.link

    def unlink(self, link: Link) -> None:
        del self.links[link]
        link.node.link = None

    def _add(self, told: Any, teller: Node) -> Optional[Node]:
        address = address_of(told, teller)
        if address not in self.nodes and address[1] and len(self.nodes) < _MAX_NODES:
            self.nodes[address] = Node(address)
        return self.nodes.get(address)


def address_of(told: Any, teller: Node) -> Address:
    return told.host.decode(errors="replace") or teller.address[0], told.port
