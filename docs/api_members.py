"""Griffe extension for the Python API pages: hides what only the harness uses, and shows plain default values."""

from __future__ import annotations

import re
from typing import Any

import griffe

FIXTURES = "pytest_kcontroller.fixtures."
HARNESS_ONLY = {
    "Chaos": "reset_rng fault_keeping_down close",
    "ClusterHandle": "leaks begin_test heal_faults check_zookeeper close",
    "InjectedFault": "inject keeps_nodes_down",
    "KCluster": "begin_test",
    "KStub": "where",
    "KStubBrokers": "session_ids close",
    "KafkaReleases": "start run new_directory logs close",
    "KcSettings": "environment",
    "Net": "cut_links heal_links",
    "ReleaseBroker": "end",
    "TestZooKeeper": "others leaks close",
    "ZkProxy": "close",
}
"""Members of the fixtures' types that tests have no use for."""


class ForReaders(griffe.Extension):
    def on_class(self, *, cls: griffe.Class, **_: Any) -> None:
        if cls.path.startswith(FIXTURES):
            for name in ("__init__", *HARNESS_ONLY.get(cls.name, "").split()):
                cls.members.pop(name, None)

    def on_attribute(self, *, attr: griffe.Attribute, **_: Any) -> None:
        """Hides a value that is an expression of the constructor, or a dataclass's `field(...)`."""
        is_field = attr.parent is not None and "dataclass" in attr.parent.labels
        if str(attr.value).startswith("field(") if is_field else attr.labels == {"instance-attribute"}:
            attr.value = None

    def on_function(self, *, func: griffe.Function, **_: Any) -> None:
        """Replaces a default that names a constant with the constant's number or string."""
        for parameter in func.parameters:
            if isinstance(parameter.default, griffe.ExprName):
                try:
                    value = func.modules_collection[parameter.default.canonical_path].value
                except (KeyError, AttributeError, griffe.AliasResolutionError):
                    continue  # not an attribute of a loaded package
                if isinstance(value, str):
                    parameter.default = value

    def on_object(self, *, obj: griffe.Object, **_: Any) -> None:
        """Links the pages that a docstring names. The API pages are one folder below them."""
        if obj.docstring:
            obj.docstring.value = re.sub(r"docs/([\w-]+)\.md", r"[\1](../\1.md)", obj.docstring.value)
