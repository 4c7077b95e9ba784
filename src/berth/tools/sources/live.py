"""Builds a snapshot of a live cluster by listing objects from its API server. Berth need not be installed there."""

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Sequence
from contextlib import suppress
from typing import Any, Final
from urllib.parse import quote, urlencode

import msgspec
from msgspec.structs import replace

from berth.api import kueue
from berth.api.json_objects import JsonObject, items, section
from berth.core.batch.quotas.queue_readers import READERS
from berth.core.cluster.jobs import group_kinds
from berth.core.cluster.stores import kinds
from berth.core.cluster.stores.objects import Kind
from berth.core.cluster.topology.hyper_nodes import HYPER_NODE
from berth.core.config.releases import MINORS
from berth.kube.discovery import discover, server_version
from berth.kube.errors import ApiError, ForbiddenError, NotFoundError
from berth.kube.session import Api
from berth.simulated.apiserver.kinds.catalogue import built_in
from berth.simulated.controllers.state import Id, full_kind, id_of
from berth.simulated.worlds.running_pods import RunningPod, SourceItem, split
from berth.simulated.worlds.simulated_api_server import plural_of
from berth.simulated.worlds.skipped import Skipped
from berth.simulated.worlds.snapshot import InputError, KueueLists, Snapshot
from berth.tools.explain.facts.relaxed_bindings import RELAXED_REASON
from berth.tools.explain.workloads.missing_pods import lacks_pods_silently
from berth.tools.records.migrations import with_current_messages
from berth.tools.sources import legacy_dra_versions
from berth.tools.sources.operator_kinds import job_reference
from berth.tools.sources.owner_reader import OWNERS_TIMEOUT_S, OwnerReader
from berth.tools.sources.pod_items import trimmed
from berth.tools.sources.responses import PodPages, decoded_response
from berth.tools.sources.skipped_note import skipped_note

_ORIGIN: Final = "the API server"
_PAGE: Final = 1000  # objects for each request; few round trips, and little memory in the API server
_MAX_CONCURRENT: Final = 4  # requests; this hides the round trips without loading the API server
_MAX_NAMESPACES: Final = 10  # that are listed one by one; each costs a request for each kind
_MAX_EVENTS: Final = 5000  # of one list; the API server reads them from etcd, which is slow
_SCHEDULER_KINDS: Final = [
    *(each for module in (kinds, group_kinds) for each in vars(module).values() if isinstance(each, Kind)),
    *(reader.kind for reader in READERS.values()),
]
_SIMULATOR_KINDS: Final = [
    Kind[Any](plural, dict, group_version, plural)
    for group_version, plurals in {
        "v1": ("limitranges",),
        "apps/v1": ("deployments", "daemonsets"),
        "batch/v1": ("jobs",),
        "node.k8s.io/v1": ("runtimeclasses",),
        "resource.k8s.io/v1": ("resourceclaimtemplates",),
        "scheduling.k8s.io/v1": ("priorityclasses",),
    }.items()
    for plural in plurals
]
_KUEUE_PLURALS: Final = ("workloads", "localqueues", "clusterqueues")
_EVENT: Final = Kind[Any]("Event", dict, "v1", "events")
_ROUTINE: Final = ("Scheduled", "Pulled", "Created", "Started", "Killing", "SuccessfulDelete", "ScalingReplicaSet")
_RELEVANT_EVENTS: Final = ",".join(["source!=default-scheduler", *(f"reason!={each}" for each in _ROUTINE)])
_EARLY_PLURALS: Final = ("resourceclaims", "resourceclaimtemplates", "resourceslices", "deviceclasses")
_CLUSTER_SCOPED: Final = {
    *(each.plural for each in built_in(MINORS[-1], pod_groups=True) if not each.namespaced),
    "clusterqueues",
    "hypernodes",
    "queues",
}
_Decode = Callable[[bytes], JsonObject]


class ListsForbiddenError(InputError):
    """The user lacks permission to list all nodes or all pods."""


