"""The table of built-in plugins."""

from hack.pages.parts.markdown import table
from testkit.builders.objects import a_handle

from berth.core.config.gates import resolve_gates
from berth.core.config.versions import DEFAULT
from berth.core.framework.traits import traits_of
from berth.core.registry import IN_TREE

DESCRIBED = (
    "DefaultPreemption",
    "CapacityScheduling",
    "CapacitySchedulingModels",
    "KubeletRefusals",
    "Coscheduling",
    "VolcanoGangs",
    "KueueGangs",
    "NetworkTopology",
)
"""The plugins that have a section, because Kubernetes' documentation does not cover all that they do."""

# By the method that a plugin has for the point.
_POINTS = {
    "sort_key": "queueSort",
    "pre_enqueue": "preEnqueue",
    "pre_filter": "preFilter",
    "filter": "filter",
    "post_filter": "postFilter",
    "pre_score": "preScore",
    "score": "score",
    "reserve": "reserve",
    "pre_bind": "preBind",
    "bind": "bind",
    "placement_feasible": "placementFeasible",
    "generate_placements": "placementGenerate",
    "score_placements": "placementScore",
    "pod_group_post_filter": "podGroupPostFilter",
}


def plugins() -> str:
    """The plugins with their weights and points: first the default ones, in the order of the default version."""
    row = DEFAULT
    defaults = [name for name, _ in row.default_multi_point(resolve_gates(row, {})[0])]
    weights = {each.name: each.weight for each in row.multi_point}
    rows = []
    for name in (*defaults, *sorted(IN_TREE.keys() - defaults)):
        plugin = IN_TREE[name](None, a_handle(minor=row.minor))
        methods = dir(plugin)
        points = [point for method, point in _POINTS.items() if method in methods]
        weight = (
            str(weights.get(name) or traits_of(plugin).default_weight)
            if {"score", "placementScore"} & set(points)
            else ""
        )
        rows.append((f"[{name}](#{name.lower()})" if name in DESCRIBED else name, weight, ", ".join(points)))
    return table(("plugin", "weight", "extension points"), *rows)


PARTS = (plugins,)
