"""What the faults that go on need for themselves: no drawn fault takes it from them, else neither could be observed."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, field

from kcontroller_chaos.injection import EVERYTHING, NETWORK, PROCESS, SESSION, Injection

ENDS_OF_A_LINK = 2

Claim = tuple[str, int | None]
"""A claim of injection.py, and the node or session that it is on; None: the whole cluster."""


@dataclass(slots=True)
class Claims:
    """`taken`: the id of a fault -> what it has; those that a file has at once may have the same. `freed` is set when some
    are given back next."""

    taken: dict[str, Sequence[Claim]] = field(default_factory=dict)
    freed: asyncio.Event = field(default_factory=asyncio.Event)

    def of(self, names: Sequence[str], members: Sequence[Injection], running: Sequence[int]) -> list[Claim]:
        """What a fault with these claims needs on these nodes; a node may be all that is left at one end of the links."""
        claims = [(claim, _whose(claim, member)) for member in members for claim in names]
        if PROCESS in names and len(self._free(running, {member.node for member in members})) < ENDS_OF_A_LINK:
            claims.append((NETWORK, None))  # no link would have somebody at its other end who could be asked
        return claims

    def holders(self, claims: Sequence[Claim]) -> list[str]:
        """The faults that have one of them."""
        if (EVERYTHING, None) in claims:
            return [fault for fault, its in self.taken.items() if its]
        return [fault for claim in ((EVERYTHING, None), *claims) for fault, its in self.taken.items() if claim in its]

    def is_taken(self, claim: Claim) -> bool:
        return any(claim in its for its in self.taken.values())

    def take(self, claims: Sequence[Claim], fault: str) -> None:
        self.taken[fault] = claims

    def give_back(self, fault: str) -> None:
        self.taken.pop(fault, None)
        self.freed.set()
        self.freed = asyncio.Event()

    def _free(self, running: Sequence[int], but: set[int]) -> list[int]:
        """The running nodes, but these, that are in the hands of no fault."""
        return [node for node in running if node not in but and not self.is_taken((PROCESS, node))]


def _whose(claim: str, member: Injection) -> int | None:
    """What a claim is on. Two sessions of a node, one after the other, are two."""
    return {NETWORK: None, EVERYTHING: None, SESSION: member.session}.get(claim, member.node)
