"""The fault targets `workload:ID` and `workload:ID/N`, which name a user's client instead of a node."""

PREFIX = "workload:"


def is_workload_target(target: str | None) -> bool:
    return isinstance(target, str) and target.startswith(PREFIX)


def targets_of_copy(workload: str, copy: int) -> tuple[str, str]:
    """Returns the target of all copies of the workload, and that of this copy alone."""
    return f"{PREFIX}{workload}", f"{PREFIX}{workload}/{copy}"


def workload_of(target: str) -> str:
    """Returns the id in a workload's target."""
    workload, _, _ = target.removeprefix(PREFIX).partition("/")
    return workload
