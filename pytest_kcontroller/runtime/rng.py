"""Named random streams derived from one seed."""

import hashlib
import random

MAX_SEED = 2**63 - 1
"""Seeds range from 0 to this value."""


class NamedRng:
    """`stream(name)` depends on the seed and the name only, not on PYTHONHASHSEED or on other streams."""

    def __init__(self, seed: int, prefix: str = "") -> None:
        self._seed = seed
        self._prefix = prefix

    def stream(self, name: str) -> random.Random:
        digest = hashlib.sha256(f"{self._seed}/{self._prefix}{name}".encode()).digest()
        return random.Random(int.from_bytes(digest[:16], "big"))

    def child(self, name: str) -> NamedRng:
        """Returns the streams under a prefix: `child("node-1").stream("x")` is `stream("node-1/x")`."""
        return NamedRng(self._seed, f"{self._prefix}{name}/")
