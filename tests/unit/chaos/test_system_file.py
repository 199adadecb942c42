"""`[system]` in a campaign file: what a user's program supports, and what needs built-in nodes."""

import sys
from pathlib import Path

import pytest

from kcontroller_chaos.backends import backend
from kcontroller_chaos.campaign.file import Campaign, load_campaign
from kcontroller_chaos.campaign.needs import needs_of
from kcontroller_chaos.evaluation.verdict import evaluate_history
from pytest_kcontroller.cluster.capabilities import OPTIONAL
from pytest_kcontroller.errors import NotOnThisBackend, UsageError
from pytest_kcontroller.model.history import PROCESS_EXITED

HEAD = '[campaign]\nname = "mine"\nduration_s = 20\n'
PYTHON = f'"{sys.executable}"'  # the path may have a space
SYSTEM = f"[system]\ncommand = '{PYTHON} -c pass --zk {{zk}} --id {{id}}'\n"
FAULT = '[[faults]]\nkind = "pause"\ntarget = "owner-of:/my/leader"\nat_s = 2\n'


def loaded(tmp_path: Path, text: str) -> Campaign:
    file = tmp_path / "campaign.toml"
    file.write_text(HEAD + text, encoding="utf-8")
    return load_campaign(file)


def test_loads_a_program(tmp_path: Path) -> None:
    campaign = loaded(tmp_path, SYSTEM + 'ready = "znode:/my/members/{id}"\n' + FAULT)
    assert campaign.program is not None
    assert campaign.program.command == (sys.executable, "-c", "pass", "--zk", "{zk}", "--id", "{id}")
    assert str(campaign.program.ready) == "znode:/my/members/{id}"
    assert not needs_of(campaign).keys() & OPTIONAL


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[system]\n", "campaign.toml:4: `system.command`: the key `command` is missing"),
        ('[system]\ncommand = ""\n', "campaign.toml:5: `system.command`: the command is empty"),
        ('[system]\ncommand = "it\'s"\n', '`system.command`: cannot parse "it\'s": No closing quotation'),
        ('[system]\ncommand = "no-such-program"\n', "there is no program 'no-such-program' on PATH"),
        ('[system]\ncommand = "./no-such-program"\n', "there is no program './no-such-program' in "),
        ('[system]\ncommand = "$HOME/x {zk}"\n', "so $HOME is not expanded: write the path, or use sh -c"),
        ('[system]\ncommand = "~/x {zk}"\n', "so ~ is not expanded"),
        (
            "[system]\ncommand = \"sh -c 'exec java -jar $JAR'\"\n",
            "campaign.toml:5: `system.command`: neither the command nor env contains {zk}, "
            "so the program cannot find ZooKeeper",
        ),
        (SYSTEM + 'ready = "znode:/my/{id"\n', "`system.ready`: {id has no closing brace"),
        (SYSTEM + 'ready = "znode:/my/id}"\n', "`system.ready`: '/my/id}' has an unmatched brace"),
        (
            SYSTEM.replace("{zk}", "{zookeeper}"),
            "campaign.toml:5: `system.command`: unknown placeholder {zookeeper}\n  -> ",
        ),
        (
            SYSTEM + 'ready = "zonde:/x"\n',
            "`system.ready`: 'zonde:/x' is not a valid readiness check\n  -> did you mean `znode`?",
        ),
        (
            SYSTEM + 'ready = "znode"\n',
            "`system.ready`: 'znode' is not a valid readiness check\n  -> write 'znode:/a/path'",
        ),
        (SYSTEM + 'ready = "znode:x"\n', "`system.ready`: 'x' is not a valid znode path"),
        (SYSTEM + 'ready = "port:80"\n', "`system.ready`: 'port:80' is not a valid readiness check\n  -> write 'port'"),
        (
            SYSTEM + 'ready = "port"\n',
            "`system.ready`: neither the command nor env contains {port} or {peers}, so the program does not know",
        ),
        (SYSTEM.replace("{id}", "{id"), "`system.command`: {id has no closing brace\n  -> write {id}"),
        (SYSTEM.replace("{id}", "n-{id.{zk}"), "{id has no closing brace"),
        (SYSTEM + 'ready = "log:up {peer:1"\n', "`system.ready`: {peer:1 has no closing brace"),
        *(
            (
                SYSTEM.replace("--id", f"{word} --id"),
                f"`system.command`: the command runs without a shell, so {word!r} would be passed as an argument\n",
            )
            for word in ("|", "||", "&&", ";", "&", ">", ">>out.log", "2>&1", "2>/dev/null", "<in")
        ),
        (SYSTEM + 'stop_signal = "SIGKILL"\n', "`system.stop_signal`: 'SIGKILL' is not known"),
        (SYSTEM + 'directory = "/no/such"\n', "`system.directory`: there is no directory /no/such"),
        (
            SYSTEM + 'env = { "A=B" = "1" }\n',
            "campaign.toml:6: `system.env`: 'A=B' is not a valid variable name\n  -> use a non-empty string",
        ),
        (SYSTEM + '[system.env]\n"" = "1"\n', "campaign.toml:6: `system.env`: '' is not a valid variable name"),
        (SYSTEM + 'env = { "A\\u0000" = "1" }\n', "`system.env`: 'A\\x00' is not a valid variable name"),
        (
            SYSTEM + 'env = { A = "\\u0000" }\n',
            "`system.env`: the value of A contains a NUL character, which cannot be passed to a process",
        ),
        (
            SYSTEM + "env = { A = 1 }\n",
            '`system.env`: the value of A must be a string, not int\n  -> write it in quotes: A = "..."',
        ),
        ('[system]\ncommand = "true \\u0000 {zk}"\n', "'true \\x00 {zk}' contains a NUL character"),
        (SYSTEM + 'directory = "\\u0000"\n', "`system.directory`: '\\x00' contains a NUL character"),
        (SYSTEM + "[cluster]\nlog_dirs = 2\n", "campaign.toml:7: `cluster.log_dirs`: this key needs built-in nodes"),
        (SYSTEM + "[cluster]\nconfig = {}\n", "campaign.toml:7: `cluster.config`: this key needs built-in nodes"),
        (SYSTEM + '[[topics]]\nname = "t"\n', "campaign.toml:7: `topics.name`: topics need built-in nodes"),
        (
            SYSTEM + '[[workload]]\nkind = "admin"\naction = "create_topic"\nat_s = 1\ntopic = "t"\n',
            "campaign.toml:8: `workload.action`: the action create_topic needs a feature that this program lacks: brokers",
        ),
        (
            SYSTEM + FAULT.replace("owner-of:/my/leader", "controller"),
            "`faults.target`: the target 'controller' needs built-in nodes"
            "\n  -> use one of owner-of:/a/znode, random, node:N",
        ),
        (
            SYSTEM + FAULT.replace('target = "owner-of:/my/leader"\n', ""),
            "campaign.toml:6: `faults.target`: the key `target` is missing"
            "\n  -> use one of owner-of:/a/znode, random, node:N",
        ),
        (
            SYSTEM + FAULT.replace("owner-of:/my", "owner_of:/my"),
            "`faults.target`: unknown target 'owner_of:/my/leader'\n  -> did you mean `owner-of:/a/znode`?",
        ),
        (SYSTEM + FAULT.replace("owner-of:/my/leader", "all"), "\n  -> available: node:N, owner-of:/a/znode, random"),
        (
            SYSTEM + FAULT.replace("/my/leader", "/my/"),
            "'owner-of:/my/' is not a znode path: a path segment cannot be empty",
        ),
        (
            SYSTEM + FAULT.replace("/my/leader", "/my/*"),
            "'owner-of:/my/*' is not a znode path: expected one znode or a lock",
        ),
        (
            SYSTEM + FAULT.replace("/my/leader", "leader"),
            "'owner-of:leader' is not a znode path: a path must start with /",
        ),
        (
            SYSTEM + FAULT.replace("pause", "hold"),
            "`faults.kind`: the fault hold needs a feature that this program lacks: hold points",
        ),
        (
            SYSTEM + FAULT.replace("pause", "partition"),
            "partition:control needs a feature that this program lacks: links between nodes (a proxy between each pair of "
            "nodes)\n  -> use {peers} in its command or env, or publish {advertise}; or use `mode = ",
        ),
        (
            SYSTEM.replace("{zk}", "{peer:3}"),
            "`system.command`: {peer:3} names an unknown node: the cluster has 3\n  -> node ids are 0 to 2",
        ),
        (SYSTEM.replace("{zk}", "{python3}"), "unknown placeholder {python3}\n  -> did you mean `python`?"),
        (SYSTEM.replace("{zk}", "{peer}"), "unknown placeholder {peer}\n  -> did you mean `peers`?"),
        (SYSTEM + FAULT.replace("pause", "partition"), 'or use `mode = "zookeeper"` or another kind'),
        *(
            (
                SYSTEM + FAULT.replace('"pause"', f'"{kind}"\nmode = "client"'),
                f"the fault {kind}:client needs a feature that this program lacks: brokers",
            )
            for kind in ("bandwidth", "latency", "reset")
        ),
        (SYSTEM + FAULT.replace("pause", "clock_jump"), "\n  -> use another kind"),
        (
            SYSTEM + FAULT.replace("at_s = 2", 'when = "epoch.changed"'),
            "`faults.when`: the trigger 'epoch.changed' needs built-in nodes\n  -> use observed:FAULT or healed:FAULT",
        ),
        (
            SYSTEM + '[generator]\nfaults = ["pause", "depose"]\n',
            "`generator.faults`: the fault depose needs a feature that this program lacks: brokers",
        ),
        (
            SYSTEM + '[generator]\nfaults = ["pause"]\n',
            "`generator.targets`: the key `targets` is missing"
            '\n  -> use targets = ["owner-of:/a/znode", "random"], or one of',
        ),
        (
            SYSTEM + '[generator]\nfaults = ["pause"]\ntargets = ["others"]\n',
            "`generator.targets`: the target 'others' needs built-in nodes\n  -> use targets = [",
        ),
        (
            SYSTEM + '[generator]\nfaults = ["pause"]\ntargets = ["owner_of:/x"]\n',
            "'owner_of:/x' is not known\n  -> did you mean `owner-of:/a/znode`?",
        ),
        (
            SYSTEM + '[generator]\nfaults = ["pause"]\ntargets = ["owner-of:/x/*"]\n',
            "`generator.targets`: 'owner-of:/x/*' is not a znode path",
        ),
    ],
)
def test_invalid_system_reports_file_line_and_key(tmp_path: Path, text: str, message: str) -> None:
    with pytest.raises(UsageError) as raised:
        loaded(tmp_path, text)
    assert message in str(raised.value)


