"""The proposal of `rebalance --assignment`: a strategy's placement of an existing cluster."""

from __future__ import annotations

import argparse
from collections.abc import Mapping
from functools import partial

from kcontroller_chaos.campaign.layout import Layout
from kcontroller_plugins import RankingStrategy
from kcontroller_plugins._ranking_strategy import keep_replicas
from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.placement.proposal import Proposal, config_notes
from pytest_kcontroller.cli.placement.strategy_rule import StrategyRule
from pytest_kcontroller.cli.placement.summary import fewest_moves, moves
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.config_input import needs_config
from pytest_kcontroller.model.wording import pluralize
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.plugin.rebalancing import Sizes, rebalance
from pytest_kcontroller.runtime.own_rule import METHOD, has_own_rule
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.runtime.scale import scale_timeout

KEEP_FLAG = "--keep-replicas"
MAX_EXCESS = 2
"""A plan gets a note if it has more than this many times the fewest moves."""


def propose(
    args: argparse.Namespace,
    layout: Layout,
    racks: Mapping[int, str | None],
    sizes: Sizes,
    fixed_bytes: Mapping[int, int],
) -> Proposal:
    """Returns the placement on the brokers in `racks`. Raises UsageError or StrategyFailedError."""
    choice = arguments.plugin_choice(args.assignment, "--assignment")
    create = partial(load_plugins(args.plugin).assignments.make, choice, where="--assignment")
    strategy = create()
    if args.keep_replicas:
        if not isinstance(strategy, RankingStrategy):
            hint = "remove the option; another strategy finds the current replicas in `request.existing`"
            raise UsageError(f"the strategy {strategy.name!r} is no RankingStrategy", where=KEEP_FLAG, hint=hint)
        keep_replicas(strategy)

    allowed: set[int] = set()
    place = partial(
        rebalance,
        topics=layout.topics,
        racks=racks,
        sizes=sizes,
        draw=NamedRng(args.seed).stream("assignment").randrange,
        fixed_bytes=fixed_bytes,
        configs=layout.configs,
    )
    placed = place(strategy, limit_s=scale_timeout(args.limit_s), on_allowed=allowed.update)

    verdict = None
    notes: list[str] = []
    if has_own_rule(strategy):
        rule = StrategyRule(strategy, create, place, placed, strict=args.strict)
        verdict, notes = rule.judge(layout.topics, strict_layout=args.strict_layout)
    elif args.strict:
        notes.append(f"--strict checked nothing, because the strategy has no method {METHOD}")
    if needs_config(strategy):
        notes += config_notes("strategy", layout)
    moved = moves(layout.topics, placed)
    fewest = fewest_moves(layout.topics, placed)
    if moved > MAX_EXCESS * fewest:
        notes.append(_describe_excess(strategy, moved, fewest, keeps=args.keep_replicas))
    return Proposal(
        kind="assignment",
        name=strategy.name,
        placed=placed,
        brokers=[broker for broker in racks if broker in allowed] or list(racks),  # `assign_all` excludes none
        verdict=verdict,
        notes=notes,
        lines=[f"fewest moves that give each broker this number of replicas: {fewest}"],
        fields={"fewest_moves": fewest},
    )


def _describe_excess(strategy: object, moved: int, fewest: int, *, keeps: bool) -> str:
    excess = f"the plan moves {pluralize(moved, 'replica')}, but {fewest} would give each broker as many"
    if keeps:
        return f"{excess}; {KEEP_FLAG} keeps only the replicas that allows() accepts in their positions"
    if isinstance(strategy, RankingStrategy):
        return f"{excess}; with {KEEP_FLAG}, only the replicas that the strategy does not allow move"
    return f"{excess}; to move only what must move, use fewest-moves, or a RankingStrategy with {KEEP_FLAG}"
