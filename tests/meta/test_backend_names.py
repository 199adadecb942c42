"""Only the registry knows backends by name. Other code tests their properties."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from kcontroller_chaos import backends

ROOT = Path(__file__).parents[2]
PACKAGES = (
    "pytest_kcontroller",
    "chaos/kcontroller_chaos",
    "plugins/kcontroller_plugins",
    "reports/kcontroller_reports",
)
REGISTRY = ROOT / "chaos/kcontroller_chaos/backends/__init__.py"
OTHER_MEANINGS = {
    ("pytest_kcontroller/cli/environment/leftovers.py", "process"): "a kind of leftover",
    ("chaos/kcontroller_chaos/injection.py", "process"): "a node resource that a fault claims",
    ("chaos/kcontroller_chaos/workloads/command/steps.py", "process"): "a field of an operation",
    ("chaos/kcontroller_chaos/workloads/command/keys.py", "process"): "a placeholder",
    ("chaos/kcontroller_chaos/workloads/command/placeholders.py", "process"): "a placeholder",
    ("pytest_kcontroller/cli/environment/probes.py", "kafka"): "the doctor check for releases",
    ("pytest_kcontroller/cli/environment/doctor.py", "kafka"): "the doctor check for releases",
    ("pytest_kcontroller/fixtures/definitions/brokers.py", "kafka"): "a value of --kc-require",
    ("pytest_kcontroller/fixtures/options.py", "kafka"): "a value of --kc-require",
    (
        "pytest_kcontroller/broker/refusals.py",
        "kafka",
    ): "the remedy in a message of a node, which cannot import the registry",
    ("chaos/kcontroller_chaos/analysis/clients/records/commands.py", "kafka"): "that remedy, in a stored history",
    ("pytest_kcontroller/runtime/platforms.py", "sim"): "the remedy on other systems, below the registry's layer",
    ("pytest_kcontroller/infra/jvm/downloads.py", "kafka"): "a directory",
    ("pytest_kcontroller/fixtures/definitions/common.py", "process"): "the package extra",
    ("pytest_kcontroller/infra/jvm/fetchers.py", "process"): "the package extra",
    ("pytest_kcontroller/infra/jvm/java.py", "process"): "the package extra",
    **dict.fromkeys(
        [
            ("pytest_kcontroller/cli/environment/probes.py", "docker"),
            ("pytest_kcontroller/infra/docker/containers.py", "docker"),
            ("pytest_kcontroller/infra/docker/network.py", "docker"),
            ("pytest_kcontroller/fixtures/definitions/common.py", "docker"),
            ("pytest_kcontroller/fixtures/options.py", "docker"),
        ],
        "the engine, its command, or the package extra",
    ),
    **{
        (f"chaos/kcontroller_chaos/{name}.py", "process"): "Jepsen's term for one client of a workload"
        for name in (
            "history/operations",
            "invariants/_duties/clients",
            "invariants/_duties/facts",
            "analysis/clients/applications/activity",
            "analysis/clients/records/availability",
            "analysis/clients/applications/exited_consumers",
            "analysis/clients/records/ledger",
            "analysis/clients/applications/rejoining",
            "analysis/clients/applications/restarts",
            "analysis/clients/programs/writes",
            "analysis/clients/records/calls",
            "workloads/process",
        )
    },
    ("chaos/kcontroller_chaos/backends/kafka.py", "kafka"): "a version key",
}
CHOICE = re.compile(rf"backends?(?:=| |\[)+['\"]?({'|'.join(backends.NAMES)})\b")
"""Such as `--backend sim`, `--kc-backend=process`, `backends=["process"]`."""


def named(tree: ast.AST) -> Iterator[tuple[int, str]]:
    """Yields the line and name for each string that is or selects a backend name, except in docstrings and help
    examples.
    """
    stack = [tree]
    while stack:
        match stack.pop():
            case ast.Name() | ast.Expr(value=ast.Constant()) | ast.keyword(arg="examples"):
                pass
            case ast.Constant(value=str(text), lineno=line):
                if text in backends.NAMES:
                    yield line, text
                elif found := CHOICE.search(text):
                    yield line, found.group(1)
            case node:
                stack += ast.iter_child_nodes(node)


def test_no_file_but_the_registry_names_a_backend() -> None:
    found = [
        f"{path.relative_to(ROOT)}:{line}: {name}"
        for package in PACKAGES
        for path in sorted((ROOT / package).rglob("*.py"))
        if path != REGISTRY
        for line, name in named(ast.parse(path.read_text(encoding="utf-8")))
        if (str(path.relative_to(ROOT)), name) not in OTHER_MEANINGS
    ]
    assert not found, "ask for a property of kcontroller_chaos.backends.Backend instead:\n" + "\n".join(found)


@pytest.mark.parametrize(
    "source",
    [
        'if backend == "sim": ...',
        'hint = "use --backend sim"',
        'f"--kc-backend=process {x}"',
        'mark(backends=["process"])',
    ],
)
def test_the_rule_sees_a_name(source: str) -> None:
    assert [name for _, name in named(ast.parse(source))]


@pytest.mark.parametrize(
    "source", ['"""For --backend sim."""', 'explain(p, examples=["x --backend sim"])', 'a = "the process of a node"']
)
def test_the_rule_leaves_the_rest_alone(source: str) -> None:
    assert not list(named(ast.parse(source)))


@pytest.mark.parametrize("backend", backends.BACKENDS, ids=lambda backend: backend.name)
def test_each_backend_module_has_the_required_functions(backend: backends.Backend) -> None:
    module = backend.load()
    wanted = ["check", "versions", "start_of", "execute"] + ([] if backend.simulated else ["new_run"])
    assert [name for name in wanted if not callable(getattr(module, name, None))] == []
