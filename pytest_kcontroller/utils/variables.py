"""Finds the environment variables of this package that are misspelt or have an invalid value."""

from collections.abc import Mapping

KNOWN = (
    "KC_COMMIT",
    "KC_TIMEOUT_SCALE",
    "KC_ZOOKEEPER_KEY_PASSWORD",
    "KC_ZOOKEEPER_PASSWORD",
    "KCONTROLLER_CACHE",
    "KCONTROLLER_DEBUG",
    "KCONTROLLER_DOCKER_ADDRESS",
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
    "KCONTROLLER_PROVENANCE",
    "KCONTROLLER_SESSION",
    "KCONTROLLER_SHARED_TEMP",
)
"""The variables that this package sets for its child processes."""
_SWITCHES = ("KCONTROLLER_DEBUG", "KCONTROLLER_FORKS")


def variable_notes(environment: Mapping[str, str]) -> list[str]:
    """Returns a note for each such variable. A note never shows a value, which may be a password."""
    notes = []
    for name in sorted(environment):
        if name in _SWITCHES and environment[name] not in ("", "0", "1"):
            notes.append(f"the environment variable {name} has no effect, because its value is neither 0 nor 1")
        elif environment[name] and (meant := _meant(name)):
            notes.append(f"kcontroller does not read the environment variable {name}; did you mean {meant}?")
    return notes


def _meant(name: str) -> str | None:
    """Returns the variable of which `name` is a close misspelling. Test suites and Keycloak use the prefix KC_ too."""
    prefix, _, rest = name.upper().partition("_")
    if not prefix.startswith("KC") or name in (*KNOWN, *INTERNAL):
        return None
    from difflib import get_close_matches  # every pytest run calls this module, and few get this far

    is_ours = get_close_matches(prefix, ["KCONTROLLER"], cutoff=0.85)
    by_rest = {known.partition("_")[2]: known for known in KNOWN if is_ours or known.startswith(f"{prefix}_")}
    close = get_close_matches(rest, by_rest, 1, cutoff=0.9)
    return by_rest[close[0]] if close else None
