"""Chooses the proxy for a server: the configured one, or else that of the environment variables.

The variables are ``HTTPS_PROXY``, ``HTTP_PROXY`` and ``NO_PROXY``. A proxy may speak http, https or socks5, and the
certificate of an HTTPS proxy is checked with the cluster's CAs.

Source: golang.org/x/net/http/httpproxy, which upstream's client uses.
"""

import ipaddress
import os
from collections.abc import Mapping
from typing import Final
from urllib.parse import SplitResult, urlsplit

from berth.kube.urls import parsed

_SCHEMES: Final = ("http", "https", "socks5", "socks5h")


def usable_proxy(server: str, configured: str = "") -> SplitResult | None:
    """The proxy for the URL *server*, if any. ``NO_PROXY`` does not apply to a *configured* one.

    Raises:
        CredentialsError: the proxy's URL is invalid.
    """
    proxy = configured or proxy_for(server, os.environ)
    return parsed(proxy, "proxy", _SCHEMES) if proxy else None


def proxy_for(server: str, environ: Mapping[str, str]) -> str:
    """The URL of the proxy for the URL *server*; empty for none.

    `HTTPS_PROXY` or `HTTP_PROXY` applies, in upper or lower case, unless the host is loopback or in `NO_PROXY`. An
    entry there is `*`, a name with its subdomains, `.name` for subdomains only, an address, or a CIDR range. It may
    have a port.
    """
    parts = urlsplit(server)
    variable = f"{parts.scheme}_proxy"
    proxy = environ.get(variable.upper()) or environ.get(variable) or ""
    host = (parts.hostname or "").rstrip(".")
    if not proxy or host == "localhost" or _is_loopback(host):
        return ""
    port = parts.port or (443 if parts.scheme == "https" else 80)
    exceptions = environ.get("NO_PROXY") or environ.get("no_proxy") or ""
    if any(_covers(entry.strip().lower(), host, port) for entry in exceptions.split(",") if entry.strip()):
        return ""
    return proxy if "://" in proxy else f"http://{proxy}"


def _address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    try:
        return ipaddress.ip_address(text.strip("[]"))
    except ValueError:
        return None


def _is_loopback(host: str) -> bool:
    address = _address(host)
    return address is not None and address.is_loopback


def _covers(entry: str, host: str, port: int) -> bool:
    """True if one entry of NO_PROXY means *host*."""
    if entry == "*":
        return True
    address = _address(host)
    if "/" in entry:
        try:
            return address is not None and address in ipaddress.ip_network(entry, strict=False)
        except ValueError:
            return False
    if _address(entry) is None:
        name, separator, only_port = entry.rpartition(":")
        if separator and only_port.isdecimal():
            if int(only_port) != port:
                return False
            entry = name
    if address is not None:
        return _address(entry) == address
    entry = entry.removeprefix("*")
    return host.endswith(entry) if entry.startswith(".") else host == entry or host.endswith(f".{entry}")
