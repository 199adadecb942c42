"""Finds the environment variables that look like this package's, but have no effect."""

from __future__ import annotations

from collections.abc import Mapping

KNOWN = (
    "KC_COMMIT",
    "KC_TIMEOUT_SCALE",
    "KC_ZOOKEEPER_KEY_PASSWORD",
    "KC_ZOOKEEPER_PASSWORD",
    "KCONTROLLER_CACHE",
    "KCONTROLLER_DEBUG",
    "KCONTROLLER_FORKS",
    "KCONTROLLER_JAVA",
    "KCONTROLLER_KAFKA_CACHE",
    "KCONTROLLER_KAFKA_JARS",
    "KCONTROLLER_KAFKA_RELEASE",
    "KCONTROLLER_MAVEN_MIRROR",
    "KCONTROLLER_NODE_BASE",
    "KCONTROLLER_NODE_REQUIREMENTS",
    "KCONTROLLER_TOXIPROXY",
    "KCONTROLLER_TOXIPROXY_SERVER",
    "KCONTROLLER_TOXIPROXY_URL",
    "KCONTROLLER_ZOOKEEPER_HOME",
)
INTERNAL = (
    "KCONTROLLER_CONTAINER",
    "KCONTROLLER_PLUGIN_PATH",
    "KCONTROLLER_PLUGIN_PINS",
    "KCONTROLLER_PLUGIN_ROOT",
    "KCONTROLLER_SESSION",
)
"""The variables that this package sets for its child processes."""
_SWITCHES = ("KCONTROLLER_DEBUG", "KCONTROLLER_FORKS")
_SETTINGS = {
    "ASSIGNMENT": "--assignment (pytest: `assignment` in the marker kcontroller)",
    "BACKEND": "--backend (pytest: --kc-backend)",
    "MUTANT": "--mutant (pytest: `mutant` in the marker kcontroller)",
    "PLUGINS": "--plugin (pytest: --kc-plugin)",
    "SEEDS": "--seeds (pytest: --kc-seed)",
    "SELECTORS": "--selector (pytest: `selectors` in the marker kcontroller)",
    "STRATEGY": "--assignment (pytest: `assignment` in the marker kcontroller)",
    "STRICT_PLUGINS": "the ini key kc_strict_plugins",
    "STRICT_POLICIES": "`strict_policies` under [cluster] (pytest: the ini key kc_strict_policies)",
}
"""The settings that have no variable, by the name that one would have after its prefix."""


def variable_notes(environment: Mapping[str, str]) -> list[str]:
    """Returns a note for each such variable. A note never shows a value, which may be a password."""
    notes = []
    for name in sorted(environment):
        if name in _SWITCHES and environment[name] not in ("", "0", "1"):
            notes.append(f"the environment variable {name} has no effect, because its value is neither 0 nor 1")
        elif name not in (*KNOWN, *INTERNAL) and environment[name] and (hint := _hint(name)):
            notes.append(f"the environment variable {name} has no effect; {hint}")
    return notes


def _hint(name: str) -> str:
    """Returns what to write instead, or "" if the variable may be another program's. Keycloak uses KC_ too."""
    prefix, _, rest = name.upper().removeprefix("PYTEST_").partition("_")
    if prefix != "KC" and "CONTROL" not in prefix:
        return ""
    from difflib import get_close_matches  # every pytest run calls this module, and few get this far

    if prefix != "KC" and not get_close_matches(prefix, ["KCONTROLLER"], cutoff=0.85):
        return ""
    hints = {known.partition("_")[2]: f"did you mean {known}?" for known in KNOWN}
    hints |= {setting: f"use {option}" for setting, option in _SETTINGS.items()}
    if prefix.startswith("K") and (close := get_close_matches(rest, hints, 1, cutoff=0.85)):
        return hints[close[0]]
    if prefix == "KC" and rest in ("TIMEOUT", "SCALE"):
        return hints["TIMEOUT_SCALE"]
    return "docs/install.md lists the variables" if prefix == "KCONTROLLER" else ""
