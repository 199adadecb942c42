"""The HTTP API of toxiproxy 2.12: proxies, toxics, populate, reset and version.

Statuses, bodies and headers match the real server's, except as listed in the package docstring. Toxicity is randomized from
`--seed`, which the real server ignores (Shopify/toxiproxy#610).
"""

import asyncio
import json
import random
import secrets
from collections.abc import Awaitable, Callable
from dataclasses import fields
from typing import Any

from aiohttp import web

from pytest_kcontroller.infra.toxiproxy import bodies
from pytest_kcontroller.infra.toxiproxy.addresses import AddressError
from pytest_kcontroller.infra.toxiproxy.bodies import BodyError, Struct
from pytest_kcontroller.infra.toxiproxy.connection import ToxicEntry
from pytest_kcontroller.infra.toxiproxy.proxy import ListenError, Proxy
from pytest_kcontroller.infra.toxiproxy.toxics import KINDS, Toxic, ToxicError
from pytest_kcontroller.model.toxics import STREAMS

VERSION = "2.12.0"
JSON = "application/json"
NO_SNIFF = {"X-Content-Type-Options": "nosniff"}
REQUEST_ID = "X-Toxiproxy-Request-Id"

PROXY_FIELDS = {"name": "string", "listen": "string", "upstream": "string", "enabled": "bool"}
PROXY = Struct("Proxy", "toxiproxy.Proxy", PROXY_FIELDS)
ENTRY = Struct(".Proxy", "struct { toxiproxy.Proxy }", PROXY_FIELDS)
TOXIC = Struct(
    "ToxicWrapper",
    "toxics.ToxicWrapper",
    {"name": "string", "type": "string", "stream": "string", "toxicity": "float32", "attributes": "toxics.NoopToxic"},
)
TOXIC_DEFAULTS: dict[str, Any] = {"name": "", "type": "", "stream": "downstream", "toxicity": 1.0}

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


class ApiError(Exception):
    def __init__(self, status: int, message: str) -> None:
        self.status = status
        self.message = message
        super().__init__(message)

    def body(self) -> dict[str, Any]:
        return {"error": self.message, "status": self.status}


