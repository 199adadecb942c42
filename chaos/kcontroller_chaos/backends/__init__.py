"""The registry of backends. No other module knows their names: code tests a property such as `simulated` or `lacks`.

To add a backend, write a module (see `BackendModule`) and add it to `BACKENDS`. Options, markers, checks and fixtures
pick it up from there. `kcontroller --help` and every pytest start import this module, so it must stay cheap to import.
"""

from __future__ import annotations

import importlib
import os
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, cast

from pytest_kcontroller.cluster import support
from pytest_kcontroller.cluster.capabilities import OPTIONAL, Capability
from pytest_kcontroller.cluster.hosts.docker import BASE_VARIABLE
from pytest_kcontroller.errors import NotOnThisBackend, UsageError
from pytest_kcontroller.infra.kafka import RELEASE_VARIABLE
from pytest_kcontroller.infra.zookeeper import CONTAINER, ZOOKEEPER_KINDS
from pytest_kcontroller.runtime.platforms import MACOS, USE_LINUX, require_linux

if TYPE_CHECKING:
    from kcontroller_chaos.backends.run import BackendModule
    from kcontroller_chaos.campaign.file import Campaign
    from pytest_kcontroller.model.kafka_config import InvalidSetting


PLUGINS = ("plugins", "settings")
"""The `kcontroller doctor` checks that every backend needs."""
_USE_RUNNER_WITH_ENGINE = "run in a Linux container: kcontroller runner --docker -- COMMAND"


