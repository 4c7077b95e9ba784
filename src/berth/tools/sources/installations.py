"""Finds the scheduler's Deployment and ConfigMap, as Berth's chart renders them, in a live cluster or among files.

Any tenant can create such objects in its own namespace. So only the namespace that the user names counts, as for the
leader's pod: whoever may write Deployments there can also replace Berth.
"""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import PurePosixPath
from typing import Final, NamedTuple
from urllib.parse import quote

import msgspec

from berth.api.json_objects import JsonObject, items, section, without_nulls
from berth.api.meta import ApiStruct, ObjectMeta
from berth.kube.errors import ForbiddenError, NotFoundError
from berth.kube.leases import Lease
from berth.kube.session import Api
from berth.tools.sources.leader import DNS_NAME, SYSTEM, contact_of
from berth.tools.sources.live import decoded_body

_CONTAINER: Final = "berth"  # the chart's values can change the labels and the objects' names, but not this name
_SHARED_LEASE: Final = "kube-scheduler"
_CONFIG_FLAG: Final = "--config="
_DEPLOYMENT_HEAD: Final = {"apiVersion": "apps/v1", "kind": "Deployment"}


class Installation(NamedTuple):
    """One release of the chart. *name* is that of its Deployment, and *arguments* are those of its container."""

    name: str
    arguments: Sequence[str]
    config_place: str
    config_text: str
    notes: tuple[str, ...]


class _Reference(ApiStruct, frozen=True):
    name: str = ""


class _Projection(ApiStruct, frozen=True):
    config_map: _Reference | None = None


class _Projected(ApiStruct, frozen=True):
    sources: tuple[_Projection, ...] = ()


class _Volume(_Projection, frozen=True):
    name: str = ""
    projected: _Projected = _Projected()


class _Mount(ApiStruct, frozen=True):
    name: str = ""
    mount_path: str = ""


class _Container(ApiStruct, frozen=True):
    name: str = ""
    args: tuple[str, ...] = ()
    volume_mounts: tuple[_Mount, ...] = ()


class _PodSpec(ApiStruct, frozen=True):
    containers: tuple[_Container, ...] = ()
    volumes: tuple[_Volume, ...] = ()


class _Template(ApiStruct, frozen=True):
    spec: _PodSpec


class _Spec(ApiStruct, frozen=True):
    template: _Template
    replicas: int = 1


class _Status(ApiStruct, frozen=True):
    replicas: int = 0
    updated_replicas: int = 0
    ready_replicas: int = 0


class _Deployment(ApiStruct, frozen=True):
    metadata: ObjectMeta
    spec: _Spec
    status: _Status = _Status()


class _Scheduler(NamedTuple):
    """A Deployment that runs Berth. Its configuration is the entry *key* of one of the *config_maps*."""

    deployment: _Deployment
    arguments: Sequence[str]
    config_maps: Sequence[str]
    key: str


async def read_installation_objects(session: Api, namespace: str) -> list[JsonObject]:
    """Fetch the objects that this module reads, and leave out those that the user may not read.

    Without Berth, or without the permission to list Deployments, this costs one request.

    Raises:
        KubeError: a request failed for another reason.
        InputError: a response is no JSON object.
    """
    if not DNS_NAME.fullmatch(namespace):  # `find_leader` reports that
        return []
    place = f"namespaces/{namespace}"
    lists = await _if_readable(session, f"/apis/apps/v1/{place}/deployments")
    objects = [_DEPLOYMENT_HEAD | each for found in lists for each in items(found, "items")]
    names = [name for each in _schedulers_in(objects, namespace) for name in each.config_maps]
    for name in dict.fromkeys(names):
        objects += await _if_readable(session, f"/api/v1/{place}/configmaps/{quote(name, safe='')}")
    if names:
        lease = f"/apis/coordination.k8s.io/v1/namespaces/{SYSTEM}/leases/{_SHARED_LEASE}"
        objects += await _if_readable(session, lease)
    return objects


async def _if_readable(session: Api, path: str) -> list[JsonObject]:
    try:
        return [decoded_body(await session.request("GET", path), path)]
    except ForbiddenError, NotFoundError:
        return []


def installations_in(objects: Sequence[JsonObject], namespace: str) -> Iterator[Installation]:
    """Yield the releases in *namespace* that are not scaled to zero, and whose ConfigMap is among the *objects*."""
    for scheduler in _schedulers_in(objects, namespace):
        maps = _by_name(objects, "v1", "ConfigMap", namespace)
        texts = {name: section(maps.get(name, {}), "data").get(scheduler.key) for name in scheduler.config_maps}
        # Of several sources of a projected volume, the last one supplies the file.
        if source := next((name for name in reversed(texts) if isinstance(texts[name], str)), None):
            name = f"{namespace}/{scheduler.deployment.metadata.name}"
            notes = tuple(_notes_on(name, scheduler.deployment.status))
            yield Installation(name, scheduler.arguments, f"ConfigMap {namespace}/{source}", str(texts[source]), notes)


def kube_scheduler_leads(objects: Sequence[JsonObject]) -> bool:
    """Return True if kube-scheduler's Lease is among the *objects*, and a program other than Berth holds it."""
    found = _by_name(objects, "coordination.k8s.io/v1", "Lease", SYSTEM).get(_SHARED_LEASE)
    if found is None:
        return False
    lease = msgspec.convert(without_nulls(found), Lease)
    return bool(lease.spec.holder_identity) and contact_of(lease) is None


def _by_name(objects: Iterable[JsonObject], api_version: str, kind: str, namespace: str) -> dict[str, JsonObject]:
    """Index the objects of one kind and namespace. Of two with one name, the later one counts, as if it was applied."""
    of_kind = (each for each in objects if each["kind"] == kind and each["apiVersion"] == api_version)
    return {each["metadata"].get("name"): each for each in of_kind if each["metadata"].get("namespace") == namespace}


def _schedulers_in(objects: Iterable[JsonObject], namespace: str) -> Iterator[_Scheduler]:
    for each in _by_name(objects, "apps/v1", "Deployment", namespace).values():
        with suppress(msgspec.ValidationError):  # only files have invalid objects, which the copy reports on loading
            if found := _scheduler_of(msgspec.convert(without_nulls(each), _Deployment)):
                yield found


def _scheduler_of(deployment: _Deployment) -> _Scheduler | None:
    pod = deployment.spec.template.spec
    container = next((each for each in pod.containers if each.name == _CONTAINER), _Container())
    files = [each.removeprefix(_CONFIG_FLAG) for each in container.args if each.startswith(_CONFIG_FLAG)]
    if not (files and deployment.spec.replicas):
        return None
    file = PurePosixPath(files[-1])
    mounted = {each.name for each in container.volume_mounts if PurePosixPath(each.mount_path) == file.parent}
    sources = (source for each in pod.volumes if each.name in mounted for source in (each, *each.projected.sources))
    config_maps = [each.config_map.name for each in sources if each.config_map]
    return _Scheduler(deployment, container.args, config_maps, file.name)


def _notes_on(name: str, status: _Status) -> Iterator[str]:
    if status.replicas and not status.ready_replicas:
        yield f"No replica of the Deployment {name} is ready, so Berth may not be scheduling."
    elif status.updated_replicas < status.replicas:
        yield f"The Deployment {name} is being rolled out. Its new flags apply here, but the leader may lack them."
