"""Converts the cluster state in a scheduler's dump or recording to a `Snapshot`."""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from berth.simulated.worlds.running_pods import split
from berth.simulated.worlds.snapshot import Decided, PastDecision, PodMetrics, Snapshot, is_pod_metrics
from berth.tools.records.lines import DecisionLine, Header
from berth.tools.records.migrations import migrated_config, migration_notes
from berth.tools.records.point_in_time import Moment, time_text

_NO_LOCAL_DATA: Final = "Dumps and recordings do not show which pods have emptyDir or hostPath volumes."


def snapshot_of(moment: Moment, place: str) -> Snapshot:
    origin = f"{place} at {time_text(moment.now_s)}"
    facts = replace(scheduler_facts(moment.header, origin), pasts=moment.pasts, virtual_pods=moment.virtual_pods)
    decisions = [each for line in moment.decisions for each in _by_pod(line)]
    manifests, running = split(moment.items)
    objects = [each for each in manifests if not is_pod_metrics(each)]  # metrics would slow the simulator down
    facts = replace(facts, running=running, metrics=PodMetrics(list(filter(is_pod_metrics, manifests))))
    notes = (*facts.notes, _NO_LOCAL_DATA)
    return replace(facts, decisions=decisions, objects=objects, now_s=moment.now_s, notes=notes)


def _by_pod(line: DecisionLine) -> Iterator[PastDecision]:
    with_node: Decided = "bound" if line.out == "bind" else "nominated"
    pods = line.group.members if line.group else (line.pod,)
    for pod in pods:
        node = line.nodes.get(pod, line.node)
        yield PastDecision(line.t, with_node if node else "unschedulable", pod, node)


def scheduler_facts(header: Header, origin: str) -> Snapshot:
    """Return a snapshot with the version, configuration and seed of a recording's *header*, but no objects."""
    version = f"{header.minor}.{header.patch}"
    config = migrated_config(header)
    notes = migration_notes(header)
    facts = Snapshot((), header.t, version, config, header.gates, header.seed, origin, notes)
    return replace(facts, server=header.server, assumed_scheduler=header.assumed_scheduler)
