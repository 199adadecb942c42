"""Parses the choice of toxiproxy server. It has no heavy imports, because option parsing uses it.

KCONTROLLER_TOXIPROXY takes these values:

    http://HOST:PORT      an existing server; KCONTROLLER_TOXIPROXY_URL is equivalent
    path                  `toxiproxy-server` from the path
    container[=IMAGE]     a container on the host network
    embedded              this package's implementation; the default, because only it cuts a link completely
"""

import os
import shutil
from dataclasses import dataclass
from typing import Literal
from urllib.parse import urlsplit

from pytest_kcontroller.errors import UsageError

CHOICE_VARIABLE = "KCONTROLLER_TOXIPROXY"
URL_VARIABLE = "KCONTROLLER_TOXIPROXY_URL"
OPTION = f"--toxiproxy, pytest's --kc-toxiproxy or ${CHOICE_VARIABLE}"
"""How a user chooses the server, for error hints."""
BINARY = "toxiproxy-server"
IMAGE = "ghcr.io/shopify/toxiproxy:2.12.0"
"""The default toxiproxy image. Docker Hub has none newer than 2.1.4."""


@dataclass(frozen=True, slots=True)
class ServerChoice:
    """Which server to use. `location` is the URL, binary or image, and empty for the embedded server."""

    kind: Literal["url", "path", "container", "embedded"]
    location: str = ""


def parse_choice(text: str) -> ServerChoice:
    """Parses a value of KCONTROLLER_TOXIPROXY. Raises ValueError with the valid forms."""
    kind, _, image = text.partition("=")
    if kind == "container":
        return ServerChoice("container", image or IMAGE)
    if text in ("", "embedded"):
        return ServerChoice("embedded")
    if text == "path":
        return ServerChoice("path", shutil.which(BINARY) or BINARY)
    if urlsplit(text).scheme in ("http", "https") and urlsplit(text).hostname:
        return ServerChoice("url", text.rstrip("/"))
    raise ValueError("must be embedded, path, container, container=IMAGE or http://HOST:PORT")


def without_credentials(url: str) -> str:
    """Returns a URL without its user name and password."""
    parts = urlsplit(url)
    return parts._replace(netloc=parts.netloc.rpartition("@")[2]).geturl() if parts.netloc else url


def configured_server() -> ServerChoice:
    """Returns the server that the environment selects. Raises UsageError for an invalid value."""
    for name in (CHOICE_VARIABLE, URL_VARIABLE):
        if text := os.environ.get(name):
            try:
                return parse_choice(text)
            except ValueError as error:
                raise UsageError(f"{text!r}: {error}", where=f"${name}") from None
    return parse_choice("")
