"""The status that follows from a PodGroup and its pods. The structs have only the fields that this needs.

Source: kubernetes-sigs/scheduler-plugins pkg/controllers/podgroup_controller.go, for the names of phases and fields.
"""

from collections import Counter
from collections.abc import Iterable

from berth.api.meta import ApiStruct, ObjectMeta


class MemberStatus(ApiStruct, frozen=True):
    """The status of a pod."""

    phase: str = ""


class MemberPod(ApiStruct, frozen=True):
    """A pod with the label of a group."""

    metadata: ObjectMeta
    status: MemberStatus = MemberStatus()


class PhaseAndCounts(ApiStruct, frozen=True, omit_defaults=False):
    """The status of a PodGroup. Zeros are encoded, so that a patch resets the counts."""

    phase: str = ""
    running: int = 0
    succeeded: int = 0
    failed: int = 0
    occupied_by: str = ""


class _Spec(ApiStruct, frozen=True):
    min_member: int = 1


class ObservedGroup(ApiStruct, frozen=True):
    """A PodGroup of scheduling.x-k8s.io."""

    metadata: ObjectMeta
    spec: _Spec = _Spec()
    status: PhaseAndCounts = PhaseAndCounts()


def status_of(group: ObservedGroup, pods: Iterable[MemberPod]) -> PhaseAndCounts:
    """Terminating pods do not count: the kubelet marks them as Failed or Succeeded when it stops them."""
    members = [pod for pod in pods if not pod.metadata.deletion_timestamp]
    counts = Counter(pod.status.phase for pod in members)
    phase = _phase(group.status.phase, max(group.spec.min_member, 1), counts)
    owners = group.status.occupied_by
    if not owners and members and phase != "Pending":
        first = min((pod.metadata for pod in members), key=lambda meta: (meta.creation_timestamp or "", meta.name))
        owners = ",".join(sorted(f"{first.namespace}/{owner.name}" for owner in first.owner_references))
    return PhaseAndCounts(phase, counts["Running"], counts["Succeeded"], counts["Failed"], owners)


def _phase(before: str, minimum: int, counts: Counter[str]) -> str:
    """Finished and Failed outlast the deletion of the pods, but not their replacement."""
    total, running, succeeded, failed = counts.total(), counts["Running"], counts["Succeeded"], counts["Failed"]
    if succeeded + failed == total and (succeeded >= minimum or before == "Finished"):
        return "Finished"
    if total < minimum:
        return "Failed" if before == "Failed" else "Pending"
    if not running and counts["Pending"] >= minimum:  # the ended pods may be those of an earlier Job
        return "Scheduling"
    if running + succeeded >= minimum:
        return "Running"
    return "Failed" if total - failed < minimum <= running + succeeded + failed else "Scheduling"
