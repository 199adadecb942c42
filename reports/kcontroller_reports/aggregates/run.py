"""One run, as a report lists it."""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos.checking import Outcome


@dataclass(frozen=True, slots=True)
class Run:
    campaign: str
    seed: int | None
    run: str
    directory: str
    setup: str
    verdict: str
    parts: dict[str, str | None]
    coverage: dict[str, int | None]  # `injected_count`, `injected_of`, ...: the counts of each part of the verdict
    notes: str | None  # explanations of anomalies, such as a clock step
    unfinished: bool
    known: str | None  # why the campaign expects its violations
    reason: str | None  # damaged files, or the details of the verdict's parts
    overloaded: int  # the number of sessions that expired without a fault
    backend: str | None
    zookeeper: str | None
    kcontroller: str | None
    python: str | None
    java: str | None
    cpus: str | None
    system: str | None
    selectors: str | None
    assignment: str | None
    kafka_release: str | None  # if the nodes are Kafka brokers
    kafka_compat: str | None  # the Kafka bugs that built-in nodes reproduce
    program: str | None  # the command of `[system]`
    plugins: str | None  # third-party plugins, with their versions
    campaign_file: str | None
    mutant: str | None
    noop_fault: str | None
    commit: str | None
    started: str | None
    ended: str | None
    duration_us: int | None
    location: str | None = None  # the directory's absolute path or URL; None for a packed run
    default_assignment: bool = False  # the user did not choose `assignment`
    plugin_modules: Sequence[str] = ()  # the values of `--plugin`
    longest_outage_us: int | None = None  # None if outages were not measured
    drill: str | None = None
    not_applicable: str | None = None  # why a drill that held had skipped its own fault

    @property
    def outcome(self) -> str:
        return "unfinished" if self.verdict == Outcome.UNKNOWN and self.unfinished else self.verdict

    @property
    def is_known(self) -> bool:
        return self.verdict == Outcome.VIOLATED and self.known is not None
