"""The controller's validation of a plugin's result."""

from pytest_kcontroller.model import assignment, selection
from pytest_kcontroller.model.assignment import AssignmentRequest
from pytest_kcontroller.model.election import PartitionView
from pytest_kcontroller.model.results import plain_choice, plain_placement
from pytest_kcontroller.testing.builders import election_reason


def choice_rejection(choice: object, view: PartitionView, reason: str = "offline") -> str | None:
    """Returns why the controller would reject a selector's result, or None if it would accept it."""
    known = election_reason(reason, where="reason")
    return None if choice is None else selection.rejection_reason(plain_choice(choice), view, known)


def assignment_rejection(result: object, request: AssignmentRequest) -> str | None:
    """Returns why a cluster would reject a strategy's result, or None if it would accept it."""
    return assignment.rejection_reason(plain_placement(result), request)
