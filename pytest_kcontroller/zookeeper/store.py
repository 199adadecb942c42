"""Store: batched reads and fenced writes on a ZkSession, with retries after a connection loss.

Sequential calls reach a few thousand per second, pipelined calls twice that, and multis or MultiReads of 500 twenty
times that. So no method waits for a round trip per znode. MultiRead cannot set watches, so watched znodes use pipelined
reads; reading first and watching later would miss updates.

A failed multi reports only its first failing operation, and a lost response reports nothing. In both cases the chunk is
read back in one MultiRead. Each operation is then written (the znode has its data at the next version), stale, or sent
again. A recreated znode starts at version 0 again, so after a lost response its czxid is compared too.
The session may then be on a server that has not applied the lost write yet, so a `sync` precedes that read.

Kafka's counterpart is KafkaZkClient, formerly ZkUtils.
"""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import lru_cache, partial
from typing import Any, NamedTuple, cast

from pytest_kcontroller.seams import seam
from pytest_kcontroller.utils.turns import Yielder
from pytest_kcontroller.utils.values import value
from pytest_kcontroller.zookeeper.request_size import op_size
from pytest_kcontroller.zookeeper.session import (
    BadVersionError,
    Check,
    Children,
    ConnectionLossError,
    Create,
    Created,
    Delete,
    Exists,
    GetChildren,
    GetData,
    Multi,
    MultiRead,
    NoChildrenForEphemeralsError,
    Node,
    NodeExistsError,
    NoNodeError,
    NotEmptyError,
    ReadOp,
    Request,
    RequestTooBigError,
    RolledBackError,
    SessionEvent,
    SessionState,
    SetData,
    Stat,
    Sync,
    UnexpectedZkError,
    WatchEvent,
    WatchKind,
    WriteOp,
    ZkConnector,
    ZkError,
    ZkSession,
)

CHUNK_OPS = 500
CHUNK_BYTES = 512 * 1024
MAX_ATTEMPTS = 3
"""Attempts for a chunk that conflicts with other writers, before its operations are sent individually."""
PIPELINE = 1000
"""The maximum number of read requests in flight."""

_Watch = tuple[str, bool]
"""A path, and True for a child watch or False for a data and existence watch."""
_WATCHING = (Exists, GetData, GetChildren)


@dataclass(frozen=True, slots=True)
class Fence:
    """A controller's fencing token: the version of /controller_epoch after its election."""

    version: int
    path: str = "/controller_epoch"


class FencedError(Exception):
    """The fence's check failed: another controller has been elected (Kafka: ControllerMovedException, KAFKA-6082)."""


@value(frozen=True, slots=True)
class Written:
    """The write was applied, by this attempt or by one whose response was lost. `version` is the znode's new version."""

    version: int


@value(frozen=True, slots=True)
class Stale:
    """The write was not applied because the znode differs from the expectation. `now` is the znode, or None if missing."""

    now: Node | None


@dataclass(frozen=True, slots=True)
class TooBig:
    """The write was not applied because it alone exceeds ZooKeeper's packet limit."""

    path: str


WriteResult = Written | Stale | TooBig
EachOp = Create | SetData | Delete
_Chunk = list[tuple[int, EachOp]]
"""Operations with their indexes in the whole batch."""


class _Sent(NamedTuple):
    """A sent multi. `ops` includes the fence check, and `seen_zxid` is the session's last zxid before sending."""

    ops: tuple[WriteOp, ...]
    seen_zxid: int
    response: asyncio.Future[object]


@seam("store.fence")
def fenced(ops: tuple[WriteOp, ...], fence: Fence) -> tuple[WriteOp, ...]:
    """Prepends the fence check (KAFKA-6082), so that the whole multi fails once the controller epoch has changed."""
    return (Check(fence.path, fence.version), *ops)


