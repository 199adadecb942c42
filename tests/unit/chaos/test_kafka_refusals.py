"""What Kafka 4 and the key `security` refuse before anything starts, and the defaults that follow the release."""

import pytest

from kcontroller_chaos.backends import kafka
from kcontroller_chaos.runner.run import check
from kcontroller_chaos.search.spec import RunSpec
from pytest_kcontroller.errors import NotOnThisBackend, UsageError

HEAD = 'campaign = { name = "four", duration_s = 60 }\ntopics = [{ name = "orders" }]\n'
PRODUCER = 'workload = [{ kind = "produce" }]\n'
GATE = PRODUCER + "thresholds = { max_longest_outage_s = 30 }\n"
GENERATOR = 'generator = { faults = ["kill"] }\n'


def fault(keys):
    return f"faults = [{{ {keys} }}]\n"


@pytest.fixture
def checked(tmp_path, monkeypatch):
    """Checks a campaign, except for whether this machine has Java and the jars."""
    monkeypatch.setattr(kafka, "check", lambda *arguments: None)

    def load_and_check(text, backend="kafka", **options):
        (tmp_path / "four.toml").write_text(HEAD + text)
        spec = RunSpec.from_file(tmp_path / "four.toml", backend=backend, **options)
        campaign = spec.load_campaign()
        check(campaign, spec)
        return campaign

    return load_and_check


@pytest.mark.parametrize(
    ("text", "user"),
    [
        (fault('kind = "kill", at_s = 1'), "the target 'controller'"),
        (fault('kind = "partition", target = "node:0", at_s = 1'), "the fault partition:control"),
        (fault('kind = "session_expiry", target = "node:0", at_s = 1'), "the fault session_expiry:"),
        (fault('kind = "kill", target = "node:0", when = "epoch.changed"'), "the trigger 'epoch.changed'"),
        ('generator = { faults = ["kill"], targets = ["others"] }', "the target 'others'"),
        ('workload = [{ kind = "command", command = "echo {zk}" }]', "{zk} in the workload command-0"),
        ('invariants = [{ kind = "healthy_after_healing", command = "echo {zk}" }]', "{zk} in the invariant"),
        ('invariants = [{ kind = "one_owner", path = "/lock" }]', "the invariant one-owner"),
        ('cluster.selectors.offline = "least-loaded"', "a leader selector"),
        ("cluster.zookeeper = 3", "zookeeper = 3"),
    ],
)
def test_kafka_4_refuses_what_needs_zookeeper(checked, text, user):
    with pytest.raises(NotOnThisBackend, match="which Kafka 4 does not have") as raised:
        checked(text, kafka_release="4.4.0")
    assert raised.value.what.startswith(user)


@pytest.mark.parametrize(
    ("in_file", "options", "timeout_ms"),
    [
        ('kafka_release = "4.4.0"', {}, 9000),
        ('kafka_release = "3.9.1"', {"kafka_release": "4.0.0"}, 9000),
        ('kafka_release = "4.4.0"', {"kafka_release": "3.9.1"}, 18_000),
        ('kafka_release = "4.4.0"', {"backend": "sim"}, 18_000),
        ('kafka_release = "4.4.0", session_timeout_ms = 18000', {}, 18_000),
    ],
)
def test_a_gate_has_the_session_timeout_of_the_release_that_runs(checked, in_file, options, timeout_ms):
    assert checked(f"{GATE}cluster = {{ {in_file} }}", **options).cluster.session_timeout_ms == timeout_ms


def test_kafka_4_has_one_log_directory(checked):
    with pytest.raises(NotOnThisBackend, match="remove `log_dirs`"):
        checked("cluster.log_dirs = 2", kafka_release="4.4.0")


def test_a_generator_needs_no_targets_on_kafka_4(checked):
    assert checked(GENERATOR, kafka_release="4.4.0").generator.targets == ("leader", "random")


@pytest.mark.parametrize(
    ("cluster", "backend", "message"),
    [
        ('security = "SSL"', "sim", "which `security` needs"),
        ('security = "SASL_SSL"', "process", "use backend kafka"),
        ('security = "SSL", kafka_release = "2.4.1"', "kafka", "Kafka 2.7 or later"),
        ('security = "SSL", controllers = 1', "kafka", "does not work with `controllers`"),
        ('security = "TLS"', "kafka", "SASL_SSL"),
        ('security = "SASL"', "kafka", "`SASL_PLAINTEXT` or `SASL_SSL`"),
        ('config = { "sasl.enabled.mechanisms" = "PLAIN" }', "kafka", "set `security`"),
        ('security = "SSL", config = { "sasl.enabled.mechanisms" = "PLAIN" }', "kafka", "set `security`"),
        ('config = { "listener.name.secure.ssl.client.auth" = "required" }', "kafka", "set `security`"),
        ('config = { listeners = "SSL://:0" }', "kafka", "set `security`"),
    ],
)
def test_security_is_refused_where_it_has_no_effect(checked, cluster, backend, message):
    with pytest.raises(UsageError, match=message):
        checked(f"cluster = {{ {cluster} }}", backend=backend)
