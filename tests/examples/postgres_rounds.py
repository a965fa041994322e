"""Reads what postgres_worker prints."""

import re
from typing import Iterable, NamedTuple

PARTITIONS = 16


class Round(NamedTuple):
    began: float  # On the monotonic clock, before the tokens were read.
    tokens: dict[int, int]  # By partition.


def rounds_in(lines: Iterable[str]) -> list[Round]:
    found = (re.fullmatch(r"(\d+\.\d+) works on (.*)", line) for line in lines)
    return [Round(float(one[1]), {int(partition): int(token)
                                  for partition, token in re.findall(r"(\d+):(\d+)", one[2])})
            for one in found if one]
