"""Names and times for the sentences that explain kept and held room.

A gang or a pod of another namespace is named by its uid, because it may be another tenant's.
"""

import math
from collections.abc import Iterable
from datetime import UTC, datetime
from typing import Final

from berth.api.json_objects import rfc3339
from berth.core.cluster.groups import Group
from berth.core.cluster.pods import PodInfo

_MOST_NAMED: Final = 3  # nodes or pods; more would make the message hard to read


def name_for(owner: Group | PodInfo, namespace: str) -> str:
    """Name a group or a pod to the users of a *namespace*. One of another tenant is named by its uid."""
    if isinstance(owner, PodInfo):
        return f"pod {pod_name_for(owner, namespace)}"
    if owner.namespace == namespace:
        return f"PodGroup {owner.namespace}/{owner.name}"
    return (
        f"PodGroup {owner.object.metadata.uid} of another namespace"
        if owner.object
        else "PodGroup of another namespace"
    )


def pod_name_for(pod: PodInfo, namespace: str) -> str:
    return pod.key if pod.pod.metadata.namespace == namespace else f"{pod.uid} of another namespace"


def some_names(names: Iterable[str]) -> str:
    distinct = sorted(set(names))
    more = f" and {len(distinct) - _MOST_NAMED} more" if len(distinct) > _MOST_NAMED else ""
    return ", ".join(distinct[:_MOST_NAMED]) + more


def time_text(time_s: float) -> str:
    return rfc3339(datetime.fromtimestamp(math.ceil(time_s), UTC))
