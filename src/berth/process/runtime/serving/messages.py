"""The request and response types of the HTTPS server's pages."""

import re
import ssl
from collections.abc import Awaitable, Callable, Mapping
from urllib.parse import parse_qs, unquote, urlsplit

import h11
import msgspec
from multidict import CIMultiDict

from berth.process.runtime.serving.authentication import ANONYMOUS, User

_HALF_ESCAPE = re.compile("%(?![0-9A-Fa-f]{2})")
TEXT = "text/plain; charset=utf-8"
JSON = "application/json"


class Request(msgspec.Struct, frozen=True, kw_only=True):
    """A client's request.

    Attributes:
        method: in capitals, as it was sent.
        path: percent-decoded.
        query: the values of each parameter, in order.
        headers: by case-insensitive name; a repeated header keeps all values.
        tls: the TLS connection, with the client's certificate.
        body: of a PUT; empty for other methods.
        user: set by the server, before it calls a page.
    """

    method: str
    path: str
    query: Mapping[str, list[str]]
    headers: CIMultiDict[str]
    tls: ssl.SSLObject | None
    body: bytes = b""
    user: User = ANONYMOUS

    @classmethod
    def of(cls, head: h11.Request, tls: ssl.SSLObject | None, body: bytes) -> Request:
        """Build a request from h11's *head*.

        Raises:
            ValueError: the request's target is not a valid URL.
        """
        target = head.target.decode("ascii")
        if not target.startswith("/"):  # an absolute URL, as clients send to a proxy
            parts = urlsplit(target)
            target = f"{parts.path}?{parts.query}"
        path, _, query = target.partition("?")
        if _HALF_ESCAPE.search(path):
            raise ValueError(path)
        return cls(
            method=head.method.decode("ascii"),
            path=unquote(path),
            query=parse_qs(query, keep_blank_values=True),
            headers=CIMultiDict(
                (name.decode(), value.decode("utf-8", "surrogateescape")) for name, value in head.headers
            ),
            tls=tls,
            body=body,
        )


class Response(msgspec.Struct, frozen=True):
    """A page's response.

    Attributes:
        body: text is sent as UTF-8.
        status: the HTTP status.
        content_type: of the body.
        headers: additional headers, without Content-Length.
    """

    body: str | bytes = b""
    status: int = 200
    content_type: str = TEXT
    headers: Mapping[str, str] = {}


type PageHandler = Callable[[Request], Awaitable[Response]]
"""Returns the response to a request."""