async def read_live(
    session: Api, extra_kinds: Collection[Kind[Any]] = (), *, lazy_running_pods: bool = False, asked: Id | None = None
) -> Snapshot:
    """Return a snapshot of the cluster's objects that matter for scheduling, sorted by creation time.

    If the user may not list a kind cluster-wide, the snapshot gets a note, and the kind is listed in up to 10
    namespaces that have pending or missing pods.

    With *lazy_running_pods*, most running pods go to `Snapshot.running`, where their manifests are decoded lazily.
    *asked* is the object that the user asks about. The custom resources that own it, and its namespace's events about
    preemptions and relaxed spreads, are fetched too.

    Raises:
        ListsForbiddenError: the user may not list nodes or pods.
        KubeError: a request to the API server failed.
    """
    version = await server_version(session)
    pods = PodPages()
    lists = _Lists(session, pods.decoded if lazy_running_pods else decoded_response)
    objects, denied = await lists.of_kinds((*extra_kinds, *_SCHEDULER_KINDS, *_SIMULATOR_KINDS, HYPER_NODE))
    for kind, error in denied.items():
        if kind.path in (kinds.POD.path, kinds.NODE.path):
            raise ListsForbiddenError(
                f"permission to list all nodes and all pods is needed: {error.message}"
            ) from error
    namespaces = _troubled_namespaces(each for each in (*objects, *pods.pods) if isinstance(each, dict))
    found, refused = await lists.by_namespace(denied, namespaces)
    objects, running = split(_oldest_first([*objects, *found, *pods.pods]))
    events, owners, kueue_lists = await asyncio.gather(
        lists.events(namespaces if len(namespaces) <= _MAX_NAMESPACES else [""], asked),
        lists.owners(asked, objects, running),
        lists.kueue(namespaces),
    )
    objects += owners
    # Few clusters have HyperNodes, so a missing permission matters only if the configuration reads them.
    missed = sorted(each for each in refused if each != HYPER_NODE.plural or HYPER_NODE in extra_kinds)
    notes = (f"You may not list {', '.join(missed)} in the whole cluster.",) if missed else ()
    gaps = (*notes, skipped_note(lists.skipped)) if lists.skipped else notes
    snapshot = Snapshot(_oldest_first(objects), time.time(), version.release, origin=_ORIGIN, notes=notes, gaps=gaps)
    return replace(snapshot, running=running, events=events, refused=refused, skipped=lists.skipped, kueue=kueue_lists)


async def read_namespace(session: Api, namespace: str, pod_name: str = "", asked: Id | None = None) -> Snapshot:
    """Return a snapshot of one namespace of a live cluster, for a user who may not list all nodes and pods.

    If the user may not even list the namespace's pods, only the pod *pod_name* is fetched. *asked* is the object that
    the user asks about. The custom resources that own it, and the namespace's events about preemptions and relaxed
    spreads, are fetched too.

    Raises:
        KubeError: a request to the API server failed, or the user may not read the pods.
    """
    version = await server_version(session)
    lists = _Lists(session)
    wanted = (*_SCHEDULER_KINDS, *_SIMULATOR_KINDS)
    objects, denied = await lists.of_kinds(_namespaced(wanted), namespace)
    if forbidden := next((error for kind, error in denied.items() if kind.path == kinds.POD.path), None):
        if not pod_name:
            raise forbidden
        path = f"{_path(kinds.POD, namespace)}/{quote(pod_name, safe='')}"
        objects.append(trimmed(decoded_body(await session.request("GET", path), path)))
    listed = {kind.plural for kind in _namespaced(wanted)} - {kind.plural for kind in denied}
    return Snapshot(
        _oldest_first(map(with_current_messages, objects + await lists.owners(asked, objects, ()))),
        time.time(),
        version.release,
        origin=f"{_ORIGIN}, only the namespace {namespace}",
        events=list(map(with_current_messages, await lists.events([namespace], asked))),
        refused={kind.plural: (namespace,) if kind.plural in listed else () for kind in wanted},
        skipped=lists.skipped,
        kueue=await lists.kueue([namespace]),
    )


def _namespaced(wanted: Iterable[Kind[Any]]) -> list[Kind[Any]]:
    return [kind for kind in wanted if kind.plural not in _CLUSTER_SCOPED]


