"""Drills on Kafka's brokers, with the manual's service. tests/unit/chaos/test_drills.py needs no broker."""

import json
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from pytest_kcontroller.infra.timing import scaled
from tests.tools.programs import run_kcontroller, run_pytest
from tests.tools.waiting import wait_until

pytestmark = [pytest.mark.jvm, pytest.mark.fixed_times("a drill begins once the service has made progress")]

SERVICE = Path(__file__).parents[3] / "docs" / "examples" / "drills" / "billing.py"
OPTIONS = ("--input", "orders", "--output", "invoices", "--env", "KAFKA={bootstrap}")
COMMAND = ("--", "{python}", "billing.py")
PRODUCER = """\
import sys
import time
from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": sys.argv[1]})
while True:
    producer.produce("ticks", b"tick")
    producer.flush()
    time.sleep(0.2)
"""
APPLICATION_FAULTS = """\
[drill]
name = "all"
description = "Each fault that only an application can have."
copies = 2

[[faults]]
id = "aborted"
kind = "input"
mode = "aborted"
at_s = 0

[[faults]]
kind = "input"
mode = "tombstone"
at_s = 0

[[faults]]
kind = "input"
mode = "malformed"
at_s = 0

[[faults]]
kind = "input"
mode = "repeated"
at_s = 0

[[faults]]
id = "evict"
kind = "evict"
when = "healed:aborted"

[[faults]]
kind = "scale_out"
target = "workload:command-0/1"
when = "healed:evict"
"""


@pytest.fixture
def folder(tmp_path, kafka_release):
    kafka_release("4.4.0")  # skips the test if the release is unavailable
    shutil.copy(SERVICE, tmp_path)
    return tmp_path


def change(folder, old, new):
    text = (folder / "billing.py").read_text()
    assert old in text
    (folder / "billing.py").write_text(text.replace(old, new))


def drill(folder, *options, command=COMMAND):
    return run_kcontroller("drill", *OPTIONS, *options, *command, cwd=folder, timeout=scaled(800))


def test_a_correct_service_holds_through_unusual_input_an_eviction_and_a_second_copy(folder):
    (folder / "all.toml").write_text(APPLICATION_FAULTS)
    change(folder, '"group.id"', '"isolation.level": "read_uncommitted", "group.id"')
    done = drill(folder, "--also", "all.toml", "--only", "all", "--json")

    assert done.returncode == 0, done.stderr
    (run,) = json.loads(done.stdout)["runs"]
    assert run["parts"]["observed"]["count"] == 6
    assert run["figures"]["aborted_inputs_handled"] == 3
    assert run["figures"]["records_duplicated"] >= 3
    assert run["figures"]["rebalances"] >= 1


@pytest.mark.exhaustive
@pytest.mark.timeout(scaled(900))
def test_the_manuals_service_passes_the_default_list(folder):
    done = drill(folder)
    assert done.returncode == 0, done.stdout
    assert "15 drills: 14 held, 1 not applicable" in done.stdout


@pytest.mark.exhaustive
def test_the_manuals_bug_fails_its_drill_and_its_replay(folder):
    change(folder, '"enable.auto.offset.store": False', '"enable.auto.offset.store": True')
    done = drill(folder, "--only", "refused-writes")
    assert done.returncode == 1, done.stdout
    assert "usual cause: an offset is committed before Kafka has acknowledged the output" in done.stdout

    (directory,) = folder.glob("runs/*/*")
    assert run_kcontroller("replay", str(directory), cwd=folder, timeout=scaled(200)).returncode == 1


@pytest.mark.exhaustive
def test_a_silent_producer_holds_without_a_check_of_loss(folder):
    (folder / "ticks.py").write_text(PRODUCER)
    options = ("--output", "ticks", "--only", "baseline", "--only", "early-kill")
    done = run_kcontroller("drill", *options, "{python}", "ticks.py", "{bootstrap}", cwd=folder, timeout=scaled(200))
    assert done.returncode == 0, done.stdout
    assert "loss was not checked" in done.stdout


@pytest.mark.exhaustive
def test_a_service_that_never_connects_stops_the_command_at_the_baseline(folder):
    done = drill(folder, command=("--", "sleep", "600"))
    assert done.returncode == 4, done.stdout
    assert "waiting for it to connect to Kafka" in done.stderr
    assert "stopped after 1 of 15 drills: the baseline did not hold" in done.stdout


@pytest.mark.exhaustive
def test_a_wrong_input_topic_is_named_although_the_sink_has_older_rows(folder):
    options = ("--input", "order", "--sink", "echo 123456789", "--ready-s", "5", "--env", "DB_PASSWORD=open-sesame")
    done = run_kcontroller("drill", *options, *OPTIONS[-2:], *COMMAND, cwd=folder, timeout=scaled(200))
    assert done.returncode == 4, done.stdout
    assert "check its Kafka address and its topic" in done.stdout
    assert "run this command with --only baseline" in done.stdout  # a replay would lack the secret


@pytest.mark.exhaustive
def test_the_inputs_before_a_start_at_latest_are_said_to_be_unchecked(folder):
    service = folder / "billing.py"
    service.write_text("import time; time.sleep(3)\n" + service.read_text().replace("earliest", "latest"))
    done = drill(folder, "--only", "baseline")
    assert done.returncode == 0, done.stdout
    assert "the inputs before its first fetch were not checked" in done.stdout


@pytest.mark.exhaustive
def test_the_wait_for_the_first_output_quotes_the_log(folder):
    service = folder / "billing.py"
    rejecting = "    print('no customer', flush=True); continue"
    service.write_text(service.read_text().replace("    write_invoice(order)", rejecting))
    command = [Path(sys.executable).with_name("kcontroller"), "drill", *OPTIONS, *COMMAND]
    with subprocess.Popen(command, cwd=folder, stderr=subprocess.PIPE, text=True) as harness:
        try:
            assert any("check that it accepts the input's value" in line for line in harness.stderr)
            assert "logs/command-0-0" in next(harness.stderr)
            assert next(harness.stderr).strip() == "no customer"
        finally:
            harness.send_signal(signal.SIGINT)
            harness.communicate()


@pytest.mark.exhaustive
def test_under_pytest_each_drill_is_a_test(folder):
    assert drill(folder, "--save", "billing.toml", "--singleton").returncode == 0
    selection = "baseline or second-copy or lost-transaction-reply"
    done = run_pytest("-rsp", "billing.toml", "-k", selection, cwd=folder, timeout=scaled(250))
    assert "PASSED billing.toml::baseline" in done.stdout
    assert "not applicable: the application is a singleton" in done.stdout
    assert "not applicable: the fault hit no EndTxn request" in done.stdout


@pytest.mark.exhaustive
def test_ctrl_c_keeps_the_finished_drills_and_leaves_no_process(folder):
    command = [Path(sys.executable).with_name("kcontroller"), "drill", *OPTIONS, *COMMAND]
    with psutil.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as process:
        wait_until(lambda: list(folder.glob("runs/drill-early-kill/*/logs/command-0-0.log")), timeout_s=200)
        descendants = process.children(recursive=True)
        process.send_signal(signal.SIGINT)
        output, _ = process.communicate()

    assert process.returncode == 130
    assert output.split()[:2] == ["baseline", "held"]
    assert json.loads(next(folder.glob("runs/drill-baseline/*/run.json")).read_text())["verdict"] == "held"
    assert not psutil.wait_procs(descendants, timeout=scaled(10))[1]
