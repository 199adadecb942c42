"""Comparing: runs two variants on the same seeds, and pairs their figures."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from typing import Any

from kcontroller_chaos.campaign.definition import Campaign
from kcontroller_chaos.campaign.secret_entries import settings_without_secrets
from kcontroller_chaos.campaign.seeds import ascending
from kcontroller_chaos.campaign.sequences import Chain
from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.comparison.result import NOTHING_TESTED, Comparison, ExcludedRun, Shortfall
from kcontroller_chaos.comparison.wording import assignments
from kcontroller_chaos.comparison.work import Done, shortfalls
from kcontroller_chaos.evaluation.coverage import untested_reason
from kcontroller_chaos.evaluation.documents import CodedNote, FinalBroker, PluginCalls, notes_with
from kcontroller_chaos.evaluation.figures import FIGURES, UNCOMPARED
from kcontroller_chaos.evaluation.final_balance import FinalImbalance
from kcontroller_chaos.evaluation.plugin_calls import total_by_plugin, total_calls
from kcontroller_chaos.evaluation.recovery import SKIPPED
from kcontroller_chaos.evaluation.usage import Usage
from kcontroller_chaos.figures import Figure
from kcontroller_chaos.runner.run import setting_notes
from kcontroller_chaos.search import describe
from kcontroller_chaos.search.compared_variants import TIMEOUT_KEY, planning_campaign, variant_spec, with_schedule_of
from kcontroller_chaos.search.executor import Executor, or_default
from kcontroller_chaos.search.spec import RunSpec, RunSummary, implied_reasons_of, with_stated_limits_only
from kcontroller_chaos.search.variables import environment
from pytest_kcontroller.errors import KControllerError, UsageError
from pytest_kcontroller.model.history.codes import NoteCode
from pytest_kcontroller.plugin.options import split_choice

DEFAULT_SEEDS = range(1, 51)
_RECOVERY = "recovery_ms"
_FAILOVER = "failover_ms"
_OUTAGE = "longest_outage_s"
_NO_PRODUCER = (
    "Outages were not measured: add a `produce` workload. The time without a leader omits paused and unreachable "
    "brokers, and an election counts from when ZooKeeper shows the failure."
)


@dataclass(slots=True)
class _Variant:
    """A variant, and what the comparison needs from its runs. Whole summaries would take too much memory."""

    name: str
    settings: dict[str, Any]
    spec: RunSpec
    planning: Campaign | None = None
    """Generates the schedules in place of the spec's campaign, if the comparison varies the session timeout."""
    targets: dict[int, frozenset[tuple[str, int | None]]] = field(default_factory=dict)
    """For each finished seed: the faults and the nodes that they affected."""
    figures: dict[int, Mapping[str, float | None]] = field(default_factory=dict)
    """For each seed that held, like `brokers` and `done`."""
    brokers: dict[int, Sequence[FinalBroker]] = field(default_factory=dict)
    done: dict[int, Done] = field(default_factory=dict)
    plugin_figures: dict[str, Figure] = field(default_factory=dict)
    unmeasured: dict[int, list[CodedNote]] = field(default_factory=dict)
    """The notes on the figures of plugins that failed."""
    calls: list[PluginCalls] = field(default_factory=list)
    known_failures: int = 0
    unfinished: dict[str, set[int]] = field(default_factory=lambda: {_RECOVERY: set(), _FAILOVER: set()})
    """The seeds of the held runs in which a recovery or a failover did not finish."""

    def spec_for(self, seed: int) -> RunSpec:
        spec = replace(self.spec, seed=seed)
        return spec if self.planning is None else with_schedule_of(self.planning, spec)

    def add(self, run: RunSummary) -> None:
        details: Mapping[str, Any] = run.details or {}
        faults = details.get("faults", ())
        self.targets[run.spec.seed] = frozenset(
            (fault["id"], fault["node"]) for fault in faults if fault["status"] != SKIPPED
        )
        self.calls = total_calls((*self.calls, *details.get("plugin_calls", ())))
        if _is_comparable(run):
            self.figures[run.spec.seed] = details.get("figures", {})
            self.brokers[run.spec.seed] = details.get("brokers", ())
            if work := details.get("work"):
                self.done[run.spec.seed] = Done(details["operations"], work)
            for figure in details.get("plugin_figures", ()):
                self.plugin_figures[figure["name"]] = Figure(
                    figure["name"], figure["label"], figure["unit"], figure["lower_is_better"]
                )
            self.unmeasured[run.spec.seed] = notes_with(run.details, NoteCode.UNMEASURED_FIGURE)
            self.known_failures += run.verdict != Outcome.HELD
            if any(recovery["recovered"] == "no" for recovery in details.get("recovery", ())):
                self.unfinished[_RECOVERY].add(run.spec.seed)
            if any(failover["outcome"] == "unfinished" for failover in details.get("failovers", ())):
                self.unfinished[_FAILOVER].add(run.spec.seed)

    def lacks(self, figure: str, other: _Variant, seeds: Sequence[int]) -> list[int]:
        """Returns the seeds in which only this variant has no value for the figure."""
        values = ((seed, self.figures[seed].get(figure), other.figures[seed].get(figure)) for seed in seeds)
        return [seed for seed, own, others in values if own is None and others is not None]

    def spared(self, figure: str, seed: int) -> bool:
        """Whether a run without a value for the figure needed no recovery or failover."""
        return figure in self.unfinished and seed not in self.unfinished[figure]


