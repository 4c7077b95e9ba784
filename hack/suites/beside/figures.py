"""The figures of a mixed load, from the ledger of its pods, and their table."""

import math
import re
import statistics
from collections.abc import Iterable, Mapping, Sequence

from hack.suites.beside.plan import CAPACITY_MILLI, RANKS, Workload
from testkit.live.pod_ledger import Life, PodLedger

from berth.api.json_objects import JsonObject

Column = dict[str, str]
_PREEMPTOR = re.compile(r"Preempted by (?:pod )?(\S+) on node")


def column_of(
    ledger: PodLedger, workloads: Mapping[str, Workload], preemptions: Iterable[JsonObject], end_s: float
) -> Column:
    """Return the figures of the pods that schedulers had to place. A pod that still waits has waited until *end_s*.

    Args:
        ledger: of the play.
        workloads: by the pod's name.
        preemptions: the events with the reason `Preempted`.
        end_s: of the play.
    """
    lives = [each for each in ledger.lives.values() if not each.was_placed]
    num_futile, num_told = futile_evictions(ledger, preemptions)
    with_volume = {each.name for each in lives if workloads[each.name].volume_s}
    refused = ledger.refused
    column = {
        "pods; with a volume": f"{len(lives)}; {len(with_volume)}",
        "pods that still wait at the end": str(sum(each.bound_s is None and each.left_s is None for each in lives)),
        "pods that a kubelet refuses": f"{len(refused)} ({len(refused) / max(1, len(lives)):.1%})",
        "of these, on Berth's side; with a volume": (
            f"{sum(workloads[name].is_ours for name in refused)}; {len(with_volume.intersection(refused))}"
        ),
        "evictions": str(len(ledger.evicted)),
        "evictions whose preemptor did not end up there": f"{num_futile} of {num_told}",
    }
    for is_ours, side in ((True, "Berth's side"), (False, "other side")):
        for rank in RANKS:
            chosen = [it for it in lives if (workloads[it.name].is_ours, workloads[it.name].rank) == (is_ours, rank)]
            waits_s = [(each.bound_s or each.left_s or end_s) - each.created_s for each in chosen]
            column[f"wait in s, median / 95th: {side}, {rank}"] = spread(waits_s)
    return column


def futile_evictions(ledger: PodLedger, preemptions: Iterable[JsonObject]) -> tuple[int, int]:
    """Count the victims whose preemptor got no room on their node, and all victims whose preemptor an event names."""
    by_uid = {each.uid: each for each in ledger.lives.values()}
    is_futile = {}
    for event in preemptions:
        victim = by_uid.get(event["regarding"]["uid"])
        named = _PREEMPTOR.match(event["note"])
        if named is None:
            raise ValueError(f"the event names no preemptor: {event['note']!r}")
        if victim is not None and victim.name in ledger.evicted:
            preemptor = by_uid[named[1]]
            has_room_there = preemptor.name in ledger.admitted_s and preemptor.node == victim.node
            is_futile[victim.name] = is_futile.get(victim.name, True) and not has_room_there
    return sum(is_futile.values()), len(is_futile)


def share_in_use(ledger: PodLedger, start_s: float, end_s: float) -> float:
    """Return the mean share of all CPUs that admitted pods had between two times."""

    def seconds_of(life: Life) -> float:
        return max(0.0, min(life.left_s or end_s, end_s) - max(ledger.admitted_s[life.name], start_s))

    used = sum(each.cpu_milli * seconds_of(each) for each in ledger.lives.values() if each.name in ledger.admitted_s)
    return used / (CAPACITY_MILLI * (end_s - start_s))


def spread(waits_s: Sequence[float]) -> str:
    if not waits_s:
        return "no pods"
    return f"{statistics.median(waits_s):.1f} / {sorted(waits_s)[math.ceil(0.95 * len(waits_s)) - 1]:.1f}"


def table(title: str, columns: Mapping[str, Column]) -> str:
    labels = next(iter(columns.values()))
    rows = [(title, *columns), *((label, *(each[label] for each in columns.values())) for label in labels)]
    widths = [max(map(len, cells)) for cells in zip(*rows, strict=True)]
    return "\n".join(
        "   ".join([row[0].ljust(widths[0]), *map(str.rjust, row[1:], widths[1:], strict=False)]) for row in rows
    )
