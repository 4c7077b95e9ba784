"""The input (`Case`) and the result (`Mistake`) of the checks for common misconfigurations."""

from collections import defaultdict
from functools import cached_property
from typing import Final

import msgspec

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.core.plugins.node_resources.shortages import checked_requests
from berth.core.scheduling.dry_run_verdicts import NOT_ASKED
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.explain.kinds import CauseKind
from berth.tools.explain.nodes.free_resources import FIT, short_resources
from berth.tools.remedies.changes import Candidate
from berth.tools.remedies.node_roles import FAULTS

# Nodes with devices are often tainted, and a remedy can add a toleration.
_FIXABLE_FILTERS: Final = {FIT, "TaintToleration"}


class Mistake(msgspec.Struct, frozen=True):
    """A misconfiguration or failure that keeps a pod from starting.

    Attributes:
        clause: the cause, as part of a sentence for the user.
        candidates: the fixes to simulate. They replace the generic fixes that would change the same thing. If there
            are none, the *advice* is shown as the remedy.
        resource: if set, the mistake explains only a pod that waits for this resource.
        keeps_cause: if True, the explanation also shows why the scheduler's filters reject the pod.
        is_prior: if True, the mistake must be fixed before any other change makes sense.
        because: overrides the kind of cause in the explanation, for a pod that no filter rejects.
    """

    clause: str
    advice: str
    candidates: tuple[Candidate, ...] = ()
    resource: str = ""
    keeps_cause: bool = False
    is_prior: bool = False
    because: CauseKind | None = None
    command: str = ""


class Case:
    """A pod to check for misconfigurations, with its manifest (`obj`), requests (`asked`) and cluster (`world`)."""

    def __init__(self, world: SimulatedCluster, pod: Pod) -> None:
        self.world = world
        self.pod = pod
        self.obj = world.get("Pod", pod.metadata.namespace, pod.metadata.name) or {}
        self.asked = dict(checked_requests(world.cluster.info(pod).asked))

    @cached_property
    def short_rows(self) -> dict[str, list[int]]:
        """By resource, the node table indexes of the healthy nodes that have too little of it for the pod.

        A node is left out if it fails any filter other than those for resources and taints. For a member of a pod
        group, the remaining nodes count as short of every requested resource, because the members compete with each
        other.
        """
        dry_runs = self.world.scheduler.dry_runs()
        if self.pod.spec.scheduler_name not in dry_runs.profiles:
            return {}
        verdicts = dry_runs.verdicts(self.pod)
        is_member = self.world.cluster.group_of(self.pod) is not None
        found = defaultdict[str, list[int]](list)
        for rows, codes in verdicts.kinds():
            statuses = {plugin: verdicts.status(plugin, code) for plugin, code in codes if code != NOT_ASKED}
            if statuses.keys() <= _FIXABLE_FILTERS:
                node = verdicts.table.node
                healthy = [
                    row for row in rows.tolist() if all(taint.key not in FAULTS for taint in node(row).spec.taints)
                ]
                short = short_resources(statuses[FIT]) if FIT in statuses else []
                lacking = self.asked if is_member else short
                for resource in lacking:
                    found[resource] += healthy
        return dict(found)

    @property
    def new_manifest(self) -> JsonObject:
        """The pod's manifest as the user wrote it, if the pod is not created yet. It is empty for an existing pod."""
        meta = self.pod.metadata
        named = (obj for obj in self.world.written_pods if obj["metadata"].get("name") == meta.name)
        return next((obj for obj in named if obj["metadata"].get("namespace", meta.namespace) == meta.namespace), {})

    def taken(self, row: int, resource: str) -> int:
        """Return how much of a *resource* is allocated to the pods on the node with the index *row*."""
        return sum(each.taken.get(resource, 0) for each in self.world.cluster.table.pods(row).values())
