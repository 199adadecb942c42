"""The hint for a key that belongs to another table or kind of entry names that place first."""

from pathlib import Path

import pytest

from kcontroller_chaos import backends
from kcontroller_chaos.campaign.file import parse_campaign
from kcontroller_chaos.catalogue import load_catalogue
from pytest_kcontroller.errors import UsageError

HEAD = '[campaign]\nname = "misplaced"\nduration_s = 5\n'
TOPIC = '[[topics]]\nname = "orders"\n'
PRODUCE = TOPIC + '[[workload]]\nkind = "produce"\n'
CUT = '[[faults]]\nkind = "partition"\nmode = "zookeeper"\nat_s = 1\n'
IN_PRODUCE = "`request_timeout_s` belongs to a [[workload]] of kind produce; otherwise, "
FROM_JAVA = "a producer's request.timeout.ms is `request_timeout_s` in a [[workload]] of kind produce"


@pytest.fixture(scope="module")
def load():
    catalogue = load_catalogue()
    return lambda text: parse_campaign(text.encode(), Path("campaign.toml"), catalogue)


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        (HEAD + "[cluster]\nrequest_timeout_s = 30", IN_PRODUCE + "did you mean `session_timeout_ms`?"),
        (HEAD + '[[workload]]\nkind = "command"\nrequest_timeout_s = 30', IN_PRODUCE),
        (
            HEAD + '[[workload]]\nkind = "admin"\naction = "elect_preferred"\nat_s = 1\nrequest_timeout_s = 3',
            IN_PRODUCE,
        ),
        (HEAD + CUT + "request_timeout_s = 30", IN_PRODUCE),
        (HEAD + "[vary.group.option]\nrequest_timeout_s = 30", IN_PRODUCE),
        ("request_timeout_s = 30\n" + HEAD, IN_PRODUCE),
        (HEAD + PRODUCE + "session_timeout_ms = 18000", "`session_timeout_ms` belongs to [cluster];"),
        (HEAD + "[cluster.config]\nsession_timeout_ms = 18000", "`session_timeout_ms` belongs to [cluster];"),
        (HEAD + "max_records_lost = 0", "`max_records_lost` belongs to [thresholds];"),
        (HEAD + PRODUCE + "at_s = 1", "`at_s` belongs to [[faults]] or a [[workload]] of kind admin;"),
        (HEAD + CUT + "jitter_ms = 5", "`jitter_ms` belongs to the fault latency"),
        (HEAD + CUT + "peer = 1", "`peer` belongs to the fault "),
        (HEAD + '[[faults]]\nkind = "kill"\nat_s = 1\nprobe = true', "`probe` belongs to the fault partition;"),
        (HEAD + PRODUCE + '"request.timeout.ms" = 30000', FROM_JAVA),
        (HEAD + PRODUCE + "request.timeout.ms = 30000", FROM_JAVA),
        (HEAD + TOPIC + 'config = { "request.timeout.ms" = 30000 }', FROM_JAVA),
        (HEAD + '[cluster.config]\n"delivery.timeout.ms" = 1', "a producer's delivery.timeout.ms is `timeout_s` in"),
        (HEAD + TOPIC + "min_insync_replicas = 2", '"min.insync.replicas" belongs to the `config` of [[topics]];'),
        (HEAD + '[cluster]\n"replica.lag.time.max.ms" = 1', '"replica.lag.time.max.ms" belongs to the `config` of [cl'),
        (HEAD + "[cluster]\nzookeeper_session_timeout_ms = 1", "zookeeper.session.timeout.ms is `session_timeout_ms`"),
        (HEAD + "[cluster]\nnodse = 3", "did you mean `nodes`?"),
    ],
    ids=lambda value: value.rpartition("\n")[2][:30],
)
def test_the_hint_starts_with_the_place(load, text, hint):
    with pytest.raises(UsageError) as caught:
        load(text)

    assert caught.value.hint.startswith(hint)


def test_the_hint_names_a_key_once(load):
    with pytest.raises(UsageError) as caught:
        load(HEAD + PRODUCE + '"request.timeout.ms" = 30000')

    assert caught.value.hint == FROM_JAVA


def test_a_brokers_request_timeout_stays_valid_on_kafka(load):
    campaign = load(HEAD + '[cluster.config]\n"request.timeout.ms" = 30000')

    assert backends.backend("kafka").unsupported_setting(campaign) is None
    on_sim = backends.backend("sim").unsupported_setting(campaign)
    assert on_sim.hint.startswith(FROM_JAVA + "; otherwise, use backend kafka")
