"""The rules of connections, without I/O: dials, frames, pings, silence and requests for tables."""

import logging
import math
from typing import Any, Optional

from ._backoff import SHORTEST, Backoff
from ._calls import Call
from ._directory import Directory, Link, Node, Version
from ._errors import Code, Error
from ._wire import MESSAGES, printable

SILENCE_TIMEOUT = 3.0  # The link of a node that owes a frame for so long is given up.
ENVELOPE_BYTES = 64  # What a request or a frame takes at most, without its data.
# A frame is cut here, so that the node begins with it while the next one is on its way.
_BATCH_BYTES = 64 << 10
_CANCEL_BYTES = 16  # So that a frame has at most 4,096 cancels.
_BETWEEN_WATCHES = 0.5


class Effects:
    """What the owner of a core has to do, in this order."""

    def __init__(self) -> None:
        self.dials: list[Link] = []
        self.sends: list[tuple[Link, Any]] = []  # Requests messages.
        self.closes: list[Link] = []
        self.finished: list[tuple[Call, bytes | Error]] = []
        self.notes: list[tuple[int, str]] = []  # For the log, with their levels.
        self.poll_at = math.inf


class Contacts:
    def __init__(self, directory: Directory, cluster_name: Optional[bytes]) -> None:
        self._directory, self.cluster_name = directory, cluster_name
        self.lasting_id = 0  # Of the first cluster that has answered.
        self.effects = Effects()
        self.wants_table = False
        self.table_at = -math.inf  # No table is asked for before this.
        self.table_backoff = Backoff()
        self.watch_at = math.inf
        self.look_at = math.inf  # The end of a pause that has held something up.
        self._uses_replicas = False  # Since the last watch.
        self._watches = 0
        self._batches: dict[Link, tuple[Any, int]] = {}  # Frames that take more, and their bytes.

    def take_effects(self) -> Effects:
        effects, self.effects = self.effects, Effects()
        self._batches.clear()
        return effects

    def on_frame(self, link: Link, frame: Any, now: float) -> Optional[Error]:
        """Returns why the link is of no use, if it is not."""
        is_first = link.hello is None
        if refusal := (self._check_hello(frame) if is_first else None) or self._pin(frame):
            return refusal
        if is_first:
            link.hello, link.node.trouble = frame.hello, None
            self.effects.notes.append((logging.INFO, link.node.quote("connected")))
        link.owes_since, link.pinged = math.inf, False
        link.clock_origin = frame.time - int(now * 1e9)
        if frame.HasField("version"):
            link.version = Version(frame.version.cluster, frame.version.generation,
                                   frame.version.number)
        return None

    def _check_hello(self, frame: Any) -> Optional[Error]:
        if not frame.HasField("hello"):
            return Error(Code.FAILED_PRECONDITION, "the node has sent no hello")
        if not frame.hello.tracks_calls:
            return Error(Code.FAILED_PRECONDITION,
                         "this node runs a release before 0.4.0: upgrade it")
        name = frame.hello.cluster_name
        if self.cluster_name is None:
            self.cluster_name = name
        if name != self.cluster_name:
            return Error(Code.FAILED_PRECONDITION,
                         f'this node is of the cluster "{printable(name[:64])}", and not of '
                         f'"{printable(self.cluster_name[:64])}"')
        return None

    def _pin(self, frame: Any) -> Optional[Error]:
        shown = frame.version.lasting_id
        self.lasting_id = self.lasting_id or shown
        if shown in (0, self.lasting_id):
            return None
        return Error(Code.FAILED_PRECONDITION,
                     f"this node is of another cluster than {self.lasting_id:016x}, which this "
                     "client has used: to use that other one, make a new client")

    def foreign_seed(self) -> Optional[Node]:
        """A seed at which another cluster answers, unless some node of the own cluster does."""
        if self._directory.ready_links():
            return None
        return next((node for node in self._directory.seeds()
                     if node.trouble and node.trouble.code == Code.FAILED_PRECONDITION), None)

    def lose(self, link: Link, why: Error, now: float) -> None:
        node = link.node
        self.effects.closes.append(link)
        self._directory.unlink(link)
        is_news = node.trouble is None or node.trouble.text != why.text
        node.trouble, node.dial_at = why, node.backoff.next(now)
        self.effects.notes.append((logging.WARNING if is_news else logging.DEBUG, node.state()))
        if link.hello is not None:  # This may be a new failover, whatever other trouble has lasted.
            self.table_backoff.reset()
            self.table_at = min(self.table_at, now + SHORTEST)

    def frame_for(self, link: Link, size: int, now: float) -> Any:
        """The frame that takes `size` more bytes. The requests of one poll travel together."""
        frame, used = self._batches.get(link, (None, 0))
        if frame is None or used + size > min(_BATCH_BYTES, link.hello.max_frame_bytes):
            frame, used = MESSAGES["Requests"](), ENVELOPE_BYTES
            self.effects.sends.append((link, frame))
            link.owes_since = min(link.owes_since, now)
        self._batches[link] = frame, used + size
        return frame

    def ping(self, link: Link, now: float) -> None:
        if not link.pinged:
            link.pinged = self.frame_for(link, 0, now).ping = True

    def cancel(self, link: Link, number: int, now: float) -> None:
        self.frame_for(link, _CANCEL_BYTES, now).cancel.append(number)

    def dial(self, node: Node, now: float) -> None:
        if node.link:
            return
        if now < node.dial_at:
            self.look_at = min(self.look_at, node.dial_at)
        else:
            self.effects.dials.append(self._directory.link(node, now))

    def ask_for_table(self, now: float) -> None:
        """The nodes take turns, since any one of them may be behind."""
        if now >= self.table_at:
            self.wants_table = False
            self.table_at = self.table_backoff.next(now)
            self._ask_next_node(now)
        self.look_at = min(self.look_at, self.table_at)

    def _ask_next_node(self, now: float) -> None:
        for node in self._directory.in_turn():
            link = node.ready_link()
            if link and node.is_prompt(now):
                self.frame_for(link, 0, now).wants_table = True
                return
            if not node.link and now >= node.dial_at:
                self.dial(node, now)  # The hello brings a table.
                if not node.trouble:
                    return

    def usable_copies(self, slot: int, now: float) -> list[Node]:
        """The copies that may answer a read with max_age. Those in trouble are dialled again."""
        self._uses_replicas = True
        self.watch_soon(now)
        usable = []
        for node in self._directory.copies_of(slot):
            if node.trouble:
                self.dial(node, now)
            elif node.is_prompt(now):
                usable.append(node)
        return usable

    def watch_soon(self, now: float) -> None:
        self.watch_at = min(self.watch_at, now + _BETWEEN_WATCHES)

    def watch(self, waits: bool, now: float) -> None:
        """Asks once for all reads that wait, and all reads at replicas.

        The former get no answer that would show a new leader or a dead link, and the latter none
        that would show a nearer copy.
        """
        self.watch_at = now + _BETWEEN_WATCHES if waits or self._uses_replicas else math.inf
        self._uses_replicas = False
        links = self._directory.ready_links()
        answering = [link for link in links if link.node.is_prompt(now)]
        for link in links if waits else ():
            self.ping(link, now)
        # A few links are enough for one to be outside a minority.
        if len(answering) < min(max(self._directory.listed, 1), 3):
            self.wants_table = True
        else:
            self._watches += 1
            self.frame_for(answering[self._watches % len(answering)], 0, now).wants_table = True

    def trouble(self) -> Error:
        """What each node has done. The code is UNAVAILABLE unless all of them refuse the client."""
        nodes = self._directory.nodes.values()
        codes = [node.trouble.code if node.trouble else Code.UNAVAILABLE for node in nodes]
        return Error(Code.UNAVAILABLE if Code.UNAVAILABLE in codes else codes[0],
                     "; ".join(node.state() for node in nodes))
