"""The hooks and protocols that plugins implement.

Hooks only *register* objects by name, and a campaign or a setting *selects* them by name, so plugin order never matters.
The exception is `kcontroller_report_sections`, which adds to a report.

A plugin is a module (or object) with functions marked by `hookimpl`. It is found through the entry point group
`kcontroller`, or named in a setting. Every node process imports it too, so it must be importable there.

    from pytest_kcontroller.hookspecs import hookimpl

    class RackSticky:
        name = "rack-sticky"

        def __init__(self, weight: float = 1.0) -> None:      # receives the campaign's options
            self.weight = weight

        def select(self, partition, reason):
            ...

    @hookimpl
    def kcontroller_leader_selectors():
        return [RackSticky]
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

import pluggy

from pytest_kcontroller.model.assignment import AssignmentRequest
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.seams import Mutant

__all__ = [
    "PROJECT",
    "AssignmentStrategy",
    "LeaderSelector",
    "ReportSection",
    "hookimpl",
    "hookspec",
    "kcontroller_assignment_strategies",
    "kcontroller_drills",
    "kcontroller_faults",
    "kcontroller_figures",
    "kcontroller_invariants",
    "kcontroller_leader_selectors",
    "kcontroller_mutants",
    "kcontroller_report_sections",
    "kcontroller_workloads",
]

PROJECT = "kcontroller"
hookspec = pluggy.HookspecMarker(PROJECT)
hookimpl = pluggy.HookimplMarker(PROJECT)


class LeaderSelector(Protocol):
    """Chooses the leader of a partition. It must be a pure function: no I/O, no state and no clock.

    An optional class attribute, such as `reasons = ("offline", "controlled_shutdown")`, lists the election reasons that
    the selector serves. Choosing it for another reason is then a usage error.

    The class attribute `needs_log_ends = True` makes the controller fill `PartitionView.log_ends` in elections with two
    or more candidates. `needs_log_ends = "unclean"` limits that to unclean elections. `needs_config = True` makes it
    read the topic's configs for `PartitionView.config`.

    With the class attribute `defines_preferred_leader = True`, the choice of a `preferred` selector takes the place of
    the first replica. It is then also called for new partitions, whose leader is -1, and while the first replica leads.
    """

    name: str

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        """Returns the new leader and ISR, or None to leave the partition as it is (offline).

        The controller validates the result before writing it. The leader must be live and in the ISR. The ISR must be a
        subset of the assignment without duplicates, and may add brokers to the old ISR only if that is allowed.

        An invalid result, an exception or a timeout (`plugin_limit_s`, per batch) is recorded as `selector.bad-answer`
        with the plugin's name, and the built-in selector for the reason is used instead. At start-up each node calls
        the selector once per reason, for a topic named `__trial`. A selector that hangs then is never called again.
        """
        ...


class AssignmentStrategy(Protocol):
    """Places the replicas of new partitions. It must not do I/O or keep state.

    The class attribute `needs_config = True` supplies `AssignmentRequest.config`.
    """

    name: str

    def assign(self, request: AssignmentRequest, draw: Callable[[int], int]) -> Mapping[int, tuple[int, ...]]:
        """Returns the replicas of each partition, preferred leader first. `draw(n)` returns a seeded random integer in
        0..n-1.

        Raise AssignmentError to reject the topic. The result is validated before it is written: it must list every
        partition once, each with the requested number of replicas on distinct, registered brokers.

        An invalid result, any other exception or a timeout (`plugin_limit_s`) is recorded as `strategy.bad-answer` with
        the strategy's name, and the built-in strategy `striped` is used instead.
        """
        ...


@dataclass(frozen=True, slots=True)
class ReportSection:
    """A section that a plugin adds to a report. All strings are shown as plain text.

    `table` is a Spark DataFrame, or a list of rows that each map column names to values. The report shows its first 100
    rows and 20 columns, so sort it. `figure` is a `matplotlib.figure.Figure`, which the page embeds as a PNG image.
    """

    title: str
    text: str = ""
    table: Any = None
    figure: Any = None


@hookspec
def kcontroller_leader_selectors() -> Sequence[type[LeaderSelector] | LeaderSelector]:  # type: ignore[empty-body]
    """Registers leader selectors.

    Called once when plugins are loaded, in every node and in the process that starts a campaign. Takes no arguments.
    Returns classes or instances, each with a `name`. A class is instantiated with the options of the setting as keyword
    arguments; an instance takes no options. An exception becomes a usage error (status 2) that names the plugin.

        @hookimpl
        def kcontroller_leader_selectors():
            return [RackSticky]
    """


@hookspec
def kcontroller_assignment_strategies() -> Sequence[type[AssignmentStrategy] | AssignmentStrategy]:  # type: ignore[empty-body]
    """Registers replica assignment strategies.

    Called once when plugins are loaded. Takes no arguments. Returns classes or instances, like
    `kcontroller_leader_selectors`. An exception becomes a usage error (status 2) that names the plugin.

        @hookimpl
        def kcontroller_assignment_strategies():
            return [Striped]
    """


@hookspec
def kcontroller_faults() -> Sequence[type]:  # type: ignore[empty-body]
    """Registers faults that a campaign or the `chaos` fixture can inject.

    Called when campaigns and tests are prepared, not in nodes. Takes no arguments. Returns subclasses of
    `kcontroller_chaos.faults.Fault`: frozen dataclasses whose fields are the fault's parameters. A fault with several
    modes has one class per mode, the default mode first. An invalid class or an exception becomes a usage error (status
    2) that names the plugin.

    If `inject`, `observe`, `verify_active` or `heal` raises during a run, the fault is recorded as not applied, not
    observed, not lasting or not healed. That run gets the verdict `environment`, and the other runs continue.

        @hookimpl
        def kcontroller_faults():
            return [GhostBroker]
    """


@hookspec
def kcontroller_invariants() -> Sequence[object]:  # type: ignore[empty-body]
    """Registers invariants, which are checked against the history of every run and by `kcluster.check()`.

    Called when campaigns and tests are prepared, not in nodes. Takes no arguments. Returns subclasses of
    `kcontroller_chaos.invariants.Invariant`, which are instantiated without arguments, or the results of the functions
    in `kcontroller_chaos.znode_invariants`, such as `one_owner("/my/leader")`. An invalid entry or an exception becomes
    a usage error (status 2) that names the plugin.

    If `check` raises or does not return a Verdict, the verdict is `unknown`, with a message that names the class.

        @hookimpl
        def kcontroller_invariants():
            return [IsrNotEmpty]
    """


@hookspec
def kcontroller_figures() -> Sequence[object]:  # type: ignore[empty-body]
    """Registers figures, which every campaign run measures, and `compare` and the report show.

    Called when campaigns are prepared, not in nodes. Takes no arguments. Returns `kcontroller_chaos.figures.Figure`
    values. An invalid entry or an exception becomes a usage error (status 2) that names the plugin.

    If `measure` raises or does not return a finite number, the figure is null and the run gets a note. No figure of a
    plugin changes a verdict.

        @hookimpl
        def kcontroller_figures():
            return [Figure("transactions", "ZooKeeper transactions", "", measure=lambda history: len(history.txns))]
    """


@hookspec
def kcontroller_workloads() -> Sequence[type]:  # type: ignore[empty-body]
    """Registers workloads: clients that a campaign runs during its faults, as kinds of `[[workload]]`.

    Called when campaigns and tests are prepared, not in nodes. Takes no arguments. Returns subclasses of
    `kcontroller_chaos.workloads.Workload`: frozen dataclasses whose fields are the keys of the entry. An invalid class
    or an exception becomes a usage error (status 2) that names the plugin.

    If `run` raises, that run gets the verdict `environment`, and the other runs continue.

        @hookimpl
        def kcontroller_workloads():
            return [WatchController]
    """


@hookspec
def kcontroller_drills() -> Sequence[str | Path]:  # type: ignore[empty-body]
    """Registers drills: files with a `[drill]` and its faults, which every campaign with `[drills]` then runs.

    Called when such a campaign is prepared. Takes no arguments. Returns the paths of the files. An invalid file or an
    exception becomes a usage error (status 2).

        @hookimpl
        def kcontroller_drills():
            return [Path(__file__).with_name("slow-link.toml")]
    """


@hookspec
def kcontroller_mutants() -> Sequence[Mutant]:  # type: ignore[empty-body]
    """Registers mutants: lists of seam replacements that reintroduce a known bug.

    Called once when plugins are loaded. Takes no arguments. Returns Mutant values. A mutant is installed only if
    `--mutant` or the setting `mutant` names it. An exception becomes a usage error (status 2) that names the plugin.

        @hookimpl
        def kcontroller_mutants():
            return [Mutant("LOSE-EVERYTHING", "...", "our own", (("store.fence", unfenced),))]
    """


@hookspec
def kcontroller_report_sections(tables: Mapping[str, Any]) -> Sequence[ReportSection]:  # type: ignore[empty-body]
    """Adds sections to a report.

    Called once by `kcontroller report`, on the Spark driver. `tables` maps `runs`, `faults`, `elections`,
    `invariants`, `figures` and `plugin_calls` to Spark DataFrames of the reported runs. Returns ReportSection values. An
    exception or an invalid section becomes a remark that names the plugin, and the report is still written.

        @hookimpl
        def kcontroller_report_sections(tables):
            return [ReportSection("Runs by backend", table=tables["runs"].groupBy("backend").count().sort("backend"))]
    """