def test_hint_lists_only_faults_that_programs_support(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match=r"'freeze' is not known\n  -> available: ") as raised:
        loaded(tmp_path, SYSTEM + FAULT.replace("pause", "freeze"))
    offered = str(raised.value).partition("available: ")[2].partition(";")[0].split(", ")
    assert {"pause", "kill", "latency", "session_expiry"} <= {*offered}
    assert not {"depose", "hold", "clock_jump", "disconnect"} & {*offered}
    in_image = '[system]\nimage = "mine:1"\ncommand = "{zk}"\n'
    with pytest.raises(UsageError, match="disconnect"):
        loaded(tmp_path, in_image + FAULT.replace("pause", "freeze"))


@pytest.mark.parametrize("place", ["{peers}", "{peer:2}"])
def test_peer_placeholder_enables_link_faults(tmp_path: Path, place: str) -> None:
    generator = '[generator]\nfaults = ["latency"]\ntargets = ["random"]\n'
    for system in (SYSTEM.replace("{id}", place), SYSTEM + f"env = {{ OTHERS = '{place}' }}\n"):
        campaign = loaded(tmp_path, system + FAULT.replace("pause", "partition") + generator)
        assert campaign.faults[0].fault.mode == "control"


def test_other_braces_in_the_command_are_kept(tmp_path: Path) -> None:
    command = f"[system]\ncommand = '''{PYTHON} '{{\"a\": {{1}}}}' ${{HOME}} {{{{id}}}} {{zk}}'''\n"
    assert loaded(tmp_path, command).program is not None
    filters = f"[system]\ncommand = '{PYTHON} \"{{port: 9}}\" {{id}} {{zk}}'\n"
    assert loaded(tmp_path, filters).program is not None


