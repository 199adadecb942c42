"""Compares lines of Python without their formatting. A traceback has only one line of a wrapped statement."""

import ast
import keyword
import re
import warnings
from functools import lru_cache

_STRING = r"""(?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*')"""
_TOKEN = re.compile(rf"{_STRING}|#.*|\w+|[=!<>]=|\S")


@lru_cache(maxsize=4096)
def _parse(line: str) -> ast.stmt | None:
    with warnings.catch_warnings(action="ignore"):  # about the user's escape sequences
        code = re.sub(r"^elif\b", "if", line)
        for text in (code, f"{code}\n pass"):
            try:
                (statement,) = ast.parse(text).body
            except SyntaxError, ValueError, RecursionError, MemoryError:
                continue
            return statement
    return None


@lru_cache(maxsize=4096)
def _tokens(line: str) -> tuple[str, ...]:
    """Leaves out comments and backslashes, and uses one kind of quote."""
    tokens = (token for token in _TOKEN.findall(line) if token[0] not in "#\\")
    return tuple(token.replace("'", '"') for token in tokens)


@lru_cache(maxsize=4096)
def unformatted(line: str) -> str:
    """Returns a text that is equal for lines that differ in spaces, quotes, comments or optional punctuation."""
    return _dump(_parse(line)) or " ".join(_tokens(line))


def _dump(node: ast.AST | None) -> str:
    try:
        return ast.dump(node) if node else ""
    except ValueError, RecursionError:  # a huge number or expression
        return ""


def is_statement(line: str) -> bool:
    """Whether the line is a whole statement. An expression or `key=value,` may be one line of a longer statement."""
    return not isinstance(_parse(line), ast.Expr | None) and _tokens(line)[-1] != ","


@lru_cache(maxsize=4096)
def _bare(line: str) -> str:
    """Leaves out the punctuation that wrapping adds."""
    return " ".join(token for token in _tokens(line) if token not in ("(", ")", ","))


def is_part(part: str, line: str) -> bool:
    """Whether wrapping `line` can give the line `part`."""
    return not is_statement(part) and f" {_bare(part)} " in f" {_bare(line)} "


def may_be_rewrapped(one: str, other: str) -> bool:
    """Whether the lines can belong to one statement, as `return costs[` and `costs[broker]` can."""
    if is_part(one, other) or is_part(other, one):
        return True
    return not is_statement(one) and not is_statement(other) and (_runs_into(one, other) or _runs_into(other, one))


def _runs_into(first: str, second: str) -> bool:
    if _parse(first):
        return False
    tokens = _bare(first).split(" ")
    endings = (" ".join(tokens[start:]) for start in range(len(tokens)))
    return any(has_name(ending) and f"{_bare(second)} ".startswith(f"{ending} ") for ending in endings)


def has_name(line: str) -> bool:
    """False for `assert (`, which could start any assertion."""
    return any(token.isidentifier() and not keyword.iskeyword(token) for token in _tokens(line))


@lru_cache(maxsize=4096)
def expression_of(line: str) -> str:
    """Returns the unformatted condition of an assertion, or the value of another statement. Empty if it is cut off."""
    statement = _parse(line)
    if line.startswith("assert") and line.endswith(", ("):
        statement = _parse(f"{line})")
    expression = getattr(statement, "test", None) or getattr(statement, "value", None)
    return _dump(expression)


def may_have_own_message(line: str) -> bool:
    """False for `assert ok` and `assert ok, choice`, whose messages other assertions can have too."""
    statement = _parse(line)
    if statement is None or not is_statement(line):
        return True
    message = statement.msg if isinstance(statement, ast.Assert) else statement
    nodes = ast.walk(message) if message else ()
    return any(isinstance(node, ast.Constant) and isinstance(node.value, str) for node in nodes)