class Store:
    """Reads and writes in one session. Every call raises SessionExpiredError when the session has ended."""

    def __init__(
        self,
        session: ZkSession,
        *,
        on_event: Callable[[SessionEvent], None] | None = None,
        chunk_ops: int = CHUNK_OPS,
        chunk_bytes: int = CHUNK_BYTES,
    ) -> None:
        self.session = session
        self._on_event = on_event
        self._chunk_ops = chunk_ops
        self._chunk_bytes = chunk_bytes
        self._connected = asyncio.Event()
        if session.state == SessionState.CONNECTED:
            self._connected.set()
        self._armed: dict[_Watch, Stat | None] = {}

    @classmethod
    async def open(cls, zookeeper: ZkConnector, on_event: Callable[[Store, SessionEvent], None]) -> Store:
        """Opens a session and returns its store. Events before the return are reflected only in the session's state."""
        opened: list[Store] = []

        def listener(event: SessionEvent) -> None:
            if opened:
                opened[0].handle(event)

        store = cls(await zookeeper.open(listener), on_event=lambda event: on_event(store, event))
        opened.append(store)
        return store

    # --- session events

    def handle(self, event: SessionEvent) -> None:
        """Receives every session event. Restores watches after a reconnection, then forwards the event to `on_event`."""
        if isinstance(event, WatchEvent):
            self._forget(event)
        elif event.state == SessionState.SUSPENDED:
            self._connected.clear()
        else:
            self._connected.set()  # also when the session ends: waiters then fail on their next request
            if event.state == SessionState.CONNECTED:
                self._rearm()
        if self._on_event is not None:
            self._on_event(event)

    def _forget(self, event: WatchEvent) -> None:
        if event.kind == WatchKind.CHILDREN:
            self._armed.pop((event.path, True), None)
        else:
            self._armed.pop((event.path, False), None)
            if event.kind == WatchKind.DELETED:
                self._armed.pop((event.path, True), None)

    def _submit(self, request: Request) -> asyncio.Future[object]:
        future = self.session.submit(request)
        if isinstance(request, _WATCHING) and request.watch:
            future.add_done_callback(partial(self._arm, request))
        return future

    def _arm(self, request: Exists | GetData | GetChildren, future: asyncio.Future[object]) -> None:
        """Records a watch when its reply is delivered, not when the reader runs: a loss may come between the two."""
        if not future.cancelled() and future.exception() is None:
            self._armed[request.path, isinstance(request, GetChildren)] = _stat_of(future.result())

    def _rearm(self) -> None:
        """Sets all watches again after a reconnection, and synthesises events for the changes that were missed.

        The reads are sent before `on_event` sees the reconnection and are compared with the Stat from before the loss,
        so other reads in between cannot hide a change.
        """
        for path, children in sorted(self._armed):
            request: Request = GetChildren(path, watch=True) if children else Exists(path, watch=True)
            done = partial(self._rearmed, (path, children), self._armed[path, children])
            self.session.submit(request).add_done_callback(done)

    def _rearmed(self, watch: _Watch, before: Stat | None, future: asyncio.Future[object]) -> None:
        if watch not in self._armed or future.cancelled():  # the watch has fired meanwhile
            return
        failure = future.exception()
        if failure is not None and not isinstance(failure, NoNodeError):
            return  # disconnected again: the next reconnection retries with the same Stat
        now = None if failure is not None else _stat_of(future.result())
        self._armed[watch] = now
        path, children = watch
        if (kind := _change(before, now, children)) is not None:
            self.handle(WatchEvent(kind, path))

    # --- reads

    async def sync(self) -> None:
        """Waits until the session's server has caught up with the leader, so that reads show a lost write's outcome."""
        await self._pipelined([Sync()])

    async def get(self, path: str, *, watch: bool = False) -> Node | None:
        """Returns the znode, or None if it does not exist. With `watch`, the creation of a missing znode is watched."""
        return (await (self.get_watched([path]) if watch else self.get_many([path])))[0]

    async def exists(self, path: str, *, watch: bool = False) -> Stat | None:
        (response,) = await self._pipelined([Exists(path, watch)])
        return response if isinstance(response, Stat) else None

    async def children(self, path: str, *, watch: bool = False) -> Children | None:
        """Returns the children, or None if the znode does not exist. In that case no watch is set."""
        (response,) = await self._pipelined([GetChildren(path, watch)])
        return response if isinstance(response, Children) else None

    async def get_many(self, paths: Sequence[str]) -> list[Node | None]:
        """Reads znodes with chunked MultiReads, in the order of `paths`. A missing znode is None."""
        found = await self._read_many(GetData, paths)
        return [result if type(result) is Node else _no_node(result) for result in found]

    async def children_of(self, paths: Sequence[str]) -> list[tuple[str, ...] | None]:
        """Like `get_many`, but returns the child names of each znode."""
        found = await self._read_many(GetChildren, paths)
        return [result.names if isinstance(result, Children) else _no_node(result) for result in found]

    async def _read_many(self, read: Callable[[str], ReadOp], paths: Sequence[str]) -> list[object]:
        step = self._chunk_ops
        chunks = [MultiRead(tuple(map(read, paths[at : at + step]))) for at in range(0, len(paths), step)]
        return [result for response in await self._pipelined(chunks) for result in cast("tuple[object, ...]", response)]

    async def get_watched(self, paths: Sequence[str]) -> list[Node | None]:
        """Reads and watches znodes with pipelined requests, in the order of `paths`. Missing znodes are watched too."""
        nodes: list[Node | None] = [None] * len(paths)
        pending = list(range(len(paths)))
        while pending:
            missing: list[int] = []
            responses = await self._pipelined([GetData(paths[index], watch=True) for index in pending])
            for index, response in zip(pending, responses, strict=True):
                if isinstance(response, Node):
                    nodes[index] = response
                else:
                    missing.append(index)
            if not missing:
                break
            stats = await self._pipelined([Exists(paths[index], watch=True) for index in missing])
            # Read the znodes that were created between the two requests.
            pending = [index for index, stat in zip(missing, stats, strict=True) if isinstance(stat, Stat)]
        return nodes

    # --- writes

    async def write_all(self, ops: Sequence[WriteOp], *, fence: Fence | None = None) -> tuple[object, ...]:
        """Applies `ops` in one atomic multi, and returns one result per operation.

        Raises FencedError, or the ZkError of the failed operation. After a lost response it raises ConnectionLossError,
        because only the caller can tell whether its write was applied. A read tells that only after `sync`.
        """
        sent = tuple(ops) if fence is None else fenced(tuple(ops), fence)
        await self._connected.wait()
        response = cast("tuple[object, ...]", await self.session.submit(Multi(sent)))
        results = _without_fence(response, sent, ops, fence)
        for result in results:
            if isinstance(result, ZkError) and not isinstance(result, RolledBackError):
                raise result
        return results

    async def write_each(self, ops: Sequence[EachOp], *, fence: Fence) -> list[WriteResult]:
        """Applies independent writes in fenced multis of at most `chunk_ops` and `chunk_bytes`, with a result for each.

        Writes are conditional: a Create needs a missing znode, and a SetData or Delete needs its version. A Delete is
        Written(-1) if the znode is gone. A Create without a parent or under an ephemeral is Stale, as is a Delete of a
        znode with children. An oversized operation is TooBig and does not affect the others. Sequential znodes are not
        supported, because their names are unknown after a lost response.

        The session must have read or created the znodes that it changes. After a lost response, a newer znode counts
        as another client's replacement, and is left alone: a Delete is then Written, and a SetData is Stale.

        Raises UnexpectedZkError or FencedError. Some chunks may have been written by then, as in Kafka, whose batches
        are not atomic either.
        """
        results: dict[int, WriteResult] = {}
        chunks: list[_Chunk] = []
        responses: list[_Sent] = []
        yielder = Yielder()
        for chunk in _chunks(ops, self._chunk_ops, self._chunk_bytes):
            chunks.append(chunk)
            responses.append(self._send(chunk, fence))
            await yielder.after(len(chunk))
        was_fenced = False
        for chunk, response in zip(chunks, responses, strict=True):
            try:
                await self._write_chunk(chunk, response, fence, results, MAX_ATTEMPTS)
            except FencedError:
                was_fenced = True  # still await the other chunks, so that no request stays in flight
        if was_fenced:
            raise FencedError(f"write fenced: {fence.path} is no longer at version {fence.version}")
        return [results[index] for index in range(len(ops))]

    async def ensure_paths(self, paths: Sequence[str]) -> None:
        """Creates any missing `paths` and their parents as empty persistent znodes, without the fence.

        Raises NoNodeError if the session's chroot does not exist.
        """
        creates = [Create(path) for path in _with_parents(tuple(paths))]
        # A connection loss can drop the create of a parent but not that of its child, so try twice.
        for last in (False, True):
            missing = [response for response in await self._pipelined(creates) if isinstance(response, NoNodeError)]
            if not missing:
                return
            if last:
                raise missing[0]

    # --- writing one chunk

    def _send(self, chunk: _Chunk, fence: Fence) -> _Sent:
        sent = fenced(tuple(op for _, op in chunk), fence)
        return _Sent(sent, self.session.last_zxid, self.session.submit(Multi(sent)))

    async def _write_chunk(
        self,
        chunk: _Chunk,
        sent: _Sent,
        fence: Fence,
        results: dict[int, WriteResult],
        attempts_left: int,
    ) -> None:
        """Retries the chunk until every operation has a result."""
        while True:
            op_results: tuple[object, ...] = ()
            try:
                response = cast("tuple[object, ...]", await sent.response)
                op_results = _without_fence(response, sent.ops, [op for _, op in chunk], fence)
                attempts_left -= 1
            except ConnectionLossError:
                await self._connected.wait()
                await self.sync()
            except RequestTooBigError:
                if len(chunk) > 1:
                    return await self._one_by_one(chunk, fence, results)
                results[chunk[0][0]] = TooBig(chunk[0][1].path)
                return None
            if op_results and not _failed(op_results):
                for (index, _), result in zip(chunk, op_results, strict=True):
                    results[index] = _written(result)
                return None
            chunk = await self._read_back(chunk, sent.seen_zxid, op_results, results)
            if not chunk:
                return None
            if attempts_left <= 0 and len(chunk) > 1:
                return await self._one_by_one(chunk, fence, results)
            sent = self._send(chunk, fence)

    async def _one_by_one(self, chunk: _Chunk, fence: Fence, results: dict[int, WriteResult]) -> None:
        """Sends each operation in its own multi, all pipelined."""
        singles = [[numbered] for numbered in chunk]
        for single, sent in zip(singles, [self._send(single, fence) for single in singles], strict=True):
            await self._write_chunk(single, sent, fence, results, 0)

    async def _read_back(
        self, chunk: _Chunk, seen_zxid: int, op_results: tuple[object, ...], results: dict[int, WriteResult]
    ) -> _Chunk:
        """Reads the chunk's znodes, stores the results that are now certain, and returns the operations to send again.

        `op_results` are the results of the failed multi, or () if its response was lost.
        """
        rest = []
        nodes = await self.get_many([op.path for _, op in chunk])
        for (index, op), node, error in zip(chunk, nodes, op_results or [None] * len(chunk), strict=True):
            if op_results:
                outcome = _outcome(op, node) or _outcome_of_error(op, node, error)
            else:
                outcome = _outcome_if_recreated(op, node, seen_zxid) or _outcome(op, node)
            if outcome is None:
                rest.append((index, op))
            else:
                results[index] = outcome
        return rest

    # --- pipelining

    async def _pipelined(self, requests: Sequence[Request]) -> list[object]:
        """Returns the responses in order, with NoNode and NodeExists errors as values. Retries after a connection loss."""
        responses: list[object] = [None] * len(requests)
        for at in range(0, len(requests), PIPELINE):
            pending: Sequence[int] = range(at, min(at + PIPELINE, len(requests)))
            while pending:
                pending = await self._send_all(requests, pending, responses)
        return responses

    async def _send_all(
        self, requests: Sequence[Request], pending: Sequence[int], responses: list[object]
    ) -> list[int]:
        """Sends the `pending` requests and stores the responses. Returns the indexes of lost ones, once reconnected."""
        lost = []
        futures: list[asyncio.Future[object]] = []
        yielder = Yielder()
        for index in pending:
            request = requests[index]
            futures.append(self._submit(request))
            await yielder.after(len(request.reads) if isinstance(request, MultiRead) else 1)
        for index, future in zip(pending, futures, strict=True):
            try:
                responses[index] = await future
            except (NoNodeError, NodeExistsError) as error:
                responses[index] = error.with_traceback(None)  # which would form a cycle with this frame
            except ConnectionLossError:
                lost.append(index)
        if lost:
            await self._connected.wait()
        return lost