def compare(
    spec: RunSpec,
    a: Mapping[str, Any],
    b: Mapping[str, Any],
    seeds: Iterable[int] = DEFAULT_SEEDS,
    *,
    keep: bool = False,
    executor: Executor | None = None,
    on_run: Callable[[RunSummary], object] = lambda run: None,
) -> Comparison:
    """Runs the spec with the settings `a` and with the settings `b`, once for each seed, and compares their figures.

    The keys are `selectors.REASON`, `assignment`, `config.NAME`, `plan`, `layout` and `kafka_release`, or with `[system]`,
    `env.NAME` and `system.KEY`. Both kinds of campaign also take `session_timeout_ms`.
    The runs use the spec's backend, and simulated runs get a directory only with `keep`. `on_run` is called for each
    finished run. A violation is a result, not an exception. Raises UsageError before anything runs if a setting is
    invalid or the extra `compare` is missing.
    """
    from kcontroller_chaos.comparison.fairness import withhold_unfair
    from kcontroller_chaos.comparison.run_length import Ending, withhold_by_length
    from kcontroller_chaos.comparison.statistics import compare_figures

    spec = replace(spec, keep=keep or not spec.simulated)
    spec = with_stated_limits_only(spec)  # the lost records are a figure to compare, and a violation excludes its pair
    if not isinstance(seeds, range | Chain):  # RunSpec rejects a seed that could not be sorted
        seeds = [seed if type(seed) is int else replace(spec, seed=seed).seed for seed in seeds]
    seeds = ascending(seeds)
    for seed in (*seeds[:1], *seeds[-1:]):
        replace(spec, seed=seed)  # raises UsageError if the seed is out of range
    if not seeds:
        raise UsageError("there are no seeds to compare", hint="pass some, such as range(1, 51)")
    spec.check()
    with environment(spec.env):
        campaign = spec.load_campaign()
    first, second = (
        _Variant(name, settings_without_secrets(settings), variant_spec(spec, campaign, settings, f"variant {name}"))
        for name, settings in (("A", a), ("B", b))
    )
    varies_timeout = TIMEOUT_KEY in a or TIMEOUT_KEY in b
    if spec.schedule is None and varies_timeout:
        first.planning = planning_campaign(spec, campaign, a)
        second.planning = planning_campaign(spec, campaign, b)
    excluded = []
    usage = Usage()
    with or_default(executor) as chosen, closing(chosen.run(_specs(first, second, seeds))) as runs:
        for run in runs:
            variant = _variant_of(run, first, second)
            variant.add(run)
            usage.add(run.uses)
            if not _is_comparable(run):
                excluded.append(_excluded(run, variant, _command(run, variant, spec, first.settings, second.settings)))
            on_run(run)
    if missing := 2 * len(seeds) - len(first.targets) - len(second.targets):
        raise KControllerError(f"the executor returned no result for {missing} of {2 * len(seeds)} runs")
    held = [seed for seed in seeds if seed in first.figures and seed in second.figures]
    builtin = _builtin_figures(campaign, varies_timeout=varies_timeout)
    figures = list((builtin | first.plugin_figures | second.plugin_figures).values())
    results = compare_figures([(figure, _pairs(figure, first, second, held)) for figure in figures])
    endings = (
        {seed: Ending(done.work["balance_us"], variant.brokers[seed]) for seed, done in variant.done.items()}
        for variant in (first, second)
    )
    unequal = tuple(_shortfalls(first, second, held))
    unfinished: dict[tuple[str, str | None], list[int]] = {
        (figure.name, own.name): [
            seed for seed in own.lacks(figure.name, other, held) if not own.spared(figure.name, seed)
        ]
        for figure in figures
        for own, other in ((first, second), (second, first))
    }
    return Comparison(
        campaign=campaign.name,
        backend=spec.backend,
        a=first.settings,
        b=second.settings,
        seeds=tuple(seeds),
        diverged=tuple(seed for seed in held if first.targets[seed] != second.targets[seed]),
        excluded=tuple(sorted(excluded, key=lambda run: (run.seed, run.variant))),
        figures=tuple(withhold_by_length(withhold_unfair(results, figures, unequal, unfinished), *endings)),
        notes=(
            *_file_notes(campaign, first, second),
            *_setting_notes(spec, first, second),
            *_outage_notes(campaign, first, second, held),
            *_notes(first, second, held, figures),
            *_notes(second, first, held, figures),
        ),
        shortfalls=unequal,
        unused=tuple(unused.message for unused in usage.failures()),
    )


