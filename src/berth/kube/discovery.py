"""Discovers the API server's version and resources.

Asked at the start, so that a feature whose API is missing can be left out instead of failing again and again.
"""

import re
from collections.abc import Container, Iterable

import msgspec

from berth.kube.errors import ApiError, KubeError, NotFoundError, ServerError, TransportError
from berth.kube.session import Api

_VERSION_TIMEOUT_S = 10.0  # short, because the server only returns a constant
_MINOR = re.compile(r"\d+")


class ServerVersion(msgspec.Struct, frozen=True):
    """The version of an API server, such as 1, 37, `v1.37.2`. The numbers are those that it emulates, if it does."""

    major: int
    minor: int
    git_version: str

    @property
    def release(self) -> str:
        """The version without a vendor's suffix, such as `1.36.8`. An emulated version has no patch number."""
        minor = f"{self.major}.{self.minor}"
        found = re.match(rf"v?({re.escape(minor)}\.\d+)", self.git_version)
        return found[1] if found else minor


class Discovery(msgspec.Struct, frozen=True):
    """The served resources, by group version. Absent group versions have none, and unavailable ones have None."""

    served: dict[str, frozenset[str] | None]

    def serves(self, group_version: str, resource: str) -> bool:
        """True if the server has the resource, e.g. `resource.k8s.io/v1`, `resourceclaims/status`, or may have it."""
        resources = self.served.get(group_version, frozenset())
        return resources is None or resource in resources


class _Version(msgspec.Struct, rename="camel"):
    major: str = ""
    minor: str = ""
    emulation_major: str = ""
    emulation_minor: str = ""
    git_version: str = ""


class _GroupVersion(msgspec.Struct, rename="camel"):
    group_version: str


class _Group(msgspec.Struct):
    versions: list[_GroupVersion] = []


class _Groups(msgspec.Struct):
    groups: list[_Group] = []


class _Resource(msgspec.Struct):
    name: str


class _Resources(msgspec.Struct):
    resources: list[_Resource] = []


async def server_version(session: Api) -> ServerVersion:
    """Ask for the server's version.

    Raises:
        KubeError: no usable answer.
    """
    body = await session.request("GET", "/version", timeout_s=_VERSION_TIMEOUT_S)
    try:
        version = msgspec.json.decode(body, type=_Version)
    except msgspec.MsgspecError as error:
        raise TransportError(f"GET /version: unreadable: {error}", may_be_applied=False) from error
    major = version.emulation_major or version.major
    minor = _MINOR.match(version.emulation_minor or version.minor)  # some distributions write "37+"
    if not major.isdecimal() or minor is None:
        raise KubeError(f"GET /version: no version in {body[:200]!r}")
    return ServerVersion(int(major), int(minor[0]), version.git_version)


async def is_starting(session: Api) -> bool:
    """True if the server reports that it is not ready. Until then, its discovery may be incomplete.

    Raises:
        TransportError: no answer.
    """
    try:
        await session.request("GET", "/readyz", timeout_s=_VERSION_TIMEOUT_S)
    except ServerError:
        return True
    except ApiError:  # e.g. 403: readiness is unknown
        return False
    return False


async def discover(session: Api, group_versions: Iterable[str], may_fail: Container[str] = ()) -> Discovery:
    """Ask which resources of *group_versions* (such as `v1`, `resource.k8s.io/v1`) are served.

    A server error is tolerated for the group versions in *may_fail*, such as an aggregated API whose pods are down.

    Raises:
        KubeError: the server gave no usable answer; an unknown group version is no error.
    """
    try:
        groups = msgspec.json.decode(await session.request("GET", "/apis"), type=_Groups)
        known = {version.group_version for group in groups.groups for version in group.versions}
        served: dict[str, frozenset[str] | None] = {}
        for group_version in group_versions:
            is_core = "/" not in group_version
            if is_core or group_version in known:
                path = f"/{'api' if is_core else 'apis'}/{group_version}"
                served[group_version] = await _resources(session, path, may_fail=group_version in may_fail)
    except msgspec.MsgspecError as error:
        raise TransportError(f"discovery: unreadable: {error}", may_be_applied=False) from error
    return Discovery(served)


async def _resources(session: Api, path: str, *, may_fail: bool) -> frozenset[str] | None:
    try:
        body = await session.request("GET", path)
    except NotFoundError:
        return frozenset()
    except ServerError:
        if may_fail:
            return None
        raise
    return frozenset(resource.name for resource in msgspec.json.decode(body, type=_Resources).resources)
