"""Prepares libcurl's handles for one API server, and reads their results.

If the credentials have no CA, the handles trust Python's default CAs, and not those at the path built into libcurl.
"""

import socket
import ssl
import sys
from collections.abc import Callable
from typing import Any
from urllib.parse import SplitResult, urlsplit

import msgspec
import pycurl

from berth.kube.credentials import Credentials
from berth.kube.errors import TransportError
from berth.kube.proxy import usable_proxy
from berth.kube.transport import CONNECT_TIMEOUT_S, DROPPED, FIRST_ERROR_STATUS, base_headers, no_answer
from berth.kube.urls import login_of, without_login

_IDLE_S = 60  # API servers close idle connections after 90 s; we must be first
_NAME_KEPT_S = 2  # the DNS cache; with libcurl's 60 s, a change of the server's address would cost the lease
_PROBE_AFTER_S = 10  # of silence; keepalive probes then find a vanished server under an idle watch
_PROBE_EVERY_S = 5
_UNACKNOWLEDGED_MS = 15_000  # a lost connection of HTTP/2 holds up every request


class Handles:
    """Makes the handles for the server of *credentials*. They call *on_socket* before each attempt to connect.

    Attributes:
        authorization: the Authorization header of new handles, or empty for none.
        base_url: the start of all URLs.

    Raises:
        CredentialsError: the TLS material, or the proxy, cannot be used.
    """

    def __init__(self, credentials: Credentials, user_agent: str, on_socket: Callable[[], None]) -> None:
        if credentials.server.startswith("https:"):
            credentials.ssl_context()  # checks the TLS material now; libcurl would only when it connects
        self._credentials = credentials
        self._user_agent = user_agent
        self._on_socket = on_socket
        self._address = _Address.of(credentials.server, credentials)
        self._proxy = usable_proxy(credentials.server, credentials.proxy)
        self.authorization = credentials.authorization
        self.base_url = self._address.base

    def make(self, method: str, content_type: str, accept: str, *, has_body: bool, may_multiplex: bool) -> Any:
        """Make a handle. The caller sets its URL, its body, and the functions that take the response."""
        headers = base_headers(self._user_agent, self.authorization, accepts_gzip=self._credentials.accepts_gzip)
        headers["Content-Type"] = content_type
        if accept:
            headers["Accept"] = accept
        if self._address.host:
            headers["Host"] = self._address.host
        curl = pycurl.Curl()
        pairs = (*headers.items(), *self._credentials.impersonation)
        curl.setopt(pycurl.HTTPHEADER, [*(f"{name}: {value}".encode() for name, value in pairs), b"Expect:"])
        if self._credentials.accepts_gzip:
            curl.setopt(pycurl.ACCEPT_ENCODING, "gzip")
        if method != "GET":
            curl.setopt(pycurl.POST, 1)
            curl.setopt(pycurl.CUSTOMREQUEST, method)
        if method != "GET" and not has_body:
            # Only a body keeps libcurl from resending a request on a reused connection, so this one gets a new one.
            curl.setopt(pycurl.POSTFIELDSIZE, 0)
            curl.setopt(pycurl.FRESH_CONNECT, 1)
        # Requests wait for a connection that is being opened, so that they share it. Over HTTP/1.1 they must not,
        # because libcurl would make each wait for another request's answer.
        curl.setopt(pycurl.PIPEWAIT, may_multiplex)
        curl.setopt(pycurl.SOCKOPTFUNCTION, self._set_up_socket)
        _set_up_connection(curl, self._address)
        _set_up_proxy(curl, self._proxy, self._credentials)
        _set_up_tls(curl, self._credentials)
        return curl

    def failure(self, method: str, path: str, curl: Any, error: Any) -> TransportError:
        """Convert the *error* with which the transfer of *curl* has ended."""
        code, reason = error.args
        if code == pycurl.E_ABORTED_BY_CALLBACK:
            return no_answer(method, path, DROPPED, may_be_applied=False)
        is_refused = curl.getinfo(pycurl.HTTP_CONNECTCODE) >= FIRST_ERROR_STATUS
        if self._proxy and (is_refused or not was_sent(curl)):
            proxy = without_login(self._proxy.geturl())
            return no_answer(method, path, f"proxy {proxy}: {reason}", may_be_applied=False)
        if code == pycurl.E_SEND_FAIL_REWIND:  # libcurl would have sent it again, had we let it
            reason = "the connection was lost before an answer came"
        return no_answer(method, path, reason, may_be_applied=was_sent(curl))

    def _set_up_socket(self, descriptor: int, _purpose: int) -> int:
        """Set a TCP timeout, so that a vanished server is noticed during a request."""
        if sys.platform == "linux":
            sock = socket.socket(fileno=descriptor)
            try:
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, _UNACKNOWLEDGED_MS)
            finally:
                sock.detach()
        self._on_socket()
        return int(pycurl.SOCKOPT_OK)