@lru_cache(maxsize=1)  # every session of a node ensures the same paths
def _with_parents(paths: tuple[str, ...]) -> tuple[str, ...]:
    """Returns the paths and all their parents, sorted, so that parents come first."""
    split = [path.split("/") for path in paths]
    return tuple(sorted({"/".join(parts[:depth]) for parts in split for depth in range(2, len(parts) + 1)}))


def _chunks(ops: Sequence[EachOp], max_ops: int, max_bytes: int) -> Iterable[_Chunk]:
    """Splits `ops` into maximal chunks, in order. An operation over `max_bytes` gets its own chunk."""
    chunk: _Chunk = []
    size = 0
    for index, op in enumerate(ops):
        weight = op_size(op)
        if chunk and (len(chunk) >= max_ops or size + weight > max_bytes):
            yield chunk
            chunk = []
            size = 0
        chunk.append((index, op))
        size += weight
    if chunk:
        yield chunk


def _without_fence(
    response: tuple[object, ...], sent: tuple[WriteOp, ...], ops: Sequence[WriteOp], fence: Fence | None
) -> tuple[object, ...]:
    """Returns the results of `ops` without that of the fence check. Raises FencedError if the check failed."""
    extra = len(sent) - len(ops)
    if fence is not None and extra and isinstance(response[0], (BadVersionError, NoNodeError)):
        raise FencedError(f"write fenced: {fence.path} is no longer at version {fence.version}")
    return response[extra:]