def test_quoted_shell_operators_are_arguments(tmp_path: Path) -> None:
    words = "-d ';' -e \"> 5\" a\\>b \\| {zk}"
    program = loaded(tmp_path, f"[system]\ncommand = '''{PYTHON} {words}'''\n").program
    assert program is not None and program.command[1:] == ("-d", ";", "-e", "> 5", "a>b", "|", "{zk}")


def test_missing_jar_is_rejected_on_load(tmp_path: Path) -> None:
    java = tmp_path / "java"
    java.write_text("#!/bin/sh\n")
    java.chmod(0o755)
    command = f"[system]\ncommand = '{java} -Xmx1g -jar {tmp_path}/service.jar {{zk}}'\n"
    with pytest.raises(UsageError, match=r"there is no file '.*/service.jar' in /.*\n  -> a relative path starts at"):
        loaded(tmp_path, command)
    (tmp_path / "service.jar").touch()
    assert loaded(tmp_path, command).program is not None


def test_generator_accepts_owner_targets(tmp_path: Path) -> None:
    generator = '[generator]\nfaults = ["pause", "kill"]\ntargets = ["owner-of:/my/leader", "random"]\n'
    assert loaded(tmp_path, SYSTEM + generator).generator is not None


@pytest.mark.parametrize("name", ["sim", "kafka"])
def test_backend_without_programs_suggests_another(name: str) -> None:
    with pytest.raises(NotOnThisBackend, match=r"cannot run your own program as its nodes\n  -> use backend process"):
        backend(name).check_runs_programs()


