"""Every valid or generated link fault is observed within its `within_s`, on simulated links in virtual time."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, fields
from itertools import product
from random import Random  # noqa: TID251 - for generate_random
from types import SimpleNamespace
from typing import Any, cast

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.catalogue.placement import check_placement
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._toxics import ToxicFault
from kcontroller_chaos.feed import Feed
from kcontroller_chaos.injection import Injection, Placement
from kcontroller_chaos.runner.fault_runner import MAX_OBSERVE_S
from pytest_kcontroller.cluster.contract import ZOOKEEPER, Cluster
from pytest_kcontroller.infra.link_faults import MAX_HANDSHAKE_DELAY_MS
from pytest_kcontroller.infra.timing import unscaled
from pytest_kcontroller.model.cluster import MAX_SESSION_MS, Address
from pytest_kcontroller.model.toxics import Toxic
from pytest_kcontroller.runtime.ports import Clock, ConnectionClosedError, Stream, Transport
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.runtime.simulated import SimClock
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.sim.network import SimNetwork
from pytest_kcontroller.wire.messages import APIS
from pytest_kcontroller.wire.server import Service, serve
from tests.tools.tiers import exhaustive_except_every

BUILTIN = [fault_class for kind in load_catalogue(installed=False).kinds.values() for fault_class in kind.classes]
LIKE_CONTROL = ("data", "client")
"""These modes have the same parameters and probes as `control`."""
LINKS = [fault for fault in BUILTIN if issubclass(fault, ToxicFault) and fault.mode not in LIKE_CONTROL]
AT = Placement(nodes=2, session_timeout_ms=6000)
PORT = 9092
RESPONSE_BYTES: Mapping[bytes, int] = {b"srvr": 200, b"envi": 5_900, b"mntr": 16_500}
"""The size of ZooKeeper's response to each four-letter word."""
STEP = 100
"""Real proxies pass a long response in chunks, while simulated links pass each write as a whole."""
SILENCE_S = 2 * 10.0
"""ZooKeeper closes an idle connection without a session after at least 10 s. Doubled, as a simulated one opens before
its delay.
"""
LONGEST_FRAME = 0xFFFFF
NODE = Service(handlers=dict.fromkeys(APIS, cast("Any", None)))
"""Advertises the same APIs as a built-in node."""


