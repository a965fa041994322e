"""Keys, and the slots that they belong to."""

import binascii

SLOTS = 16384
Data = bytes | str
Target = bytes | str | int  # A key, or a slot.


def as_bytes(data: Data) -> bytes:
    return data.encode() if isinstance(data, str) else bytes(memoryview(data))


def slot_for_key(key: Data) -> int:
    """Keys with the same {tag} share a slot."""
    key = as_bytes(key)
    tag, brace, _ = key.partition(b"{")[2].partition(b"}")
    return binascii.crc_hqx(tag if tag and brace else key, 0) % SLOTS
