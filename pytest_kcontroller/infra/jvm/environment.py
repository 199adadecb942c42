"""The environment of every JVM that this package starts.

A JVM reads options from three variables, which machines set for other programs. Most of those options must stay, such
as proxies, trust stores and workarounds for a CPU. Those that contradict the built-in options are dropped.
"""

import os
import re

OPTION_VARIABLES = ("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS")
OPTIONS_NOTICE = re.compile(rf"^(NOTE: )?Picked up ({'|'.join(OPTION_VARIABLES)}):.*\n", re.MULTILINE)
"""The line in which a JVM repeats a variable. It can contain a proxy's password."""

_OPTION = re.compile(r"""(?:[^\s'"]|"[^"]*"|'[^']*')+""")  # as the JVM splits them: quotes, but no escapes
_CONFLICTING = re.compile(
    r"""
    -XX:[+-](Use(Serial|Parallel|ParallelOld|ParNew|ConcMarkSweep|G1|Z|Shenandoah|Epsilon)GC|AggressiveHeap)
    | -Xm[sn].* | -XX:(InitialHeap|MinHeap|SoftMaxHeap|New|MaxNew)Size=.*  # may exceed the built-in maximum
    | -Xshare:on | -XX:(SharedArchiveFile|ArchiveClassesAtExit)=.*
    | -D(file\.encoding|sun\.jnu\.encoding|user\.(language|country|region))=.*
    """,
    re.VERBOSE | re.DOTALL,
)
_AGENT = re.compile(r"-(javaagent|agentlib|agentpath):|-Xrun")


def jvm_environment() -> dict[str, str]:
    """Returns the variables to override for a JVM.

    A JVM decodes file names in its locale's encoding, and replaces other characters with question marks.
    """
    options = {name: without_conflicts(os.environ[name]) for name in OPTION_VARIABLES if name in os.environ}
    return {"LC_ALL": "C.UTF-8", **options}


def without_conflicts(options: str) -> str:
    """Removes the options that set the collector, the initial heap, the class archive or the locale."""
    return _OPTION.sub(
        lambda option: "" if _CONFLICTING.fullmatch(re.sub("['\"]", "", option[0])) else option[0], options
    )


def has_agent() -> bool:
    """Whether the environment adds an agent, such as a profiler, to every JVM."""
    return any(_AGENT.search(os.environ.get(name, "")) for name in OPTION_VARIABLES)
