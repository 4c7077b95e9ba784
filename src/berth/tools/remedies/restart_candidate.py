"""Candidate remedies that recreate running pods which block pending pods of the same workload.

A StatefulSet replaces no running pod while another one is pending, so the old anti-affinity of the running pods
survives a template change. The running members of a gang with a required topology pin it to their domain, even after a
node there has failed.
"""

from collections.abc import Iterator, Sequence
from functools import partial

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.core.cluster.jobs.group import is_of_job
from berth.core.dry_runs import DryRunScheduler
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.batch.network_facts import hard_limits
from berth.tools.explain.formatting import counted, domain_noun, listed, natural
from berth.tools.remedies.changes import YOU, Candidate, Change
from berth.tools.remedies.verification import may_be_evicted
from berth.tools.remedies.workload import Workload


def restart_candidates(world: SimulatedCluster, workload: Workload, earlier: Sequence[Change]) -> Iterator[Candidate]:
    """Yield a candidate remedy that recreates running StatefulSet pods whose old anti-affinity blocks a pending pod.

    The candidate applies only if one of the remedy's *earlier* changes relaxes the anti-affinity, and if the
    StatefulSet is small enough to simulate. PodDisruptionBudgets limit the number of recreated pods.
    """
    is_stateful_set = workload.manifest is not None and workload.manifest["kind"] == "StatefulSet"
    if not is_stateful_set or workload.is_too_large:
        return
    if any(each.data.get("rule") == "podAntiAffinity" for each in earlier):
        running = sorted(workload.running, key=lambda each: natural(each["metadata"]["name"]), reverse=True)
        pods = [decoded(each, Pod) for each in running]
        if most := sum(may_be_evicted(world, pods[: count + 1]) for count in range(len(pods))):
            yield Candidate("restart", "restart", partial(_restart, running), most)


def fresh_starts(world: SimulatedCluster, dry_runs: DryRunScheduler, pod: Pod) -> Iterator[Candidate]:
    """Yield candidate remedies that delete the running pods of a gang, so that it can restart in another rack or zone.

    Running members pin a gang with a required topology to their domain, even if the pending *pod* does not fit there.
    If the pod's segment (subgroup) has its own required topology, a candidate restarts only that segment, unless it
    belongs to a Job. The pods must have controllers, and their PodDisruptionBudgets must allow the evictions.
    """
    limits = hard_limits(dry_runs, pod)
    group = world.cluster.group_of(pod)
    of_segment = limits.segment.scheduled if limits.segment else ()
    of_gang = group.scheduled_members() if group else ()
    for noun, level, members in (("segment", limits.of_segment, of_segment), ("job", limits.of_gang, of_gang)):
        pods = [each.pod for each in members]
        is_part_of_job = noun == "segment" and any(map(is_of_job, pods))  # a Job can only be suspended as a whole
        if not level:
            continue
        can_restart = pods and not is_part_of_job and may_be_evicted(world, pods)
        if can_restart:
            stored = tuple(
                filter(None, (world.get("Pod", member.metadata.namespace, member.metadata.name) for member in pods))
            )
            price = f"end its {counted(len(pods), 'running pod')}, which loses all work that is not saved"
            text = f"start the {noun} again in a {domain_noun(level.name)} where it fits: {price}"
            data = {"pods": sorted(each.key for each in pods)}
            costs = {"restart": len(pods) / (len(pods) + 1), "outage": 1}  # an incomplete gang is stalled anyway
            change = Change(text, YOU, costs, data, leaving=stored, deletes_leaving=True, returning=True)
            yield Candidate("restart", "restart", partial(_unchanged, change))


def _unchanged(change: Change, _size: int) -> Change:
    return change


def _restart(running: Sequence[JsonObject], size: int) -> Change:
    pods = tuple(running[:size])
    names = [each["metadata"]["name"] for each in pods]
    is_outage = size == len(running)
    text = f"recreate {listed(names)}, which still {'has' if size == 1 else 'have'} the old rule"
    return Change(
        text + " (meanwhile no pod runs)" * is_outage,
        YOU,
        {"restart": size, "outage": is_outage},
        {"pods": ["{namespace}/{name}".format_map(each["metadata"]) for each in pods]},
        leaving=pods,
        deletes_leaving=True,
    )
