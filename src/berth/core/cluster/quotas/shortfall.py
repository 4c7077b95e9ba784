"""Says how much a pod that is over a limit must free in its own queue, by preempting less important pods.

Example: a queue may use 16 GPUs. Its pods have 16, of which 1 is terminating, and 1 more is promised. A pod that asks
for 2 must free 2. The terminating pod counts as gone, or each further preemptor would evict another pod for it.
"""

from collections import Counter

from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.quotas.limits import Refusal
from berth.core.cluster.quotas.quotas import Demand, Rule


def to_preempt(cluster: Cluster, refusal: Refusal) -> Demand:
    """Return the amounts that a refused pod may try to free. Empty if it can only wait, as members of groups do."""
    pod = refusal.pods[0]
    queue = cluster.quotas.queue_of(pod.pod)
    if queue is None or min(queue.priorities, default=pod.priority) >= pod.priority:
        return {}
    if pod.pod.spec.preemption_policy == "Never" or cluster.group_of(pod.pod) or not _is_over_limit(refusal):
        return {}
    return _shortfall(cluster, pod)


def awaits_only_victims(cluster: Cluster, refusal: Refusal) -> bool:
    """Return True for a nominated pod that will be within its limits once the leaving pods are gone."""
    pod = refusal.pods[0]
    return cluster.nominations.info_of(pod.uid) is not None and _is_over_limit(refusal) and not _shortfall(cluster, pod)


def leaving_pods(cluster: Cluster) -> list[PodInfo]:
    """Return the victims that are chosen, but still count as running."""
    placed = filter(None, map(cluster.placed, cluster.preemptions.leaving))
    return [each.info for each in placed if each.info.pod.metadata.deletion_timestamp is None]


def _is_over_limit(refusal: Refusal) -> bool:
    excess = refusal.excess
    return excess is not None and excess.rule is Rule.LIMIT and excess.asked <= excess.limit and not refusal.held


def _shortfall(cluster: Cluster, pod: PodInfo) -> Demand:
    quotas = cluster.quotas
    own = quotas.queue_of(pod.pod)
    asked = quotas.demand_of((pod,))
    is_counted = cluster.nominations.info_of(pod.uid) is not None
    leaving = [(each, queue) for each in leaving_pods(cluster) if (queue := quotas.queue_of(each.pod))]
    lack = Counter[str]()
    for at in own.path if own else ():
        after = Counter(at.use.amounts) + Counter({} if is_counted else asked)
        after -= Counter(quotas.demand_of(each for each, queue in leaving if at in queue.path))
        lack |= Counter({name: after[name] - limit for name, limit in at.spec.limit.items() if name in asked})
    return lack
