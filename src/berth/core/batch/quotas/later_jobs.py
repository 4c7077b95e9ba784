"""Says which jobs of its own queue and priority an interrupted gang may evict, with `interruptedGangsPreempt`.

For example, a gang of 32 nodes has lost one, and its team borrows two more for small jobs that started after it. So it
cannot reclaim. One of these jobs makes room. A victim loses its own place, so two gangs never take turns.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence

from berth.api.pod import Pod
from berth.api.volcano import is_unpreemptable
from berth.core.batch.quotas.ownership import PlacedUnit
from berth.core.batch.quotas.tally import Demand


def later_jobs(units: Sequence[PlacedUnit], first_start_s: float, size: Demand, now_s: float) -> list[PlacedUnit]:
    """Return the *units* of the jobs that have started after a gang, are within its *size*, and are not protected."""
    jobs = defaultdict[PlacedUnit, list[PlacedUnit]](list)
    for unit in units:
        jobs[unit.minimum or unit].append(unit)
    found = []
    for first, parts in jobs.items():
        demand = sum((Counter(part.demand) for part in parts), Counter[str]())
        is_smaller = all(demand[name] <= amount for name, amount in size.items())
        is_later = first.started_s > first_start_s and first.protected_until_s <= now_s
        if is_smaller and is_later and all(_is_plain_job(pod.pod) for part in parts for pod in part.pods):
            found += parts
    return found


def _is_plain_job(pod: Pod) -> bool:
    """Say whether a Job, a PyTorchJob or the like controls a pod. Any other may be a service or a notebook."""
    is_of_job = any(owner.controller and owner.kind.endswith("Job") for owner in pod.metadata.owner_references)
    return is_of_job and not is_unpreemptable(pod.metadata)
