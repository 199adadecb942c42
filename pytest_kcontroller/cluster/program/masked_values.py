"""Masks the declared and the guessed secrets of a program that is about to start."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from urllib.parse import unquote

from pytest_kcontroller.masking import add_secret
from pytest_kcontroller.utils.secret_references import REFERENCE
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
            add_secret(expand(value))
    for variable in REFERENCE.findall("\n".join(written)):
        add_secret(os.environ[variable])


def _add(secret: str) -> str:
    add_secret(secret)
    add_secret(unquote(secret))  # the password of a URL, as the program parses it
    return secret
