"""Formats a KRaft controller's log directory. Only kafka-storage knows a release's features, so its output is cached."""

import shutil
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from pytest_kcontroller.infra.cache import cache_directory, copy_atomically
from pytest_kcontroller.infra.jvm.class_data import delete_unused, key_of
from pytest_kcontroller.infra.jvm.java import classpath_jars
from pytest_kcontroller.infra.kafka.credentials import SCRAM_MECHANISMS, USER
from pytest_kcontroller.infra.kafka.kraft import CLUSTER_ID, KraftSettings
from pytest_kcontroller.infra.kafka.tools import Tool

_NAME = "formatted"


async def format_storage(settings: KraftSettings, overrides: Mapping[str, str], password: str | None) -> None:
    """`overrides` are the user's settings, which the tool also validates. A SCRAM user's `password` is never cached."""
    log_directory = Path(settings.config["log.dirs"])
    cached = None if password else _cached_output(settings, overrides)
    if cached is not None:
        with suppress(OSError):  # it is missing or damaged
            shutil.unpack_archive(cached, log_directory)
            return

    scratch = settings.directory / "format"
    scratch.mkdir()
    arguments = ["format", "-t", CLUSTER_ID, "--config", str(settings.properties_file)]
    if password:
        for mechanism in SCRAM_MECHANISMS:
            arguments += ["--add-scram", f"{mechanism}=[name={USER},password={password}]"]
    jars = Path(settings.classpath).parent
    tool = Tool(name="kafka.tools.StorageTool", version=settings.version, java=settings.java, jars=jars)
    await tool.run(arguments, scratch)

    if cached is not None:
        with suppress(OSError):  # later starts are only slower
            archive = shutil.make_archive(str(scratch / _NAME), "zip", log_directory)
            copy_atomically(Path(archive), cached)
            delete_unused(cached, _NAME)


def _cached_output(settings: KraftSettings, overrides: Mapping[str, str]) -> Path | None:
    if (cache := cache_directory()) is None:
        return None
    key = key_of(f"{CLUSTER_ID} {settings.id} {sorted(overrides.items())}", classpath_jars(settings.classpath))
    return cache / "kraft" / f"{_NAME}-{key}.zip"
