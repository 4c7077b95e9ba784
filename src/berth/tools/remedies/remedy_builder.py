"""Turns verified changes into a `Remedy`, the remedy that a pod's explanation shows to the user."""

from collections.abc import Sequence

from msgspec.structs import replace

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.tools.explain.formatting import counted, listed, resource_text, workload_of
from berth.tools.explain.remedy import Remedy
from berth.tools.remedies.changes import Candidate, Change
from berth.tools.remedies.commands import imitates_hardware
from berth.tools.remedies.edits import has_local_data
from berth.tools.remedies.verification import Outcome


def remedy_of(
    candidates: Sequence[Candidate],
    changes: Sequence[Change],
    outcome: Outcome,
    price: float,
    commands: Sequence[str],
    of: int = 0,
) -> Remedy:
    is_single = len(changes) == 1
    text = ", and ".join(each.text for each in changes)
    if not is_single and all(each.new_request for each in changes):
        by_resource = sorted(changes, key=lambda each: resource_text(each.data["resource"]))
        text = f"request at most {listed(each.new_request for each in by_resource)}"
    data = [
        each.data if is_single else {"kind": candidate.kind, **each.data, "fails": each.fails}
        for candidate, each in zip(candidates, changes, strict=True)
    ]
    if outcome.displaced and not outcome.moves:
        text += f": {_victims_text(outcome.displaced)}"
    if outcome.reclaimed:
        text += f"{'; ' if outcome.displaced else ': '}{_reclaimed_text(outcome.reclaimed)}"
    return Remedy(
        kind="+".join(sorted(each.kind for each in candidates)),
        price=price,
        text=text,
        who=" and ".join(dict.fromkeys(each.who for each in changes)),
        changes=tuple(data),
        node=outcome.node,
        fits=outcome.fits,
        fails=changes[0].fails if is_single else None,
        displaced=tuple(each.key for each in outcome.displaced),
        commands=tuple(commands),
        is_imitation=imitates_hardware(commands),
        places=of - outcome.left,
        of=of,
        reclaimed=tuple(each.key for each in outcome.reclaimed),
        members=outcome.members,
        cuts_deeply=any("request" in each.costs and each.costs["drastic"] for each in changes),
        is_unchecked=any(each.is_unchecked for each in changes),
    )


def with_side_effects(remedy: Remedy, restarted: Sequence[JsonObject], ended: Sequence[JsonObject]) -> Remedy:
    """Return the remedy with its side effects in the text: how many pods restart, and which pods lose local data.

    *restarted* are the running pods that a rollout replaces. *ended* are the pods that are evicted or deleted.
    """
    text = remedy.text
    if restarted:
        text += f"; {counted(len(restarted), 'running pod')} {'restarts' if len(restarted) == 1 else 'restart'}"
    if names := [each["metadata"]["name"] for each in (*ended, *restarted) if has_local_data(each)]:
        text = f"save what you need from the temporary volumes of {listed(dict.fromkeys(names))}, then {text}"
    return replace(remedy, text=text, restarts=len(restarted))


def _reclaimed_text(victims: Sequence[Pod]) -> str:
    namespaces = listed(dict.fromkeys(each.metadata.namespace for each in victims))
    verb = "is" if len(victims) == 1 else "are"
    return f"{counted(len(victims), 'pod')} of {namespaces} {verb} evicted to reclaim borrowed quota"


def _victims_text(victims: Sequence[Pod]) -> str:
    first, *others = dict.fromkeys(map(workload_of, victims))
    if len(victims) == 1:
        return f"one {first} pod is evicted, and finds another place"
    return f"{len(victims)} {'' if others else first + ' '}pods are evicted, and find other places"
