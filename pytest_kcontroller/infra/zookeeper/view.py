"""What the servers of a ZooKeeper say themselves: who is connected, which sessions live, what these have and watch."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.zookeeper.access import Access
from pytest_kcontroller.infra.zookeeper.four_letter_words import (
    NOT_ALLOWED,
    Connected,
    Dump,
    read_connections,
    read_dump,
    read_watches,
)
from pytest_kcontroller.infra.zookeeper.members import Members
from pytest_kcontroller.infra.zookeeper.server import four_letter_word
from pytest_kcontroller.model.cluster import Address


class WordNotAllowedError(EnvironmentFailure):
    """The server's configuration keeps it from us."""


class ServerView:
    """Of one server, or an ensemble. Everything raises WordNotAllowedError, and EnvironmentFailure if
    no server answers."""

    def __init__(
        self, members: Sequence[Address], access: Access, paused: Callable[[], Collection[Address]] = tuple
    ) -> None:
        """`paused`: see Members."""
        self.members, self.access = members, access
        self.servers = Members(members, paused)

    async def connections(self) -> dict[int, tuple[Address, Connected]]:
        """Session id -> the server that it is on, and its connection."""
        answers = await self._ask("cons")
        return {
            session: (member, connection)
            for member, cons in answers.items()
            for session, connection in read_connections(cons).items()
        }

    async def dump(self) -> Dump:
        """One that does not lead its ensemble may know less: what any of them knows counts."""
        dumps = [read_dump(answer) for answer in (await self._ask("dump")).values()]
        return Dump(
            frozenset[int]().union(*(dump.sessions for dump in dumps)),
            {session: paths for dump in dumps for session, paths in dump.ephemerals.items()},
        )

    async def watches(self) -> dict[int, tuple[str, ...]]:
        """Session id -> paths with data watches; `wchc` omits child watches. Each server knows its own connections."""
        answers = (await self._ask("wchc")).values()
        return {session: paths for wchc in answers for session, paths in read_watches(wchc).items()}

    async def _ask(self, word: str) -> dict[Address, str]:
        """Of those that answer: a server of an ensemble may be down."""

        async def ask(member: Address) -> str | None:
            return await four_letter_word(member, word, access=self.access) or None

        answers = await self.servers.query(ask)
        for member, answer in answers.items():
            if NOT_ALLOWED in answer:
                raise WordNotAllowedError(
                    f"ZooKeeper does not allow the four-letter word {word!r}",
                    where=str(member),
                    hint=f"add {word} to 4lw.commands.whitelist in its configuration",
                )
        if not answers:
            where = ",".join(map(str, self.members))
            raise EnvironmentFailure(f"ZooKeeper does not answer the four-letter word {word!r}", where=where)
        return answers