class _Address(msgspec.Struct, frozen=True):
    """The target of requests.

    Attributes:
        base: the start of all URLs. Its host is the name that the certificate must have.
        route: the real address of that host, for ``CONNECT_TO``; empty if it is the same.
        host: the Host header, if there is a route.
    """

    base: str
    route: str = ""
    host: str = ""

    @classmethod
    def of(cls, server: str, credentials: Credentials) -> _Address:
        parts = urlsplit(server)
        name = credentials.tls_server_name
        if not name or parts.scheme != "https":
            return cls(server)
        port = parts.port or 443
        host = parts.netloc.removesuffix(f":{port}")
        name = f"[{name}]" if ":" in name else name
        return cls(f"https://{name}:{port}{parts.path}", f"{name}:{port}:{host}:{port}", parts.netloc)


def _set_up_connection(curl: Any, address: _Address) -> None:
    curl.setopt(pycurl.NOSIGNAL, 1)
    curl.setopt(pycurl.PATH_AS_IS, 1)
    curl.setopt(pycurl.HTTP_VERSION, pycurl.CURL_HTTP_VERSION_2TLS)
    curl.setopt(pycurl.CONNECTTIMEOUT_MS, int(CONNECT_TIMEOUT_S * 1000))
    curl.setopt(pycurl.MAXAGE_CONN, _IDLE_S)
    curl.setopt(pycurl.DNS_CACHE_TIMEOUT, _NAME_KEPT_S)
    curl.setopt(pycurl.TCP_KEEPALIVE, 1)
    curl.setopt(pycurl.TCP_KEEPIDLE, _PROBE_AFTER_S)
    curl.setopt(pycurl.TCP_KEEPINTVL, _PROBE_EVERY_S)
    if address.route:
        curl.setopt(pycurl.CONNECT_TO, [address.route])


def _set_up_proxy(curl: Any, proxy: SplitResult | None, credentials: Credentials) -> None:
    """As in client-go, an HTTPS proxy is checked with the server's CAs, and a SOCKS proxy does the DNS lookup."""
    curl.setopt(pycurl.NOPROXY, "")  # `usable_proxy` has applied NO_PROXY
    curl.setopt(pycurl.PROXY, without_login(proxy.geturl()).replace("socks5:", "socks5h:") if proxy else "")
    if proxy is None:
        return
    if login := login_of(proxy):
        curl.setopt(pycurl.PROXYUSERNAME, login[0].encode())
        curl.setopt(pycurl.PROXYPASSWORD, login[1].encode())
    if not credentials.verify:
        curl.setopt(pycurl.PROXY_SSL_VERIFYPEER, 0)
        curl.setopt(pycurl.PROXY_SSL_VERIFYHOST, 0)
    elif credentials.ca_pem:
        curl.setopt(pycurl.PROXY_CAPATH, None)
        curl.setopt(pycurl.PROXY_CAINFO_BLOB, credentials.ca_pem.encode())
    else:
        trusted = ssl.get_default_verify_paths()
        curl.setopt(pycurl.PROXY_CAINFO, trusted.cafile)
        curl.setopt(pycurl.PROXY_CAPATH, trusted.capath)


def _set_up_tls(curl: Any, credentials: Credentials) -> None:
    curl.setopt(pycurl.SSLVERSION, pycurl.SSLVERSION_TLSv1_2)
    if not credentials.verify:
        curl.setopt(pycurl.SSL_VERIFYPEER, 0)
        curl.setopt(pycurl.SSL_VERIFYHOST, 0)
    elif credentials.ca_pem:
        curl.setopt(pycurl.CAPATH, None)
        curl.setopt(pycurl.CAINFO_BLOB, credentials.ca_pem.encode())
    else:
        trusted = ssl.get_default_verify_paths()
        curl.setopt(pycurl.CAINFO, trusted.cafile)
        curl.setopt(pycurl.CAPATH, trusted.capath)
    if credentials.cert_pem:
        curl.setopt(pycurl.SSLCERT_BLOB, credentials.cert_pem.encode())
        curl.setopt(pycurl.SSLKEY_BLOB, credentials.key_pem.encode())


def wake(curl: Any) -> None:
    """Pause and resume a transfer, which makes libcurl run it again."""
    try:
        curl.pause(pycurl.PAUSE_RECV)
        curl.pause(pycurl.PAUSE_CONT)
    except pycurl.error as error:
        has_no_connection = error.args[0] == pycurl.E_BAD_FUNCTION_ARGUMENT  # the transfer has just ended
        if not has_no_connection:
            raise


def was_sent(curl: Any) -> bool:
    """True if any byte of the request has been handed to a connection."""
    return bool(curl.getinfo(pycurl.REQUEST_SIZE))


def retry_after(curl: Any) -> str | None:
    seconds = curl.getinfo(pycurl.RETRY_AFTER)
    return str(seconds) if seconds else None
