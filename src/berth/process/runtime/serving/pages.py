"""The pages of the HTTPS server: health, metrics, configuration, flags and status.

Source: k8s cmd/kube-scheduler/app/server.go, ``newEndpointsHandler``; component-base configz, zpages and logs.
"""

import time
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final
from wsgiref.handlers import format_date_time

import msgspec
import yaml

from berth.api.json_objects import rfc3339_at
from berth.process.metrics.exposition import CONTENT_TYPE, Exposer, Exposes
from berth.process.metrics.pod_resources import PodResources
from berth.process.runtime.logs import LogControl
from berth.process.runtime.serving.debugging import debug_pages
from berth.process.runtime.serving.health import HealthEndpoint, HealthResult
from berth.process.runtime.serving.messages import JSON, PageHandler, Request, Response
from berth.process.runtime.serving.server import NO_SNIFFING, status_response

COMPONENT: Final = "kube-scheduler"
_TEXT: Final = "text/plain"
_GROUP: Final = "config.k8s.io"
_VERSIONS: Final = ("v1beta1", "v1alpha1")
_NOT_STABLE: Final = "This page is for people; its layout changes without notice."

Facts = Callable[[], Mapping[str, Any]]


class ProcessStatus(msgspec.Struct, frozen=True, kw_only=True):
    """The content of ``/statusz``.

    Attributes:
        binary_version: the newest version that is served.
        emulation_version: the one whose rules apply.
        started_s: when the process began, in seconds since 1970.
        now_s: returns the current time, in the same unit.
    """

    binary_version: str
    emulation_version: str
    started_s: float
    now_s: Callable[[], float] = time.time


class PageSources(msgspec.Struct, frozen=True, kw_only=True):
    """The data behind the pages.

    Attributes:
        health: the health endpoints.
        metrics: for ``/metrics``.
        slis: for ``/metrics/slis``.
        resources: for ``/metrics/resources``.
        config: returns the configuration in use as plain values.
        status: for ``/statusz``; includes the start time of the process.
        flags: all flags with their values as text.
        flagz: True to serve ``/flagz``.
        statusz: True to serve ``/statusz``.
        log: for ``/debug/``; None to serve no such pages.
    """

    health: Iterable[HealthEndpoint]
    metrics: Exposer
    slis: Exposer
    resources: PodResources
    config: Facts
    status: ProcessStatus
    flags: Mapping[str, str]
    flagz: bool = True
    statusz: bool = True
    log: LogControl | None = None


def scheduler_pages(shown: PageSources) -> dict[str, PageHandler]:
    """Build the handlers of all pages of the scheduler, by path."""
    pages = health_pages(shown.health)
    pages["/metrics"] = _metrics(shown.metrics, shown.status.started_s)
    pages["/metrics/slis"] = _metrics(shown.slis, shown.status.started_s)
    pages["/metrics/resources"] = _resources(shown.resources)
    pages["/configz"] = _configz(shown.config)
    if shown.flagz:
        flags = dict(sorted(shown.flags.items()))
        lines = [f"{name}={value}" for name, value in flags.items()]
        pages["/flagz"] = _zpage("flagz", lambda: {"flags": flags}, lambda: lines)
    if shown.statusz:
        paths = sorted({f"/{path.split('/')[1]}" for path in pages if not path.startswith("/debug/")})
        pages["/statusz"] = _zpage(
            "statusz",
            lambda: _status_facts(shown.status, paths),
            lambda: _status_lines(shown.status, paths),
        )
    if shown.log is not None:
        pages.update(debug_pages(shown.log))
    return pages


# -- health -----------------------------------------------------------------------------------------------------------


def health_pages(endpoints: Iterable[HealthEndpoint]) -> dict[str, PageHandler]:
    """The pages of the health endpoints. They are served first, while the scheduler is starting."""
    return {path: page for endpoint in endpoints for path, page in _pages_of(endpoint).items()}


def _pages_of(endpoint: HealthEndpoint) -> dict[str, PageHandler]:
    async def all_checks(request: Request) -> Response:
        query = request.query
        return _plain(endpoint.answer(verbose="verbose" in query, exclude=frozenset(query.get("exclude", []))))

    def one_check(name: str) -> PageHandler:
        async def page(_: Request) -> Response:
            return _plain(endpoint.answer_one(name))

        return page

    pages = {f"/{endpoint.name}/{name}": one_check(name) for name in endpoint.check_names}
    return {f"/{endpoint.name}": all_checks, **pages}


