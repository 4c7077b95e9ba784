"""Kubernetes' CEL functions for IP addresses, CIDRs and URLs.

Python's parsers accept more than Go's, so each function first rejects what only Python would read.

Source: k8s apiserver/pkg/cel/library/ip.go, cidr.go and urls.go.
"""

import re
from collections.abc import Callable
from functools import partial
from ipaddress import IPv4Address, IPv4Interface, IPv6Address, IPv6Interface, ip_address, ip_interface
from typing import Any, Final, NamedTuple
from urllib.parse import parse_qs, quote, unquote, unquote_to_bytes

from berth.core.plugins.dynamic_resources.cel_values import (
    BOOL,
    CIDR,
    INT,
    IP,
    STRING,
    URL,
    Function,
    packed,
    succeeds,
    unpacked,
)

_Address = IPv4Address | IPv6Address
_Prefix = IPv4Interface | IPv6Interface

_BROADCAST: Final = IPv4Address("255.255.255.255")
_LINK_LOCAL_MULTICAST: Final = 0xE00000  # the first three bytes of 224.0.0.0/24
_LINK_LOCAL_SCOPE: Final = 2  # of an IPv6 multicast address

# These patterns stay texts, so that only selectors with URLs or CIDRs pay for their compilation.
_PREFIX_BITS: Final = r"0|[1-9][0-9]{0,2}"
_URL_PARTS: Final = r"(?s)(?:([A-Za-z][A-Za-z0-9+.-]*):)?(?://([^/?]*))?([^?]*)(?:\?(.*))?"
_AUTHORITY: Final = (
    r"(?a)(?:[\w.:~!$&'()*+,;=%@-]*@)?"
    r"(\[[0-9A-Fa-f:.]+(?:%25[\w.~-]+)?\]|(?:[\w.~!$&'()*+,;=<>\]\"-]|[^\x00-\x7f]|%25|%[89A-Fa-f][0-9A-Fa-f])*)"
    r"(:[0-9]*)?"
)
_CONTROL: Final = r"[\x00-\x1f\x7f]"
_BAD_ESCAPE: Final = r"%(?![0-9A-Fa-f]{2})"
_ESCAPED_PATH: Final = r"(?a)[\w.~!$&'()*+,;=:@\[\]%/-]*"


def _parse_ip(text: str) -> _Address:
    address = ip_address(text)
    if isinstance(address, IPv6Address) and (address.scope_id or address.ipv4_mapped):
        raise ValueError(f"want an IP address without a zone or a mapped IPv4 address, got {text!r}")
    return address


def _parse_cidr(text: str) -> _Prefix:
    address, _, bits = text.rpartition("/")
    if not re.fullmatch(_PREFIX_BITS, bits):
        raise ValueError(f"want a CIDR such as 10.0.0.0/8, got {text!r}")
    return ip_interface(f"{_parse_ip(address)}/{bits}")


def _ip(value: bytes | str) -> _Address:
    return _parse_ip(value if isinstance(value, str) else unpacked(IP, value))


def _cidr(value: bytes | str) -> _Prefix:
    return _parse_cidr(value if isinstance(value, str) else unpacked(CIDR, value))


def _is_link_local_multicast(address: _Address) -> bool:
    if isinstance(address, IPv4Address):
        return int(address) >> 8 == _LINK_LOCAL_MULTICAST
    return address.is_multicast and address.packed[1] % 16 == _LINK_LOCAL_SCOPE


def _is_global_unicast(address: _Address) -> bool:
    """Unlike for Python's ``is_global``, private addresses count."""
    is_local = address.is_unspecified or address.is_loopback or address.is_link_local
    return not (is_local or address.is_multicast or address == _BROADCAST)


def _contains_cidr(outer: bytes, inner: bytes | str) -> bool:
    network = _cidr(outer).network
    other = _cidr(inner)
    return other.ip in network and network.prefixlen <= other.network.prefixlen


class _Url(NamedTuple):
    scheme: str
    hostname: str  # an IPv6 address has its brackets
    port: str  # with its colon
    path: str
    query: str


