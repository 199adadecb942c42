"""The base classes of the generated messages and of the structs inside them.

A message is a dataclass with the fields of its schema, in snake case. Arrays of numbers are tuples, arrays of structs
are lists, and a uuid is 16 bytes. A field that a version lacks is not encoded, and decodes to its default.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, fields
from typing import Any, ClassVar, NamedTuple

Write = Callable[[bytes], None]


class Layout(NamedTuple):
    """The encoder and decoder of a struct in one version. `encode` passes the bytes to `write` in parts.

    `decode` reads from an offset, and returns the struct and the next offset. On invalid bytes it raises
    MalformedMessageError, IndexError, struct.error or UnicodeDecodeError.
    """

    encode: Callable[[Any, Write], None]
    decode: Callable[[bytes, int], tuple[Any, int]]


class Struct:
    """A message or nested struct, with a layout for each supported version."""

    __slots__ = ()
    LAYOUTS: ClassVar[Mapping[int, Layout]]

    def __repr__(self: Any) -> str:
        """Like that of a dataclass. Generating it for each struct would slow every start."""
        shown = [f"{member.name}={getattr(self, member.name)!r}" for member in fields(self) if member.repr]
        return f"{type(self).__qualname__}({', '.join(shown)})"


@dataclass(slots=True, kw_only=True, repr=False)
class Entry(Struct):
    """A struct inside a message. `encoded` caches its bytes in the newest version; see `codec.encode_once`."""

    NEWEST_VERSION: ClassVar[int]
    """The newest version in APIS. Later layouts are only for the relay, and a struct that only they have lacks this."""
    encoded: bytes | None = field(default=None, init=False, repr=False, compare=False)


class Message(Struct):
    """A request or a response."""

    __slots__ = ()
    API_KEY: ClassVar[int]


class Response(Message):
    __slots__ = ()


NEWEST = 2**15 - 1


@dataclass(slots=True, kw_only=True, repr=False)
class Request[R_co: Response](Message):
    """A request whose response is an `R_co`. `version` is the version that it was received in, or NEWEST."""

    version: int = field(default=NEWEST, init=False, repr=False, compare=False)


@dataclass(frozen=True, slots=True)
class Api:
    """A Kafka API with its messages and supported versions. Headers have tagged fields from `flexible_from` on."""

    key: int
    name: str
    request: type[Request[Response]]
    response: type[Response]
    min_version: int
    max_version: int
    flexible_from: int