def _plain(answer: HealthResult) -> Response:
    return Response(answer.text, answer.status, headers=NO_SNIFFING)


# -- metrics ----------------------------------------------------------------------------------------------------------


def _metrics(exposer: Exposer, started_s: float) -> PageHandler:
    started = {"Process-Start-Time-Unix": str(int(started_s))}

    async def page(request: Request) -> Response:
        if request.method == "DELETE":
            exposer.reset()
            return Response("metrics reset\n")
        return await _shown(request, exposer, started)

    return page


def _resources(resources: PodResources) -> PageHandler:
    async def page(request: Request) -> Response:
        return await _shown(request, resources, {})

    return page


async def _shown(request: Request, exposer: Exposes, headers: Mapping[str, str]) -> Response:
    compress = "gzip" in request.headers.get("Accept-Encoding", "")
    body = await exposer.expose(compress=compress)
    encoding = {"Content-Encoding": "gzip"} if compress else {}
    return Response(body, content_type=CONTENT_TYPE, headers={**encoding, **headers})


# -- configuration, flags, status -----------------------------------------------------------------------------------


def _configz(config: Facts) -> PageHandler:
    async def page(_: Request) -> Response:
        body = msgspec.json.encode({"componentconfig": config()})
        return Response(body, content_type=JSON, headers=NO_SNIFFING)

    return page


def _zpage(name: str, facts: Facts, lines: Callable[[], Iterable[str]]) -> PageHandler:
    """Build the handler of a status page such as ``/statusz``.

    It answers with text, or with an API object if the Accept header names the page's kind.
    """
    kind = name.capitalize()

    async def page(request: Request) -> Response:
        for accepted in request.headers.get("Accept", "*/*").split(","):
            media_type, _, parameters = accepted.strip().partition(";")
            asked = dict(part.strip().partition("=")[::2] for part in parameters.split(";"))
            if media_type in ("*/*", "text/*", _TEXT) and "as" not in asked:
                text = "\n".join([f"\n{COMPONENT} {name}", _NOT_STABLE, "", *lines(), ""])
                return Response(text, headers=NO_SNIFFING)
            version = asked.get("v", "")
            if (asked.get("g"), asked.get("as")) == (_GROUP, kind) and version in _VERSIONS:
                return _typed(media_type, version, kind, facts())
        return status_response(406, f"only {_TEXT} and {kind} of {_GROUP} can be had here")

    return page


def _typed(media_type: str, version: str, kind: str, facts: Mapping[str, Any]) -> Response:
    document = {"kind": kind, "apiVersion": f"{_GROUP}/{version}", "metadata": {"name": COMPONENT}, **facts}
    headers = dict(NO_SNIFFING)
    if version != _VERSIONS[0]:
        headers["Warning"] = f'299 - "{_GROUP}/{version} {kind} is deprecated, ask for {_VERSIONS[0]}"'
    if media_type == JSON:
        body = msgspec.json.encode(document)
    elif media_type == "application/yaml":
        body = yaml.safe_dump(document, sort_keys=True).encode()
    else:
        return status_response(406, f"{kind} can be had as JSON or YAML")
    return Response(body, content_type=media_type, headers=headers)


def _status_facts(status: ProcessStatus, paths: list[str]) -> dict[str, Any]:
    return {
        "startTime": rfc3339_at(int(status.started_s)),
        "uptimeSeconds": int(status.now_s() - status.started_s),
        "goVersion": "",  # there is none, and the field is not optional
        "binaryVersion": status.binary_version,
        "emulationVersion": status.emulation_version,
        "paths": paths,
    }


def _status_lines(status: ProcessStatus, paths: list[str]) -> list[str]:
    minutes, seconds = divmod(int(status.now_s() - status.started_s), 60)
    hours, minutes = divmod(minutes, 60)
    return [
        f"Started: {format_date_time(status.started_s)}",
        f"Up: {hours} hr {minutes:02d} min {seconds:02d} sec",
        f"Binary version: {status.binary_version}",
        f"Emulation version: {status.emulation_version}",
        f"Paths: {' '.join(paths)}",
    ]