def _builtin_figures(campaign: Campaign, *, varies_timeout: bool) -> dict[str, Figure]:
    """Each figure widens the intervals of the others, so the longest outage needs a limit or a varied timeout."""
    left_out = set(UNCOMPARED)
    options = (campaign, *campaign.alternatives)
    if varies_timeout or any(option.thresholds.max_longest_outage_s is not None for option in options):
        left_out.discard(_OUTAGE)
    return {figure.name: figure for figure in FIGURES if figure.name not in left_out}


def _specs(a: _Variant, b: _Variant, seeds: Sequence[int]) -> Iterator[RunSpec]:
    """Simulates one variant after the other, so that a worker parses the campaign only twice.

    Real runs take turns (A B B A), so that a change in the machine's load affects both variants alike.
    """
    if a.spec.simulated:
        return (variant.spec_for(seed) for variant in (a, b) for seed in seeds)
    return (variant.spec_for(seed) for n, seed in enumerate(seeds) for variant in ((b, a) if n % 2 else (a, b)))


def _variant_of(run: RunSummary, a: _Variant, b: _Variant) -> _Variant:
    """Results arrive in any order. If both variants have the same spec, the first result of a seed counts as A's."""
    is_a = run.spec.to_json() == a.spec_for(run.spec.seed).to_json()
    return a if is_a and run.spec.seed not in a.targets else b


def _is_comparable(run: RunSummary) -> bool:
    """Whether the run held, and its figures are those of its own strategy."""
    return run.unexpected == Outcome.HELD and not any(calls.get("placed_by_default") for calls in run.plugin_calls)


def _excluded(run: RunSummary, variant: _Variant, command: str) -> ExcludedRun:
    verdict = NOTHING_TESTED if run.details and untested_reason(run.details) else str(run.unexpected)
    cause = describe.failure_cause(run)
    if run.unexpected == Outcome.HELD:
        verdict = NOTHING_TESTED
        cause = "the default strategy placed an initial topic that the variant's strategy rejected"
    return ExcludedRun(seed=run.spec.seed, variant=variant.name, verdict=verdict, cause=cause, command=command)


def _command(run: RunSummary, variant: _Variant, base: RunSpec, a: Mapping[str, Any], b: Mapping[str, Any]) -> str:
    """Returns the command that reproduces a run. `campaign run` takes neither Kafka settings nor plugin options."""
    if run.directory is not None:
        return describe.replay_command(run)
    if variant.spec.campaign == base.campaign and all(isinstance(value, str) for value in variant.settings.values()):
        return describe.run_command(run.spec)
    options = [word for flag, side in (("--a", a), ("--b", b)) for text in assignments(side) for word in (flag, text)]
    options += ["--seeds", str(run.spec.seed), "--keep", *describe.flags(base)]
    return describe.command_line(base, "kcontroller", "compare", base.file, *options)


def _shortfalls(a: _Variant, b: _Variant, seeds: list[int]) -> Iterator[Shortfall]:
    same_plan = all(a.settings.get(key) == b.settings.get(key) for key in ("plan", "layout"))
    for seed in (seed for seed in seeds if seed in a.done and seed in b.done):
        for own, other in ((a, b), (b, a)):
            for kind, cause, share in shortfalls(own.done[seed], other.done[seed], same_plan=same_plan):
                yield Shortfall(seed=seed, variant=own.name, kind=kind, cause=cause, share=share)


