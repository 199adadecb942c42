"""The Maven repository that replaces the default one. Its credentials reach no message, file or command line."""

import base64
import os
import ssl
from dataclasses import dataclass, field
from functools import cached_property
from http.client import HTTPException
from typing import Any
from urllib.error import HTTPError, URLError
from urllib.parse import unquote, urlsplit
from urllib.request import HTTPRedirectHandler, HTTPSHandler, OpenerDirector, Request, build_opener

from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.jvm.network import certificate_remedy
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.plugin_guard import run_in_thread

MIRROR_VARIABLE = "KCONTROLLER_MAVEN_MIRROR"
CONNECT_S = 10.0
READ_ERRORS = (OSError, HTTPException, ValueError)
CERTIFICATE_FAILURE = "certificate verify failed"
_DEFAULT_PORTS = {"http": 80, "https": 443}


class _LoginRedirects(HTTPRedirectHandler):
    """Repeats the login after a redirect within one server. No other server gets it."""

    def redirect_request(self, req: Request, *args: Any, **kwargs: Any) -> Request | None:
        redirected = super().redirect_request(req, *args, **kwargs)
        login = req.get_header("Authorization")
        if redirected is not None and login and is_same_server(req.full_url, redirected.full_url):
            redirected.add_unredirected_header("Authorization", login)
        return redirected


def is_same_server(source: str, target: str) -> bool:
    """Whether the scheme, host and port stay the same, or only change from HTTP to HTTPS on the default ports."""
    before = urlsplit(source)
    after = urlsplit(target)
    if before.hostname != after.hostname:
        return False
    old, new = ((url.scheme, url.port or _DEFAULT_PORTS.get(url.scheme)) for url in (before, after))
    return old == new or (old, new) == (("http", 80), ("https", 443))


@dataclass(frozen=True)
class Mirror:
    """A repository. `url` has no credentials, and ends with a slash."""

    url: str
    user: str = field(repr=False)
    password: str = field(repr=False)

    @classmethod
    def configured(cls) -> Mirror | None:
        """Returns the mirror in the environment, if any. Raises UsageError, which does not quote the value."""
        if not (text := os.environ.get(MIRROR_VARIABLE, "").strip()):
            return None
        try:
            parts = urlsplit(text)
            remote = parts.scheme in ("http", "https") and parts.hostname and parts.port != 0 and "@" not in parts.path
            if parts.query or parts.fragment or not (remote or (parts.scheme == "file" and not parts.netloc)):
                raise ValueError
        except ValueError:
            hint = "use https://[USER:PASSWORD@]HOST/PATH or file:///PATH; percent-encode special characters"
            raise UsageError(f"${MIRROR_VARIABLE} is not the URL of a Maven repository", hint=hint) from None
        url = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}{parts.path.rstrip('/')}/"
        return cls(url, unquote(parts.username or ""), unquote(parts.password or ""))

    @cached_property
    def _opener(self) -> OpenerDirector:
        https = HTTPSHandler(context=ssl.create_default_context())  # loads the certificates only once
        return build_opener(https, _LoginRedirects)

    def read(self, path: str, timeout_s: float) -> bytes:
        """Returns a file of the repository. Raises OSError, HTTPException or ValueError."""
        request = Request(f"{self.url}{path}", headers={"User-Agent": "Python pytest-kcontroller"})
        if self.user:
            token = base64.b64encode(f"{self.user}:{self.password}".encode())
            request.add_unredirected_header("Authorization", f"Basic {token.decode()}")
        try:
            with self._opener.open(request, timeout=scaled(timeout_s)) as response:
                return bytes(response.read())
        except HTTPError as error:
            error.close()
            raise

    async def probe(self, title: str, artifact: str, *, ignore_transient: bool = False) -> None:
        """Checks that the mirror has `group:artifact:version`, because Maven is slow to fail, and vague.

        Raises EnvironmentFailure, which names `title`.
        """
        group, name, version = artifact.split(":")
        path = f"{group.replace('.', '/')}/{name}/{version}/{name}-{version}.pom"
        try:
            await run_in_thread(lambda: self.read(path, CONNECT_S), grace_s=0)
        except READ_ERRORS as error:
            if ignore_transient and is_transient(error) and not isinstance(_cause(error), TimeoutError):
                return
            raise EnvironmentFailure(
                f"cannot fetch {title} from the mirror: {reason_of(error)}",
                where=f"{self.url}{path}",
                hint=f"check the release, and the address and credentials in ${MIRROR_VARIABLE}",
            ) from None


def reason_of(error: Exception) -> object:
    """Returns the informative part of an error from `Mirror.read`."""
    cause = _cause(error)
    if isinstance(cause, ssl.SSLCertVerificationError):
        return f"{CERTIFICATE_FAILURE}: {cause.verify_message.rstrip('.')}; {certificate_remedy(cause)}"
    return cause


def is_transient(error: Exception, *, reached_before: bool = False) -> bool:
    """Whether `Mirror.read` may succeed if repeated. A server that was never reached probably has another address."""
    cause = _cause(error)
    if isinstance(cause, HTTPError):
        if cause.code == 403:  # Maven Central's bot filter rejects single requests
            return reached_before
        return cause.code in (408, 429) or cause.code >= 500
    if isinstance(cause, ssl.SSLCertVerificationError):
        return False
    if isinstance(cause, (ConnectionResetError, BrokenPipeError, ssl.SSLEOFError, HTTPException)):
        return True
    if isinstance(error, URLError):  # no connection was made
        return reached_before
    return isinstance(error, OSError)


def _cause(error: Exception) -> object:
    return error.reason if type(error) is URLError else error
