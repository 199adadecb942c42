"""The proxies and certificate authorities of the environment, for Python and for Maven, which would ignore them."""

import hashlib
import os
import re
import ssl
import struct
from pathlib import Path
from urllib.parse import SplitResult, urlsplit
from urllib.request import getproxies, proxy_bypass

from pytest_kcontroller.errors import EnvironmentFailure

CA_VARIABLE = "SSL_CERT_FILE"
_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", re.DOTALL)
_STORE = "trust.jks"
_STORE_PASSWORD = "changeit"  # the store holds only public certificates

# OpenSSL's X509_V_ERR codes
_OUTSIDE_VALIDITY = (9, 10)
_UNKNOWN_AUTHORITY = (2, 18, 19, 20, 21)
_WRONG_HOST = (62, 64)
_NOT_RFC_5280 = range(78, 95)


def certificate_remedy(error: ssl.SSLCertVerificationError) -> str:
    if error.verify_code in _OUTSIDE_VALIDITY:
        return "check this machine's clock, or have the certificate renewed"
    if error.verify_code in _WRONG_HOST:
        return "use a host name that the certificate lists"
    if error.verify_code in _NOT_RFC_5280:
        return (
            "Python rejects certificates that deviate from RFC 5280, as those of some TLS proxies do: "
            "install Maven, or have the certificate replaced"
        )
    if error.verify_code not in _UNKNOWN_AUTHORITY:
        return "have the certificate of the server or proxy replaced"
    authority = "the certificate authority of the server or proxy"
    if not (file := os.environ.get(CA_VARIABLE)):
        return f"set {CA_VARIABLE} to a PEM file with {authority}"
    if not os.access(file, os.R_OK):
        return f"cannot read {file} (${CA_VARIABLE})"
    return f"add {authority} to {file} (${CA_VARIABLE}), in PEM format"


def trust_options(directory: Path) -> list[str]:
    """Writes a trust store for a JVM that runs in `directory`, and returns its options. Raises EnvironmentFailure.

    The store has the certificates in SSL_CERT_FILE. Without that variable, Java keeps its own store.
    """
    if not (file := os.environ.get(CA_VARIABLE)):
        return []
    try:
        blocks = _CERTIFICATE.findall(Path(file).read_text(encoding="latin-1"))
        certificates = [ssl.PEM_cert_to_DER_cert(block) for block in blocks]
        if not certificates:
            raise ValueError("the file has none")
    except (OSError, ValueError) as error:
        hint = f"set {CA_VARIABLE} to a PEM file"
        raise EnvironmentFailure(f"cannot read the trusted certificates: {error}", where=file, hint=hint) from None
    (directory / _STORE).write_bytes(_key_store(certificates))
    values = {"": _STORE, "Type": "JKS", "Password": _STORE_PASSWORD}
    return [f"-Djavax.net.ssl.trustStore{name}={value}" for name, value in values.items()]


def _key_store(certificates: list[bytes]) -> bytes:
    """Encodes DER certificates as a JKS file (sun.security.provider.JavaKeyStore). keytool needs a JVM for each."""
    data = struct.pack(">III", 0xFEEDFEED, 2, len(certificates))
    for number, der in enumerate(certificates):
        data += struct.pack(">IH8sQH5sI", 2, 8, b"%08d" % number, 0, 5, b"X.509", len(der)) + der
    signed = _STORE_PASSWORD.encode("utf-16-be") + b"Mighty Aphrodite" + data
    return data + hashlib.sha1(signed, usedforsecurity=False).digest()


def proxy_for(url: str) -> SplitResult | None:
    """Returns the proxy that Python would use for `url`, given https_proxy, http_proxy and no_proxy.

    Raises EnvironmentFailure if the proxy's URL is invalid.
    """
    target = urlsplit(url)
    if (address := getproxies().get(target.scheme)) is None or proxy_bypass(target.netloc):
        return None
    try:
        proxy = urlsplit(address if "://" in address else f"http://{address}")
        if not proxy.hostname or proxy.port == 0:
            raise ValueError
    except ValueError:
        raise EnvironmentFailure(f"${target.scheme}_proxy is not a URL", hint="use http://HOST:PORT") from None
    return proxy