def _no_node(result: object) -> Any:
    """Returns None for a NoNodeError, and raises any other error."""
    if isinstance(result, ZkError) and not isinstance(result, NoNodeError):
        raise result
    return None


def _failed(results: tuple[object, ...]) -> bool:
    """Returns whether any result is an error. For speed, checks only the distinct types."""
    return any(issubclass(kind, ZkError) for kind in dict.fromkeys(map(type, results)))


def _written(result: object) -> Written:
    """Converts ZooKeeper's result of a successful operation to a `Written`."""
    if type(result) is Stat:
        return Written(result.version)
    return _CREATED if type(result) is Created else _DELETED


_CREATED = Written(0)
_DELETED = Written(-1)


def _outcome(op: EachOp, node: Node | None) -> WriteResult | None:
    """Derives an operation's result from the znode that was read back. None means that it can be sent again."""
    match op:
        case Create(data=data):
            if node is None:
                return None
            return Written(0) if node.stat.version == 0 and node.data == data else Stale(node)
        case SetData(data=data, version=version):
            if node is None:
                return Stale(None)
            if node.stat.version == version or version < 0:
                return None
            done = node.stat.version == version + 1 and node.data == data
            return Written(node.stat.version) if done else Stale(node)
        case Delete(version=version):
            if node is None:
                return Written(-1)
            return None if version in (-1, node.stat.version) else Stale(node)


