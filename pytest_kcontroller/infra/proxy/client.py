"""A client for the HTTP API of one toxiproxy server."""

import contextlib
import json
import os
from typing import Any

from pytest_kcontroller.errors import EnvironmentFailure, MissingExtraError, UsageError
from pytest_kcontroller.infra.proxy.server_choice import without_credentials
from pytest_kcontroller.infra.timing import scaled

HTTP_TIMEOUT_S = 10.0
"""The API timeout. The real server responds only once a toxic is in effect, and hangs if it cannot apply it."""
TOKEN_VARIABLE = "TOXIPROXY_AUTH_TOKEN"
"""From 2.13 on, a server that starts with this variable demands its value. A server that we start inherits it."""


class ToxiproxyApiError(EnvironmentFailure):
    """The server responded with an error. `status` is the HTTP status and `message` the server's error text."""

    def __init__(self, status: int, body: str, *, where: str) -> None:
        self.status = status
        self.message = body
        with contextlib.suppress(ValueError, LookupError, TypeError):
            self.message = str(json.loads(body)["error"])
        hint = f"set {TOKEN_VARIABLE} to the server's token, or put its login into the URL" if status == 401 else ""
        super().__init__(f"toxiproxy: {body}", where=where, hint=hint)


class NotToxiproxyError(EnvironmentFailure):
    """The response did not come from toxiproxy, or came from a version that is too old."""


class ToxiproxyClient:
    """An HTTP client of one toxiproxy server. toxiproxy-python allows only one per process and has no timeouts.

    It sends with urllib3, because tests mock `requests`, which also obeys HTTP_PROXY.
    """

    def __init__(self, url: str) -> None:
        """Raises MissingExtraError if `requests` is not installed, and UsageError for a malformed token."""
        try:
            import requests
            import urllib3
        except ImportError:
            raise MissingExtraError("the proxies between nodes", "toxiproxy") from None
        self.url = url.rstrip("/")
        self._request_error = urllib3.exceptions.HTTPError
        self.display_url = without_credentials(self.url)
        """The URL without credentials, for messages and logs."""
        login = requests.utils.get_auth_from_url(self.url)
        headers = urllib3.make_headers(basic_auth=":".join(login) if any(login) else None)
        if not any(login) and (token := os.environ.get(TOKEN_VARIABLE, "").strip()):
            if not (token.isascii() and token.isprintable()):
                raise UsageError("the token is not printable ASCII", where=f"${TOKEN_VARIABLE}", hint="correct it")
            headers["authorization"] = f"Bearer {token}"
        self._http = urllib3.PoolManager(
            headers={**headers, "Content-Type": "application/json"},
            retries=urllib3.Retry(connect=False, read=False, other=0, respect_retry_after_header=False),
            ca_certs=requests.utils.DEFAULT_CA_BUNDLE_PATH,
            maxsize=10,
        )

    def call(self, method: str, path: str, body: object | None = None) -> Any:
        """Returns the decoded JSON response, or None if it is empty. Raises EnvironmentFailure or a subclass above."""
        data = None if body is None else json.dumps(body).encode()
        try:
            response = self._http.request(method, self.url + path, body=data, timeout=scaled(HTTP_TIMEOUT_S))
        except self._request_error as error:
            raise EnvironmentFailure(
                f"no response from toxiproxy: {error}", where=f"{method} {self.display_url}{path}"
            ) from None
        text = response.data.decode(errors="replace")
        if response.status >= 400:
            raise ToxiproxyApiError(response.status, text.strip(), where=f"{method} {self.display_url}{path}")
        try:
            return json.loads(text) if text else None
        except ValueError:
            message = f"the server is not toxiproxy 2.7 or newer; it responded {text[:80]!r}"
            raise NotToxiproxyError(message, where=f"{method} {self.display_url}{path}") from None

    def close(self) -> None:
        self._http.clear()
