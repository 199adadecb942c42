"""Lists and applies the mutations that mutation_score.py makes in the statements that mutation_sites.py finds."""

from __future__ import annotations

import ast
import copy
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import takewhile
from pathlib import Path

from mutation_sites import FUNCTIONS, Site, sites_in

CHANGED_COMPARISONS: dict[type[ast.cmpop], type[ast.cmpop]] = {
    ast.Lt: ast.LtE,
    ast.LtE: ast.Lt,
    ast.Gt: ast.GtE,
    ast.GtE: ast.Gt,
    ast.Eq: ast.NotEq,
    ast.NotEq: ast.Eq,
    ast.In: ast.NotIn,
    ast.NotIn: ast.In,
    ast.Is: ast.IsNot,
    ast.IsNot: ast.Is,
}
ORDERINGS = (ast.Lt, ast.LtE, ast.Gt, ast.GtE)
NOT_COMMUTATIVE = (ast.Sub, ast.Div, ast.FloorDiv, ast.Mod, ast.Pow)
LOGGING = ("_log.", "logging.")
SWITCH = "_mutation_is_on"


@dataclass(frozen=True, slots=True)
class Mutation:
    site: Site
    operator: str
    before: ast.stmt | ast.expr
    after: ast.stmt | ast.expr
    module: ast.Module

    @property
    def change(self) -> str:
        before = ast.unparse(self.before).partition("\n")[0]
        return f"{self.operator}: {before} -> {ast.unparse(self.after)}"

    @property
    def key(self) -> str:
        """Identifies the mutation after edits to other statements."""
        return f"{self.site.file} {self.site.function} {self.site.statement} #{self.site.occurrence} {self.change}"

    def __str__(self) -> str:
        return f"{self.site.file}:{self.before.lineno} {self.site.function}, {self.change}"


def mutations_in(file: str, module: ast.Module) -> Iterator[Mutation]:
    essential = set(_essential_statements(module))
    for site, statement in sites_in(file, module).items():
        if _only_logs(statement) or site.function.endswith("__repr__"):
            continue
        if statement not in essential and not _is_guard(statement):
            yield Mutation(site, "drop statement", statement, ast.Pass(), module)
        for node in _own_nodes(statement):
            for operator, before, after in _expression_changes(node):
                yield Mutation(site, operator, before, copy.deepcopy(after), module)


def _only_logs(statement: ast.stmt) -> bool:
    if isinstance(statement, ast.If | ast.For):
        return all(map(_only_logs, statement.body + statement.orelse))
    return isinstance(statement, ast.Expr) and ast.unparse(statement).startswith(LOGGING)


def _is_guard(statement: ast.stmt) -> bool:
    """An `if` around one statement. Dropping it would repeat the mutation that drops that statement."""
    return isinstance(statement, ast.If) and len(statement.body) == 1 and not statement.orelse


def _essential_statements(module: ast.Module) -> Iterator[ast.stmt]:
    """A final `return`, and the first assignment of a name or attribute. Any test catches their loss."""
    for function in ast.walk(module):
        if not isinstance(function, FUNCTIONS):
            continue
        if isinstance(function.body[-1], ast.Return):
            yield function.body[-1]
        bound = {node.arg for node in ast.walk(function.args) if isinstance(node, ast.arg)}
        assignments = [node for node in ast.walk(function) if isinstance(node, ast.Assign | ast.AnnAssign)]
        for assignment in sorted(assignments, key=lambda node: node.lineno):
            names = [node for node in ast.walk(assignment) if isinstance(node, ast.Name)]
            assigned = {name.id for name in names if isinstance(name.ctx, ast.Store)}
            if assigned - bound or (function.name == "__init__" and assignment in function.body):
                yield assignment
            bound |= assigned


def _own_nodes(parent: ast.AST) -> Iterator[ast.AST]:
    """Like `ast.walk`, but leaves out nested statements and messages: f-strings and the arguments of exceptions."""
    if isinstance(parent, ast.JoinedStr | ast.Raise):
        return
    yield parent
    for child in ast.iter_child_nodes(parent):
        if not isinstance(child, ast.stmt):
            yield from _own_nodes(child)


def _expression_changes(node: ast.AST) -> Iterator[tuple[str, ast.expr, ast.expr]]:
    if isinstance(node, ast.If | ast.While | ast.IfExp):
        yield "negate condition", node.test, ast.UnaryOp(ast.Not(), node.test)
    elif isinstance(node, ast.comprehension):
        for condition in node.ifs:
            yield "drop filter", condition, ast.Constant(True)
    elif isinstance(node, ast.BoolOp):
        for dropped in node.values:
            kept = [operand for operand in node.values if operand is not dropped]
            yield "drop operand", node, ast.BoolOp(node.op, kept)
    elif isinstance(node, ast.Compare):
        for index, comparison in enumerate(node.ops):
            changed = list(node.ops)
            changed[index] = CHANGED_COMPARISONS[type(comparison)]()
            yield "change comparison", node, ast.Compare(node.left, changed, node.comparators)
        if len(node.ops) == 1 and isinstance(node.ops[0], ORDERINGS):
            yield "swap operands", node, ast.Compare(node.comparators[0], node.ops, [node.left])
    elif isinstance(node, ast.BinOp) and isinstance(node.op, NOT_COMMUTATIVE):
        yield "swap operands", node, ast.BinOp(node.right, node.op, node.left)


class _Rewriter(ast.NodeTransformer):
    def __init__(self, mutations: Sequence[Mutation]) -> None:
        self.changes: dict[ast.AST, dict[int, ast.stmt | ast.expr]] = defaultdict(dict)
        for number, mutation in enumerate(mutations):
            self.changes[mutation.before][number] = mutation.after

    def visit(self, node: ast.AST) -> ast.AST:
        rewritten = self.generic_visit(node)
        for number, after in self.changes.get(node, {}).items():
            is_on = ast.parse(f"{SWITCH}({number})", mode="eval").body
            if isinstance(after, ast.stmt):
                assert isinstance(rewritten, ast.stmt)
                rewritten = ast.If(is_on, [after], [rewritten])
            else:
                assert isinstance(rewritten, ast.expr)
                rewritten = ast.IfExp(is_on, after, rewritten)
        return rewritten


def instrumented_sources(mutations: Sequence[Mutation], switches: Path) -> dict[str, str]:
    """The new text of each affected file. Each mutation is behind the switch with its index (mutation_switches.py)."""
    copies = copy.deepcopy(mutations)  # the rewriter works in place
    modules = {mutation.site.file: mutation.module for mutation in copies}
    rewriter = _Rewriter(copies)
    definition = ast.parse(f"{SWITCH} = __import__('mutation_switches').Switches({str(switches)!r}).is_on")
    for module in modules.values():
        rewriter.visit(module)
        header = list(takewhile(lambda node: isinstance(node, ast.Expr | ast.ImportFrom), module.body))
        module.body.insert(len(header), definition.body[0])
    return {file: ast.unparse(module) for file, module in modules.items()}
