"""Queries ZooKeeper's servers for their connections, sessions, ephemeral znodes and watches."""

from collections.abc import Callable, Collection, Sequence

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.zookeeper.access import Access
from pytest_kcontroller.infra.zookeeper.four_letter_words import (
    NOT_ALLOWED,
    ClientConnection,
    Dump,
    read_connections,
    read_dump,
    read_watches,
)
from pytest_kcontroller.infra.zookeeper.members import Members
from pytest_kcontroller.infra.zookeeper.server import four_letter_word
from pytest_kcontroller.model.cluster import Address


class WordNotAllowedError(EnvironmentFailure):
    """The server's configuration does not allow a four-letter word."""


class ServerView:
    """The combined view of a server or an ensemble.

    Methods raise WordNotAllowedError, or EnvironmentFailure if no server responds. `paused` is as in Members.
    """

    def __init__(
        self, members: Sequence[Address], access: Access, paused: Callable[[], Collection[Address]] = tuple
    ) -> None:
        self.members = members
        self.access = access
        self.servers = Members(members, paused)

    async def connections(self) -> dict[int, tuple[Address, ClientConnection]]:
        """Returns the server and the connection of each session, by session id."""
        responses = await self._query("cons")
        return {
            session: (member, connection)
            for member, cons in responses.items()
            for session, connection in read_connections(cons).items()
        }

    async def dump(self) -> Dump:
        """Returns the union of all servers' dumps, because a follower may know fewer sessions."""
        dumps = [read_dump(response) for response in (await self._query("dump")).values()]
        return Dump(
            frozenset[int]().union(*(dump.sessions for dump in dumps)),
            {session: paths for dump in dumps for session, paths in dump.ephemerals.items()},
        )

    async def watches(self) -> dict[int, tuple[str, ...]]:
        """Returns the paths with data watches by session id, from all servers. `wchc` omits child watches."""
        responses = (await self._query("wchc")).values()
        return {session: paths for wchc in responses for session, paths in read_watches(wchc).items()}

    async def _query(self, word: str) -> dict[Address, str]:
        """Sends a four-letter word to all servers and returns the responses of those that are up."""

        async def send(member: Address) -> str | None:
            return await four_letter_word(member, word, access=self.access) or None

        responses = await self.servers.query(send)
        for member, response in responses.items():
            if NOT_ALLOWED in response:
                raise WordNotAllowedError(
                    f"ZooKeeper does not allow the four-letter word {word!r}",
                    where=str(member),
                    hint=f"add {word} to 4lw.commands.whitelist in its configuration",
                )
        if not responses:
            where = ",".join(map(str, self.members))
            raise EnvironmentFailure(f"ZooKeeper does not respond to the four-letter word {word!r}", where=where)
        return responses
