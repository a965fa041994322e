"""The messages of client.proto, and the texts inside them."""

import dataclasses
import ipaddress
import struct
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool  # type: ignore[import]
from google.protobuf import message, message_factory

from ._errors import Code, Error
from ._slots import SLOTS

Address = tuple[str, int]

MAX_FRAME_BYTES = 15 << 20  # Of a frame from a node.
MAX_TABLE_NODES, _MAX_REPLICAS, _MAX_HOST_BYTES, _MAX_ZONE_BYTES = 16384, 16, 255, 512

# The fields of client.proto by their numbers, with * for a list. Generated code would tie this
# module to one version of the protobuf package. A test compares both.
SCHEMA = {
    "Requests": "requests:*Request client:fixed64 answered_below:uint64 wants_table:bool ping:bool "
                "cancel:*uint64 lasting_id:fixed64",
    "Request": "number:uint64 slot:uint32 data:bytes write:bool fast:bool once:bool since:sfixed64 "
               "owner:bool wait_ms:uint32 until_not:bytes at_replica:bool max_age_us:uint64 "
               "page:bool timeout_ms:uint32",
    "Answers": "answers:*Answer time:sfixed64 hello:Hello table:Table reserved "
               "farewell:bytes version:Version waiting:*uint64",
    "Version": "cluster:fixed64 generation:uint64 number:uint64 lasting_id:fixed64",
    "Hello": "cluster_name:bytes max_request_bytes:uint64 max_frame_bytes:uint64 names_owners:bool "
             "extends_reads:bool tracks_calls:bool",
    "Address": "host:bytes port:uint32 zone:bytes",
    "Table": "nodes:*Address runs:*Run leaderless:*Run",
    "Run": "first:uint32 last:uint32 node:uint32 replicas:*uint32",
    "Answer": "number:uint64 kind:int32 text:bytes to:Address use_since:sfixed64 error:uint32",
}
DONE, ELSEWHERE, REFUSED, UNKNOWN, UNTIMELY, INVALID, LIMITED, TOO_LONG = range(8)


def _message_classes() -> dict[str, Any]:
    file = descriptor_pb2.FileDescriptorProto(name="client.proto", syntax="proto3")
    for name, fields in SCHEMA.items():
        described = file.message_type.add(name=name)
        for number, text in enumerate(fields.split(), 1):
            if text == "reserved":
                continue
            key, kind = text.replace("*", "").split(":")
            field = described.field.add(name=key, number=number)
            field.label = field.LABEL_REPEATED if "*" in text else field.LABEL_OPTIONAL
            field.type = getattr(field, "TYPE_" + ("MESSAGE" if kind in SCHEMA else kind.upper()))
            if kind in SCHEMA:
                field.type_name = "." + kind
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    make = getattr(message_factory, "GetMessageClass", None)  # From version 4.22 on.
    make = make or message_factory.MessageFactory(pool).GetPrototype
    return {name: make(pool.FindMessageTypeByName(name)) for name in SCHEMA}


MESSAGES = _message_classes()


@dataclasses.dataclass(frozen=True)
class Owner:
    """The node that holds the grant of a slot."""
    address: Address
    id: str
    token: int
    metadata: dict[str, str]


def printable(text: bytes) -> str:
    """A peer's words as one short line of ASCII, fit for an error or a log."""
    return repr(text[:512])[2:-1]


def describe(address: Address) -> str:
    host = printable(address[0].encode(errors="replace"))
    return f"[{host}]:{address[1]}" if ":" in host else f"{host}:{address[1]}"


def parse_seed(seed: str | Address) -> Address:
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


def parse_page(text: bytes, first: int) -> tuple[list[tuple[int, bytes]], int]:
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


def parse_owner(text: bytes) -> Owner:
    try:
        host, port, node, token, *pairs = text.decode(errors="replace").split("\n")
        return Owner((host, int(port)), node, int(token),
                     dict(pair.partition("=")[::2] for pair in pairs))
    except ValueError:
        raise Error(Code.INVALID_ARGUMENT, "the node has named a malformed owner") from None


def parse_answers(frame: bytes) -> Any:
    """An Answers message whose numbers are all in range. Raises UNAVAILABLE for any other."""
    try:
        answers = MESSAGES["Answers"].FromString(frame)
    except message.DecodeError:
        raise Error(Code.UNAVAILABLE, "the frame is no message of client.proto") from None
    for answer in answers.answers:
        if not DONE <= answer.kind <= TOO_LONG:
            raise Error(Code.UNAVAILABLE, "an answer is of an unknown kind")
        if answer.kind == ELSEWHERE:
            _check_address(answer.to)
    if answers.HasField("table"):
        _check_table(answers.table)
    return answers


def _check_address(address: Any) -> None:
    if (address.port > 65535 or len(address.host) > _MAX_HOST_BYTES
            or len(address.zone) > _MAX_ZONE_BYTES):
        raise Error(Code.UNAVAILABLE, "an address is out of range")


def _check_table(table: Any) -> None:
    if len(table.nodes) > MAX_TABLE_NODES:
        raise Error(Code.UNAVAILABLE, f"a table has more than {MAX_TABLE_NODES} nodes")
    for address in table.nodes:
        _check_address(address)
    for runs in table.runs, table.leaderless:
        first = 0
        for run in runs:
            if (not first <= run.first <= run.last < SLOTS or len(run.replicas) > _MAX_REPLICAS
                    or max([run.node, *run.replicas]) >= len(table.nodes)):
                raise Error(Code.UNAVAILABLE, "a run of slots is out of order, or out of range")
            first = run.last + 1
