"""How long a client waits before it tries something again."""

import math
import random

SHORTEST, LONGEST = 0.01, 0.5
# The program's own generator is not ours to advance, and its forks would share the jitter.
RANDOM = random.SystemRandom()


class Backoff:
    """Each pause is up to a quarter of the time that the trouble has lasted."""

    def __init__(self) -> None:
        self._since = math.inf

    def next(self, now: float) -> float:
        """The end of the next pause."""
        self._since = min(self._since, now)
        pause = min(max((now - self._since) / 4, SHORTEST), LONGEST)
        return now + RANDOM.uniform(pause / 2, pause)

    def reset(self) -> None:
        self._since = math.inf
