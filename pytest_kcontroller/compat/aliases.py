"""The tables of former names. List every entry in docs/compatibility.md; a test checks that."""

MODULES = {
    "pytest_kcontroller.chaos_fixture": "pytest_kcontroller.fixtures.cluster.chaos",
    "pytest_kcontroller.cluster.api": "pytest_kcontroller.cluster.contract",
    "pytest_kcontroller.cluster.observed": "pytest_kcontroller.cluster.base",
    "pytest_kcontroller.cluster.toxiproxy": "pytest_kcontroller.infra.toxiproxy",
    "pytest_kcontroller.fixtures.chaos": "pytest_kcontroller.fixtures.cluster.chaos",
    "pytest_kcontroller.fixtures.kcluster": "pytest_kcontroller.fixtures.cluster.kcluster",
    "pytest_kcontroller.fixtures.khistory": "pytest_kcontroller.fixtures.cluster.khistory",
    "pytest_kcontroller.fixtures.net": "pytest_kcontroller.fixtures.cluster.net",
    "pytest_kcontroller.fixtures.zookeeper": "pytest_kcontroller.fixtures.zk.zookeeper",
    "pytest_kcontroller.kcluster": "pytest_kcontroller.fixtures.cluster.kcluster",
    "pytest_kcontroller.khistory": "pytest_kcontroller.fixtures.cluster.khistory",
    "pytest_kcontroller.options": "pytest_kcontroller.fixtures.options",
    "pytest_kcontroller.runtime.seams": "pytest_kcontroller.seams",
    "pytest_kcontroller.zookeeper_fixture": "pytest_kcontroller.fixtures.zk.zookeeper",
}
"""Former module -> current module. An entry is all that a move needs; that of a package covers its submodules."""

NAMES = {
    "pytest_kcontroller.errors:EnvironmentError_": "pytest_kcontroller.errors:EnvironmentFailure",
    "kcontroller_chaos.injection:FaultWork": "kcontroller_chaos.injection:Playable",
    "kcontroller_chaos.checking:is_answered": "kcontroller_chaos.checking:is_request_znode",
    "kcontroller_chaos.checking:controller_named": "kcontroller_chaos.checking:controller_id",
    "kcontroller_chaos.checking:ENDING": "kcontroller_chaos.checking:TERMINATING_ACTIONS",
}
"""Former MODULE:NAME -> current MODULE:NAME. The module on the left calls `imports.add_former_names(__name__)`."""

ATTRIBUTES: dict[str, str] = {
    "Invariant.judge": "evaluate",
    "ZnodeInvariant.wrong": "parameter_error",
    "ZnodeInvariant.patience_s": "min_wait_s",
}
"""Former CLASS.NAME -> current name of that method or attribute. The class is decorated with `imports.with_former_names`."""

JSON_KEYS = {"doctor": {"said": "found"}}
"""Command -> former key -> current key. `--json` prints both."""


def with_former_keys(command: str, record: dict[str, object]) -> dict[str, object]:
    """A record of this command's `--json` output, with its former keys added."""
    return record | {former: record[key] for former, key in JSON_KEYS[command].items() if key in record}
