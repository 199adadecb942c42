"""Tracks the resources that active faults hold exclusively. Two faults on one resource could hide each other's effect."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, field

from kcontroller_chaos.injection import EVERYTHING, NETWORK, PROCESS, SESSION, TASKS, Injection

ENDS_OF_A_LINK = 2

Claim = tuple[str, int | None]
"""A name from `injection.CLAIMS`, and the node or session it applies to (None for the whole cluster)."""


@dataclass(slots=True)
class Claims:
    """`taken` maps each active fault's id to its claims; required faults may overlap. `released` is set on the next
    release.
    """

    taken: dict[str, Sequence[Claim]] = field(default_factory=dict)
    released: asyncio.Event = field(default_factory=asyncio.Event)

    def of(self, names: Sequence[str], members: Sequence[Injection], running: Sequence[int]) -> list[Claim]:
        """Returns a fault's claims on these members, and on the network if fewer than two nodes stay unaffected."""
        claims = [(claim, _scope(claim, member)) for member in members for claim in names]
        if PROCESS in names and len(self._free(running, {member.node for member in members})) < ENDS_OF_A_LINK:
            claims.append((NETWORK, None))  # a link fault would have no healthy peer to probe
        return claims

    def holders(self, claims: Sequence[Claim]) -> list[str]:
        """Returns the ids of the faults that conflict with these claims."""
        if (EVERYTHING, None) in claims:
            return [fault for fault, held in self.taken.items() if held]
        holders: list[str] = []
        for claim in ((EVERYTHING, None), *claims):
            holders += [fault for fault, held in self.taken.items() if claim in held]
        return holders

    def is_taken(self, claim: Claim) -> bool:
        return any(claim in held for held in self.taken.values())

    def take(self, claims: Sequence[Claim], fault: str) -> None:
        self.taken[fault] = claims

    def release(self, fault: str) -> None:
        self.taken.pop(fault, None)
        self._notify()

    def release_node(self, fault: str, node: int) -> None:
        """Releases a fault's claims on one node, which another fault has taken over."""
        self.taken[fault] = [claim for claim in self.taken[fault] if claim not in ((PROCESS, node), (TASKS, node))]
        self._notify()

    def _notify(self) -> None:
        self.released.set()
        self.released = asyncio.Event()

    def _free(self, running: Sequence[int], excluded: set[int]) -> list[int]:
        """Returns the running nodes that are not excluded and whose process no fault has claimed."""
        return [node for node in running if node not in excluded and not self.is_taken((PROCESS, node))]


def _scope(claim: str, member: Injection) -> int | None:
    """Returns the node or session that a claim applies to. Successive sessions of a node are separate resources."""
    if claim in (NETWORK, EVERYTHING):
        return None
    return member.session if claim == SESSION else member.node
