"""Defines what happens when a controller event raises an exception.

| Exception | Event | Term |
|---|---|---|
| SessionExpiredError | a caller gets NOT_CONTROLLER | ends with the following Expire; the node opens a new session |
| FencedError | a caller gets NOT_CONTROLLER | ends if the session no longer owns /controller, or during failover |
| ConnectionLossError | recorded and logged | continues |
| CorruptZnodeError | recorded and logged with the znode's path | continues |
| any other (a bug here or in a plugin) | recorded, and logged with its traceback | continues |

The last three do end the term in two cases: during failover, and if the event leaves requests unsent, because only a
new term would bring the brokers up to date (KAFKA-2300). The controller then deletes /controller to force an election.

A selector that raises does not fail the event; the default selector decides instead (decide.leader). Nor does a corrupt
state or topic znode, which is skipped.

Source: kafka.controller.KafkaController.process and QueuedEvent (3.9), which resign on ControllerMovedException and log
everything else.
"""

import logging
from dataclasses import dataclass

from pytest_kcontroller.zookeeper.session import ConnectionLossError, SessionExpiredError
from pytest_kcontroller.zookeeper.store import FencedError
from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError

_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True, kw_only=True)
class Consequence:
    recorded: bool = True
    """Write the exception to the history and the node's log, because nothing else reports it."""
    traceback: bool = False
    """Log the traceback too, because the message alone does not locate the problem."""
    recheck: bool = False
    """Whether to reread /controller, because this node may no longer be the controller."""
    ends_term: bool = False
    """Whether the controller must resign, because none of its further work can succeed."""
    ends_failover: bool = True
    """During failover, resign and delete /controller."""


TABLE: tuple[tuple[type[Exception], Consequence], ...] = (
    (SessionExpiredError, Consequence(recorded=False, ends_term=True, ends_failover=False)),
    (FencedError, Consequence(recorded=False, recheck=True, ends_term=True, ends_failover=False)),
    (ConnectionLossError, Consequence()),
    (CorruptZnodeError, Consequence()),
    (Exception, Consequence(traceback=True)),
)
"""The handling of each exception type. The first match applies."""


def consequence(error: Exception) -> Consequence:
    return next(consequence for kind, consequence in TABLE if isinstance(error, kind))


def log_failure(event: str, error: Exception) -> None:
    """Writes an event's failure to the node's log (logs/ in a run directory)."""
    trace = error if consequence(error).traceback else None
    _log.error("the controller's event %s failed: %s", event, error if trace is None else repr(error), exc_info=trace)