@dataclass(frozen=True, slots=True, kw_only=True)
class Backend:
    """What is known about a backend without importing it."""

    name: str
    help: str
    """A phrase that describes the backend in help texts."""
    module: str
    """The import name of the backend's module, which implements `BackendModule`."""
    simulated: bool = False
    """True if it uses virtual time and no sockets, so that runs are deterministic and can execute in parallel."""
    needs: tuple[str, ...] = PLUGINS
    """The `kcontroller doctor` checks that must pass."""
    zookeepers: tuple[str, ...] = ZOOKEEPER_KINDS
    """The supported values of `--zookeeper`. Empty if the option does not apply."""
    capabilities: support.Capabilities
    programs: bool = False
    """True if its nodes can run a user's program."""
    containers: bool = False
    """True if its nodes are containers, which run the same code as processes but start more slowly."""
    releases: bool = False
    """True if its nodes are brokers of an Apache Kafka release, which take all of Kafka's settings."""
    records_elections: bool = True
    """True if its brokers record their elections in the history, which recovery times need."""
    requirement: str | None = None
    """The name under which `--kc-require` knows the backend's additional prerequisite."""
    version_variables: Mapping[str, str] = field(default_factory=dict)
    """Maps a version key in run.json to the environment variable that selects that version."""
    default_version_patterns: Mapping[str, str] = field(default_factory=dict)
    """Maps a version key to a pattern for its default values, which depend on the Python version."""

    @property
    def lacks(self) -> support.Capabilities:
        return tuple(capability for capability in OPTIONAL if capability not in self.capabilities)

    @property
    def version_environment(self) -> dict[str, str]:
        """The version variables that are set now. A command that reproduces the run must set them too."""
        return {name: value for name in self.version_variables.values() if (value := os.environ.get(name))}

    @property
    def on_macos(self) -> bool:
        """True if it runs on macOS, with built-in nodes."""
        return not self.containers and not self.releases

    def load(self) -> BackendModule:
        """Imports the backend's module. Raises UsageError if this operating system cannot run the backend."""
        self.check_platform()
        return cast("BackendModule", importlib.import_module(self.module))

    def check_platform(self, *, program: bool = False, commands: bool = False, zookeeper_image: bool = False) -> None:
        """Raises UsageError if this operating system cannot run the backend, or one of the given parts on it.

        On macOS, the harness cannot find the descendants and connections of a user's program. The clock of such a
        program, or of a container, can also differ from that of the history.
        """
        if self.simulated:
            return
        name = f"the {self.name} backend"
        on_linux = _USE_RUNNER_WITH_ENGINE if self.containers or zookeeper_image else USE_LINUX
        if not MACOS:
            require_linux(name)
        elif program:
            require_linux("running your own service", instead="", on_linux=on_linux)
        elif commands:
            require_linux("a `command` workload", instead="", on_linux=on_linux)
        elif not self.on_macos:
            require_linux(name, instead=f"use the {DEFAULT} backend", on_linux=on_linux)
        elif zookeeper_image:
            require_linux(
                "a cluster with ZooKeeper in a container", instead="use the embedded ZooKeeper", on_linux=on_linux
            )

    def zookeeper_kind(self, wanted: str) -> str:
        """Returns where ZooKeeper runs: the backend's only option if it has just one, and otherwise `wanted`."""
        return self.zookeepers[0] if len(self.zookeepers) == 1 else wanted

    def runs_programs(self, *, in_image: bool) -> bool:
        return self.programs and self.containers is in_image

    def check_runs_programs(self, *, in_image: bool = False, where: str = "") -> None:
        """Raises NotOnThisBackend unless the backend can run a user's program with or without an image."""
        if self.runs_programs(in_image=in_image):
            return
        others = [candidate.name for candidate in BACKENDS if candidate.runs_programs(in_image=in_image)]
        hint = f"use backend {' or '.join(others)}"
        problem = "cannot run your own program as its nodes"
        if self.programs:
            problem = f"cannot run a program {'without' if self.containers else 'with'} a container image"
            hint += ", or set `image`" if self.containers else ", or remove `image`"
        raise NotOnThisBackend(f"backend {self.name!r} {problem}", where=where, hint=hint)

    def unmeasurable(self, campaign: Campaign) -> list[str]:
        """Returns the names of the campaign's upper limits whose figures this backend cannot measure."""
        return [limit.name for limit in campaign.limits if limit.needs_elections and not self.records_elections]

    def check_measures(self, campaign: Campaign) -> None:
        """Raises NotOnThisBackend if the backend cannot check one of the campaign's upper limits."""
        if names := self.unmeasurable(campaign):
            others = " or ".join(candidate.name for candidate in BACKENDS if not candidate.unmeasurable(campaign))
            raise NotOnThisBackend(
                f"backend {self.name!r} cannot measure this figure, because its brokers record no elections",
                where=f"{campaign.file}: `thresholds.{names[0]}`",
                hint=f"remove the limit, or use backend {others}",
            )

    def find_invalid_config(self, config: Mapping[str, Any], release: str | None = None) -> InvalidSetting | None:
        """Returns the first broker setting that this backend rejects, or None. The hint names a backend that takes it.

        Raises UsageError if the backend runs Kafka and `release` is unsupported.
        """
        from pytest_kcontroller.infra.kafka.config import find_invalid_config
        from pytest_kcontroller.infra.kafka.sources import selected_source
        from pytest_kcontroller.model.kafka_config import find_invalid

        if self.releases:
            return find_invalid_config(config, fork=not selected_source(release).is_apache_release)
        if (invalid := find_invalid(config)) is None:
            return None
        if (on_kafka := find_invalid_config(config)) is not None and on_kafka.name == invalid.name:
            return invalid
        return replace(invalid, hint=f"use backend {with_releases().name}, which takes it, or {invalid.hint}")

    def unsupported_setting(self, campaign: Campaign) -> InvalidSetting | None:
        """Returns the first Kafka setting that any seed of the campaign uses and that this backend lacks, or None."""
        from kcontroller_chaos.campaign.misplaced import with_place

        if self.releases:  # loading the campaign has checked them
            return None
        for variant in (campaign, *campaign.alternatives):
            changed = {
                getattr(spec.admin_action, "setting", ""): ""
                for spec in variant.workload
                if getattr(spec.admin_action, "needs_kafka", False)
            }
            if (invalid := self.find_invalid_config({**variant.cluster.config, **changed})) is not None:
                return replace(invalid, hint=with_place(invalid.hint, invalid.name, campaign.catalogue, in_config=True))
        return None

    def runs_kraft(self, release: str | None) -> bool:
        """Whether its cluster has no ZooKeeper with this release, or with the default one. Raises UsageError."""
        return self.releases and support.is_kraft(release)

    def check_has(
        self, needed: Mapping[Capability[object], str], *, where: str = "", release: str | None = None
    ) -> None:
        """Raises NotOnThisBackend for the first missing capability. Each maps to what needs it.

        The error names the backends that have it.
        """
        for capability, user in needed.items():
            if capability in self.lacks:
                others = [backend.name for backend in BACKENDS if capability not in backend.lacks]
                hint = f"use backend {' or '.join(others)}" if others else "no backend supports it"
                if others and not with_capabilities(needed):
                    hint += ", and remove what is unsupported there: no backend has all that the campaign needs"
                what = f"backend {self.name!r} does not support {capability}, which {user} needs"
                raise NotOnThisBackend(what, where=where, hint=hint)
        if self.releases:
            support.check_kafka_release_has(needed, where, release)


