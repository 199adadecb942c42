"""Finds the id of a Kafka image, and the script in it that starts a broker from a properties file.

The image's entry point is not used. Each vendor's reads other variables, and writes its own listeners.
"""

from dataclasses import dataclass
from typing import Any

from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.docker.containers import HOST_LABEL, SESSION_LABEL, engine, pull
from pytest_kcontroller.infra.kafka.sources import KafkaSource
from pytest_kcontroller.infra.progress import report_progress
from pytest_kcontroller.infra.supervision.processes import host, session_id

SCRIPTS = ("kafka-server-start.sh", "kafka-server-start")
FOLDERS = ("/opt/kafka/bin", "/opt/bitnami/kafka/bin", "/kafka/bin", "/usr/bin")
"""Where the script is searched, after the image's PATH and $KAFKA_HOME/bin."""

_scripts: dict[str, str | None] = {}
"""The script of each image id."""


@dataclass(frozen=True, slots=True)
class KafkaImage:
    id: str
    words: list[str]
    """The command that starts a broker."""


def inspect_image(source: KafkaSource) -> KafkaImage:
    """Pulls the image if it is missing. Raises EnvironmentFailure, or UsageError if it has no known start script."""
    with engine() as client:
        from docker.errors import DockerException, ImageNotFound

        try:
            try:
                image = client.images.get(source.image)
            except ImageNotFound:
                report_progress(f"pulling the image {source.image}")
                image = pull(client, source.image)
            if source.words:
                return KafkaImage(image.id, source.words)
            if image.id not in _scripts:
                _scripts[image.id] = _find_script(client, image)
        except (DockerException, OSError) as error:
            what = f"the image {source.image} is not available: {getattr(error, 'explanation', None) or error}"
            raise EnvironmentFailure(what, hint=f"build it, or try `docker pull {source.image}`") from None
    if (script := _scripts[image.id]) is None:
        raise UsageError(
            f"the image {source.image} has no {SCRIPTS[0]} on its PATH or in {', '.join(FOLDERS)}",
            hint=f"add the command that takes a properties file, as in 'image:{source.image} /bin/broker {{properties}}'",
        )
    return KafkaImage(image.id, [script])


def _find_script(client: Any, image: Any) -> str | None:
    """Reads the files of a container that never starts. Its labels let `kcontroller gc` remove it after a kill."""
    from docker.errors import NotFound

    env = dict(entry.partition("=")[::2] for entry in image.attrs["Config"].get("Env") or ())
    folders = [
        *env.get("PATH", "").split(":"),
        *([f"{env['KAFKA_HOME']}/bin"] if "KAFKA_HOME" in env else ()),
        *FOLDERS,
    ]
    labels = {SESSION_LABEL: session_id(), HOST_LABEL: host()}
    container = client.containers.create(image.id, entrypoint=["true"], network_mode="none", labels=labels)
    try:
        for path in (f"{folder}/{name}" for folder in dict.fromkeys(folders) if folder for name in SCRIPTS):
            try:
                chunks, _ = container.get_archive(path)
            except NotFound:
                continue
            b"".join(chunks)  # releases the connection
            return path
        return None
    finally:
        container.remove(force=True, v=True)
