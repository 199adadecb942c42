"""The allowances of the verdict: how late, slow or uncertain something may be before it counts against the system.

The audit keeps its own, because it is independent on purpose. A limit that users can set stands with its parameter.
"""

from typing import NamedTuple


class Traffic(NamedTuple):
    """The most traffic that one kind of work needs on a link. A slow link extends its bound by the time for that."""

    round_trips: int
    message_bytes: int
    """The data that one round trip carries each way."""
    round_trips_per_transaction: int = 0
    """What each ZooKeeper transaction during the fault may queue ahead of the work."""
    bytes_per_partition: int = 0


# Traffic on slow links

CONTROLLER_WORK = Traffic(100, 2000, round_trips_per_transaction=4, bytes_per_partition=500)
"""Any step of a controller or a broker. A failover takes about 30 round trips."""
PROGRAM_WORK = Traffic(20, 4096)
"""A user's program registers, or takes over."""
NEXT_FETCH = Traffic(8, 1000)
"""A follower connects, and truncates other partitions."""

# Time for the work of controllers and brokers

SIMULATED_BOUND_S = 0.5
"""One reconnection to ZooKeeper (0.2 s) and one retry of a request (0.1 s), with a margin for the work itself."""
REAL_BOUND_S = 2.0
"""The time for the work itself on a real machine. A session timeout is added for the ZooKeeper client's back-off."""
STEP_US = 2_000_000
"""The time without faults in which any broker certainly handles a request or a notification, reconnections included."""
REGISTRATIONS_PER_BOUND = 10
"""A node has the response to its registration after the bound divided by this number."""
EXCEPTION_EFFECT_US = 1_000_000
"""The time in which an exception makes its node exit, or its controller resign."""
ORDINARY_OFFLINE_US = 100_000
"""A partition can be offline for less than this during its creation or an ordinary failover."""
QUIET_MARGIN_US = 50_000
"""A cluster is at rest when it has been quiet for this much longer than its bound."""
SHORT_WAITS_PER_BOUND = 10
"""A selector's consecutive waits for log ends excuse nothing if they add up to at most the bound divided by this."""

# Time for the work of users' programs

REACTION_US = 2_000_000
"""How long a program may take to react to what ZooKeeper tells it."""
FAILOVER_REACTIONS = 2
"""The former owner of a znode reacts, and then its successor."""
TAKEOVER_FACTOR = 2
"""A new owner may take this many times as long to claim a lock as the slowest owner of the run."""
STARTUP_FACTOR = 2
"""A restarted node may take this many times as long from its first session to being ready as at the start of the run."""
BACKOFF_FACTOR = 2
"""A client that backs off exponentially may wait this many times as long as it was without ZooKeeper."""
SHUTDOWN_US = 2_000_000
"""How long a process may take to exit once it has begun to, and how late an exit is recorded at most."""

# Clients and their records

SLOW_ACK_US = 500_000
"""A longer wait for an acknowledgement is an outage even without an error, because a producer may retry silently."""
RESUMPTION_US = 2_000_000
"""An outage that ends this soon after a healing lasted until that healing. No verdict depends on it."""
MAX_SILENCE_US = 2_000_000
"""A longer time in which a client records no write may be a gap in the observation."""
CLIENT_RECOVERY_STEPS = 5
"""A client gets this many `step_us` to recover: 10 s, which is librdkafka's longest wait before it reconnects."""
CLIENT_IDLE_INTERVALS = 2
"""A client may be idle for this many of its usual intervals between writes."""
AFTER_HEALING_US = 5_000_000
"""For this long after healing, an acknowledgement or a passed health check may still show the state from before a fault."""
CLIENT_EXIT_US = 60_000_000
"""For this long after healing, a fault can still end a client: its timeouts run out, and its framework shuts down."""
WRITE_BACK_US = 30_000_000
"""When appended data is on disk without a flush: Linux's default of vm.dirty_expire_centisecs."""

# Consumers that are killed or exit

GROUP_SESSION_US = 45_000_000
"""The default of a consumer's `session.timeout.ms` (KIP-735), for a run that cannot see the actual value."""
IN_FLIGHT_US = 100_000
"""A step that is read this soon after an injection may describe work from before it."""

# Sessions

AFTERMATH_TIMEOUTS = 2
"""For how many session timeouts after its healing a fault can still cost a session. ZooKeeper rounds up to a tick."""
DEFAULT_SESSION_TIMEOUT_US = 3_000_000
"""Stands for the session timeout of a node whose history does not have it."""

# Stalls of the host

HARMFUL_STALL_SHARE = 1 / 3
"""The part of a session timeout after which a ZooKeeper client gives up a silent connection, at the earliest."""
FINAL_WAIT_US = 10_000_000
"""The least time that a run waits for the final state. A stall may take up to half of it."""

# Precision of recorded times

RECORD_SLACK_US = 100_000
"""How long after its record a test action can take effect, and how long before its record a healing can."""
CLOCK_SLACK_US = 50_000
"""How far the time of a transaction may be off, compared with the time of a client operation."""
LOG_RESOLUTION_US = 1000
"""ZooKeeper's log and the nodes' logs have times in whole milliseconds."""
CLAIM_SKEW_US = 20_000
"""How far a time in ZooKeeper's log can be from the clock that times the claims."""
EVENT_ORDER_SLACK_US = 50_000
"""Events of two processes that are closer than this may have happened in the opposite order."""
EARLY_TIMEOUT_SHARE = 0.9
"""The share of a request's timeout after which a broker may report that it has expired."""

# Bursts of ZooKeeper transactions

BURST_GAP = 0.01
"""The longest gap within a burst, in bounds."""
SHORTEST_BURST = 0.1
"""The shortest burst that counts, in bounds."""
PAUSE_PER_PARTITION = 0.04
"""The longest pause that a burst excuses, in bounds per partition."""
PAUSE_PER_BURST = 3
"""The length of that pause, in lengths of the burst. The requests that a burst queues take longer than its writes."""