BACKENDS = (
    Backend(
        name="process",
        help="nodes, ZooKeeper and proxies as processes",
        module="kcontroller_chaos.backends.process",
        needs=("java", "zookeeper", "proxies", "loopback", "descriptors", "temporary", *PLUGINS),
        capabilities=support.BUILTIN_LOCAL,
        programs=True,
    ),
    Backend(
        name="sim",
        help="nodes, ZooKeeper and network simulated in virtual time",
        module="kcontroller_chaos.backends.sim",
        simulated=True,
        zookeepers=(),
        capabilities=support.SIMULATED,
    ),
    Backend(
        name="kafka",
        help="Apache Kafka brokers, ZooKeeper and proxies as processes",
        module="kcontroller_chaos.backends.kafka",
        needs=("java", "kafka", "zookeeper", "proxies", "loopback", "descriptors", "temporary", *PLUGINS),
        capabilities=support.KAFKA_LOCAL,
        releases=True,
        records_elections=False,
        requirement="kafka",
        version_variables={"kafka": RELEASE_VARIABLE},
    ),
    Backend(
        name="docker",
        help="nodes, ZooKeeper and proxies in containers",
        module="kcontroller_chaos.backends.docker",
        needs=("docker client", "docker engine", "proxies", "temporary", *PLUGINS),
        zookeepers=(CONTAINER,),
        capabilities=support.BUILTIN_IN_DOCKER,
        programs=True,
        containers=True,
        requirement="docker",
        version_variables={"node base": BASE_VARIABLE},
        default_version_patterns={"node base": r"python:\d+\.\d+-slim"},
    ),
)
NAMES = tuple(backend.name for backend in BACKENDS)
DEFAULT = BACKENDS[0].name
IMPLIED = "implied"
"""Stands for a backend that nobody chose. A `RunSpec` replaces it with the one that its campaign implies."""
REAL = tuple(backend.name for backend in BACKENDS if not backend.simulated)
REAL_BACKENDS_MARKER = "@pytest.mark.kcontroller(backends=[{}])".format(", ".join(f'"{name}"' for name in REAL))
"""The marker for a test that needs real sockets."""
HELP = "; ".join(f"{backend.name}: {backend.help}" for backend in BACKENDS)


def backend(name: str) -> Backend:
    """Returns the backend with this name. Raises UsageError if there is none."""
    for candidate in BACKENDS:
        if candidate.name == name:
            return candidate
    raise UsageError(f"there is no backend {name!r}", hint=f"one of {', '.join(NAMES)}")


def with_capabilities(needed: Iterable[Capability[object]]) -> tuple[Backend, ...]:
    """Returns the backends that have all the capabilities, in registry order."""
    wanted = tuple(needed)
    return tuple(candidate for candidate in BACKENDS if not any(capability in candidate.lacks for capability in wanted))


def supporting(campaign: Campaign) -> tuple[Backend, ...]:
    """Returns the backends that can run the campaign, in registry order."""
    from kcontroller_chaos.campaign.needs import needs_of

    program = campaign.program
    return tuple(
        candidate
        for candidate in with_capabilities(needs_of(campaign))
        if (program is None or candidate.runs_programs(in_image=bool(program.image)))
        and (candidate.releases or not campaign.has_controllers)
        and not candidate.unmeasurable(campaign)
        and candidate.unsupported_setting(campaign) is None
    )


def first_supporting(campaign: Campaign) -> Backend:
    """Returns the backend that the campaign asks for, or else the first that can run it, or else the default.

    The check of that backend reports what is missing.
    """
    from kcontroller_chaos.campaign.kafka_keys import asks_for_kafka

    if asks_for_kafka(campaign.text):
        return with_releases()
    return next(iter(supporting(campaign)), BACKENDS[0])


def with_releases() -> Backend:
    """Returns the backend that runs releases of Apache Kafka."""
    return next(candidate for candidate in BACKENDS if candidate.releases)


def simulated() -> Backend:
    """Returns the simulated backend. Hunts use it because it is fast and deterministic."""
    return next(candidate for candidate in BACKENDS if candidate.simulated)
