"""The `plan` of run.json: all runs of a batch over all its shards, so that a report can name the missing ones."""

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from kcontroller_chaos.campaign.seeds import format_seeds
from kcontroller_chaos.history.batch_id import BATCH_OPTIONS, batch_id
from kcontroller_chaos.history.rundir import utc_timestamp
from kcontroller_chaos.search.spec import RunSpec
from pytest_kcontroller.runtime.real import RunStart


def batch_plans(
    batch: Sequence[tuple[RunSpec, Sequence[int]]],
    shard: int,
    shards: int,
    *,
    max_seconds: float | None,
    fail_fast: bool,
) -> list[dict[str, Any]]:
    """Returns the plan for the runs of each campaign in `batch`, which has the campaigns and their seeds."""
    options = [{name: getattr(spec, name) for name in BATCH_OPTIONS} for spec, _ in batch]
    limit_s = max_seconds if max_seconds is not None and math.isfinite(max_seconds) else None
    named = [(spec.campaign_name, seeds) for spec, seeds in batch]
    return _plans(named, options, shard, shards, RunStart.now().wall_ns, max_seconds=limit_s, fail_fast=fail_fast)


def session_plans(
    batch: Sequence[tuple[str, Sequence[int]]], started_ns: int, *, fail_fast: bool
) -> list[dict[str, Any]]:
    """The same for a pytest session. `batch` has the name and the selected seeds of each campaign."""
    options = [{"backend": "pytest", "controllers": None}]  # no command's flags give this id
    return _plans(batch, options, 1, 1, started_ns, max_seconds=None, fail_fast=fail_fast, by_pytest=True)


def _plans(
    batch: Sequence[tuple[str, Sequence[int]]],
    options: Sequence[Mapping[str, Any]],
    shard: int,
    shards: int,
    started_ns: int,
    **more: object,
) -> list[dict[str, Any]]:
    campaigns = [{"name": name, "seeds": format_seeds(seeds)} for name, seeds in batch]
    sizes = [len(seeds) for _, seeds in batch]
    common = {
        "batch": batch_id(campaigns, options, shards),
        "started": utc_timestamp(started_ns),
        "campaigns": campaigns,
        "total": sum(sizes),
        "shard": shard,
        "shards": shards,
        **more,
    }
    return [common | {"campaign": number, "runs": len(own)} for number, own in enumerate(shares(sizes, shard, shards))]


def shares(sizes: Sequence[int], shard: int, shards: int) -> Iterator[range]:
    """Yields the positions of the seeds that a shard runs, for campaigns with these numbers of seeds."""
    first = shard - 1
    for size in sizes:
        yield range(first, size, shards)
        first = (first - size) % shards
