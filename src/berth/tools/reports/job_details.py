"""Selects the facts about a pod's queue and gang that `kubectl why` shows without ``-o wide``."""

from msgspec.structs import replace

from berth.tools.explain.cause_kinds import may_pass
from berth.tools.explain.document import Explanation
from berth.tools.explain.formatting import ITS_GANG, counted


def position_lines(found: Explanation) -> list[str]:
    """Say how many jobs start before a job that waits for resources, if any do."""
    if not (found.quota and found.quota.place > 1 and may_pass(found.because)):
        return []
    ahead = found.quota.place - 1
    return [
        f"{counted(ahead, 'waiting job')} {'is' if ahead == 1 else 'are'} ahead of it in queue {found.quota.queue}."
    ]


def without_job_details(found: Explanation) -> Explanation:
    """Return the explanation of a pending pod without raw messages, and without facts that its cause already gives."""
    found = replace(found, limits=tuple(note for note in found.limits if note not in found.routine_limits))
    if not (found.quota or found.group):
        return found
    is_for_one_member = found.group and may_pass(found.because)  # a node that fits one member may not help the gang
    preemption = found.preemption
    is_routine = preemption and preemption.refusal in ("off", "no-victims")
    return replace(
        found,
        nodes=() if is_for_one_member else found.nodes,
        group=None if f"{ITS_GANG} " in found.cause.lower() else found.group,
        quota=found.quota and replace(found.quota, use=(), order=found.quota.served_first),
        preemption=None if is_routine else preemption,
    )
