"""Parses, binds and formats HOST:PORT addresses by the rules of Go's net package, as the real server does.

Each address gets one socket. A name is resolved once (IPv4 first), a wildcard address accepts IPv4 and IPv6, and the
API reports the address that was bound. Error messages are Go's, because clients compare them.
"""

import asyncio
import ipaddress
import os
import re
import socket
from dataclasses import dataclass

BACKLOG = 4096
"""The listen backlog. The kernel caps it at net.core.somaxconn, which is the value that Go uses."""
LOOPBACK = "127.0.0.1"
"""The host to dial if an upstream address has none."""


class AddressError(Exception):
    """An address is malformed, or its host or port cannot be resolved. The message is Go's."""


@dataclass(frozen=True, slots=True)
class TcpAddress:
    """A resolved address. `ip` is None if no host was given, which means all interfaces."""

    ip: ipaddress.IPv4Address | ipaddress.IPv6Address | None
    port: int

    def __str__(self) -> str:
        host = "" if self.ip is None else str(self.ip)
        return f"[{host}]:{self.port}" if ":" in host else f"{host}:{self.port}"

    @property
    def is_wildcard(self) -> bool:
        return self.ip is None or self.ip.is_unspecified


def split_host_port(text: str) -> tuple[str, str]:
    """Splits `[::1%lo]:80` into ("::1%lo", "80"). Raises AddressError."""
    head, colon, port = text.rpartition(":")
    if not colon:
        raise _address_error(text, "missing port in address")
    if text.startswith("["):
        host, bracket, rest = text[1:].partition("]")
        if not bracket:
            raise _address_error(text, "missing ']' in address")
        if rest != f":{port}":
            raise _address_error(
                text, "too many colons in address" if rest.startswith(":") else "missing port in address"
            )
        outside = (host, port)
    elif ":" in head:
        raise _address_error(text, "too many colons in address")
    else:
        host = head
        outside = (text, text)
    for bracket, part in zip("[]", outside, strict=True):
        if bracket in part or bracket in port:
            raise _address_error(text, f"unexpected '{bracket}' in address")
    return host, port


def _address_error(text: str, reason: str) -> AddressError:
    return AddressError(f"address {text}: {reason}")


def port_number(text: str) -> int:
    """Resolves a port number or a service name. Raises AddressError."""
    if re.fullmatch(r"[+-]?[0-9]*", text):
        number = int(text) if text.strip("+-") else 0
        if not 0 <= number <= 65535:
            raise AddressError(f"address {text}: invalid port")
        return number
    try:
        return socket.getservbyname(text.lower(), "tcp")
    except OSError:
        raise AddressError(f"lookup tcp/{text}: unknown port") from None


async def resolve(text: str) -> TcpAddress:
    """Resolves HOST:PORT. Raises AddressError."""
    if not text:
        return TcpAddress(None, 0)
    host, port = split_host_port(text)
    number = port_number(port)
    return TcpAddress(await _resolve_host(host) if host else None, number)


async def _resolve_host(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    try:
        literal = ipaddress.ip_address(host)
    except ValueError:
        return await _look_up(host)
    mapped = literal.ipv4_mapped if isinstance(literal, ipaddress.IPv6Address) else None
    return mapped or literal


async def _look_up(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    unknown = AddressError(f"lookup {host}: no such host")
    if _is_short_ipv4(host):
        raise unknown
    try:
        found = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except OSError, ValueError:  # ValueError: invalid characters in the name
        raise unknown from None
    found.sort(key=lambda entry: entry[0] != socket.AF_INET)  # stable, so the system's order breaks ties
    return ipaddress.ip_address(found[0][4][0])


def _is_short_ipv4(host: str) -> bool:
    """Returns whether `host` is a form like `127.1`, which is an address to the C library but a name to Go."""
    try:
        socket.inet_aton(host)
    except OSError, ValueError:
        return False
    return True


def bind(address: TcpAddress) -> socket.socket:
    """Returns a listening socket. Raises OSError."""
    sock = reserve(address)
    try:
        sock.listen(BACKLOG)
    except OSError:
        sock.close()
        raise
    return sock


def reserve(address: TcpAddress) -> socket.socket:
    """Returns a socket that refuses connections, and keeps the kernel from handing out its port. Raises OSError."""
    if address.is_wildcard and socket.has_dualstack_ipv6():
        return _bound(socket.AF_INET6, ("::", address.port), dual_stack=True)
    if address.ip is None:
        return _bound(socket.AF_INET, ("0.0.0.0", address.port))
    if isinstance(address.ip, ipaddress.IPv4Address):
        return _bound(socket.AF_INET, (str(address.ip), address.port))
    scope = socket.if_nametoindex(address.ip.scope_id) if address.ip.scope_id else 0
    plain = str(address.ip).partition("%")[0]
    return _bound(socket.AF_INET6, (plain, address.port, 0, scope))


def _bound(family: int, address: tuple[object, ...], *, dual_stack: bool = False) -> socket.socket:
    sock = socket.socket(family, socket.SOCK_STREAM)
    try:
        sock.setblocking(False)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if family == socket.AF_INET6:
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0 if dual_stack else 1)
        sock.bind(address)
    except OSError:
        sock.close()
        raise
    return sock


def bound_address(listening: socket.socket) -> str:
    """Returns the numeric address of a listening socket, as the API reports it."""
    host, port = listening.getsockname()[:2]
    return str(TcpAddress(ipaddress.ip_address(host), port))


def format_bind_error(address: TcpAddress, error: OSError) -> str:
    """Returns Go's error message for a failed `bind`."""
    reason = os.strerror(error.errno) if error.errno else str(error)
    return f"listen tcp {address}: bind: {reason[:1].lower()}{reason[1:]}"


async def dial(text: str, protocol: type[asyncio.Protocol]) -> asyncio.BaseProtocol:
    """Connects to an upstream, trying each address of its host in order. Raises OSError or AddressError."""
    host, port = split_host_port(text)
    loop = asyncio.get_running_loop()
    try:
        return (await loop.create_connection(protocol, host or LOOPBACK, port_number(port)))[1]
    except ValueError as error:
        raise AddressError(f"lookup {host}: {error}") from None
