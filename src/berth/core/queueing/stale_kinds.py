"""`StaleKinds`: the kinds whose watches may have missed changes, and the pods that must wait for them.

A kind is *stale* if its watch was interrupted, or if it has never been listed. A pod *needs* a kind if an unseen object
of that kind could forbid the pod's placement. For example, while the watch of PersistentVolumes is interrupted, a pod
with a claim is *held*, and a pod without volumes is scheduled. A kind that only feeds a score holds no pod.

An object may have been created unseen, so its absence from the cache proves nothing. A plugin can replace the rules
below with its own (`SelectiveLookups`). A kind without any rule is needed by all pods of the profiles that watch it.

An eviction also needs the kinds that could protect its victims: disruption budgets, tenant queues, and their groups.

A system-critical pod needs no custom resource, because that pod may serve the resource's conversion webhook. That does
not apply to a pod with devices, because any tenant can make a pod system-critical, and so exceed a limit of devices.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Final

from berth.api.owner_groups import minimum_of
from berth.core.cluster.cache import Cluster
from berth.core.cluster.jobs import group_kinds
from berth.core.cluster.jobs.custom_group_apis import CUSTOM_FORMS
from berth.core.cluster.jobs.group_specs import Form
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.preemptions import SYSTEM_CRITICAL
from berth.core.cluster.stores import kinds
from berth.core.cluster.stores.objects import Kind
from berth.core.cluster.stores.quota_kinds import DEFAULT_CLASSES, ELASTIC_QUOTA, VOLCANO_QUEUE
from berth.core.cluster.table.volumes import claims_of
from berth.core.cluster.topology.hyper_nodes import HYPER_NODE
from berth.core.framework.interface import Lookups, SelectiveLookups, StaleRule
from berth.core.framework.profile import Profile
from berth.core.framework.protocol_check import implements

_Rule = Callable[[Cluster, PodInfo], bool]

_NEEDED_BY_ALL: Final[frozenset[Kind[Any]]] = frozenset((kinds.NODE, kinds.POD))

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


def _always(_cluster: Cluster, _pod: PodInfo) -> bool:
    return True


def _never(_cluster: Cluster, _pod: PodInfo) -> bool:
    return False


def _has_volumes(_cluster: Cluster, pod: PodInfo) -> bool:
    return bool(pod.volumes)


def _has_unbound_claim(cluster: Cluster, pod: PodInfo) -> bool:
    namespace = pod.pod.metadata.namespace
    uses = claims_of(pod.pod, pod.volumes)
    claims = (cluster.objects.get(kinds.PERSISTENT_VOLUME_CLAIM, use.name, namespace) for use in uses)
    return not all(claim and claim.spec.volume_name for claim in claims)


def _has_devices(cluster: Cluster, pod: PodInfo) -> bool:
    return bool(pod.pod.spec.resource_claims or cluster.device_classes.backed(pod.asked))


def may_have_devices(pod: PodInfo) -> bool:
    """Return True for claims and for all extended resources, which an unseen DeviceClass may provide."""
    return bool(pod.pod.spec.resource_claims) or any("/" in name for name in pod.asked)


def _meets_namespace_selector(cluster: Cluster, pod: PodInfo) -> bool:
    """Return True if a required inter-pod term of the pod, or one against it, selects namespaces by their labels."""
    terms = pod.affinity_terms
    if any(term.namespace_selector.requirements for term in (*terms.required, *terms.required_anti)):
        return True
    return cluster.table.carried_terms.may_repel_by_namespace_labels(pod)


def _names_built_in_group(_cluster: Cluster, pod: PodInfo) -> bool:
    return pod.pod.spec.scheduling_group is not None


def may_join(form: Form, cluster: Cluster, pod: PodInfo) -> bool:
    """Return True if a pod names a group of this *form*, or may join the group of its Job or StatefulSet."""
    if CUSTOM_FORMS[form].name_in(pod.pod.metadata):
        return True
    if form is not Form.VOLCANO or not cluster.groups.owners_group_of(pod.pod):
        return False
    owner = group_kinds.owner_of(cluster.objects, pod.pod.metadata)
    return owner is None or minimum_of(owner.metadata) != 1 or _is_member(cluster, pod)


def _is_member(cluster: Cluster, pod: PodInfo) -> bool:
    return cluster.group_of(pod.pod) is not None


_VOLUME_KINDS: Final = (
    kinds.PERSISTENT_VOLUME,
    kinds.PERSISTENT_VOLUME_CLAIM,
    kinds.CSI_NODE,
    kinds.CSI_DRIVER,
    kinds.VOLUME_ATTACHMENT,
)
_SCORING_KINDS: Final[tuple[Kind[Any], ...]] = (
    kinds.SERVICE,
    kinds.REPLICATION_CONTROLLER,
    *group_kinds.OWNER_KINDS.values(),
)

# The tables are keyed by name, because a kind is served in one of several versions.
_DEVICE_RULES: Final[Mapping[str, _Rule]] = {
    kinds.RESOURCE_CLAIM.name: _has_devices,
    kinds.RESOURCE_SLICE.name: _has_devices,
    kinds.DEVICE_TAINT_RULE.name: _has_devices,
    kinds.DEVICE_CLASS.name: lambda _cluster, pod: may_have_devices(pod),
}
_GROUP_RULES: Final[Mapping[str, _Rule]] = {
    group_kinds.POD_GROUP.name: _names_built_in_group,
    group_kinds.COMPOSITE_POD_GROUP.name: _names_built_in_group,
    group_kinds.PRIORITY_CLASS.name: partial(may_join, Form.VOLCANO),
    group_kinds.SUCCEEDED_POD.name: _is_member,
    **{row.kind.name: partial(may_join, form) for form, row in CUSTOM_FORMS.items()},
}
_RULES: Final[Mapping[str, _Rule]] = {
    **{kind.name: _has_volumes for kind in _VOLUME_KINDS},
    kinds.STORAGE_CLASS.name: _has_unbound_claim,
    kinds.CSI_STORAGE_CAPACITY.name: _has_unbound_claim,
    **{kind.name: _never for kind in _SCORING_KINDS},
    **_DEVICE_RULES,
    **_GROUP_RULES,
    HYPER_NODE.name: _is_member,
    kinds.NAMESPACE.name: _meets_namespace_selector,
    kinds.POD_DISRUPTION_BUDGET.name: _never,
    DEFAULT_CLASSES.name: _never,
}
_QUOTA_KINDS: Final = (ELASTIC_QUOTA.name, VOLCANO_QUEUE.name)
JOB_KINDS: Final = frozenset((*_GROUP_RULES, *_QUOTA_KINDS))
"""The names of the kinds that say which pods form a job, and in which tenant queue."""


class StaleKinds:
    """Knows the stale kinds, and answers which of them a pod needs.

    Attributes:
        since_s: the time at which each kind became stale, oldest first. Empty if all kinds are fresh.
        names: the names of these kinds.
        profiles: the active profiles.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.since_s: dict[Kind[Any], float] = {}
        self.names: frozenset[str] = frozenset()
        self.profiles: Mapping[str, Profile] = {}
        self._rules: dict[str, list[tuple[Kind[Any], StaleRule]]] = {}  # a cache, by profile

    def use(self, profiles: Mapping[str, Profile]) -> None:
        self.profiles = profiles
        self._rules = {}

    def replace(self, stale: Iterable[Kind[Any]], now_s: float) -> None:
        times_s = ((kind, self.since_s.get(kind, now_s)) for kind in stale)
        self.since_s = dict(sorted(times_s, key=lambda each: (each[1], each[0] not in _NEEDED_BY_ALL, each[0].name)))
        self.names = frozenset(kind.name for kind in self.since_s)
        self._rules = {}

    @property
    def holds_all_pods(self) -> bool:
        return not _NEEDED_BY_ALL.isdisjoint(self.since_s)

    def includes_any(self, wanted: Iterable[Kind[Any]]) -> bool:
        return any(kind.name in self.names for kind in wanted)

    def needed_by(self, pods: Sequence[PodInfo], victims: Sequence[PodInfo] = ()) -> Kind[Any] | None:
        """Return a stale kind that is needed to schedule one of *pods* or to evict *victims* for them, or None."""
        for pod in pods:
            for kind, rule in self._rules_of(pod.pod.spec.scheduler_name):
                if rule(pod) and not _is_exempt(pod, kind):
                    return kind
        if not victims:
            return None
        for kind in self.since_s:
            if self._protects(kind, victims) and not all(_is_exempt(pod, kind) for pod in pods):
                return kind
        return None

    def _protects(self, kind: Kind[Any], victims: Sequence[PodInfo]) -> bool:
        """Return True if objects of *kind* decide whether the *victims* may be evicted, or which pods go with them."""
        if rule := _GROUP_RULES.get(kind.name):
            return any(rule(self._cluster, victim) for victim in victims)
        if kind.name in (kinds.POD_DISRUPTION_BUDGET.name, *_QUOTA_KINDS):
            return True
        if kind.name == kinds.RESOURCE_CLAIM.name and self._cluster.preemptions.policy.has_queues:
            return any(_has_devices(self._cluster, victim) for victim in victims)  # a guarantee may cover the devices
        return any(kind in _kinds_that_spare_victims(profile) for profile in self.profiles.values())

    def _rules_of(self, profile_name: str) -> list[tuple[Kind[Any], StaleRule]]:
        if profile_name not in self._rules:
            self._rules[profile_name] = self._find_rules(self.profiles.get(profile_name))
        return self._rules[profile_name]

    def _find_rules(self, profile: Profile | None) -> list[tuple[Kind[Any], StaleRule]]:
        if profile is None:  # a reload has removed it during a binding, so its plugins are unknown
            return [(kind, self._default_rule(kind)) for kind in self.since_s]
        rules = [(kind, self._default_rule(kind)) for kind in (*_NEEDED_BY_ALL, *self._cluster.groups.kinds)]
        for plugin in profile.plugins.values():
            if implements(plugin, Lookups):
                own = plugin.stale_rules() if implements(plugin, SelectiveLookups) else {}
                rules += [(kind, own.get(kind) or self._default_rule(kind)) for kind in plugin.kinds()]
        return [(stale, rule) for stale in self.since_s for kind, rule in rules if kind.name == stale.name]

    def _default_rule(self, kind: Kind[Any]) -> StaleRule:
        return partial(_RULES.get(kind.name, _always), self._cluster)


def _kinds_that_spare_victims(profile: Profile) -> Iterator[Kind[Any]]:
    """Yield the kinds that the profile's plugins with the method `protect` read."""
    for name, plugin in profile.plugins.items():
        if profile.traits[name].is_users and profile.traits[name].preempts and implements(plugin, Lookups):
            yield from plugin.kinds()


def _is_exempt(pod: PodInfo, kind: Kind[Any]) -> bool:
    if pod.pod.priority < SYSTEM_CRITICAL or may_have_devices(pod):
        return False
    return kind.group_version.rpartition("/")[0] not in _BUILT_IN_GROUPS