async def zookeeper(stream: Stream) -> None:
    """Behaves like ZooKeeper towards a client without a session."""

    async def read(count: int) -> bytes:
        data = b""
        while len(data) < count:
            async with within(SILENCE_S):
                data += await stream.read_exactly(1)
        return data

    try:
        word = await read(4)
        if word in RESPONSE_BYTES:
            for _ in range(RESPONSE_BYTES[word] // STEP):
                stream.write(b"x" * STEP)
        elif (length := int.from_bytes(word, "big")) <= LONGEST_FRAME:
            await read(length)
    except TimeoutError:
        pass


@dataclass
class Links:
    """The subset of a two-node cluster with ZooKeeper that link probes use."""

    network: SimNetwork
    transports: dict[str, Transport]
    clock: Clock
    all_nodes = (0, 1)

    def route(self, source: str, target: str, plane: str) -> tuple[Transport, Address]:
        return self.transports[source], Address(target, PORT)

    def zookeeper_route(self, node: int) -> tuple[Transport, Address]:
        return self.route(str(node), ZOOKEEPER, "zk")

    async def zookeeper_round_trip_us(self, node: int, *, limit_s: float) -> int | None:
        transport, address = self.zookeeper_route(node)
        began_us = self.clock.now_us()
        try:
            async with within(limit_s):
                stream = await transport.connect(address)
                stream.write(b"srvr")
                await stream.read_exactly(RESPONSE_BYTES[b"srvr"])
        except TimeoutError, ConnectionClosedError:
            return None
        return self.clock.now_us() - began_us

    async def impair(self, source: str, target: str, plane: str, toxic: Toxic) -> None:
        self.network.link(source, target).impair(toxic)

    async def restore(self, source: str, target: str, plane: str, toxic: Toxic) -> None:
        self.network.link(source, target).restore(toxic)

    def process_state(self, node: int) -> str:
        return "S"

    def has(self, capability: object, node: int | None = None) -> bool:
        return False

    def capability(self, capability: object) -> Links:
        return self


def observe_s(fault: Fault, seed: int = 1) -> float:
    """Injects and observes the fault. Raises TimeoutError if that takes longer than `within_s`."""
    with Scheduler() as scheduler, unscaled():
        network, clock, engine = SimNetwork(scheduler, NamedRng(seed)), SimClock(scheduler), scheduler.process("engine")
        for name in ("0", "1", ZOOKEEPER):
            loop = scheduler.process(name)

            async def served(stream: Stream, name: str = name) -> None:
                await (zookeeper(stream) if name == ZOOKEEPER else serve(stream, NODE))

            listening = network.transport(loop).listen(Address(name, PORT), served)
            scheduler.run_until_complete(loop.create_task(listening))
        transports: dict[str, Transport] = {name: network.transport(engine, name) for name in ("0", "1")}
        cluster = cast("Cluster", Links(network, transports, clock))
        on = Injection(
            cluster=cluster,
            feed=cast("Feed", None),
            clock=clock,
            fault="f",
            node=0,
            session=1,
            since=0,
            duration_s=None,
        )

        async def run() -> int:
            await fault.inject(on)
            began_us = clock.now_us()
            try:
                async with within(fault.within_s(on)):
                    assert await fault.observe(on)
                return clock.now_us() - began_us
            finally:
                await fault.heal(on)

        task = engine.create_task(run())
        return scheduler.run_until_complete(task) / 1e6


def name_of(fault_class: type[Fault]) -> str:
    return f"{fault_class.kind}:{fault_class.mode}"


def values(fault_class: type[Fault]) -> dict[str, list[Any]]:
    """Returns the minimum, default and maximum of each parameter, or all its choices."""
    found = {}
    for field in fields(fault_class):
        about = field.metadata
        if field.name != "peer":
            found[field.name] = list(about["choices"]) or sorted(
                {about["least"], field.default, about["most"]} - {None}
            )
    return found


def possible(fault_class: type[Fault], given: Mapping[str, Any]) -> Fault | None:
    """Returns None if validation would reject these parameters."""
    try:
        fault = fault_class(**given)
    except ValueError:
        return None
    if name_of(fault_class) == "latency:zookeeper" and given["delay_ms"] + given["jitter_ms"] > MAX_HANDSHAKE_DELAY_MS:
        return None  # accepted, but only the sim backend's ZooKeeper waits this long (docs/3-reference/faults.md)
    return fault if check_placement(fault, AT) is None else None


def extremes(fault_class: type[Fault]) -> Iterator[Fault]:
    choices = values(fault_class)
    for chosen in product(*choices.values()):
        if (fault := possible(fault_class, dict(zip(choices, chosen, strict=True)))) is not None:
            yield fault


@pytest.mark.slow
@pytest.mark.parametrize("fault_class", exhaustive_except_every(3, LINKS), ids=name_of)
def test_extreme_parameters_are_observed(fault_class: type[Fault]) -> None:
    faults = list(extremes(fault_class))
    assert faults
    for fault in faults:
        try:
            observe_s(fault)
        except TimeoutError:
            pytest.fail(f"not seen: {fault}")


@pytest.mark.exhaustive
@pytest.mark.parametrize("fault_class", LINKS, ids=name_of)
@settings(max_examples=25, deadline=None)
@given(data=st.data())
def test_any_valid_parameters_are_observed(fault_class: type[Fault], data: st.DataObject) -> None:
    given_of = {
        name: data.draw(
            st.integers(some[0], some[-1]) if isinstance(some[0], int) else st.sampled_from(some), label=name
        )
        for name, some in values(fault_class).items()
    }
    if (fault := possible(fault_class, given_of)) is not None:
        observe_s(fault)


@pytest.mark.slow
@pytest.mark.parametrize("fault_class", exhaustive_except_every(5, LINKS), ids=name_of)
def test_generated_parameters_are_observed(fault_class: type[Fault]) -> None:
    for seed in range(40):
        fault = fault_class.generate_random(Random(seed))
        assert check_placement(fault, AT) is None
        observe_s(fault, seed)


@pytest.mark.parametrize("fault_class", BUILTIN, ids=name_of)
def test_within_s_never_exceeds_the_runner_limit(fault_class: type[Fault]) -> None:
    cluster = SimpleNamespace(session_timeout_ms=MAX_SESSION_MS, stop_s=60, checkpoint_s=60, has=bool)
    on = SimpleNamespace(cluster=cluster, session_timeout_ms=MAX_SESSION_MS, outlives_session=True, node=0)
    on.duration_s = None
    assert all(fault.within_s(cast("Injection", on)) <= MAX_OBSERVE_S for fault in extremes(fault_class))