def _oldest_first[ItemT: SourceItem](objects: Iterable[ItemT]) -> list[ItemT]:
    return sorted(objects, key=_creation_time)


def _creation_time(item: SourceItem) -> str:
    if isinstance(item, RunningPod):
        return item.pod.metadata.creation_timestamp or ""
    return item["metadata"].get("creationTimestamp") or ""


def _troubled_namespaces(objects: Iterable[JsonObject]) -> list[str]:
    return sorted({each["metadata"]["namespace"] for each in objects if _is_troubled(each)})


def _is_troubled(obj: JsonObject) -> bool:
    """Return whether *obj* is a pending pod, or a workload that lacks pods and reports the reason only in events."""
    if (obj["apiVersion"], obj["kind"]) == ("v1", "Pod"):
        return bool(section(obj, "status").get("phase", "Pending") == "Pending")
    return obj["apiVersion"] in ("apps/v1", "batch/v1") and lacks_pods_silently(obj)


def _path(kind: Kind[Any], namespace: str) -> str:
    return replace(kind, namespace=quote(namespace, safe="")).watched_path


def decoded_body(body: bytes, path: str, decode: _Decode = decoded_response) -> JsonObject:
    try:
        return decode(body)
    except msgspec.MsgspecError as error:
        raise InputError(f"GET {path}: want an object in JSON: {error}") from error