class Api:
    """The request handlers and state of one server. `proxies` is in creation order. For `strict`, see Proxy."""

    def __init__(self, seed: int, *, strict: bool) -> None:
        self._seed = seed
        self._rng = random.Random(seed)
        self._strict = strict
        self.proxies: dict[str, Proxy] = {}
        self._changes = asyncio.Lock()  # guards adding and removing proxies

    def application(self) -> web.Application:
        app = web.Application(middlewares=[_middleware], client_max_size=0)  # a /populate body has no size limit
        route = app.router.add_route
        route("GET", "/version", self.version)
        route("GET", "/proxies", self.list)
        route("POST", "/proxies", self.create)
        route("POST", "/populate", self.populate)
        route("POST", "/reset", self.reset)
        route("GET", "/proxies/{proxy}", self.show)
        route("DELETE", "/proxies/{proxy}", self.delete)
        route("GET", "/proxies/{proxy}/toxics", self.list_toxics)
        route("POST", "/proxies/{proxy}/toxics", self.add_toxic)
        route("GET", "/proxies/{proxy}/toxics/{toxic}", self.show_toxic)
        route("DELETE", "/proxies/{proxy}/toxics/{toxic}", self.remove_toxic)
        for method in ("POST", "PATCH"):
            route(method, "/proxies/{proxy}", self.update)
            route(method, "/proxies/{proxy}/toxics/{toxic}", self.update_toxic)
        return app

    async def version(self, _: web.Request) -> web.Response:
        text = json.dumps({"version": VERSION}) + "\n"
        return web.Response(text=text, headers={"Content-Type": f"{JSON};charset=utf-8"})

    async def list(self, _: web.Request) -> web.Response:
        return _json_response({name: _proxy_json(proxy) for name, proxy in sorted(self.proxies.items())})

    async def create(self, request: web.Request) -> web.Response:
        body = bodies.read(await _body(request), PROXY)
        _require(body)
        async with self._changes:
            if body["name"] in self.proxies:
                raise ApiError(409, "proxy already exists")
            proxy = await self._create_proxy(body)
        return _json_response(_proxy_json(proxy), 201)

    async def populate(self, request: web.Request) -> web.Response:
        """Creates a list of proxies. An identical proxy is kept; a different one with the same name is replaced and
        loses its toxics. An error stops the request, and earlier changes stay.
        """
        done: list[Proxy] = []
        try:
            entries = _entries(await _body(request))
            async with self._changes:
                for entry in entries:
                    done.append(await self._add_or_replace(entry))
        except (ApiError, BodyError, AddressError, ListenError) as cause:
            error = _api_error(cause)
            proxies = [_proxy_json(proxy) for proxy in done]
            return _json_response(error.body() | {"proxies": proxies or None}, error.status)
        return _json_response({"proxies": [_proxy_json(proxy) for proxy in done] or None}, 201)

    async def _add_or_replace(self, entry: dict[str, Any]) -> Proxy:
        old = self.proxies.get(entry["name"])
        if old is not None:
            if not await old.differs(entry.get("listen", ""), entry["upstream"]):
                return old
            await old.stop()
        return await self._create_proxy(entry)

    async def reset(self, request: web.Request) -> web.Response:
        """Enables all proxies, removes their toxics and reseeds the random generator, so that a reused server is
        reproducible. `?seed=N` sets a new seed; the real server ignores it.
        """
        if (seed := request.query.get("seed")) is not None:
            self._seed = _parse_seed(seed)
        self._rng.seed(self._seed)
        for proxy in list(self.proxies.values()):
            await proxy.start()
            for entry in list(proxy.toxics):
                await proxy.remove(entry)
        return web.Response(status=204)

    async def show(self, request: web.Request) -> web.Response:
        return _json_response(_proxy_json(self._proxy(request)))

    async def update(self, request: web.Request) -> web.Response:
        proxy = self._proxy(request)
        current: dict[str, Any] = {"listen": proxy.listen, "upstream": proxy.upstream, "enabled": proxy.enabled}
        body = current | bodies.read(await _body(request), PROXY)
        await proxy.change(body["listen"], body["upstream"], body["enabled"])
        return _json_response(_proxy_json(proxy))

    async def delete(self, request: web.Request) -> web.Response:
        async with self._changes:
            proxy = self._proxy(request)
            del self.proxies[proxy.name]
            await proxy.stop()
        return web.Response(status=204)

    async def list_toxics(self, request: web.Request) -> web.Response:
        return _json_response([_toxic_json(entry) for entry in self._proxy(request).ordered_toxics()])

    async def add_toxic(self, request: web.Request) -> web.Response:
        proxy = self._proxy(request)
        value = await _body(request)
        body = TOXIC_DEFAULTS | bodies.read(value, TOXIC)
        if body["stream"].lower() not in STREAMS:
            raise ApiError(400, "stream was invalid, can be either upstream or downstream")
        if (kind := KINDS.get(body["type"])) is None:
            raise ApiError(400, "invalid toxic type")
        name = body["name"] or f"{body['type']}_{body['stream']}"
        if any(entry.name == name for entry in proxy.toxics):
            raise ApiError(409, "toxic already exists")
        toxic = _make_toxic(kind, body.get("attributes"), {})
        entry = ToxicEntry(name, body["stream"], body["toxicity"], toxic)
        await proxy.add(entry)
        return _json_response(_toxic_json(entry))

    async def show_toxic(self, request: web.Request) -> web.Response:
        return _json_response(_toxic_json(self._find_toxic(request)[1]))

    async def update_toxic(self, request: web.Request) -> web.Response:
        """Updates the given attributes. An error changes nothing (the real server keeps those before the bad one)."""
        proxy, entry = self._find_toxic(request)
        kind = type(entry.toxic)
        target = Struct("", "struct", {"toxicity": "float32", "attributes": f"toxics.{kind.go_name}"})
        body = bodies.read(await _body(request), target)
        toxic = _make_toxic(kind, body.get("attributes"), entry.toxic.attributes())
        await proxy.update(entry, toxic, body.get("toxicity", entry.toxicity))
        return _json_response(_toxic_json(entry))

    async def remove_toxic(self, request: web.Request) -> web.Response:
        proxy, entry = self._find_toxic(request)
        await proxy.remove(entry)
        return web.Response(status=204)

    async def _create_proxy(self, body: dict[str, Any]) -> Proxy:
        """Creates a proxy, and registers it only if it starts."""
        proxy = Proxy(body["name"], body.get("listen", ""), body["upstream"], self._rng, strict=self._strict)
        if body.get("enabled", True):
            await proxy.start()
        self.proxies[proxy.name] = proxy
        return proxy

    def _proxy(self, request: web.Request) -> Proxy:
        if (proxy := self.proxies.get(request.match_info["proxy"])) is None:
            raise ApiError(404, "proxy not found")
        return proxy

    def _find_toxic(self, request: web.Request) -> tuple[Proxy, ToxicEntry]:
        proxy = self._proxy(request)
        for entry in proxy.toxics:
            if entry.name == request.match_info["toxic"]:
                return proxy, entry
        raise ApiError(404, "toxic not found")


