"""Pod groups and their placements as a plugin sees them."""

from collections.abc import Iterable
from functools import cached_property
from typing import Final

from berth.api.meta import ObjectMeta
from berth.core.cluster.jobs.group import Group
from berth.core.cluster.pods import PodInfo
from berth.core.extending.node_arrays import Nodes
from berth.core.extending.views import Pod, ReadOnly, frozen

GROUP_FIELDS: Final = frozenset(
    (("pod", "metadata", "namespace"), ("pod", "spec", "scheduling_group"), ("pod", "metadata", "labels"))
)
"""The fields by which a pod names its group."""


class PodGroup(ReadOnly):
    """A group of any API, or a CompositePodGroup with the members of all groups below it. Valid during one call.

    Attributes:
        metadata: as that of a pod. If the object is missing, only name and namespace are set.
        min_count: the members that it needs, or the groups if it is composite. It is 1 for the basic policy.
        topology_key: the node label whose value all members must share, or empty.
        is_composite: True for a CompositePodGroup.
    """

    metadata: ObjectMeta
    min_count: int
    topology_key: str
    is_composite: bool
    _scheduled: Iterable[PodInfo]
    _pending: Iterable[PodInfo]

    def __init__(self, group: Group, scheduled: Iterable[PodInfo], pending: Iterable[PodInfo]) -> None:
        meta = group.object.metadata if group.object else ObjectMeta(name=group.name, namespace=group.namespace)
        vars(self).update(
            metadata=frozen(meta),
            min_count=group.spec.min_count,
            topology_key=group.spec.topology_key,
            is_composite=bool(group.children),
            _scheduled=scheduled,
            _pending=pending,
        )

    @cached_property
    def scheduled(self) -> tuple[Pod, ...]:
        """The members that have a node and are not terminating, including those placed in this attempt."""
        return tuple(map(Pod, self._scheduled))

    @cached_property
    def pending(self) -> tuple[Pod, ...]:
        """The members that need a node."""
        return tuple(map(Pod, self._pending))

    def __repr__(self) -> str:
        return f"PodGroup({self.metadata.namespace}/{self.metadata.name})"


class Placement(ReadOnly):
    """Nodes on which a group fits, such as one rack. Valid during one call.

    Attributes:
        name: the topology key's value, or from `generate_placements`.
        nodes: all its nodes, without the new members.
        pods: the new members that fit there. `spec.node_name` has the node of each.
    """

    name: str
    nodes: Nodes
    pods: tuple[Pod, ...]

    def __init__(self, name: str, nodes: Nodes, pods: Iterable[PodInfo]) -> None:
        vars(self).update(name=name, nodes=nodes, pods=tuple(map(Pod, pods)))

    def __repr__(self) -> str:
        return f"Placement({self.name})"
