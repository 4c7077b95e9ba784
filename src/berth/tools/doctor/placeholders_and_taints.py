"""The placeholders and the taints of Berth that a cluster has, for `berth doctor` and `berth release-holds`."""

import msgspec

from berth.api.meta import ObjectMeta
from berth.api.move_taints import MOVE_TAINT_KEY
from berth.api.node import NodeSpec, Taint
from berth.api.placeholders import FOR_POD, PLACEHOLDER, is_placeholder
from berth.api.pod import Pod
from berth.kube.session import Api
from berth.tools.doctor.paged_lists import Page, list_objects
from berth.tools.mover.move_requests import NODES


class _Node(msgspec.Struct):
    """A node without its status, which is most of its size."""

    metadata: ObjectMeta
    spec: NodeSpec = NodeSpec()


async def placeholders(session: Api) -> list[Pod]:
    """List the placeholders of all namespaces. Raises `KubeError` and `InputError`."""
    labelled = list_objects(session, "/api/v1/pods", Page[Pod], labelSelector=PLACEHOLDER)
    return [pod async for pod in labelled if is_placeholder(pod)]


def described(placeholder: Pod) -> str:
    """Name a placeholder, the pod for which it reserves resources, and its node."""
    pod = placeholder.metadata.annotations.get(FOR_POD, "an unknown pod")
    return f"the placeholder {placeholder.key} for {pod} on {placeholder.status.nominated_node_name or 'no node'}"


async def move_taints_by_node(session: Api) -> dict[str, list[Taint]]:
    """List the taints of `berth move`, for the nodes that have any. Raises `KubeError` and `InputError`."""
    return {
        node.metadata.name: taints
        async for node in list_objects(session, NODES, Page[_Node])
        if (taints := [taint for taint in node.spec.taints if taint.key == MOVE_TAINT_KEY])
    }
