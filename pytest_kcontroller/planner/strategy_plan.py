"""The proposal of `rebalance --assignment`: a strategy's placement of an existing cluster."""

from collections.abc import Mapping
from functools import partial

from kcontroller_plugins import RankingStrategy
from kcontroller_plugins._ranking_strategy import keep_replicas
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.assignment import AssignmentRequest
from pytest_kcontroller.model.config_input import needs_config
from pytest_kcontroller.model.exclusions import Exclusions, allowed_brokers
from pytest_kcontroller.planner import finished_layout, leaderless
from pytest_kcontroller.planner.figures import fewest_moves, moves
from pytest_kcontroller.planner.proposal import PlanInput, Proposal, config_notes
from pytest_kcontroller.planner.rack_spread import RackSpread
from pytest_kcontroller.planner.strategy_rule import StrategyRule
from pytest_kcontroller.plugin.rebalancing import Sizes, rebalance
from pytest_kcontroller.runtime.own_rule import has_own_rule
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.utils.wording import pluralize

KEEP_FLAG = "--keep-replicas"
MAX_EXCESS = 2
"""A plan gets a note if it has more than this many times the fewest moves."""


def propose(given: PlanInput, sizes: Sizes, fixed_bytes: Mapping[int, int], *, seed: int, keeps: bool) -> Proposal:
    """Returns the strategy's placement. `keeps` is --keep-replicas. Raises UsageError or StrategyFailedError."""
    layout = given.layout
    racks = given.racks
    create = partial(given.plugins.assignments.make, given.choice, where="--assignment")
    strategy = create()
    if keeps:
        if not isinstance(strategy, RankingStrategy):
            hint = "remove the option; another strategy finds the current replicas in `request.existing`"
            raise UsageError(f"the strategy {strategy.name!r} is no RankingStrategy", where=KEEP_FLAG, hint=hint)
        keep_replicas(strategy)

    allowed: set[int] = set()
    spread = RackSpread(strategy, layout.topics, given.known_racks)

    def record(request: AssignmentRequest, placement: Mapping[int, tuple[int, ...]], excluded: Exclusions) -> None:
        allowed.update(allowed_brokers(request, excluded))
        spread.add(request, placement, excluded)

    place = partial(
        rebalance,
        topics=layout.topics,
        racks=racks,
        sizes=sizes,
        draw=NamedRng(seed).stream("assignment").randrange,
        fixed_bytes=fixed_bytes,
        configs=layout.configs,
    )
    track = partial(given.progress.track, "placing the topics")
    placed = place(strategy, limit_s=given.limit_s, on_result=record, track=track)

    verdict = None
    hint = ""
    notes: list[str] = []
    if has_own_rule(strategy):
        rule = StrategyRule(strategy, create, place, placed, given.progress)
        verdict, finished = rule.judge(strict_layout=given.strict_layout)
        hint = finished_layout.enforce(finished_layout.mark(finished), verdict)
    if needs_config(strategy):
        notes += config_notes("strategy", layout)
    brokers = [broker for broker in racks if broker in allowed]
    if left_out := leaderless.find_moves(layout, placed, given.live):
        placed = leaderless.revert(placed, left_out)
        brokers = sorted({*brokers, *leaderless.brokers_of(left_out)})
        notes.append(leaderless.describe(left_out, checked=verdict is not None))
    spread.check(placed)
    moved = moves(layout.topics, placed)
    fewest = fewest_moves(layout.topics, placed)
    if moved > MAX_EXCESS * fewest:
        notes.append(_describe_excess(strategy, moved, fewest, keeps=keeps))
    return Proposal(
        kind="assignment",
        name=strategy.name,
        placed=placed,
        brokers=brokers,
        verdict=verdict,
        hint=hint,
        notes=notes,
        fields={"fewest_moves": fewest},
    )


def _describe_excess(strategy: object, moved: int, fewest: int, *, keeps: bool) -> str:
    excess = f"the plan moves {pluralize(moved, 'replica')}, but {fewest} would give each broker as many"
    if keeps:
        return f"{excess}; {KEEP_FLAG} keeps only the replicas that allows() accepts in their positions"
    if isinstance(strategy, RankingStrategy):
        return f"{excess}; with {KEEP_FLAG}, only the replicas that the strategy does not allow move"
    return f"{excess}; to move only what must move, use fewest-moves, or a RankingStrategy with {KEEP_FLAG}"
