"""Parsing a program's `ports`, `templates` and `ready`."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.cluster.capabilities import PEERS
from pytest_kcontroller.cluster.program import InvalidProgramError, Program, parse_program, substitute
from pytest_kcontroller.cluster.program.command import split_command
from pytest_kcontroller.cluster.program.templates import MAX_TEMPLATE_BYTES
from tests.tools.required import needs_linux

VALUES = {"zk": "zk:1", "id": 2, "port": 7, "port:pg": 8, "dir": "/d", "peer:1": "p:1"}


def with_template(directory: Path, data: bytes, command: str = "true {zk}") -> Program:
    (directory / "my.yml").write_bytes(data)
    return parse_program(command, directory=str(directory), templates=["my.yml"], ports=["pg"], nodes=3)


@needs_linux("a user's service")
def test_placeholders_in_a_template_count_as_used(tmp_path: Path) -> None:
    program = with_template(tmp_path, b"hosts: {zk}\nconnect: {advertise:pg}\n", "true")
    assert [program.uses(name) for name in ("zk", "advertise:pg", "advertise:NAME", "advertise")] == [True] * 3 + [
        False
    ]
    assert PEERS in program.capabilities


@pytest.mark.parametrize(
    "text",
    [
        "watchdog: {mode: off}\nlisten: {port: 5432}\nnone: {}\nflow: {port:5432}",
        '{"a": {"port": 1}}',
        "${var} ${dir} ${port:pg} ${{id}}",
        "%d{yyyy} {message} {host} {{name}} {{ id }} {a:b} [a-z]{2,3} {",
    ],
)
def test_other_braces_in_a_template_stay(tmp_path: Path, text: str) -> None:
    assert with_template(tmp_path, text.encode()).templates[0].render(VALUES) == text


def test_template_with_bom_and_crlf_renders_like_a_clean_one(tmp_path: Path) -> None:
    text = "\ufeffé: {a: {port:pg}}\r\nb: {peer:1} {{id}} {{pid}} {id}\r\n"
    assert with_template(tmp_path, text.encode()).templates[0].render(VALUES) == "é: {a: 8}\nb: p:1 {id} {pid} 2\n"


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"a\r\nb: {prot}", "my.yml:2: unknown placeholder {prot}\n  -> did you mean `port`?"),
        (b"{advertize:pg}", "my.yml:1: unknown placeholder {advertize:pg}\n  -> did you mean `advertise:pg`?"),
        (b"{port:pgg}", "my.yml:1: {port:pgg} names a port that is not in `ports`\n  -> did you mean `pg`?"),
        (b"{peer:3}", "my.yml:1: {peer:3} names an unknown node"),
        (b"a\n\xe9", "my.yml:2: the file is not UTF-8: byte 0xE9 in column 1\n  -> save the file as UTF-8"),
        (b"ab\0", "my.yml: the file is not text: it contains NUL"),
        ("a\r\nb: {prot}".encode("utf-16"), "my.yml:2: unknown placeholder {prot}"),
        pytest.param(b"a" * (MAX_TEMPLATE_BYTES + 1), "is larger than 1 MiB", id="large"),
    ],
)
def test_invalid_template_is_rejected(tmp_path: Path, data: bytes, message: str) -> None:
    with pytest.raises(InvalidProgramError) as raised:
        with_template(tmp_path, data)
    assert message in str(raised.value)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"templates": ["a", "sub/a"]}, "'a' and 'sub/a' would both be written to {dir}/a"),
        ({"templates": ["missing"]}, "No such file or directory"),
        ({"templates": ["fifo"]}, "is not a regular file"),
        ({"templates": "a"}, 'write ["a"]'),
        ({"ports": ["pg", "pg"]}, "'pg' is listed twice"),
        ({"ports": ["5432"]}, "'5432' is not a valid port name"),
        ({"ready": "http://127.0.0.1:{port:pg}/"}, 'declare it: ports = ["pg"]'),
        ({"env": {"A": "{prot:pg}"}, "ports": ["pg"]}, "did you mean `port:pg`?"),
        ({"env": {"A": "{port:pg"}, "ports": ["pg"]}, "{port:pg has no closing brace"),
        ({"env": {"A": "{advertise}"}, "image": "it"}, "need nodes that are local processes"),
        ({"ready": "port:pgg", "ports": ["pg"]}, "did you mean `pg`?"),
        ({"ready": "port:pg", "ports": ["pg"]}, "does not know where to listen"),
        ({"ready": "http://127.0.0.1:{port}/"}, "does not know where to listen"),
        ({"ready": "http://example.invalid:80/"}, "is not the URL of a port on the node's loopback address"),
        ({"ready": "http://127.0.0.1:80@example.invalid/"}, "is not the URL of a port"),
        ({"ready": "http://127.0.0.1:65536/"}, "is not the URL of a port"),
        ({"ready": "https://127.0.0.1:1/"}, "use http://"),
        ({"ready": "command:no-such-program"}, "`ready`: there is no program 'no-such-program' on PATH"),
        ({"ready": "command:true | true"}, "the command runs without a shell"),
        ({"ready": "command:true", "image": "it"}, "cannot run in the container"),
    ],
)
def test_invalid_argument_is_rejected(tmp_path: Path, arguments: dict[str, Any], message: str) -> None:
    (tmp_path / "sub").mkdir()
    (tmp_path / "a").touch()
    (tmp_path / "sub" / "a").touch()
    os.mkfifo(tmp_path / "fifo")
    with pytest.raises(InvalidProgramError) as raised:
        parse_program("true {zk}", directory=str(tmp_path), **arguments)
    assert message in str(raised.value)


def test_other_braces_with_a_colon_in_a_command_stay() -> None:
    words = ["true", "{zk}", "{a:b}", "${port:default}", "{{a:b}}"]
    assert [substitute(word, VALUES) for word in parse_program(words).command[2:]] == words[2:]


def test_description_names_a_template_but_omits_its_text(tmp_path: Path) -> None:
    program = with_template(tmp_path, b"password: s3cret")
    assert program.description["templates"] == ["my.yml"]
    assert "s3cret" not in json.dumps(program.description) + repr(program)


def test_templates_of_an_image_are_not_relative_to_the_containers_directory(tmp_path: Path) -> None:
    (tmp_path / "a").write_text("{zk}")
    program = parse_program("", image="it", directory="/srv", templates=["a"], root=tmp_path)
    assert program.description["template_directory"] == str(tmp_path)


@pytest.mark.parametrize("text", ["{port:d}", "{{peers:d}}", "listen({advertise:address})"])
def test_without_ports_a_named_port_belongs_to_the_program(text):
    program = parse_program(["echo", "{zk}", text], env={"A": text})
    assert substitute(program.command[2], {}) == substitute(program.env["A"], {}) == text
    assert not program.advertises
    assert "list its name in `ports`" in program.undeclared_port_hint


@needs_linux("a user's service")
@pytest.mark.parametrize(
    ("command", "status"),
    [("true && false", 1), ("false || true", 0), ("cd / ; exit 3", 3), ("""A='x y' ; test "$A" = 'x y' """, 0)],
)
def test_the_hint_for_shell_syntax_has_a_command_that_does_what_was_written(command, status):
    with pytest.raises(InvalidProgramError) as failure:
        split_command(command)

    suggested = failure.value.hint.partition("in a shell: ")[2]
    assert subprocess.run(split_command(suggested), check=False).returncode == status