class _Lists:
    """Lists objects from the API server, a few requests at a time. An empty namespace stands for all.

    Attributes:
        skipped: the objects that are served only in a version that cannot be read.
    """

    def __init__(self, session: Api, decode_pods: _Decode = decoded_response) -> None:
        self._decode_pods = decode_pods
        self.skipped: list[Skipped] = []
        self._session = session
        self._semaphore = asyncio.Semaphore(_MAX_CONCURRENT)

    async def of_kinds(
        self, wanted: Iterable[Kind[Any]], namespace: str = ""
    ) -> tuple[list[JsonObject], dict[Kind[Any], ForbiddenError]]:
        """Return the objects of the *wanted* kinds, and the error for each kind that the caller may not list."""
        distinct = list({kind.path: kind for kind in wanted}.values())
        lists = await asyncio.gather(*(self._all(kind, namespace) for kind in distinct), return_exceptions=True)
        objects = list[JsonObject]()
        denied = dict[Kind[Any], ForbiddenError]()
        for kind, found in zip(distinct, lists, strict=True):
            if isinstance(found, list):
                objects += found
            elif isinstance(found, ForbiddenError):
                denied[kind] = found
            else:
                raise found
        return objects, denied

    async def by_namespace(
        self, denied: Collection[Kind[Any]], namespaces: Sequence[str]
    ) -> tuple[list[JsonObject], dict[str, tuple[str, ...]]]:
        """List the kinds that were *denied* cluster-wide in each of the first 10 *namespaces*.

        Return the objects, and a map from each kind's plural to the namespaces in which listing succeeded.
        """
        objects = list[JsonObject]()
        refused: dict[str, tuple[str, ...]] = {kind.plural: () for kind in denied}
        for namespace in namespaces[:_MAX_NAMESPACES]:
            found, still_denied = await self.of_kinds(_namespaced(denied), namespace)
            objects += found
            for plural in {kind.plural for kind in _namespaced(denied)} - {kind.plural for kind in still_denied}:
                refused[plural] += (namespace,)
        return objects, refused

    async def kueue(self, namespaces: Sequence[str]) -> KueueLists:
        """List Kueue's Workloads and queues cluster-wide, or in the first 10 *namespaces* where that is forbidden.

        If Kueue is not installed, or the API server returns an error, the result says so and has no objects.
        """
        versions = [f"{kueue.GROUP}/{each}" for each in kueue.VERSIONS]
        try:
            served = await discover(self._session, versions)
            version = next((each for each in versions if each in served.served), None)
            if version is None:
                return KueueLists(is_installed=False)
            objects, denied = await self.of_kinds(Kind[Any](each, dict, version, each) for each in _KUEUE_PLURALS)
            found, refused = await self.by_namespace(denied, namespaces)
        except ApiError as error:  # Kueue's conversion webhook may be down, which must not hide all other causes
            return KueueLists(error=error.message)
        return KueueLists(objects=objects + found, refused=refused)

    async def owners(
        self, asked: Id | None, objects: list[JsonObject], running_pods: Sequence[RunningPod]
    ) -> list[JsonObject]:
        """Fetch the custom resources, such as a RayJob, that directly or indirectly own the object *asked*.

        If *asked* is not among the listed *objects*, it may be such an owner itself. The search then starts from
        objects whose names contain its name, from pending pods, and from workloads that lack pods. *running_pods* are
        the pods that *objects* omits. Errors and timeouts only shorten the result.
        """
        if asked is None:
            return []
        known = {id_of(full_kind(each), each): each for each in objects}
        running = {Id("Pod", each.pod.metadata.namespace, each.pod.metadata.name): each for each in running_pods}
        below = [known[asked]] if asked in known else []
        if not below and asked.kind != "Pod":
            near = [key for key in (*known, *running) if asked.namespace in ("", key.namespace)]
            below = [known.get(key) or running[key].manifest() for key in near if asked.name and asked.name in key.name]
            below += (known[key] for key in near if key in known and _is_troubled(known[key]))

        def get(*key: str) -> JsonObject | None:
            return running[Id(*key)].manifest() if key in running else known.get(Id(*key))

        reader = OwnerReader(self._session, get)
        with suppress(TimeoutError):
            async with asyncio.timeout(OWNERS_TIMEOUT_S):
                if reference := job_reference(asked.kind, asked.name):  # the job may have no pods yet
                    await reader.read(reference, asked.namespace)
                for each in below:
                    await reader.read_above(each)
        return reader.found

    async def events(self, namespaces: Sequence[str], asked: Id | None) -> list[JsonObject]:
        reasons = ("Preempted", RELAXED_REASON)
        of_asked = [self._events(asked.namespace, f"reason={each}") for each in reasons] if asked and asked.name else []
        lists = await asyncio.gather(*map(self._events, namespaces), *of_asked)
        return [event for each in lists for event in each]

    async def _events(self, namespace: str, selector: str = _RELEVANT_EVENTS) -> list[JsonObject]:
        events = list[JsonObject]()
        with suppress(ForbiddenError, NotFoundError):  # events are optional: explanations only quote them
            async for page in self._pages(_EVENT, namespace, fieldSelector=selector):
                events += page
                if len(events) >= _MAX_EVENTS:
                    break
        return events

    async def _all(self, kind: Kind[Any], namespace: str) -> list[JsonObject]:
        """List a kind in the newest served API version, or return [] if none is served. Only DRA kinds have several."""
        has_early = kind.group_version == legacy_dra_versions.CURRENT_VERSION and kind.plural in _EARLY_PLURALS
        versions = list(kind.group_versions)
        if has_early:
            versions += legacy_dra_versions.EARLY_VERSIONS
        for version in versions:
            with suppress(NotFoundError):
                pages = self._pages(replace(kind, group_version=version), namespace)
                return self._readable([each async for page in pages for each in page])
        return []

    def _readable(self, objects: list[JsonObject]) -> list[JsonObject]:
        if objects and legacy_dra_versions.is_unread(objects[0]):
            self.skipped += map(legacy_dra_versions.skipped, objects)
            return []
        return [legacy_dra_versions.with_flat_claims(legacy_dra_versions.in_v1(each)) for each in objects]

    async def _pages(self, kind: Kind[Any], namespace: str, **query: str) -> AsyncIterator[list[JsonObject]]:
        path = _path(kind, namespace)
        decode = self._decode_pods if kind.path == kinds.POD.path else decoded_response
        query["limit"] = str(_PAGE)
        while query.get("continue") != "":
            async with self._semaphore:
                page = decoded_body(await self._session.request("GET", f"{path}?{urlencode(query)}"), path, decode)
            head = {"apiVersion": kind.group_version, "kind": page.get("kind", "").removesuffix("List")}
            if plural_of(head) != kind.plural:
                head["plural"] = kind.plural
            yield [trimmed(head | each) for each in items(page, "items")]
            query["continue"] = section(page, "metadata").get("continue") or ""
