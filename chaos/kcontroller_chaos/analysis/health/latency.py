"""Recognizes latency that is too low to explain why a program hangs or exits."""

from kcontroller_chaos.analysis.faults import FaultPeriod
from kcontroller_chaos.analysis.tolerances import PROGRAM_WORK, SLOW_ACK_US
from kcontroller_chaos.effects import LinkDelay


def is_slight_latency(fault: FaultPeriod, link: str) -> bool:
    """Whether the fault only delays this link, and adds at most SLOW_ACK_US to a step of a program.

    A limit on the rate is never slight, because the size of the program's messages is unknown.
    """
    round_trip_us = 0
    for effect in fault.effects:
        if type(effect) is not LinkDelay or effect.link != link or effect.rate_kb_s:
            return False
        round_trip_us += effect.round_trip_us(PROGRAM_WORK.message_bytes)
    return 0 < PROGRAM_WORK.round_trips * round_trip_us <= SLOW_ACK_US