def _outcome_if_recreated(op: EachOp, node: Node | None, seen_zxid: int) -> WriteResult | None:
    """Derives the result of an operation whose znode was replaced after `seen_zxid`. None means that it was not."""
    if isinstance(op, Create) or node is None or node.stat.czxid <= seen_zxid:
        return None
    return _DELETED if isinstance(op, Delete) else Stale(node)


def _outcome_of_error(op: EachOp, node: Node | None, error: object) -> WriteResult | None:
    """Derives the result of an operation that failed although its znode was as expected. None means retry.

    Raises an UnexpectedZkError, which a retry would not fix.
    """
    if isinstance(error, UnexpectedZkError):
        raise error
    no_parent = isinstance(op, Create) and isinstance(error, NoNodeError | NoChildrenForEphemeralsError)
    return Stale(node) if no_parent or isinstance(error, NotEmptyError) else None


def _stat_of(response: object) -> Stat | None:
    """Returns the Stat in a response to Exists, GetData or GetChildren."""
    if isinstance(response, (Node, Children)):
        return response.stat
    return response if isinstance(response, Stat) else None


def _change(before: Stat | None, now: Stat | None, children: bool) -> WatchKind | None:
    """Returns the event that a lost watch would have fired, by the rules of ZooKeeper's SetWatches."""
    if before is None or now is None:
        if before is now:
            return None
        return WatchKind.CREATED if before is None else WatchKind.DELETED
    if children:
        same = (before.czxid, before.pzxid, before.cversion) == (now.czxid, now.pzxid, now.cversion)
        return None if same else WatchKind.CHILDREN
    return None if before.mzxid == now.mzxid else WatchKind.CHANGED
