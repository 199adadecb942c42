"""A follower keeps fetching each partition from its leader, and appends what it receives.

It sends the next request within 100 ms, and after an error waits for `replica.fetch.backoff.ms`. Time does not count while
the follower is paused or its leader is unreachable.
"""

from kcontroller_chaos.checking import LIVENESS
from kcontroller_chaos.invariants._audited import AuditedInvariant


class FollowersFetchInTime(AuditedInvariant):
    name = "followers-fetch-in-time"
    kind = LIVENESS
    expected = "a follower fetches without delay, and backs off after an error"
    source = "kafka.server.AbstractFetcherThread"
    needs_records = True
    timed = True
