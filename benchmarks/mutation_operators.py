"""Lists and applies the mutations that verdict_mutations.py makes in the statements that mutation_sites.py finds."""

from __future__ import annotations

import ast
import copy
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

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


@dataclass(frozen=True, slots=True)
class Mutation:
    site: Site
    operator: str
    before: ast.stmt | ast.expr
    after: ast.stmt | ast.expr
    module: ast.Module

    def __str__(self) -> str:
        before = ast.unparse(self.before).partition("\n")[0]
        after = "pass" if isinstance(self.after, ast.stmt) else ast.unparse(self.after)
        return f"{self.site.file}:{self.before.lineno} {self.site.function}, {self.operator}: {before} -> {after}"


def mutations_in(file: str, module: ast.Module) -> Iterator[Mutation]:
    essential = set(_essential_statements(module))
    for site, statement in sites_in(file, module).items():
        if statement not in essential:
            skipped = ast.If(ast.Constant(False), [statement], [])  # a generator stays a generator
            yield Mutation(site, "drop statement", statement, skipped, module)
        for node in _own_nodes(statement):
            for operator, before, after in _expression_changes(node):
                yield Mutation(site, operator, before, after, module)


def _essential_statements(module: ast.Module) -> Iterator[ast.stmt]:
    """A function's final `return`, and a name's first assignment. Any test catches their loss, which inflates the share."""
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
            if assigned - bound:
                yield assignment
            bound |= assigned


def _own_nodes(parent: ast.AST) -> Iterator[ast.AST]:
    """Like `ast.walk`, but leaves out nested statements."""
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


class _Rewriter(ast.NodeTransformer):
    def __init__(self, mutations: Mapping[int, Mutation], mutate: bool) -> None:
        self.mutations = mutations
        self.mutate = mutate

    def visit(self, node: ast.AST) -> ast.AST:
        rewritten = self.generic_visit(node)
        for number, mutation in self.mutations.items():
            if mutation.before is node:
                rewritten = mutation.after if self.mutate else _with_probe(rewritten, number)
        return rewritten


def _with_probe(node: ast.AST, number: int) -> ast.AST:
    probe = ast.parse(f"__import__('mutation_plugin').reached({number})", mode="eval").body
    if isinstance(node, ast.stmt):
        return ast.If(probe, [node], [])
    assert isinstance(node, ast.expr)
    return ast.BoolOp(ast.And(), [probe, node])


def rewritten_sources(mutations: Mapping[int, Mutation], *, mutate: bool) -> dict[str, str]:
    """The new text of each affected file. Without `mutate`, the code only records which mutations it would reach."""
    copies = copy.deepcopy(mutations)  # the rewriter works in place
    modules = {mutation.site.file: mutation.module for mutation in copies.values()}
    rewriter = _Rewriter(copies, mutate)
    return {file: ast.unparse(rewriter.visit(module)) for file, module in modules.items()}
