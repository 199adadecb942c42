"""Lists the events and keys of stored runs that the code declares, one per line.

    history KIND                  a kind of event
    history KIND FIELD: TYPE      its field; `topics.NAME` is a column of a batch
    declared FILE .KEY[].KEY?     a key of a JSON file; `[]` marks a list, and `?` a key that may be absent

As a script, this module runs in the checkout of any release, with that release's packages. So it imports them late.
"""

import ast
import dataclasses
import importlib
import re
from collections.abc import Iterator
from pathlib import Path
from types import UnionType
from typing import Any, NotRequired, Union, get_args, get_origin, get_type_hints, is_typeddict

_UNNAMED_FIELDS = {
    "admin.": ("op", "action"),
    "fault.": ("fault", "fault_kind", "mode", "target", "node", "session"),
    "node.status": ("node", "active", "epoch", "session", "phase"),
    "zk.tree": ("controller", "controller_owner", "epoch", "brokers", "partitions"),
}
"""The start of a kind -> the fields that 0.1.0 passed with `**`."""


def lines() -> list[str]:
    return [*_events(), *_documents()]


def _events() -> Iterator[str]:
    from pytest_kcontroller.model.history.event import Batch, kinds
    from pytest_kcontroller.model.history.fields import COLUMNS

    importlib.import_module("kcontroller_chaos.history.transactions")  # declares zk.txn
    for kind in kinds():
        if not kind.__module__.startswith(("pytest_kcontroller.", "kcontroller_chaos.")):
            continue  # declared by a test
        hints = get_type_hints(kind)
        fields = {field.name: hints[field.name] for field in dataclasses.fields(kind)}
        if issubclass(kind, Batch):
            fields |= {f"topics.{name}": COLUMNS[name].__origin__ for name in kind.columns}
        yield f"history {kind.kind}"
        for name, hint in fields.items():
            text = hint.__name__ if type(hint) is type else str(hint)
            yield f"history {kind.kind} {name}: {text.replace('collections.abc.', '').replace('typing.', '')}"


def _documents() -> Iterator[str]:
    from kcontroller_chaos.evaluation.documents import Timeline, Verdicts

    yield from _keys(Verdicts, "declared verdicts.json ")
    yield from _keys(Timeline, "declared timeline.json ")


def _keys(hint: Any, path: str) -> Iterator[str]:
    origin = get_origin(hint)
    if is_typeddict(hint):
        for key, inner in get_type_hints(hint, include_extras=True).items():
            is_optional = get_origin(inner) is NotRequired or key in hint.__optional_keys__
            yield f"{path}.{key}{'?' if is_optional else ''}"
            yield from _keys(inner, f"{path}.{key}")
    elif origin is list:
        yield from _keys(get_args(hint)[0], f"{path}[]")
    elif origin in (NotRequired, Union, UnionType):
        for inner in get_args(hint):
            yield from _keys(inner, path)


def _recorded_events(tree: Path) -> Iterator[str]:
    """Release 0.1.0 declared no events, so this reads its calls. A field counts if every call for the kind has it."""
    fields = {"zk.txn": {"zxid", "session", "cxid", "time_ms", "type", "error", "ops"}}  # written as a dict
    for kind, names in _record_calls(tree):
        for start, unnamed in _UNNAMED_FIELDS.items():
            if kind.startswith(start):
                names.update(unnamed)
        fields[kind] = fields.get(kind, names) & names
    for kind, names in fields.items():
        yield f"history {kind}"
        yield from (f"history {kind} {name}: undeclared" for name in names)


def _record_calls(tree: Path) -> Iterator[tuple[str, set[str]]]:
    """Yields the kind and the keyword arguments of each call that records an event."""
    for file in (*tree.glob("pytest_kcontroller/**/*.py"), *tree.glob("chaos/**/*.py")):
        for call in ast.walk(ast.parse(file.read_text())):
            if isinstance(call, ast.Call) and call.args and re.search(r"(record|_say)$", ast.unparse(call.func)):
                for kind in re.findall(r"'([a-z]+\.[a-z-]+)'", ast.unparse(call.args[0])):
                    yield kind, {keyword.arg for keyword in call.keywords if keyword.arg}


if __name__ == "__main__":
    if not Path("pytest_kcontroller/model/history").exists():
        print(*_recorded_events(Path()), sep="\n")
    elif not Path("chaos/kcontroller_chaos/evaluation/documents.py").exists():  # 0.2.0
        print(*_events(), sep="\n")
    else:
        print(*lines(), sep="\n")
