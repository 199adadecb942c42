"""The topic's configs as an input of a plugin. They take a ZooKeeper read, so a plugin declares that it needs them."""

from collections.abc import Iterator, Mapping
from types import MappingProxyType
from typing import Any, NoReturn

from pytest_kcontroller.model.plugin_defaults import plugin_defaults
from pytest_kcontroller.model.topic_config import format_config
from pytest_kcontroller.utils.declared import declared_attribute

Config = Mapping[str, str]


class UnavailableInputError(RuntimeError):
    """A plugin has read an input that the caller does not have."""


class Unavailable(Mapping[Any, Any]):
    """Stands for a mapping that must not be taken for an empty one. A pickle or a deep copy is None."""

    __slots__ = ("_why",)

    def __init__(self, why: str) -> None:
        self._why = why

    def _fail(self) -> NoReturn:
        raise UnavailableInputError(self._why)

    def __getitem__(self, key: object) -> Any:
        self._fail()

    def __iter__(self) -> Iterator[str]:
        self._fail()

    def __len__(self) -> int:
        self._fail()

    def __repr__(self) -> str:
        return f"<{self._why}>"

    def __reduce__(self) -> tuple[type, tuple[()]]:
        return type(None), ()


class _Undeclared(Unavailable):
    """With the plugin defaults of 1.3, only a lookup raises."""

    __slots__ = ()

    def __iter__(self) -> Iterator[str]:
        self._check_iterable()
        return iter(())

    def __len__(self) -> int:
        self._check_iterable()
        return 0

    def _check_iterable(self) -> None:
        if plugin_defaults().iterating_undeclared_config_raises:
            self._fail()

    def __bool__(self) -> bool:
        return True  # so that `(config or {}).get(key)` raises too


UNDECLARED: Config = _Undeclared("to read `config`, set the class attribute `needs_config = True`")


def needs_config(plugin: object) -> bool:
    """Whether a selector or strategy sets `needs_config = True`."""
    return bool(declared_attribute(plugin, "needs_config"))


def config_input(values: Mapping[str, object] | None) -> Config:
    """Returns a read-only copy, with the values as Kafka stores them. An unavailable config stays unavailable."""
    if isinstance(values, Unavailable):
        return values
    return MappingProxyType({key: format_config(value) for key, value in sorted((values or {}).items())})


def mutable_config(config: Config) -> Config:
    """Returns a dictionary, like the other mappings of an `AssignmentRequest`, which can be pickled."""
    return config if isinstance(config, Unavailable) else dict(config)


def recorded_config(config: Config) -> dict[str, object]:
    """Returns the key `config` of a recorded input, if the plugin got any. An unreadable config is None."""
    if isinstance(config, Unavailable):
        return {} if config is UNDECLARED else {"config": None}
    return {"config": dict(config)} if config else {}