@web.middleware
async def _middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Adds request ids and formats errors. As in the real router, 404 and 405 come first and have no request id."""
    unrouted = request.match_info.http_exception
    if isinstance(unrouted, web.HTTPMethodNotAllowed):
        return web.Response(status=405)
    if unrouted is not None:
        return _text_response(404, "404 page not found")
    if request.headers.get("User-Agent", "").startswith("Mozilla/"):
        response: web.StreamResponse = _text_response(403, "User agent not allowed")
    else:
        try:
            response = await handler(request)
        except (ApiError, BodyError, AddressError, ListenError) as cause:
            error = _api_error(cause)
            response = _text_response(error.status, _compact(error.body()))
    response.headers[REQUEST_ID] = secrets.token_hex(10)
    return response


def _api_error(cause: Exception) -> ApiError:
    if isinstance(cause, ApiError):
        return cause
    if isinstance(cause, BodyError):
        return ApiError(400, f"bad request body: {cause}")
    return ApiError(500, str(cause))


def _text_response(status: int, text: str) -> web.Response:
    return web.Response(status=status, text=f"{text}\n", headers=NO_SNIFF)


def _json_response(value: Any, status: int = 200) -> web.Response:
    return web.Response(status=status, body=_compact(value).encode(), headers={"Content-Type": JSON})


def _compact(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"))


async def _body(request: web.Request) -> Any:
    return bodies.parse(await request.read())


def _parse_seed(text: str) -> int:
    try:
        return int(text)
    except ValueError:
        raise ApiError(400, f"seed must be a number, not {text!r}") from None


def _require(body: dict[str, Any], where: str = "") -> None:
    for key in ("name", "upstream"):
        if not body.get(key):
            raise ApiError(400, f"missing required field: {key}{where}")


def _entries(value: Any) -> list[dict[str, Any]]:
    """Validates all entries of a /populate body before any proxy is created. Raises BodyError or ApiError."""
    if value is not None and not isinstance(value, list):
        raise bodies.wrong_type(value, "[]toxiproxy.Proxy")
    entries = [bodies.read(entry, ENTRY) for entry in value or ()]
    for number, entry in enumerate(entries, 1):
        _require(entry, f" at proxy {number}")
    return entries


def _make_toxic(kind: type[Toxic], value: Any, defaults: dict[str, int]) -> Toxic:
    """Builds a toxic from `defaults`, overridden by the request's `attributes` in `value`. Raises BodyError."""
    names = {field.name: kind.go_type for field in fields(kind)}
    target = Struct(f"{kind.go_name}.attributes", f"toxics.{kind.go_name}", names)
    toxic = kind(**(defaults | bodies.read(value, target)))
    try:
        toxic.check()
    except ToxicError as error:
        raise BodyError(str(error)) from None
    return toxic


def _proxy_json(proxy: Proxy) -> dict[str, Any]:
    return {
        "name": proxy.name,
        "listen": proxy.listen,
        "upstream": proxy.upstream,
        "enabled": proxy.enabled,
        **({"Logger": {}} if proxy.strict else {}),
        "toxics": [_toxic_json(entry) for entry in proxy.ordered_toxics()],
    }


def _toxic_json(entry: ToxicEntry) -> dict[str, Any]:
    toxicity: float = int(entry.toxicity) if entry.toxicity == int(entry.toxicity) else entry.toxicity
    return {
        "attributes": entry.toxic.attributes(),
        "name": entry.name,
        "type": entry.toxic.kind,
        "stream": entry.stream,
        "toxicity": toxicity,
    }
