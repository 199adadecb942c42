"""The leaders of a partition, and which missing records each of them explains."""

from dataclasses import dataclass, field, replace
from math import inf

from kcontroller_chaos.analysis.clients.records.damage import Damage
from kcontroller_chaos.analysis.clients.records.entries import (
    Record,
    Sighting,
)
from kcontroller_chaos.analysis.intervals import FOREVER, Span
from kcontroller_chaos.analysis.tolerances import CLOCK_SLACK_US

ACKS_BELOW_ALL = "acks-below-all"
UNCLEAN_ELECTION = "unclean-election"
LAST_REPLICA_LOST_DATA = "last-replica-lost-data"
RESTART_DURING_FAILOVER = "restart-during-failover"
DELAYED_ISR_REQUEST = "delayed-isr-request"
UNEXPLAINED = "unexplained"


@dataclass(frozen=True, slots=True, kw_only=True)
class Term:
    """One leader epoch of a partition, or the part of it that followed a restart of the leader with lost data."""

    t_us: int
    leader: int
    leader_epoch: int
    known_us: int = FOREVER
    """By when the leader must have learnt of this term."""
    cause: str | None = None
    """Why the protocol allows this leader to lack committed records."""
    forbidden: bool = False
    """True for an unclean election that nothing allowed."""
    in_sync_until_us: int = FOREVER
    """When the leader of an unclean election had left the ISR. It had every record that was committed before."""
    copied_until_us: int = -FOREVER
    """The leader had even the uncommitted records from before this time, or it would have left the ISR."""
    damages: tuple[Damage, ...] = ()
    """The leader's losses of data since it last caught up with another leader."""

    def may_lack(self, seen: Sighting) -> bool:
        """Whether `cause` explains that this leader lacks the record."""
        if self.cause is None or self.leader_epoch < seen.leader_epoch:
            return False
        if self.cause == UNCLEAN_ELECTION:
            if self.leader_epoch == seen.leader_epoch:
                return False
            if seen.t_us > self.in_sync_until_us - CLOCK_SLACK_US:
                return True
        had = seen.committed or seen.node == self.leader or self.cause == UNCLEAN_ELECTION
        return had and any(damage.can_have_destroyed(seen) for damage in self.damages)

    def may_not_have_copied(self, seen: Sighting) -> bool:
        """Whether the record was acknowledged with acks=1 by an earlier leader, and may never have reached this one."""
        if seen.committed or self.leader == seen.node or self.leader_epoch <= seen.leader_epoch:
            return False
        return seen.t_us >= self.copied_until_us or any(damage.can_have_destroyed(seen) for damage in self.damages)

    def reused(self, offset: int, leader_epoch: int) -> bool:
        """Whether this leader, which kept its epoch, can have written an offset that its followers already had."""
        return leader_epoch <= self.leader_epoch and any(offset < damage.written for damage in self.damages)


@dataclass(slots=True)
class Leadership:
    """The leaders of one partition, in order."""

    terms: list[Term] = field(default_factory=list)
    diverged: list[Term] = field(default_factory=list)
    """The terms in which a leader had lost data and kept its epoch. Followers cannot detect that: they keep their old
    records, and never fetch the new ones at those offsets.
    """
    rewinds: list[Sighting] = field(default_factory=list)
    """The acknowledgements whose offset is not above that of the one before."""
    under_min_isr: list[tuple[int, Span]] = field(default_factory=list)
    """Each leader that must have known that its ISR was below min.insync.replicas, with that period."""

    def had_to_reject(self, seen: Sighting) -> bool:
        """Whether the broker acknowledged a record with acks=all although it had too few in-sync replicas."""
        periods = (span for leader, span in self.under_min_isr if leader == seen.node)
        return seen.committed and any(start < seen.sent_us and seen.t_us < end for start, end in periods)

    def epoch_at(self, seen: Sighting) -> int:
        """Returns the latest epoch in which the broker can have made the statement."""
        led = (term for term in self.terms if seen.node in (None, term.leader))
        epochs = (term.leader_epoch for term in led if term.t_us <= seen.t_us + CLOCK_SLACK_US)
        return max(seen.leader_epoch, max(epochs, default=-1))

    def locate(self, seen: Sighting) -> Sighting:
        """Adds the earliest possible leader epoch, and the broker if only one led, to a statement that names neither."""
        known = (term.leader_epoch for term in self.terms if term.known_us < seen.sent_us)
        epoch = max(known, default=self.terms[0].leader_epoch if self.terms else -1)
        led = (term for term in self.terms if term.leader_epoch >= epoch and term.t_us <= seen.t_us + CLOCK_SLACK_US)
        leaders = {term.leader for term in led}
        return replace(seen, node=min(leaders) if len(leaders) == 1 else None, leader_epoch=epoch)

    def explain(self, seen: Sighting, replaced_in: int | None = None) -> str:
        """Returns why the record may be gone, or `UNEXPLAINED`.

        `replaced_in` is the leader epoch of the record that took its offset. The leader of that epoch already lacked the
        record, so later terms explain nothing. That does not follow if the other record is the older one.
        """
        cause, _ = self.trace(seen, replaced_in)
        return cause

    def trace(self, seen: Sighting, replaced_in: int | None) -> tuple[str, Term | None]:
        """Like `explain`, but also returns the term that lost the record, if that is known."""
        lost_by_epoch = self._lost_by_epoch(seen, replaced_in)
        candidates = [term for term in self.terms if term.leader_epoch <= lost_by_epoch]
        known = (term.leader_epoch for term in self.terms if term.leader == seen.node and term.known_us < seen.sent_us)
        seen = replace(seen, leader_epoch=max(seen.leader_epoch, max(known, default=-1)))  # metadata can be old

        # The earliest cause counts, and acks=1 only if there is no other.
        for term in candidates:
            if term.cause and term.may_lack(seen):
                return term.cause, term
        for term in self.diverged:
            if term.reused(seen.offset, seen.leader_epoch) and self._moved_after(term):
                return RESTART_DURING_FAILOVER, term
        for term in candidates:
            if term.may_not_have_copied(seen):
                return ACKS_BELOW_ALL, term
        return UNEXPLAINED, self.forbidden_election(seen)

    def _lost_by_epoch(self, seen: Sighting, replaced_in: int | None) -> float:
        """Returns the first leader epoch in which the record is known to have been gone, or infinity."""
        latest = self.epoch_at(seen)
        epoch = inf if replaced_in is None or replaced_in < latest else replaced_in
        for rewind in self.rewinds:  # the log was too short for the record, even if a later loss hides that
            is_later = rewind.sent_us > seen.t_us and (rewind.node == seen.node or rewind.leader_epoch >= latest)
            if is_later and rewind.offset <= seen.offset:
                epoch = min(epoch, self.epoch_at(rewind))
        return epoch

    def may_differ(self, one: Record, other: Record) -> bool:
        """Whether the protocol allows two replicas to have these records at one offset."""
        return any(term.reused(one.offset, max(one.leader_epoch, other.leader_epoch)) for term in self.diverged)

    def forbidden_election(self, seen: Sighting) -> Term | None:
        """Returns the first unclean election after the statement that nothing allowed."""
        return next((term for term in self.terms if term.forbidden and term.leader_epoch > seen.leader_epoch), None)

    def _moved_after(self, earlier: Term) -> bool:
        return any(term.leader_epoch > earlier.leader_epoch and term.leader != earlier.leader for term in self.terms)
