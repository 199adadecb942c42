"""`<secret from $NAME>` stands for an environment variable. It is stored as written, and replaced at launch."""

import os
import re
from collections.abc import Iterable

REFERENCE = re.compile(r"<secret from \$(.+?)>")
GUESSED = "KC_SECRET_"
"""Starts the variable of a guessed secret, so that a replay never reads one that a shell has for another purpose."""


def reveal(text: str) -> str:
    """Replaces the references with their values. Call `missing_secrets` first."""
    return REFERENCE.sub(lambda found: os.environ[found[1]], text)


def missing_secrets(texts: Iterable[str]) -> tuple[str, str] | None:
    """Returns a message and a hint if the variable of a reference is unset or empty."""
    variables = dict.fromkeys(name for text in texts for name in REFERENCE.findall(text))
    names = ", ".join(name for name in variables if not os.environ.get(name))
    if not names:
        return None
    hint = "write the name without braces, as in <secret from $NAME>" if "{" in names else f"export {names}"
    if GUESSED in names:
        hint += ", from the original campaign; this copy shows where it omits each value"
    return f"a secret is missing: the environment lacks {names}", hint
