"""The candidate remedy that relaxes a gang's required topology by levels: for example rack, then block, then none."""

from collections.abc import Iterator, Sequence
from functools import partial

from berth.api.json_objects import JsonObject, items, merge_patch, replaced, section
from berth.api.pod import Pod
from berth.api.topology import LEVEL_ANNOTATION, SEGMENT_LEVEL_ANNOTATION
from berth.core.cluster.jobs.custom_group_apis import CUSTOM_FORMS
from berth.core.cluster.topology.tree import Level
from berth.core.dry_runs import DryRunScheduler
from berth.simulated.controllers.state import controller_of
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.batch.network_facts import hard_limits
from berth.tools.explain.formatting import domain_noun
from berth.tools.remedies.changes import YOU, Candidate, Change


def wider_limits(world: SimulatedCluster, dry_runs: DryRunScheduler, pod: Pod) -> Iterator[Candidate]:
    """Yield candidate remedies that relax the required topology of the pod's gang, or of its segments (subgroups).

    For example, a gang that must fit into one rack may then use one block. The widest option drops the requirement.
    """
    limits = hard_limits(dry_runs, pod)
    group = world.cluster.group_of(pod)
    if group is None:
        return
    kind = CUSTOM_FORMS[group.form].kind.name if group.form.is_custom else "PodGroup"
    obj = world.get(kind, group.namespace, group.name)
    # `berth operator` copies the annotations of a group's owner, so it would undo a change of the group alone.
    owner = controller_of(obj) if obj and group.takes_owned_pods else None
    places = list(filter(None, (obj, owner and world.get(owner["kind"], group.namespace, owner["name"]))))
    for key, level in ((LEVEL_ANNOTATION, limits.of_gang), (SEGMENT_LEVEL_ANNOTATION, limits.of_segment)):
        if level:
            wider = [*(each for each in reversed(limits.tree.levels) if each.tier > level.tier), None]
            yield Candidate("widen", key, partial(_change, places, key, level, wider), len(wider))


def _change(places: Sequence[JsonObject], key: str, old: Level, wider: Sequence[Level | None], size: int) -> Change:
    new = wider[size - 1]
    who = "the gang" if key == LEVEL_ANNOTATION else "each segment"
    before = f"one {domain_noun(old.name)}"
    text = (
        f"widen {who}'s topology from {before} to one {domain_noun(new.name)}"
        if new
        else f"let {who} span more than {before}"
    )
    edit = partial(_widened, key, new)
    edits = tuple((obj, edit) for obj in places if edit(obj) != obj)
    data = {"limit": key, "from": old.name, "to": new and new.name}
    return Change(text, YOU, {"widen": size}, data, edit, edits)


def _widened(key: str, level: Level | None, obj: JsonObject) -> JsonObject:
    """Set the required topology *level* in a pod, a workload's template or a PodGroup. None drops the requirement.

    This edits the annotation *key* and Volcano's equivalent ``networkTopology`` fields, where they exist.
    """
    if key in section(section(obj, "metadata"), "annotations"):
        obj = merge_patch(obj, {"metadata": {"annotations": {key: level and level.name}}})
    spec = section(obj, "spec")
    if "template" in spec:
        return replaced(obj, ("spec", "template"), _widened(key, level, spec["template"]))
    if key == LEVEL_ANNOTATION and "networkTopology" in spec:
        return {**obj, "spec": _with_level(spec, level)}
    if key == SEGMENT_LEVEL_ANNOTATION and (policies := items(spec, "subGroupPolicy")):
        return replaced(obj, ("spec", "subGroupPolicy"), [_with_level(each, level) for each in policies])
    return obj


def _with_level(parent: JsonObject, level: Level | None) -> JsonObject:
    limit = section(parent, "networkTopology")
    if not limit or limit.get("mode") == "soft":
        return parent
    if level is None:
        return replaced(parent, ("networkTopology", "mode"), "soft")
    field, value = (
        ("highestTierName", level.name) if limit.get("highestTierName") else ("highestTierAllowed", level.tier)
    )
    return replaced(parent, ("networkTopology", field), value)