def _pairs(figure: Figure, a: _Variant, b: _Variant, seeds: list[int]) -> dict[int, tuple[float, float]]:
    def value(own: _Variant, other: _Variant, seed: int) -> float | None:
        if isinstance(figure.measure, FinalImbalance):  # both runs must count the same brokers
            return figure.measure.over(own.brokers[seed], other.brokers[seed])
        return own.figures[seed].get(figure.name)

    values = ((seed, value(a, b, seed), value(b, a, seed)) for seed in seeds)
    return {seed: (in_a, in_b) for seed, in_a, in_b in values if in_a is not None and in_b is not None}


def _file_notes(campaign: Campaign, a: _Variant, b: _Variant) -> list[str]:
    """Returns what has no effect in the campaign, layout and plan files. Each note names its file."""
    with environment(a.spec.env):
        variants = a.spec.load_campaign(), b.spec.load_campaign()
    # A variant may have rewritten the campaign's text, so its line numbers are not those of the user's file.
    originals = {unlocated: note for note, unlocated in campaign.ineffective.items()}
    notes = []
    for variant in variants:
        notes += [originals.get(variant.ineffective.get(note, note), note) for note in variant.notes]
    return list(dict.fromkeys(notes))


def _outage_notes(campaign: Campaign, a: _Variant, b: _Variant, seeds: list[int]) -> list[str]:
    if campaign.program is not None or not seeds:
        return []
    runs = (*a.figures.values(), *b.figures.values())
    measured = any(figures.get("client_unavailable_s") is not None for figures in runs)
    return [] if measured else [_NO_PRODUCER]


def _setting_notes(base: RunSpec, a: _Variant, b: _Variant) -> Iterator[str]:
    """Yields what has no effect in the variants' settings, and in the options that both replace."""
    with environment(base.env):
        of_a, of_b = (setting_notes(variant.spec.load_campaign(), variant.spec) for variant in (a, b))
    yield from (note if note in of_b else f"A: {note}" for note in of_a)
    yield from (f"B: {note}" for note in of_b if note not in of_a)

    shared = {f"selectors.{reason}": choice for reason, choice in base.selectors.items()}
    if base.assignment is not None:
        shared["assignment"] = base.assignment
    for key, choice in shared.items():
        if key in a.settings and key in b.settings:
            yield f"Both variants set `{key}`, so the shared choice {split_choice(choice)[0]} has no effect."


def _notes(variant: _Variant, other: _Variant, seeds: list[int], figures: Sequence[Figure]) -> Iterator[str]:
    calls = Counter[str]()
    differed = Counter[str]()
    without_options: list[PluginCalls] = [{**entry, "options": ""} for entry in variant.calls]
    for entry in total_by_plugin(without_options, implied_reasons_of(variant.spec)):
        plugin = f"{entry['name']} for {entry['reason']} elections" if entry["reason"] else entry["name"]
        calls[plugin] = entry["calls"]
        if "differed" in entry:
            differed[plugin] = entry["differed"]
    for plugin in sorted(name for name, count in calls.items() if not count):
        yield f"{variant.name} never called {plugin}, so the figures do not show its effect."
    for plugin in sorted(name for name, count in differed.items() if calls[name] and not count):
        yield f"In {variant.name}, {plugin} never differed from the built-in rule, so the figures do not show its effect."
    if variant.known_failures:
        yield f"The runs of {variant.name} with an [[expected]] violation ({variant.known_failures}) count as held."
    if count := len(variant.unfinished[_FAILOVER]):
        yield f"A failover never finished in {count} of the runs of {variant.name}. The failover time leaves them out."
    if emptied := sorted({broker for seed in seeds for broker in _drained(variant, seed) - _drained(other, seed)}):
        ids = ", ".join(map(str, emptied))
        yield f"Only {variant.name} drained broker {ids}. The final balance counts it in both variants."
    failed = {note["names"][0]: (seed, note["text"]) for seed in reversed(seeds) for note in variant.unmeasured[seed]}
    yield from (f"{variant.name}, first with seed {seed}: {note}" for seed, note in sorted(failed.values()))
    for figure in figures:
        if count := len(variant.lacks(figure.name, other, seeds)):
            yield f"{figure.label}: {variant.name} has no value in {count} of {len(seeds)} pairs, which are left out."


def _drained(variant: _Variant, seed: int) -> set[int]:
    return {broker["id"] for broker in variant.brokers[seed] if broker["drained"]}