def test_image_requires_docker_and_docker_requires_an_image(tmp_path: Path) -> None:
    text = '[system]\nimage = "mine:1"\ncommand = ""\nenv = { ZK = "{zk}" }\n' + FAULT.replace("pause", "memory_limit")
    program = loaded(tmp_path, text).program
    assert program is not None and (program.image, program.command) == ("mine:1", ())
    backend("docker").check_runs_programs(in_image=True)
    with pytest.raises(
        NotOnThisBackend, match=r"'process' cannot run a program with a container image\n  -> use backend docker"
    ):
        backend("process").check_runs_programs(in_image=True)
    with pytest.raises(
        NotOnThisBackend, match=r"'docker' cannot run a program without a container image\n  -> use backend process"
    ):
        backend("docker").check_runs_programs()


def test_program_is_checked_only_by_nodes_stay_up() -> None:
    from kcontroller_chaos.history.read import build_history
    from kcontroller_chaos.invariants import for_run, kcontroller_invariants

    invariants = for_run([cls() for cls in kcontroller_invariants()], program=True)
    assert [one.name for one in invariants] == ["nodes-stay-up"]
    ready = {"writer": "engine", "seq": 1, "t_us": 9, "kind": "node.ready", "node": 0, "why": ""}
    killed = {"writer": "engine", "seq": 0, "t_us": 3, "kind": "test.action", "action": "kill", "arguments": "0"}
    exited = {"writer": "engine", "seq": 3, "t_us": 4, "kind": "process.exited", "node": 0, "status": -9}
    again = {**exited, "seq": 4, "t_us": 5, "status": 1}
    ended = {"writer": "engine", "seq": 2, "t_us": 9, "kind": "run.ended"}
    (entry,) = evaluate_history(build_history([ready, ended]), invariants=invariants)["invariants"]
    assert (entry["verdict"], entry["checks"]) == ("held", 1)
    (entry,) = evaluate_history(build_history([{**ready, "why": "it has no session"}, ended]), invariants=invariants)[
        "invariants"
    ]
    assert (entry["verdict"], entry["seen"]) == (
        "violated",
        "node 0 is running but did not become ready again: it has no session",
    )
    (entry,) = evaluate_history(build_history([killed, exited, ready, ended]), invariants=invariants)["invariants"]
    assert entry["verdict"] == "held", "the test killed it"
    stop = {"kind": "fault.asked", "fault": "s", "fault_kind": "graceful_stop", "node": 0, "ends_process": True}
    asked = {"writer": "engine", "seq": 6, "t_us": 2, **stop, "nodes": [0], "statuses": []}
    healed = {**asked, "seq": 7, "t_us": 6, "kind": "fault.healed"}
    crashed = {**ready, "why": PROCESS_EXITED}
    (entry,) = evaluate_history(build_history([asked, exited, again, healed, crashed, ended]), invariants=invariants)[
        "invariants"
    ]
    assert (entry["verdict"], entry["seen"]) == ("violated", "node 0 exited with status 1"), "a stop explains one exit"
    (entry,) = evaluate_history(build_history([asked, exited, crashed, ended]), invariants=invariants)["invariants"]
    assert entry["verdict"] == "held", "the fault is still active"
    skipped = {**healed, "kind": "fault.skipped"}
    (entry,) = evaluate_history(build_history([asked, exited, skipped, crashed, ended]), invariants=invariants)[
        "invariants"
    ]
    assert entry["verdict"] == "violated", "it was skipped"
    respawned = {"writer": "engine", "seq": 5, "t_us": 6, "kind": "node.respawned", "node": 0}
    (entry,) = evaluate_history(build_history([killed, exited, again, respawned, ready, ended]), invariants=invariants)[
        "invariants"
    ]
    assert entry["verdict"] == "held", "it was respawned as configured"
    (entry,) = evaluate_history(build_history([killed, exited, again, ready, ended]), invariants=invariants)[
        "invariants"
    ]
    assert (entry["verdict"], entry["seen"]) == ("violated", "node 0 exited with status 1")