def parse_url(text: str) -> _Url:
    """Read an absolute URL or an absolute path, in which ``#`` has no meaning. Raises `ValueError`."""
    parts = re.fullmatch(_URL_PARTS, text)
    if parts is None or re.search(_CONTROL, text) or not (parts[1] or text.startswith("/") or text == "*"):
        raise ValueError(f"want an absolute URL or path, got {text!r}")
    scheme, authority, path, query = parts.groups("")
    if scheme and parts[2] is None and not path.startswith("/"):  # such as mailto:me
        path = ""
    host = re.fullmatch(_AUTHORITY, authority)
    if host is None or re.search(_BAD_ESCAPE, authority + path):
        raise ValueError(f"want a URL with a valid host, port and escapes, got {text!r}")
    if host[1].startswith("["):
        IPv6Address(unquote(host[1][1:-1]))
    return _Url(scheme.lower(), unquote(host[1]), host[2] or "", path, query)


def _url(text: str) -> bytes:
    scheme = parse_url(text).scheme
    return packed(URL, scheme + text[len(scheme) :])


def _of_url(read: Callable[[_Url], Any], value: bytes) -> Any:
    return read(parse_url(unpacked(URL, value).partition("#")[0]))


def _escaped_path(url: _Url) -> str:
    return url.path if re.fullmatch(_ESCAPED_PATH, url.path) else quote(unquote_to_bytes(url.path), safe="$&+,/:;=@")


def _query(url: _Url) -> dict[str, list[str]]:
    valid = [pair for pair in url.query.split("&") if ";" not in pair and not re.search(_BAD_ESCAPE, pair)]
    return parse_qs("&".join(valid), keep_blank_values=True)


FUNCTIONS: Final = (
    Function("ip", (STRING,), IP, lambda text: packed(IP, str(_parse_ip(text))), is_method=False),
    Function("isIP", (STRING,), BOOL, partial(succeeds, _parse_ip), is_method=False),
    Function("ip.isCanonical", (STRING,), BOOL, lambda text: str(_parse_ip(text)) == text, is_method=False),
    Function("family", (IP,), INT, lambda value: _ip(value).version),
    Function("isUnspecified", (IP,), BOOL, lambda value: _ip(value).is_unspecified),
    Function("isLoopback", (IP,), BOOL, lambda value: _ip(value).is_loopback),
    Function("isLinkLocalUnicast", (IP,), BOOL, lambda value: _ip(value).is_link_local),
    Function("isLinkLocalMulticast", (IP,), BOOL, lambda value: _is_link_local_multicast(_ip(value))),
    Function("isGlobalUnicast", (IP,), BOOL, lambda value: _is_global_unicast(_ip(value))),
    Function("cidr", (STRING,), CIDR, lambda text: packed(CIDR, str(_parse_cidr(text))), is_method=False),
    Function("isCIDR", (STRING,), BOOL, partial(succeeds, _parse_cidr), is_method=False),
    *(
        Function("containsIP", (CIDR, kind), BOOL, lambda value, address: _ip(address) in _cidr(value).network)
        for kind in (IP, STRING)
    ),
    *(Function("containsCIDR", (CIDR, kind), BOOL, _contains_cidr) for kind in (CIDR, STRING)),
    Function("ip", (CIDR,), IP, lambda value: packed(IP, str(_cidr(value).ip))),
    Function("prefixLength", (CIDR,), INT, lambda value: _cidr(value).network.prefixlen),
    Function("masked", (CIDR,), CIDR, lambda value: packed(CIDR, str(_cidr(value).network))),
    Function("url", (STRING,), URL, _url, is_method=False),
    Function("isURL", (STRING,), BOOL, partial(succeeds, parse_url), is_method=False),
    Function("getScheme", (URL,), STRING, partial(_of_url, lambda url: url.scheme)),
    Function("getHost", (URL,), STRING, partial(_of_url, lambda url: url.hostname + url.port)),
    Function("getHostname", (URL,), STRING, partial(_of_url, lambda url: url.hostname.strip("[]"))),
    Function("getPort", (URL,), STRING, partial(_of_url, lambda url: url.port[1:])),
    Function("getEscapedPath", (URL,), STRING, partial(_of_url, _escaped_path)),
    Function("getQuery", (URL,), "map<string,list<string>>", partial(_of_url, _query)),
)
