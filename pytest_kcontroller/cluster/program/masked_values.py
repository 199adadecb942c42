"""Masks the declared and the guessed secrets of a program that is about to start."""

import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from urllib.parse import unquote

from pytest_kcontroller.masking import add_secret
from pytest_kcontroller.utils.secret_references import GUESSED, REFERENCE
from pytest_kcontroller.utils.secret_values import hide_secrets, hide_secrets_in_words, is_secret


def mask_secrets_of(commands: Iterable[Sequence[str]], env: Mapping[str, str], expand: Callable[[str], str]) -> None:
    """Takes the split commands and `env` as they were written. `expand` replaces references and placeholders."""
    written = list(env.values())
    for words in commands:
        written += words
        hide_secrets_in_words([*map(expand, words)], _add)
    for name, value in env.items():
        hide_secrets(expand(value), _add)
        if is_secret(name, value):
            add_secret(expand(value), is_guessed=True)
    mask_references("\n".join(written))
    for value in inherited_secrets():
        hide_secrets(value, _add)
        add_secret(value, is_guessed=True)


def inherited_secrets() -> list[str]:
    """CI passes secrets in the environment, and uploads what the programs wrote."""
    values = (value for name, value in os.environ.items() if is_secret(name, value))
    return [value for value in values if not os.path.isabs(value)]  # noqa: PTH117 - such as the path of a key file


def mask_references(text: str) -> None:
    """Masks the value of each `<secret from $NAME>`. A stored copy has such references for guessed secrets too."""
    for variable in REFERENCE.findall(text):
        add_secret(os.environ.get(variable, ""), is_guessed=variable.startswith(GUESSED))


def _add(secret: str) -> str:
    add_secret(secret, is_guessed=True)
    add_secret(unquote(secret), is_guessed=True)  # the password of a URL, as the program parses it
    return secret
