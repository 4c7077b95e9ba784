"""`Snapshot`: the state of the API objects at one moment, in whole CPUs and GPUs."""

import math
from collections import Counter
from collections.abc import Container, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Final

from testkit.stories.judge.limits import Limits, Place, limits_of, place_of
from testkit.stories.judge.submission import submission_time

from berth.api.json_objects import JsonObject, items, section

GPU: Final = "nvidia.com/gpu"
MODEL: Final = f"{GPU}.model."
CRITICAL: Final = 2_000_000_000
REFUSED: Final = "(refused)"  # in place of a queue that is missing, or that the pod's namespace may not use

_DEVICES: Final = "gpu.deviceclass.resource.k8s.io/devices"
_PRODUCT: Final = "nvidia.com/gpu.product"
_ZONED: Final = "example.com/zoned"
_PICKY: Final = "example.com/picky"
_NOT_YET: Final = "9999"  # sorts after all times
_LEAST_GRACE_S: Final = 5  # a pod without a grace period also needs time to end
_FOREIGN: Final = "default-scheduler"
_RAY_TASKS: Final = ("headgroup", "submittergroup")
_VOLCANO: Final = "scheduling.volcano.sh/v1beta1"

Amounts = Counter[str]


@dataclass(eq=False)
class Node:
    name: str
    offered: Amounts
    refuses_picky: bool
    place: Place
    has_zones: bool
    model: str = ""
    is_tainted: bool = False
    zone: str = ""
    health: str = "healthy"
    is_cordoned: bool = False
    is_dead: bool = False

    @property
    def has_failed(self) -> bool:
        return self.is_cordoned or self.is_dead

    def passes_plugins(self, pod: Pod) -> bool:
        is_healthy_enough = self.health == "healthy" or (self.health == "degraded" and not pod.is_fragile)
        return is_healthy_enough and not (pod.is_picky and self.refuses_picky)

    def reaches_volume(self, pod: Pod) -> bool:
        return pod.zone in ("", self.zone)

    def admits(self, pod: Pod) -> bool:
        is_open = not self.has_failed and (pod.tolerates or not self.is_tainted)
        return is_open and self.passes_plugins(pod) and self.reaches_volume(pod)

    def is_sure_for(self, pod: Pod, left: Amounts) -> bool:
        """Return True if a NUMA zone certainly fits a pod. A node with zones has two of equal size."""
        return not self.has_zones or pod.demand[GPU] <= (left[GPU] // 2 if left[GPU] == self.offered[GPU] else 1)


@dataclass(eq=False)
class Queue:
    """A queue. Its bounds are plain mappings, since 0 differs from a resource that is not named.

    Attributes:
        reserved: the resources that the queue never lends, from Volcano's `guarantee.resource`.
        reported: the usage in the queue's status.
    """

    name: str
    parent: str
    guarantee: Mapping[str, int]
    limit: Mapping[str, int]
    reserved: Mapping[str, int]
    namespaces: list[str] | None
    reported: Amounts
    weight: int = 1


@dataclass(eq=False)
class Group:
    """A PodGroup. *counts_min_resources* is True if its `minResources` count while it runs, as Volcano's do.

    The *minimum* and the *tasks* include what the manual says about the jobs of the *operator* "ray" or "lws". While
    the gang is interrupted, *kept_position* is the time of its submission or first start. `interruptions.py` sets that
    time, *is_urgent* and *evicts_later_jobs*. `crash_loops.py` sets *is_crash_looping* and *is_in_backoff*.
    """

    key: str
    uid: str
    minimum: int
    tasks: Mapping[str, int]
    min_resources: Amounts
    queue: str
    counts_min_resources: bool
    manifest: JsonObject
    members: list[Pod] = field(default_factory=list)
    operator: str = ""
    kept_position: str = _NOT_YET
    is_urgent: bool = False
    evicts_later_jobs: bool = False
    is_crash_looping: bool = False
    is_in_backoff: bool = False

    @property
    def running(self) -> list[Pod]:
        return [pod for pod in self.members if pod.runs]

    @property
    def is_short(self) -> bool:
        return bool(self.running) and (len(self.running) < self.minimum or bool(self.unplaced_tasks))

    @property
    def unplaced_tasks(self) -> set[str]:
        """Ray needs its head and its submitter also while it runs."""
        return self.tasks.keys() - {pod.task for pod in self.running} if self.operator == "ray" else set()


@dataclass(eq=False)
class Pod:
    """A pod.

    Attributes:
        queue: empty for a pod without one.
        lacks_group: True if it names a PodGroup that does not exist.
        devices: those that are allocated to its claim, as node and name.
        message: why it waits. Empty before its first failure.
        is_leaving: True if it terminates, or the present leader has marked it as a victim.
        disruptions: how many pods of its job a PodDisruptionBudget allows to be evicted. Infinite without one.
        shared_claim: the key of its claim, if that is for all pods of its job.
        joined_gpus: those of that claim, if it waits and bound pods use them. They are not in its *demand*.
        controller: the kind of its controller, if it names one.
        run_s: in a stream, the time within which it finishes. Otherwise 0.
        tolerates: True if it may run on tainted nodes.
        replica_size: the size of its replica of a LeaderWorkerSet, or 0.
        zone: the only one that reaches its volume, if there is such a limit.
        overdue_s: from then on, a terminating pod counts in no queue, as for a ResourceQuota.
        submitted: the submission time of its job. If the job has none, the value sorts after all times.
    """

    uid: str
    name: str
    job: str
    scheduler: str
    priority: int
    demand: Amounts
    task: str
    queue: str
    group: Group | None
    lacks_group: bool
    has_claim: bool
    devices: list[tuple[str, str]]
    node: str
    nominated: str
    created: str
    scheduled: str
    message: str
    is_leaving: bool
    disruptions: float
    shared_claim: str
    controller: str
    run_s: int
    has_deadline: bool
    is_preemptable: bool
    is_picky: bool
    limits: Limits
    joined_gpus: int = 0
    model: str = ""
    tolerates: bool = False
    is_of_ray: bool = False
    replica_size: int = 0
    namespace: str = ""
    zone: str = ""
    is_fragile: bool = False
    sort_key: int = 0
    overdue_s: float = math.inf
    submitted: str = _NOT_YET

    @property
    def is_crash_looping(self) -> bool:
        return self.group is not None and self.group.is_crash_looping

    @property
    def is_in_backoff(self) -> bool:
        """The pod's gang is in a crash loop, and may not preempt yet."""
        return self.group is not None and self.group.is_in_backoff

    @property
    def position(self) -> str:
        """The time by which the pod is ordered in its queue: its job's submission, or else its own creation."""
        is_scale_up = self.controller != "Job" and not self.node and self.runs_with_others and not self.group.is_short
        return self.created if self.is_crash_looping or is_scale_up else min(self.created, self.submitted)

    def sorts_before(self, other: Pod) -> bool:
        """A user's key decides only within one queue, namespace and priority."""
        is_peer = (self.queue, self.namespace, self.priority) == (other.queue, other.namespace, other.priority)
        return is_peer and self.kept_position == other.kept_position and self.sort_key < other.sort_key

    def returns_before(self, other: Pod) -> bool:
        """Return True if the pod's gang is interrupted, and so is ahead of *other* in the same queue and priority."""
        is_peer = bool(self.queue) and (self.queue, self.priority) == (other.queue, other.priority)
        return is_peer and self.kept_position < other.kept_position

    @property
    def kept_position(self) -> str:
        return self.group.kept_position if self.group else _NOT_YET

    @property
    def runs(self) -> bool:
        return bool(self.node) and not self.is_leaving

    @property
    def owner(self) -> str:
        """The uid of its group, or else its own. Events name a preemptor by it."""
        return self.group.uid if self.group else self.uid

    @property
    def runs_with_others(self) -> bool:
        """True if members of its group run."""
        return bool(self.group and self.group.running)

    @property
    def was_nominated(self) -> bool:
        """True if it or another waiting member has a nomination, as after a preemption."""
        return any(pod.nominated and not pod.node for pod in (self.group.members if self.group else [self]))

    @property
    def is_foreign(self) -> bool:
        return self.scheduler == _FOREIGN

    @property
    def segment_members(self) -> list[Pod]:
        """The pods of its segment, with itself. Empty if it has none."""
        members = self.group.members if self.group and self.limits.segment_size else ()
        return [pod for pod in members if pod.limits.segment == self.limits.segment]


def total(pods: Iterable[Pod]) -> Amounts:
    """A shared claim counts once."""
    summed = Amounts()
    claims = set()
    for pod in pods:
        for name, amount in pod.demand.items():
            if name == GPU and pod.shared_claim:
                if pod.shared_claim in claims:
                    continue
                claims.add(pod.shared_claim)
            summed[name] = summed.get(name, 0) + amount
    return summed


def names(pods: Iterable[Pod]) -> str:
    return ", ".join(sorted(pod.name for pod in pods))


class Snapshot:
    """Nodes, queues, groups and pods. A bound pod is in the queue that has *admitted* it, by its uid."""

    def __init__(self, objects: Iterable[JsonObject], admitted: Mapping[str, str], stale_marks: Container[str]) -> None:
        self._stale_marks = stale_marks
        kinds: dict[str, list[JsonObject]] = {}
        for obj in objects:
            kinds.setdefault(obj.get("kind", ""), []).append(obj)
        self.nodes = {node.name: node for node in map(_node, kinds.get("Node", ()))}
        for each in kinds.get("ResourceSlice", ()):
            if node := self.nodes.get(each["spec"]["nodeName"]):
                node.offered[GPU] += len(each["spec"]["devices"])
        for report in kinds.get("HealthReport", ()):
            for node in self.nodes.values():
                node.health = report["states"].get(node.name, node.health)
        self._zones = dict(map(_claim_and_zone, kinds.get("PersistentVolume", ())))
        self._by_namespace = "ElasticQuota" in kinds
        queues = (*map(_elastic_quota, kinds.get("ElasticQuota", ())), *map(_volcano_queue, kinds.get("Queue", ())))
        self.queues = {queue.name: queue for queue in queues}
        self.groups = {group.key: group for group in map(_group, kinds.get("PodGroup", ()))}
        self._claims = {_key(each, each["metadata"]["name"]): each for each in kinds.get("ResourceClaim", ())}
        self._disruptions = {
            _key(budget, budget["spec"]["selector"]["matchLabels"]["job"]): budget["status"]["disruptionsAllowed"]
            for budget in kinds.get("PodDisruptionBudget", ())
        }
        self._jobs = {job["metadata"]["uid"]: job for job in kinds.get("Job", ())}
        real = (each for each in kinds.get("Pod", ()) if not each["spec"].get("schedulingGates"))  # no placeholders
        self.pods = {each["metadata"]["uid"]: self._pod(each, admitted) for each in real}
        for pod in self.pods.values():
            if not pod.node and self.sharers(pod):
                pod.joined_gpus = pod.demand.pop(GPU)
        for group in self.groups.values():
            _add_needs_of_operator(group)

    def sharers(self, pod: Pod) -> list[Pod]:
        """The bound pods that use the shared claim of a pod."""
        return [other for other in self.bound if other.shared_claim == pod.shared_claim] if pod.shared_claim else []

    def path(self, name: str) -> list[Queue]:
        """A queue and its ancestors. Empty if there is no such queue."""
        queue = self.queues.get(name)
        return [] if queue is None else [queue, *self.path(queue.parent)]

    def below(self, queue: Queue | None, pods: Iterable[Pod]) -> list[Pod]:
        """The *pods* that count in a queue. None stands for the cluster."""
        return [pod for pod in pods if queue is None or queue in self.path(pod.queue)]

    def branches(self, one: str, other: str) -> tuple[Queue, Queue]:
        """The two queues below the common parent of two leaves."""
        pairs = zip(reversed(self.path(one)), reversed(self.path(other)), strict=False)
        return next((mine, theirs) for mine, theirs in pairs if mine is not theirs)

    @property
    def bound(self) -> list[Pod]:
        return [pod for pod in self.pods.values() if pod.node]

    @property
    def running(self) -> list[Pod]:
        return [pod for pod in self.pods.values() if pod.runs]

    def _pod(self, obj: JsonObject, admitted: Mapping[str, str]) -> Pod:
        meta = obj["metadata"]
        spec = obj["spec"]
        status = section(obj, "status")
        annotations = section(meta, "annotations")
        conditions = {each["type"]: each for each in items(status, "conditions") if each["status"] == "True"}
        stateful_sets = (owner["uid"] for owner in items(meta, "ownerReferences") if owner["kind"] == "StatefulSet")
        group_name = (
            section(spec, "schedulingGroup").get("podGroupName")
            or meta["labels"].get("scheduling.x-k8s.io/pod-group")
            or annotations.get("scheduling.k8s.io/group-name")
            or next((f"podgroup-{uid}" for uid in stateful_sets), "")
        )
        group = self.groups.get(_key(obj, group_name))
        uses = items(status, "resourceClaimStatuses") or items(spec, "resourceClaims")
        claims = [self._claims[_key(obj, use["resourceClaimName"])] for use in uses]
        job_key = _key(obj, meta["labels"].get("job", ""))
        demand = _amounts(spec["containers"][0]["resources"]["requests"])
        for claim in claims:
            demand[GPU] += claim["spec"]["devices"]["requests"][0]["exactly"]["count"]
        allocations = (section(section(section(claim, "status"), "allocation"), "devices") for claim in claims)
        named = (group and group.queue) or annotations.get("scheduling.volcano.sh/queue-name", "")
        is_marked = "DisruptionTarget" in conditions and meta["uid"] not in self._stale_marks
        mounted = (_key(obj, each["persistentVolumeClaim"]["claimName"]) for each in spec.get("volumes", ()))
        pod = Pod(
            uid=meta["uid"],
            name=meta["name"],
            job=meta["labels"].get("job", ""),
            scheduler=spec["schedulerName"],
            priority=spec["priority"],
            demand=demand,
            task=annotations.get("volcano.sh/task-spec", ""),
            queue=admitted[meta["uid"]] if meta["uid"] in admitted else self._queue_for(meta["namespace"], named),
            group=group,
            lacks_group=bool(group_name) and group is None,
            has_claim=bool(claims),
            devices=[(it["pool"], it["device"]) for each in allocations for it in items(each, "results")],
            node=spec.get("nodeName", ""),
            nominated=status.get("nominatedNodeName", ""),
            created=meta["creationTimestamp"],
            scheduled=conditions.get("PodScheduled", {}).get("lastTransitionTime", _NOT_YET),
            message="".join(
                it.get("message", "") for it in items(status, "conditions") if it["type"] == "PodScheduled"
            ),
            disruptions=self._disruptions.get(job_key, math.inf),
            shared_claim=job_key if job_key in self._claims else "",
            controller="".join(owner["kind"] for owner in items(meta, "ownerReferences")),
            run_s=int(annotations.get("example.com/run-s", 0)),
            has_deadline="activeDeadlineSeconds" in spec,
            is_leaving="deletionTimestamp" in meta or is_marked,
            is_preemptable=annotations.get("volcano.sh/preemptable") != "false",
            is_picky=_PICKY in meta["labels"],
            limits=limits_of(obj, group.manifest if group else {"metadata": {}, "spec": {}})
            if group_name
            else Limits(),
            model=section(spec, "nodeSelector").get(_PRODUCT, ""),
            tolerates=bool(spec.get("tolerations")),
            is_of_ray="ray.io/node-type" in meta["labels"],
            replica_size=int(annotations.get("leaderworkerset.sigs.k8s.io/size", 0)),
            namespace=meta["namespace"],
            zone="".join(self._zones[claim] for claim in mounted),
            is_fragile="example.com/fragile" in meta["labels"],
            sort_key=int(annotations.get("example.com/sort-key", 0)),
            overdue_s=_overdue_s(obj),
        )
        if self.queues:
            pod.submitted = submission_time(obj, group.manifest if group else {}, self._jobs) or _NOT_YET
        if pod.node and pod.queue == REFUSED:  # another scheduler has bound it
            pod.queue = ""
        if group:
            group.members.append(pod)
        return pod

    def _queue_for(self, namespace: str, named: str) -> str:
        if self._by_namespace or not self.queues:
            return namespace if namespace in self.queues else ""
        if not named:
            return min((name for name, it in self.queues.items() if namespace in (it.namespaces or ())), default="")
        path = self.path(named)
        return named if path and all(it.namespaces is None or namespace in it.namespaces for it in path) else REFUSED


def _add_needs_of_operator(group: Group) -> None:
    present = [pod for pod in group.members if not pod.is_leaving]
    tasks = {pod.task for pod in present}
    if any(pod.task in _RAY_TASKS or pod.is_of_ray for pod in present):
        group.operator = "ray"
        group.tasks = {task: 1 for task in _RAY_TASKS if task in tasks or task == _RAY_TASKS[0]}
        group.minimum += len(group.tasks) - 1
    elif size := max((pod.replica_size for pod in present), default=0):
        group.operator = "lws"
        group.minimum = size if "worker" in tasks else 1


def _overdue_s(pod: JsonObject) -> float:
    if (end := pod["metadata"].get("deletionTimestamp")) is None:
        return math.inf
    return datetime.fromisoformat(end).timestamp() + max(pod["spec"]["terminationGracePeriodSeconds"], _LEAST_GRACE_S)


def _key(obj: JsonObject, name: str) -> str:
    return f"{obj['metadata']['namespace']}/{name}"


def _amounts(quantities: Mapping[str, str]) -> Amounts:
    """Read whole numbers. A GPU counts alike, whether a claim or a request asks for it."""
    known = ((GPU if name == _DEVICES else name, each) for name, each in quantities.items())
    return Amounts({name: int(each) for name, each in known if name == "cpu" or name.startswith(GPU)})


def _node(obj: JsonObject) -> Node:
    meta = obj["metadata"]
    offered = _amounts(obj["status"]["allocatable"])
    taints = {taint["key"] for taint in items(section(obj, "spec"), "taints")}
    return Node(
        meta["name"],
        offered,
        _PICKY in meta["labels"],
        place_of(obj),
        _ZONED in meta["labels"],
        meta["labels"].get(_PRODUCT, ""),
        GPU in taints,
        meta["labels"].get("topology.kubernetes.io/zone", ""),
        is_cordoned=section(obj, "spec").get("unschedulable", False),
        is_dead="node.kubernetes.io/unreachable" in taints,
    )


def _claim_and_zone(volume: JsonObject) -> tuple[str, str]:
    claim = volume["spec"]["claimRef"]
    terms = items(section(section(volume["spec"], "nodeAffinity"), "required"), "nodeSelectorTerms")
    return f"{claim['namespace']}/{claim['name']}", terms[0]["matchExpressions"][0]["values"][0] if terms else ""


def _elastic_quota(obj: JsonObject) -> Queue:
    guarantee, limit = (dict(_amounts(obj["spec"][name])) for name in ("min", "max"))
    reported = _amounts(section(section(obj, "status"), "used"))
    return Queue(obj["metadata"]["namespace"], "", guarantee, limit, {}, None, reported)


def _volcano_queue(obj: JsonObject) -> Queue:
    spec = obj["spec"]
    bounds = (dict(_amounts(each)) for each in (spec["deserved"], spec["capability"], spec["guarantee"]["resource"]))
    namespaces = obj["metadata"]["annotations"].get("berth.dev/namespaces")
    reported = _amounts(section(section(obj, "status"), "allocated"))
    allowed = namespaces and namespaces.split(",")
    return Queue(obj["metadata"]["name"], spec["parent"], *bounds, allowed, reported, spec["weight"])


def _group(obj: JsonObject) -> Group:
    spec = obj["spec"]
    return Group(
        key=_key(obj, obj["metadata"]["name"]),
        uid=obj["metadata"]["uid"],
        minimum=spec.get("minMember") or spec["schedulingPolicy"]["gang"]["minCount"],
        tasks=section(spec, "minTaskMember"),
        min_resources=_amounts(section(spec, "minResources")),
        queue=spec.get("queue", ""),
        counts_min_resources=obj["apiVersion"] == _VOLCANO,
        manifest=obj,
    )
