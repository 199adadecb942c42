"""Separates the failures of a user's plugins, rules and limits from those of the built-in nodes and checks.

The separation reads only what a run recorded. Running the seed again without the plugin would prove nothing, because
the plugin's choices change the rest of the run.
"""

from collections.abc import Iterable, Sequence

from kcontroller_chaos.analysis.choices import ELECTS, RESULTS_VALID
from kcontroller_chaos.campaign.builtin import PREFIX
from kcontroller_chaos.campaign.file import Campaign
from kcontroller_chaos.checking import InvariantEntry, Outcome
from kcontroller_chaos.evaluation.attribution import is_user_rule
from kcontroller_chaos.evaluation.documents import PluginCalls
from kcontroller_chaos.invariants.strategy_results_valid import StrategyResultsValid
from kcontroller_chaos.runner.run import cluster_settings
from kcontroller_chaos.search.spec import RunSpec, RunSummary
from kcontroller_chaos.search.variables import environment
from pytest_kcontroller.model.history import PluginChosen
from pytest_kcontroller.plugin.assigning import DEFAULT_STRATEGY
from pytest_kcontroller.plugin.options import split_choice
from pytest_kcontroller.plugin.precedence import is_builtin

_KIND_OF_PLUGIN = {RESULTS_VALID: "selector", ELECTS: "selector", StrategyResultsValid.name: "assignment"}
"""The built-in invariants that check a plugin's results, and the kind of that plugin."""


class OwnCode:
    """The plugins, rules and limits that the user added to the runs of a spec."""

    def __init__(self, spec: RunSpec) -> None:
        with environment(spec.env):
            campaign = spec.load_campaign()
        variants = (campaign, *campaign.alternatives)
        self._builtin_rules = {invariant.name for invariant in campaign.invariants if not is_user_rule(invariant)}
        self.plugin_names: frozenset[str] = frozenset(name for variant in variants for name in _chosen(variant, spec))
        """The names of the selectors and strategies that the user chose."""
        self.has_rules: bool = any(map(_has_rules, variants))
        """Whether the runs have an invariant or a limit of the user."""
        self.has_actions: bool = any(map(_has_actions, variants))
        """Whether the runs have a fault or a workload from a plugin of the user."""

    def has_failed(self, run: RunSummary) -> bool:
        """Whether the user's code is a reason why this run did not hold.

        The verdict *environment* counts if a plugin provides a fault or a workload, because that may have raised.
        """
        if run.unexpected == Outcome.ENVIRONMENT:
            return self.has_actions
        return bool(self.failures(run.invariants, run.plugin_calls))

    def hidden_unknown(self, run: RunSummary) -> InvariantEntry | None:
        """Returns a rule or limit of the user that is unknown in a run whose violations are all of another origin."""
        own = self.failures(run.invariants, run.plugin_calls) if run.unexpected == Outcome.VIOLATED else []
        return own[0] if own and all(entry["verdict"] == Outcome.UNKNOWN for entry in own) else None

    def was_tested(self, calls: Iterable[PluginCalls]) -> bool:
        """Whether runs with these calls could have failed through the user's code."""
        was_called = any(call["calls"] and call["name"] in self.plugin_names for call in calls)
        return was_called or self.has_rules or self.has_actions

    def failures(self, entries: Iterable[InvariantEntry], calls: Sequence[PluginCalls]) -> list[InvariantEntry]:
        """Returns a run's invariants that are violated or unknown through the user's code, without known failures."""
        kinds = {call["kind"] for call in calls if call["name"] in self.plugin_names}
        own = []
        for entry in entries:
            if entry["verdict"] not in (Outcome.VIOLATED, Outcome.UNKNOWN) or entry.get("known"):
                continue
            is_own_rule = entry["name"] not in self._builtin_rules
            is_own_result = _KIND_OF_PLUGIN.get(entry["name"]) in kinds
            follows_from_choice = not self.plugin_names.isdisjoint(entry.get("caused_by", ()))
            if is_own_rule or is_own_result or follows_from_choice:
                own.append(entry)
        return own


def _chosen(campaign: Campaign, spec: RunSpec) -> list[str]:
    """Returns the chosen selectors and strategy, without the built-in ones that a built-in campaign chooses itself."""
    settings = cluster_settings(campaign, spec)
    events = campaign.catalogue.plugins.chosen(settings.selectors, settings.assignment or DEFAULT_STRATEGY)
    chosen = [event for event in events if isinstance(event, PluginChosen)]
    if not spec.file.startswith(PREFIX):
        return [event.plugin for event in chosen]
    options = [choice for choice in (*spec.selectors.values(), spec.assignment) if choice]
    named = {split_choice(choice)[0] for choice in options}
    return [event.plugin for event in chosen if event.plugin in named or not event.builtin]


def _has_rules(campaign: Campaign) -> bool:
    return bool(campaign.limits) or any(map(is_user_rule, campaign.invariants))


def _has_actions(campaign: Campaign) -> bool:
    workloads = [type(spec.workload) for spec in campaign.client_workloads]
    return any(not is_builtin(cls.__module__) for cls in (*campaign.fault_classes, *workloads))
