"""The policy rules for selectors and strategies, which a plugin may waive. Every other rule is a safety rule."""

from collections.abc import Collection, Iterable

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.declared import declared_attribute
from pytest_kcontroller.utils.suggestions import nearest
from pytest_kcontroller.utils.text import safe_repr

WAIVE = "kcontroller_waive"
"""The attribute in which a plugin lists the policy rules that it breaks on purpose."""

PREFERRED_ELECTION = "preferred-election"
REASSIGNED_ELECTION = "reassigned-election"
SHUTDOWN_ELECTION = "shutdown-election"
UNCLEAN_ELECTION = "unclean-election"
SETTLED_PREFERENCE = "settled-preference"
SELECTOR_POLICIES = (PREFERRED_ELECTION, REASSIGNED_ELECTION, SHUTDOWN_ELECTION, UNCLEAN_ELECTION, SETTLED_PREFERENCE)

REJECTIONS = "rejections"
SPREAD = "spread"
RACKS = "racks"
CONSISTENT_RACKS = "consistent-racks"
STRATEGY_POLICIES = (REJECTIONS, SPREAD, RACKS, CONSISTENT_RACKS, "leader-balance", "replica-balance")

POLICIES = (*SELECTOR_POLICIES, *STRATEGY_POLICIES)
NOTED_IF_LENIENT = (UNCLEAN_ELECTION, SETTLED_PREFERENCE, CONSISTENT_RACKS)
"""Without `strict_policies`, a contract only notes a breach of these. It still fails on the other policy rules."""


def waiver_hint(rule: str) -> str:
    return f'if this is intended, add "{rule}" to the list `{WAIVE}` of the plugin\'s class'


def with_implied(waived: Iterable[str]) -> frozenset[str]:
    """A strategy that need not spread over racks need not do so consistently."""
    names = frozenset(waived)
    return names | {CONSISTENT_RACKS} if RACKS in names else names


def declared_waivers(plugin: object, policies: Collection[str]) -> frozenset[str]:
    """Returns which of its kind's `policies` a plugin waives. Raises UsageError for any other name."""
    declared = declared_attribute(plugin, WAIVE)
    if declared is None:
        return frozenset()
    where = f"{type(plugin).__name__}.{WAIVE}"
    if not isinstance(declared, tuple | list | set | frozenset):
        hint = f'write {WAIVE} = ["{declared if isinstance(declared, str) else "RULE"}"]'
        raise UsageError(f"{safe_repr(declared)} is not a list of rules", where=where, hint=hint)
    for name in sorted(map(str, declared)):
        if name not in policies:
            hint = f"only a policy rule can be waived: {nearest(name, list(policies))}"
            raise UsageError(f"{name!r} is not a policy rule of this kind of plugin", where=where, hint=hint)
    return with_implied(declared)
