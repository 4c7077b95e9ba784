"""Builders of pod groups in both forms, and of their members."""

from typing import Any

import msgspec

from berth.api.groups import CompositePodGroup, CustomPodGroup, PodGroup, SucceededPod
from berth.api.pod import Pod, PodSchedulingGroup
from berth.testing.builders import a_pod


def a_group(name: str = "g", min_count: int | None = None, **fields: Any) -> PodGroup:
    """Without *min_count*, the policy is basic. *fields* are JSON: `metadata`, `status`, or fields of the spec."""
    policy = {} if min_count is None else {"gang": {"minCount": min_count}}
    return msgspec.convert(_document(name, schedulingPolicy=policy, **fields), PodGroup)


def a_composite(name: str, min_groups: int | None = None, **fields: Any) -> CompositePodGroup:
    policy = {} if min_groups is None else {"gang": {"minGroupCount": min_groups}}
    return msgspec.convert(_document(name, schedulingPolicy=policy, **fields), CompositePodGroup)


def a_custom_group(name: str = "g", min_count: int = 0, **fields: Any) -> CustomPodGroup:
    return msgspec.convert(_document(name, minMember=min_count, **fields), CustomPodGroup)


def a_member(name: str, group: str = "g", **fields: Any) -> Pod:
    spec = {**fields.pop("spec", {}), "scheduling_group": PodSchedulingGroup(pod_group_name=group)}
    return a_pod(name, spec=spec, **fields)


def members_of(group: str, count: int, **fields: Any) -> list[Pod]:
    """The pods GROUP-0, GROUP-1 and so on."""
    return [a_member(f"{group}-{number}", group, **fields) for number in range(count)]


def succeeded(pod: Pod) -> SucceededPod:
    return msgspec.convert(msgspec.to_builtins(pod), SucceededPod)


def _document(name: str, *, parent: str | None = None, **spec: Any) -> dict[str, Any]:
    metadata = {"name": name, "namespace": "default", "uid": f"uid-{name}", **spec.pop("metadata", {})}
    status = spec.pop("status", {})
    return {"metadata": metadata, "spec": {"parentCompositePodGroupName": parent, **spec}, "status": status}
