"""The cached state of one pod group, and the facts that follow from its members. `Groups` keeps it up to date."""

from collections.abc import Iterator, Sequence
from typing import Any

import msgspec

from berth.api.job_operators import NO_ROLES, MemberRoles
from berth.api.meta import ObjectReference, PodUid
from berth.api.pod import Pod
from berth.core.cluster.jobs.group_specs import (
    Form,
    GroupKey,
    GroupSpec,
)
from berth.core.cluster.jobs.operator_members import OperatorMembers
from berth.core.cluster.jobs.quota_view import QuotaView
from berth.core.cluster.pods import PlacedPod, PodInfo
from berth.core.cluster.stores.objects import ApiObject, Kind


class Group(msgspec.Struct, eq=False):
    """The cached state of one pod group: its spec, its members, and whether it has started.

    Attributes:
        arrival: a sequence number that breaks ties between groups created in the same second.
        object: the API object. While it is missing, this is None and the spec has default values.
        written: the spec as written in the API object.
        spec: the effective spec, which adds the requirements that `job` infers.
        job: the members that a known operator, such as KubeRay, has created.
        pending: the members that the API server reports without a node, including assumed ones.
        placed: the bound and assumed members, including those that a placement search has assumed tentatively.
        scheduled: the number of placed members that are not terminating.
        bound: the number of bound members that are not terminating.
        running: the number of bound members that have the phase Running, and are not terminating.
        succeeded: the UIDs of the Succeeded members that are not terminating. Those of an earlier run are dropped once
            the next run reaches the minimum.
        succeeded_by_owner: `succeeded`, indexed by controller UID.
        owners: reference counts by controller UID, for the pending and placed members that are not terminating.
        outsiders: pods that have the group's label or annotation but are not members, such as another scheduler's pods.
        bound_outsiders: the number of those that have a node. Each lowers the minimum of the effective spec by one.
        finishing_owners: the UIDs of controllers with a succeeded member, even if that pod has been deleted.
        has_unseen_past: the object's status says that the group has started, but this process has never seen it with
            its minimum.
        reached_count: the last minimum that the group has reached; 0 if it never has.
        is_restarting: resources are reserved for a restart of the whole gang. Set by `RecoveryReservations`.
        takes_owned_pods: this is the PodGroup of a Job or StatefulSet, whose pods join unless they name another group.
        has_late_member_reservation: resources are reserved for members that the job has yet to create. Set by
            `LateMemberReservations`.
    """

    key: GroupKey
    form: Form
    namespace: str
    name: str
    kind: Kind[Any]
    quotas: QuotaView | None
    arrival: int = 0
    object: ApiObject | None = None
    written: GroupSpec = msgspec.field(default_factory=GroupSpec)
    spec: GroupSpec = msgspec.field(default_factory=GroupSpec)
    job: OperatorMembers | None = None
    children: set[GroupKey] = set()
    pending: dict[PodUid, Pod] = {}
    placed: dict[PodUid, PlacedPod] = {}
    scheduled: int = 0
    bound: int = 0
    running: int = 0
    succeeded: set[str] = set()
    succeeded_by_owner: dict[str | None, set[str]] = {}
    owners: dict[str | None, int] = {}
    outsiders: dict[PodUid, Pod] = {}
    bound_outsiders: int = 0
    finishing_owners: set[str] = set()
    has_unseen_past: bool = False
    reached_count: int = 0
    is_restarting: bool = False
    takes_owned_pods: bool = False
    has_late_member_reservation: bool = False

    @property
    def job_kind(self) -> MemberRoles:
        return self.job.kind if self.job else NO_ROLES

    @property
    def job_key(self) -> GroupKey:
        """A key that identifies the job across restarts.

        It equals `key`, except for a LeaderWorkerSet replica, which can get a new PodGroup when it restarts.
        """
        return GroupKey(self.job.name) if self.job and self.job.name else self.key

    @property
    def unplaced_job_tasks(self) -> list[str]:
        """The names of the roles that a Ray job cannot run without, such as its head, and that have no scheduled pod.

        The list is empty for other jobs, and once a member of the running job has succeeded.
        """
        if not (self.job and self.job.tasks) or (self.succeeded and self.runs):
            return []
        return self.job.unplaced_tasks()

    @property
    def age(self) -> tuple[float, int]:
        """A sort key that orders groups from oldest to newest."""
        return self.spec.created_s, self.arrival

    @property
    def entity(self) -> str:
        """The group's type in kube-scheduler's metrics and messages. Custom resources are reported as `podgroup`."""
        return Form.COMPOSITE.value if self.form is Form.COMPOSITE else Form.BUILT_IN.value

    @property
    def entity_key(self) -> str:
        """The name in upstream's messages, such as ``podgroup/default/job``."""
        return f"{self.entity}/{self.namespace}/{self.name}"

    @property
    def reference(self) -> ObjectReference | None:
        """The reference to the group's object, for events. It is None while the object is missing."""
        if self.object is None:
            return None
        kind = self.kind.name.partition(".")[0]
        uid = self.object.metadata.uid
        version = self.kind.group_version
        return ObjectReference(kind=kind, namespace=self.namespace, name=self.name, uid=uid, api_version=version)

    @property
    def runs(self) -> bool:
        """True if the group has reached its minimum size, and the job that reached it is still in progress.

        The job is in progress while any member is bound. Without a bound member, it is still in progress if some
        members have succeeded, but fewer than the minimum: for example, 3 of 8 have finished and the other 5 are being
        replaced. That does not apply if all current members have other controllers than the succeeded ones, because a
        new job is then reusing the PodGroup.
        """
        if self.bound:
            return self.reached_count > 0
        is_new_run = self.owners and self.owners.keys().isdisjoint(self.succeeded_by_owner.keys())
        return 0 < len(self.succeeded) < self.reached_count and not is_new_run

    @property
    def may_stay_short(self) -> bool:
        """True if the group once reached its minimum, but its controllers may never again create that many pods.

        For example, a Job does not replace a pod that has succeeded, even if that pod is deleted.
        """
        if not self.reached_count:
            return False
        if self.bound or self.succeeded or not self.finishing_owners.isdisjoint(self.owners):
            return True
        return self.has_unseen_past and any(map(is_of_job, self.pending.values()))

    @property
    def yields_to_label(self) -> bool:
        """True if this is a built-in PodGroup that its pods ignore if they also name a Volcano or other CRD group.

        That is the case if the PodGroup exists and has no requirements, such as a gang policy or a topology constraint.
        With the feature gate WorkloadWithJob, every pod of a Job references such a group, which must not override the
        gang that the user asked for.
        """
        return self.form is Form.BUILT_IN and self.object is not None and self.spec.is_plain

    def waiting(self) -> Iterator[Pod]:
        """The pending members that are neither assumed nor terminating."""
        return (pod for pod in self.pending.values() if not (pod.uid in self.placed or pod.metadata.deletion_timestamp))

    @property
    def missing(self) -> int:
        """The number of pods still to schedule for the group's minimum and its required roles, such as Ray's head.

        Succeeded members count towards the minimum while an elastic group is running.
        """
        finished = len(self.succeeded) if self.spec.is_elastic and self.runs else 0
        return max(len(self.unplaced_job_tasks), self.spec.min_count - self.scheduled - finished)

    def scheduled_members(self) -> Iterator[PodInfo]:
        """Yield the bound and assumed members that are not terminating."""
        yield from (each.info for each in self.placed.values() if each.info.pod.metadata.deletion_timestamp is None)

    @property
    def is_partially_bound(self) -> bool:
        """True for a partially bound gang: some members are bound, but the minimum is not met."""
        return self.bound > 0 and self.missing > 0

    @property
    def runs_incomplete(self) -> bool:
        """True if the group has bound members that may be unable to finish until more of its pods are scheduled.

        That is assumed if the group is below its minimum, or if it sets `minResources`, as a Spark job does whose
        driver creates its executors later.
        """
        return self.bound > 0 and (self.missing > 0 or bool(self.spec.min_resources))


def is_of_job(pod: Pod) -> bool:
    return any(each.controller and each.kind == "Job" for each in pod.metadata.owner_references)


def old_pods(groups: Sequence[Group]) -> list[PodInfo]:
    """Return the bound or assumed pods of a job that are about to be removed.

    These are the terminating pods, and those in a superseded or deleted PodGroup of a LeaderWorkerSet replica. *groups*
    are the job's PodGroups, oldest first.
    """
    return [
        placed.info
        for group in groups
        for placed in group.placed.values()
        if placed.info.pod.metadata.deletion_timestamp
        or (group.job_key != group.key and not (group is groups[-1] and has_object(group)))
    ]


def has_object(group: Group) -> bool:
    return group.object is not None and not group.object.metadata.deletion_timestamp
