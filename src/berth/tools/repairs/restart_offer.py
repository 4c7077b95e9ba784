"""The offer to recreate running pods of a StatefulSet, whose old anti-affinity would outlast a change of the template.

A StatefulSet replaces no running pod while another one waits. So these pods would keep their siblings away for ever.
"""

from collections.abc import Iterator, Sequence
from functools import partial

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.words import listed, natural
from berth.tools.repairs.changes import YOU, Change, Offer
from berth.tools.repairs.proofs import may_be_evicted
from berth.tools.repairs.workload import Workload


def restart_offers(world: SimulatedCluster, workload: Workload, earlier: Sequence[Change]) -> Iterator[Offer]:
    """Yield the offer if an *earlier* change softens the anti-affinity. Disruption budgets limit its size."""
    if workload.manifest is None or workload.manifest["kind"] != "StatefulSet" or workload.is_too_large:
        return
    if any(each.data.get("rule") == "podAntiAffinity" for each in earlier):
        running = sorted(workload.running, key=lambda each: natural(each["metadata"]["name"]), reverse=True)
        pods = [decoded(each, Pod) for each in running]
        if most := sum(may_be_evicted(world, pods[: count + 1]) for count in range(len(pods))):
            yield Offer("restart", "restart", partial(_restart, running), most)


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
