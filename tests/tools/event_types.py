"""Writes chaos/kcontroller_chaos/history/typed.pyi from the classes of history events, in the layout of `ruff format`.

No key is `NotRequired`, although older runs and some transactions lack a few. mypy would allow the same reads, and
pyright would reject correct plugins, such as one that reads `txn["ops"]` of a multi.
"""

import re
from collections.abc import Mapping
from typing import Annotated, Any, get_args, get_origin, get_type_hints

from kcontroller_chaos.history.transactions import ZkTxn
from kcontroller_chaos.history.upgrade import with_codes
from pytest_kcontroller.model.history.engine import AdminEvent
from pytest_kcontroller.model.history.event import TOPICS, Batch, HistoryEvent, field_names, kinds
from pytest_kcontroller.model.history.fields import COLUMNS

LINE_LENGTH = 120
HEADER = """\
# Generated from the classes of history events by `make generated`. Do not edit. See typed.py.

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Literal, Protocol, ReadOnly, TypedDict, overload

from kcontroller_chaos.history import transactions
from pytest_kcontroller.model import history
from pytest_kcontroller.model.history.event import HistoryEvent

class Line(TypedDict):
    writer: ReadOnly[str]
    seq: ReadOnly[int]
    t_us: ReadOnly[int]
"""
DECORATORS = """\
def returns_lines(method: Callable[..., tuple[Mapping[str, Any], ...]]) -> _Lines: ...
def yields_rows(method: Callable[..., Iterator[Mapping[str, Any]]]) -> _Rows: ...
"""

Kind = type[HistoryEvent]


def stub() -> str:
    # An admin event has no fixed keys, because the action's arguments are among them.
    typed = [kind for kind in kinds() if not issubclass(kind, AdminEvent)]
    typed.sort(key=lambda kind: kind.__name__)
    batches = [kind for kind in typed if issubclass(kind, Batch)]
    parts = [
        HEADER,
        *(_typed_dict(kind, "Line", _line_fields(kind)) for kind in typed),
        *(_typed_dict(kind, "Row", _row_fields(kind)) for kind in batches),
        _protocol("Line", typed, "tuple[{}, ...]"),
        _protocol("Row", batches, "Iterator[{}]"),
        DECORATORS,
    ]
    return "\n".join(parts)


def _line_fields(kind: Kind) -> dict[str, str]:
    hints = get_type_hints(kind)
    fields = {name: _annotation(hints[name]) for name in field_names(kind)}
    for name in _never_null(kind):
        fields[name] = fields[name].removesuffix(" | None")
    return fields


def _never_null(kind: Kind) -> list[str]:
    """Returns the fields that the class allows to be None, but that a reader never finds to be."""
    if kind is ZkTxn:
        return ["ops"]  # left out of the line instead
    completed = with_codes({"kind": kind.kind})
    return [name for name in field_names(kind) if completed.get(name) is not None]


def _row_fields(kind: type[Batch]) -> dict[str, str]:
    shared = _line_fields(kind)
    del shared[TOPICS]
    columns = {name: _annotation(COLUMNS[name]) for name in kind.columns}
    return {**shared, "topic": "str", **columns}


def _typed_dict(kind: Kind, suffix: str, fields: Mapping[str, str]) -> str:
    lines = [f"class {kind.__name__}{suffix}(Line):", f'    kind: ReadOnly[Literal["{kind.kind}"]]']
    lines += [f"    {name}: ReadOnly[{annotation}]" for name, annotation in fields.items()]
    return "\n".join(lines) + "\n"


def _annotation(hint: Any) -> str:
    if get_origin(hint) is Annotated:
        hint = get_args(hint)[0]
    if type(hint) is type:
        return hint.__name__
    return re.sub(r"typing\.|collections\.abc\.", "", str(hint))


def _protocol(suffix: str, typed: list[Kind], result: str) -> str:
    """Returns a callable type with one overload per kind, and an untyped one for names and for several kinds."""
    text = f"class _{suffix}s(Protocol):\n"
    for kind in typed:
        module = "transactions" if kind is ZkTxn else "history"
        text += _overload(f"kind: type[{module}.{kind.__name__}], /", result.format(kind.__name__ + suffix))
    return text + _overload("*kinds: str | type[HistoryEvent]", result.format("Mapping[str, Any]"))


def _overload(parameters: str, result: str) -> str:
    signature = f"    def __call__(self, {parameters}) -> {result}: ..."
    if len(signature) > LINE_LENGTH:
        signature = f"    def __call__(\n        self, {parameters}\n    ) -> {result}: ..."
    return f"    @overload\n{signature}\n"
