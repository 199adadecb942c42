"""Every fixture whose calls wait has `aio`, and every public member of such an object has the right asynchronous form."""

import asyncio
import importlib
import inspect
import pkgutil
import re
from collections import UserList
from collections.abc import Iterator

import pytest

from pytest_kcontroller import fixtures
from pytest_kcontroller.fixtures.aio import Aio
from pytest_kcontroller.fixtures.calls.unstarted import take_unstarted
from pytest_kcontroller.fixtures.cluster.khistory import KHistory
from pytest_kcontroller.fixtures.cluster.net import Net

NEVER_WAIT = {
    "BrokerMetadata",
    "ClusterDescription",
    "PartitionDescription",
    "KcSettings",
    "KNames",
    "KToxic",
    "ProxySession",
    "TrackedTopic",
    "ConsumedRecord",
    "ProducedRecord",
}
MODULES = [
    importlib.import_module(each.name) for each in pkgutil.walk_packages(fixtures.__path__, f"{fixtures.__name__}.")
]
CLASSES = {
    name: kind
    for module in MODULES
    for name, kind in inspect.getmembers(module, inspect.isclass)
    if kind.__module__ == module.__name__
}


def public_methods(kind: type) -> Iterator[tuple[str, str]]:
    """Yields each method's name and return annotation."""
    for name, method in inspect.getmembers(kind, inspect.isfunction):
        if name == "__call__" or not (name.startswith("_") or name == "aio"):
            yield name, str(inspect.signature(method).return_annotation)


def is_fixture(value: object) -> bool:
    function = getattr(value, "__wrapped__", None)
    return inspect.isfunction(function) and "fixture" in inspect.getsource(function).partition("def ")[0]


def waiting_classes() -> list[type]:
    """Returns the classes of the public fixtures, and of all that their methods return, except those that never wait."""
    annotations = [
        str(inspect.signature(value).return_annotation)
        for module in MODULES
        for name, value in vars(module).items()
        if not name.startswith("_") and is_fixture(value)
    ]
    found: dict[str, type] = {}
    while annotations:
        for word in set(re.findall(r"\w+", annotations.pop())) & CLASSES.keys() - NEVER_WAIT - found.keys():
            found[word] = CLASSES[word]
            annotations += [returns for _, returns in public_methods(found[word])]
    return [found[name] for name in sorted(found)]


def test_every_fixture_and_returned_object_has_aio() -> None:
    kinds = waiting_classes()
    assert {"ZkProxy", "KSystem", "ReleaseBroker", "KProxy", "InjectedFault"} <= {kind.__name__ for kind in kinds}
    assert [kind.__name__ for kind in kinds if not hasattr(kind, "aio")] == []


@pytest.mark.parametrize("kind", [*waiting_classes(), Net, CLASSES["KStub"]])
def test_blocks_become_async_with_and_other_methods_coroutines(kind: type, request) -> None:
    aio, methods = Aio(object.__new__(kind), in_thread=False), dict(public_methods(kind))
    assert methods
    for name, returns in methods.items():
        is_block = re.search("ContextManager|Iterator|Generator", returns) and (kind, name) != (KHistory, "rows")
        if inspect.iscoroutinefunction(method := aio._method(name) if name == "__call__" else getattr(aio, name)):
            assert not is_block, name
        else:
            assert is_block and hasattr(method(), "__aenter__"), name  # nothing runs until it is entered
    assert all("`async with" in message for message in take_unstarted(request.node))


@pytest.mark.kcontroller(backend="sim", nodes=1)
def test_fixtures_that_are_called_are_awaited(kcluster, kc_stub_brokers, kcontroller) -> None:
    async def scenario() -> None:
        stubs = await kc_stub_brokers.aio(2)
        await stubs.wait_until_quiet()
        await stubs[101].stop()
        assert [await stubs[each].registered for each in stubs] == [False, True]
        assert isinstance(await kcluster.aio.khistory, KHistory)
        assert await kcluster.khistory.aio.events
        async with kcontroller.aio(nodes=2, backend="sim") as other:
            assert await other.nodes == (0, 1)

    asyncio.run(scenario())


def test_a_view_is_passed_as_its_object() -> None:
    broker = object()
    assert asyncio.run(Aio(UserList([broker]), in_thread=False).index(Aio(broker, in_thread=False))) == 0
