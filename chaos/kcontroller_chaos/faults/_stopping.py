"""The faults that can hit a node in its shutdown."""

from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._hold_points import HoldPointFault
from kcontroller_chaos.faults._processes import SignalFault
from kcontroller_chaos.faults.latency import Latency, LatencyClient
from kcontroller_chaos.faults.partition import Partition
from kcontroller_chaos.faults.reset import ResetControl
from kcontroller_chaos.faults.session_expiry import SessionExpiry


def fits_stopping_node(fault: Fault) -> bool:
    """Whether the fault can be observed even if the node exits at once."""
    if isinstance(fault, LatencyClient):  # only the node itself can respond to the probe
        return False
    return isinstance(fault, SignalFault | Partition | Latency | ResetControl | SessionExpiry | HoldPointFault)
