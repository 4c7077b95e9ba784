"""Nodes in racks and blocks, HyperNodes, and gangs that ask for closeness, as JSON objects."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import GroupForm

from berth.api.json_objects import JsonObject, merge_patch

GPU: Final = "nvidia.com/gpu"
RANK: Final = "batch.kubernetes.io/job-completion-index"


def network_profile(*levels: str, plugins: Sequence[str] = ("VolcanoGangs", "Coscheduling")) -> JsonObject:
    """A profile with NetworkTopology. Without *levels*, HyperNodes give the tree."""
    enabled = [{"name": name} for name in (*plugins, "NetworkTopology")]
    sorters = {"disabled": [{"name": "Coscheduling"}]}
    return {
        "plugins": {"multiPoint": {"enabled": enabled}, "queueSort": sorters},
        "pluginConfig": [{"name": "NetworkTopology", "args": {"levels": list(levels)}}],
    }


def gpu_node(name: str, **labels: str) -> JsonObject:
    """A node with 8 GPUs."""
    gpus = {GPU: "8"}
    return merge_patch(a_node(name, cpu="64", labels=labels), {"status": {"allocatable": gpus, "capacity": gpus}})


def racked(**blocks: Sequence[int]) -> list[JsonObject]:
    """The nodes BLOCK-rRACK-NUMBER, for the number of nodes in each rack. The names of racks repeat between blocks."""
    return [
        gpu_node(f"{block}-r{rack}-{number}", block=block, rack=f"r{rack}")
        for block, sizes in blocks.items()
        for rack, size in enumerate(sizes)
        for number in range(size)
    ]


def rack_of(node_name: str) -> str:
    return node_name.rpartition("-")[0]


def gpu_pod(name: str, gpus: int = 8, **fields: Any) -> JsonObject:
    pod = a_pod(name, cpu="1", **fields)
    resources = pod["spec"]["containers"][0]["resources"]
    resources["requests"][GPU] = str(gpus)
    resources["limits"] = {GPU: str(gpus)}
    return pod


def workers(
    form: GroupForm,
    group: str,
    ranks: Iterable[int],
    annotations: Mapping[str, str] | None = None,
    **fields: Any,
) -> list[JsonObject]:
    """The pods GROUP-RANK of an indexed Job. *fields* go to `gpu_pod`."""
    labels = {"batch.kubernetes.io/job-name": group, **fields.pop("labels", {})}
    pods = (gpu_pod(f"{group}-{rank}", labels={**labels, RANK: str(rank)}, **fields) for rank in ranks)
    return [form.join(merge_patch(pod, {"metadata": {"annotations": dict(annotations or {})}}), group) for pod in pods]


def a_hyper_node(name: str, tier: int, kind: str, *selectors: JsonObject | str, **spec: Any) -> JsonObject:
    """A HyperNode whose members have the type *kind*. A text is a member's exact name."""
    exact = ({"exactMatch": {"name": each}} if isinstance(each, str) else each for each in selectors)
    return {
        "apiVersion": "topology.volcano.sh/v1alpha1",
        "kind": "HyperNode",
        "metadata": {"name": name},
        "spec": {"tier": tier, "members": [{"type": kind, "selector": each} for each in exact], **spec},
    }
