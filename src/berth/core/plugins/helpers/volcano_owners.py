"""The owners of pods that ask Volcano's controller manager for a gang.

The controller sees a new pod when the scheduler does. It then creates a PodGroup with the minimum that the pod's owner
asks for, and adds the group's name to the pod. A pod that is bound before that has no gang.

The controller is optional, so only the pods of such owners wait for it. The price is that Jobs and DaemonSets are
watched.

Source: volcano-sh/volcano pkg/controllers/podgroup/pg_controller_handler.go, for the kinds of owners.
"""

import re
from datetime import datetime
from typing import Any, Final

from berth.api.pod import Pod
from berth.api.volcano import GROUP_ANNOTATIONS, MIN_MEMBER_ANNOTATION, SCHEDULER_NAME
from berth.core.cluster.cache import Cluster
from berth.core.cluster.group_kinds import DAEMON_SET, JOB
from berth.core.cluster.kinds import REPLICA_SET, STATEFUL_SET
from berth.core.cluster.objects import Kind
from berth.core.framework.status import SUCCESS, Status, error, unresolvable

OWNER_KINDS: Final[dict[tuple[str, str], Kind[Any]]] = {
    (kind.group_version, kind.name): kind for kind in (REPLICA_SET, STATEFUL_SET, DAEMON_SET, JOB)
}
"""A ReplicaSet has the annotations of its Deployment."""

_INTEGER: Final = re.compile(r"\+?0*([0-9]{1,10})")
_MOST_MEMBERS: Final = 2**31 - 1  # the controller takes a larger number as 1, like any bad value
_OWNER_LAG_S: Final = 5.0  # pods and owners come by different watches, so under load a pod may come first


def awaited_group_status(cluster: Cluster, pod: Pod, now_s: float) -> Status:
    """Return success unless a pod must wait for the name of its group, or for its owner to be seen."""
    meta = pod.metadata
    if any(map(meta.annotations.get, GROUP_ANNOTATIONS)):
        return SUCCESS
    for reference in meta.owner_references:
        if (kind := OWNER_KINDS.get((reference.api_version, reference.kind))) is None:
            continue
        owner = cluster.objects.get(kind, reference.name, meta.namespace)
        if owner is None or owner.metadata.uid != reference.uid:
            if not cluster.in_question and _is_new_for_volcano(pod, now_s):
                # Only an error brings another attempt without an event, and none comes if the owner is gone.
                return error(f'the {kind.name} "{reference.name}" of the pod has not been seen yet')
            continue
        number = _INTEGER.fullmatch(owner.metadata.annotations.get(MIN_MEMBER_ANNOTATION, ""))
        if number and 1 < int(number[1]) <= _MOST_MEMBERS:
            return unresolvable(
                "waiting for Volcano's controller manager to put the pod into a PodGroup, because its "
                f"{kind.name} has {MIN_MEMBER_ANNOTATION}: {number[1]} (if this lasts, check that the controller "
                "manager runs, and that its --scheduler-name has the pod's schedulerName)"
            )
    return SUCCESS


def _is_new_for_volcano(pod: Pod, now_s: float) -> bool:
    created = pod.metadata.creation_timestamp
    if pod.spec.scheduler_name != SCHEDULER_NAME or not created:
        return False
    return abs(now_s - datetime.fromisoformat(created).timestamp()) < _OWNER_LAG_S  # the two clocks may differ
