"""The errors of the client. All are subclasses of `KubeError`. The callers decide about retries."""

from http import HTTPStatus

import msgspec

_TEXT_LIMIT = 2048  # an error page of a proxy can be long; a log line should not be


class KubeError(Exception):
    """The base of all errors of this package."""

    retry_after_s: float | None = None
    """The wait that the server asks for, if any."""


class CredentialsError(KubeError):
    """Credentials could not be read, obtained or used; the text names the source and the reason."""


class CredentialsPendingError(CredentialsError):
    """There are no credentials yet. A file or an exec plugin may provide them later."""


class TransportError(KubeError):
    """No complete answer came: refused, reset, cut, timed out.

    Attributes:
        may_be_applied: whether the request may have reached the server, so that a write may have taken effect.
    """

    def __init__(self, message: str, *, may_be_applied: bool) -> None:
        super().__init__(message)
        self.may_be_applied = may_be_applied


class StreamMovedError(TransportError):
    """A healthy stream must reopen on the connection that requests use: after a GOAWAY, or new certificates."""

    def __init__(self, message: str = "the stream moves to another connection") -> None:
        super().__init__(message, may_be_applied=False)


class _StatusDetails(msgspec.Struct, frozen=True, rename="camel"):
    retry_after_seconds: int = 0


class ApiStatus(msgspec.Struct, frozen=True, kw_only=True):
    """A `meta/v1` Status, the body of every error answer and of ERROR watch events."""

    kind: str = ""
    status: str = ""
    message: str = ""
    reason: str = ""
    details: _StatusDetails | None = None
    code: int = 0


class ApiError(KubeError):
    """The server answered, and the answer is an error.

    Attributes:
        status: the HTTP status (for an ERROR watch event, the code inside its Status).
        reason: the machine-readable word of the Status, such as `Expired`; empty when the body was no Status.
        message: the server's sentence, trimmed.
    """

    def __init__(self, status: int, reason: str = "", message: str = "", *, retry_after_s: float | None = None) -> None:
        super().__init__(f"{status} {reason or _phrase(status)}: {message}" if message else f"{status} {reason}")
        self.status = status
        self.reason = reason
        self.message = message
        self.retry_after_s = retry_after_s


class BadRequestError(ApiError):
    """400: the request is malformed."""


class UnauthorizedError(ApiError):
    """401: authentication failed, even with renewed credentials."""


class ForbiddenError(ApiError):
    """403: authorization or admission rejected the request."""


class NotFoundError(ApiError):
    """404: no such object, or no such API."""


class ConflictError(ApiError):
    """409: a stale resourceVersion, another uid, or a pod that already has a node."""


class AlreadyExistsError(ConflictError):
    """409 with reason AlreadyExists: the name is taken."""


class GoneError(ApiError):
    """410, or reason Expired: the resourceVersion or continue token is too old; list again."""


class InvalidError(ApiError):
    """422: the object failed validation."""


class TooManyRequestsError(ApiError):
    """429: the request was not applied. Retry after `retry_after_s`."""


class ServerError(ApiError):
    """5xx: the server could not answer properly. A write may have taken effect all the same."""


_BY_STATUS: dict[int, type[ApiError]] = {
    400: BadRequestError,
    401: UnauthorizedError,
    403: ForbiddenError,
    404: NotFoundError,
    409: ConflictError,
    410: GoneError,
    422: InvalidError,
    429: TooManyRequestsError,
}
_BY_REASON: dict[str, type[ApiError]] = {
    "AlreadyExists": AlreadyExistsError,
    "Expired": GoneError,
    "Gone": GoneError,
    "TooManyRequests": TooManyRequestsError,
}
_SERVER_ERRORS_FROM = 500

_decode_status = msgspec.json.Decoder(ApiStatus).decode


def _phrase(status: int) -> str:
    try:
        return HTTPStatus(status).phrase
    except ValueError:
        return ""


def error_from_status(status: ApiStatus, *, http_status: int = 0, retry_after_s: float | None = None) -> ApiError:
    """The `ApiError` that a Status stands for.

    Args:
        status: the decoded body.
        http_status: the status of the HTTP answer; 0 takes the Status' own code (watch ERROR events).
        retry_after_s: the Retry-After header, in seconds; without it the details' own figure counts.
    """
    code = http_status or status.code or HTTPStatus.INTERNAL_SERVER_ERROR
    if retry_after_s is None and status.details is not None and status.details.retry_after_seconds > 0:
        retry_after_s = float(status.details.retry_after_seconds)
    fallback = ServerError if code >= _SERVER_ERRORS_FROM else ApiError
    kind = _BY_REASON.get(status.reason) or _BY_STATUS.get(code, fallback)
    return kind(code, status.reason, status.message[:_TEXT_LIMIT], retry_after_s=retry_after_s)


def error_from_response(http_status: int, body: bytes, retry_after: str | None = None) -> ApiError:
    """The `ApiError` for an HTTP answer that is not a success; a body that is no Status becomes the message."""
    retry_after_s = float(retry_after) if retry_after and retry_after.isascii() and retry_after.isdigit() else None
    try:
        status = _decode_status(body)
    except msgspec.DecodeError, UnicodeDecodeError:
        text = body[:_TEXT_LIMIT].decode("utf-8", "replace").strip()
        status = ApiStatus(message=text)
    return error_from_status(status, http_status=http_status, retry_after_s=retry_after_s)
