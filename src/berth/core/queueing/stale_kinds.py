"""`StaleKinds`: the kinds whose watches may have missed changes, and the pods that must wait for them.

A pod *needs* a kind if an unseen change of that kind could alter the decision about the pod. For example, while the
watch of PersistentVolumes is interrupted, a pod with a claim is *held*, and a pod without volumes is scheduled.

The rules must not trust the stale objects themselves. Every pod needs the tenant queues, because a queue for its
namespace may have been created unseen. A kind without a rule is needed by all pods of the profiles that watch it.
A system-critical pod needs no custom resource, because that pod may serve the resource's conversion webhook.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, Final

from berth.api.owner_groups import owner_group_name
from berth.api.pod import Pod
from berth.core.cluster.cache import Cluster
from berth.core.cluster.jobs import group_kinds
from berth.core.cluster.jobs.custom_group_apis import CUSTOM_FORMS
from berth.core.cluster.jobs.group_specs import Form
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.preemptions import SYSTEM_CRITICAL
from berth.core.cluster.stores import kinds
from berth.core.cluster.stores.objects import Kind
from berth.core.cluster.stores.quota_kinds import ELASTIC_QUOTA, VOLCANO_QUEUE
from berth.core.cluster.topology.hyper_nodes import HYPER_NODE
from berth.core.framework.interface import Lookups
from berth.core.framework.profile import Profile
from berth.core.framework.protocol_check import implements

_Rule = Callable[[Cluster, PodInfo], bool]

_NEEDED_BY_ALL: Final = frozenset((kinds.NODE, kinds.POD))

# The suffix k8s.io does not identify these groups, because custom resources such as NodeResourceTopology have it too.
_BUILT_IN_GROUPS: Final = frozenset(("", "apps", "autoscaling", "batch", "policy")) | {
    f"{name}.k8s.io"
    for name in (
        "admissionregistration",
        "apiextensions",
        "apiregistration",
        "certificates",
        "coordination",
        "discovery",
        "events",
        "flowcontrol.apiserver",
        "networking",
        "node",
        "rbac.authorization",
        "resource",
        "scheduling",
        "storage",
    )
}


def _has_volumes(_cluster: Cluster, pod: PodInfo) -> bool:
    return bool(pod.volumes)


def _has_devices(cluster: Cluster, pod: PodInfo) -> bool:
    return bool(pod.pod.spec.resource_claims or cluster.device_classes.backed(pod.asked))


def _may_have_devices(_cluster: Cluster, pod: PodInfo) -> bool:
    """Return True for claims and for all extended resources, which an unseen DeviceClass may provide."""
    return bool(pod.pod.spec.resource_claims) or any("/" in name for name in pod.asked)


def _may_be_spread_by_service(_cluster: Cluster, pod: PodInfo) -> bool:
    return bool(pod.pod.metadata.labels) and not pod.pod.spec.topology_spread_constraints


def _may_meet_affinity(cluster: Cluster, pod: PodInfo) -> bool:
    """Return True if the pod or a placed pod has an inter-pod affinity, whose terms can select namespaces by label."""
    affinity = pod.pod.spec.affinity
    return bool(affinity and (affinity.pod_affinity or affinity.pod_anti_affinity)) or bool(cluster.table.carried_terms)


def _is_owned_by(kind: Kind[Any], _cluster: Cluster, pod: PodInfo) -> bool:
    return any(owner.kind == kind.name for owner in pod.pod.metadata.owner_references)


def _names_built_in_group(_cluster: Cluster, pod: PodInfo) -> bool:
    return pod.pod.spec.scheduling_group is not None


def _may_join(form: Form, _cluster: Cluster, pod: PodInfo) -> bool:
    if CUSTOM_FORMS[form].name_in(pod.pod.metadata):
        return True
    return form is Form.VOLCANO and bool(owner_group_name(pod.pod.metadata))


def _is_member(cluster: Cluster, pod: PodInfo) -> bool:
    return cluster.group_of(pod.pod) is not None


_VOLUME_KINDS: Final = (
    kinds.PERSISTENT_VOLUME,
    kinds.PERSISTENT_VOLUME_CLAIM,
    kinds.STORAGE_CLASS,
    kinds.CSI_NODE,
    kinds.CSI_DRIVER,
    kinds.CSI_STORAGE_CAPACITY,
    kinds.VOLUME_ATTACHMENT,
)
_OWNER_KINDS: Final[tuple[Kind[Any], ...]] = (kinds.REPLICATION_CONTROLLER, *group_kinds.OWNER_KINDS.values())

# The tables are keyed by name, because a kind is served in one of several versions.
_DEVICE_RULES: Final[Mapping[str, _Rule]] = {
    kinds.RESOURCE_CLAIM.name: _has_devices,
    kinds.RESOURCE_SLICE.name: _has_devices,
    kinds.DEVICE_TAINT_RULE.name: _has_devices,
    kinds.DEVICE_CLASS.name: _may_have_devices,
}
_GROUP_RULES: Final[Mapping[str, _Rule]] = {
    group_kinds.POD_GROUP.name: _names_built_in_group,
    group_kinds.COMPOSITE_POD_GROUP.name: _names_built_in_group,
    group_kinds.PRIORITY_CLASS.name: _is_member,
    group_kinds.SUCCEEDED_POD.name: _is_member,
    **{row.kind.name: partial(_may_join, form) for form, row in CUSTOM_FORMS.items()},
}
_RULES: Final[Mapping[str, _Rule]] = {
    **{kind.name: _has_volumes for kind in _VOLUME_KINDS},
    **{kind.name: partial(_is_owned_by, kind) for kind in _OWNER_KINDS},
    **_DEVICE_RULES,
    **_GROUP_RULES,
    HYPER_NODE.name: _is_member,
    kinds.SERVICE.name: _may_be_spread_by_service,
    kinds.NAMESPACE.name: _may_meet_affinity,
    kinds.POD_DISRUPTION_BUDGET.name: lambda _cluster, _pod: False,
}
_QUOTA_KINDS: Final = (ELASTIC_QUOTA.name, VOLCANO_QUEUE.name)


class StaleKinds:
    """Knows the stale kinds, and answers which of them a pod needs.

    Attributes:
        since_s: the time at which each kind became stale, oldest first. Empty if all kinds are fresh.
        profiles: the active profiles.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.since_s: dict[Kind[Any], float] = {}
        self.profiles: Mapping[str, Profile] = {}
        self._rules: dict[str, list[tuple[Kind[Any], _Rule | None]]] = {}  # a cache by profile; None matches all pods

    def use(self, profiles: Mapping[str, Profile]) -> None:
        self.profiles = profiles
        self._rules = {}

    def replace(self, stale: Iterable[Kind[Any]], now_s: float) -> None:
        times_s = ((kind, self.since_s.get(kind, now_s)) for kind in stale)
        self.since_s = dict(sorted(times_s, key=lambda each: (each[1], each[0] not in _NEEDED_BY_ALL, each[0].name)))
        self._rules = {}

    @property
    def holds_all_pods(self) -> bool:
        return not _NEEDED_BY_ALL.isdisjoint(self.since_s)

    def needed_by(self, pods: Sequence[PodInfo], victims: Sequence[PodInfo] = ()) -> Kind[Any] | None:
        """Return a stale kind that is needed to schedule one of *pods* or to evict *victims* for them, or None."""
        for pod in pods:
            for kind, rule in self._rules_of(pod.pod.spec.scheduler_name):
                if (rule is None or rule(self._cluster, pod)) and not _is_exempt(pod.pod, kind):
                    return kind
        if not victims:
            return None
        for kind in self.since_s:
            if self._protects(kind, victims) and not all(_is_exempt(pod.pod, kind) for pod in pods):
                return kind
        return None

    def _protects(self, kind: Kind[Any], victims: Sequence[PodInfo]) -> bool:
        """Return True if objects of *kind* decide whether the *victims* may be evicted, or which pods go with them."""
        if rule := _GROUP_RULES.get(kind.name):
            return any(rule(self._cluster, victim) for victim in victims)
        return kind.name in (kinds.POD_DISRUPTION_BUDGET.name, *_QUOTA_KINDS)

    def _rules_of(self, profile_name: str) -> list[tuple[Kind[Any], _Rule | None]]:
        if profile_name not in self._rules:
            self._rules[profile_name] = self._find_rules(self.profiles.get(profile_name))
        return self._rules[profile_name]

    def _find_rules(self, profile: Profile | None) -> list[tuple[Kind[Any], _Rule | None]]:
        if profile is None:  # a reload has removed it during a binding, so its plugins are unknown
            return [(kind, _RULES.get(kind.name)) for kind in self.since_s]
        watched = {kinds.NODE.name, kinds.POD.name, *(kind.name for kind in self._cluster.groups.kinds)}
        for_any_pod = set[str]()  # a user's plugin can read the devices for a pod that asks for none
        for name, plugin in profile.plugins.items():
            own = {kind.name for kind in plugin.kinds()} if implements(plugin, Lookups) else set()
            watched |= own
            if profile.traits[name].is_users and not profile.traits[name].is_bundled:
                for_any_pod |= own & _DEVICE_RULES.keys()
        stale = (kind for kind in self.since_s if kind.name in watched)
        return [(kind, None if kind.name in for_any_pod else _RULES.get(kind.name)) for kind in stale]


def _is_exempt(pod: Pod, kind: Kind[Any]) -> bool:
    return pod.priority >= SYSTEM_CRITICAL and kind.group_version.rpartition("/")[0] not in _BUILT_IN_GROUPS
