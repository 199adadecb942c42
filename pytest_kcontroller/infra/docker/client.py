"""A Docker client that verifies a TLS engine as the docker command does. Importing it needs the extra `docker`."""

from typing import Any

from docker import APIClient, DockerClient


class EngineClient(DockerClient):  # type: ignore[misc]  # the SDK is untyped, here and below
    def __init__(self, **options: Any) -> None:
        self.api = _ApiClient(**options)


class _ApiClient(APIClient):  # type: ignore[misc]
    def merge_environment_settings(self, *args: Any, **kwargs: Any) -> Any:
        """Keeps the engine's CA, which requests replaces with REQUESTS_CA_BUNDLE or CURL_CA_BUNDLE (docker-py #2598)."""
        settings = super().merge_environment_settings(*args, **kwargs)
        if self.verify is not True:  # True is the default: Docker's configuration has no TLS settings
            settings["verify"] = self.verify
        return settings
