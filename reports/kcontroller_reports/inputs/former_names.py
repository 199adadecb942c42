"""Gives older runs the current names of invariants, where Spark reads them without `history.upgrade`.

Only the fields that can name an invariant are rewritten. Rewriting all of `result` makes a report on a large store five
times as slow.
"""

from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from kcontroller_chaos.history import former
from kcontroller_reports import schemas

_IS_OLDER = f"result.schema <= {former.LAST_SCHEMA}"
_NAMES = ", ".join(f"'{name}', '{current}'" for name, current in former.INVARIANTS.items())
_PATTERNS = ", ".join(
    f"array(r'{former.WHOLE_NAME.format(name)}', '{current}')" for name, current in former.INVARIANTS.items()
)


def current_text(text: str) -> str:
    """Returns the SQL of `former.current_text`."""
    renamed = f"aggregate(array({_PATTERNS}), {text}, (text, pair) -> regexp_replace(text, pair[0], pair[1]))"
    return f"if({text} != '' AND {text} rlike r'{former.ANY_INVARIANT}', {renamed}, {text})"


def with_current_names(rows: DataFrame) -> DataFrame:
    """Renames in the column `result`."""
    fields = {
        "invariants": f"transform(result.invariants, i -> {_current_invariant()})",
        "expected": f"transform(result.expected, reason -> {current_text('reason')})",
        "notes": f"transform(result.notes, note -> {current_text('note')})",
        "parts.invariants.detail": current_text("result.parts.invariants.detail"),
    }
    result = F.col("result")
    for name, current in fields.items():
        result = result.withField(name, F.expr(f"if({_IS_OLDER}, {current}, result.{name})"))
    return rows.withColumn("result", result)


def _current_invariant() -> str:
    """A name is only looked up, unless it has arguments, as in `one-believer(/lock)`."""
    name = f"if(contains(i.name, '('), {current_text('i.name')}, coalesce(map({_NAMES})[i.name], i.name))"
    changed = {"name": name, "known": current_text("i.known")}
    values = [f"{changed.get(field, f'i.`{field}`')} AS `{field}`" for field in schemas.INVARIANT_ENTRY.fieldNames()]
    return f"struct({', '.join(values)})"
