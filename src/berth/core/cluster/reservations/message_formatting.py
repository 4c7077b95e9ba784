"""Formats names and times for the messages and events about reservations.

A message identifies a gang or pod of another namespace by its uid, so that tenants do not learn each other's job names.
"""

import math
import re
from collections.abc import Iterable
from typing import Final

from berth.api.json_objects import rfc3339_at
from berth.api.short_lists import short_list
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.wait_cause_messages import OF_ANOTHER_NAMESPACE

_WORKLOAD: Final = re.compile(r"(?!pod/)\w{1,63}/[-.\w]{0,252}\w")  # no API server checks the names in a reference


def name_for(owner: Group | PodInfo, namespace: str) -> str:
    """Return how to refer to the group or pod *owner* in a message that users of *namespace* will read.

    A group is named after its workload if it has one, such as ``job/train``. An object of another namespace appears by
    UID, so that tenants do not learn each other's job names.
    """
    if isinstance(owner, PodInfo):
        return f"pod {pod_name_for(owner, namespace)}"
    if owner.namespace == namespace:
        return workload_name(owner) or f"PodGroup {owner.namespace}/{owner.name}"
    return f"PodGroup {owner.object.metadata.uid if owner.object else ''}".rstrip() + OF_ANOTHER_NAMESPACE


def workload_name(group: Group) -> str:
    """Return the workload that controls a PodGroup, such as ``job/train``, or an empty string."""
    owners = group.object.metadata.owner_references if group.object else ()
    names = (f"{owner.kind.lower()}/{owner.name}" for owner in owners if owner.controller)
    return next(filter(_WORKLOAD.fullmatch, names), "")


def pod_name_for(pod: PodInfo, namespace: str) -> str:
    return pod.key if pod.pod.metadata.namespace == namespace else pod.uid + OF_ANOTHER_NAMESPACE


def some_names(names: Iterable[str]) -> str:
    """Return a sorted, abbreviated list, such as "n1, n2, n3 and 5 more"."""
    return short_list(sorted(set(names)))


def time_text(time_s: float) -> str:
    return rfc3339_at(math.ceil(time_s))


def name_of(group: Group) -> str:
    return f"{group.namespace}/{group.name}"
