"""Builders of node searches over small clusters, with scripted plugins."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from msgspec.structs import replace
from testkit.builders.objects import a_cluster
from testkit.fakes.plugins import profile_of

from berth.api.pod import Pod
from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.interface import FrameworkPlugin
from berth.core.search.nodes.diagnosis import FitError
from berth.core.search.nodes.find_nodes import Found, NodeFinder, Outcome
from berth.testing.builders import a_node, a_pod


def cluster_of(*names: str) -> Cluster:
    """A cluster of nodes of these names, in this order."""
    return a_cluster([a_node(name) for name in names])


def numbered(count: int) -> list[str]:
    """Names in the order in which they sort."""
    return [f"n{number:03}" for number in range(count)]


def with_metadata(pod: Pod, **fields: Any) -> Pod:
    """The same pod with other metadata."""
    return replace(pod, metadata=replace(pod.metadata, **fields))


@dataclass
class Search:
    """A node finder with its cluster and nominations."""

    cluster: Cluster
    algorithm: NodeFinder

    def info(self, pod: Pod | None = None) -> PodInfo:
        return self.cluster.info(pod or a_pod())

    def schedule(self, pod: Pod | None = None, *, attempt: int = 1, in_full: bool = False) -> Outcome:
        return self.algorithm.schedule(CycleState(), self.info(pod), attempt, in_full=in_full)

    def found(self, pod: Pod | None = None, *, attempt: int = 1) -> Found:
        """The outcome, which must be a node; scored also where only one fits."""
        outcome = self.schedule(pod, attempt=attempt, in_full=True)
        assert isinstance(outcome, Found), outcome
        return outcome

    def feasible(self, pod: Pod | None = None) -> list[str]:
        """The names of the nodes that fit, sorted; none where none fits."""
        outcome = self.schedule(pod)
        rows = outcome.rows.tolist() if isinstance(outcome, Found) else []
        return sorted(self.cluster.table.name(row) for row in rows)

    def totals(self, pod: Pod | None = None) -> dict[str, int]:
        """Node name -> total score."""
        scored = self.found(pod).scored
        assert scored is not None
        names = [self.cluster.table.name(row) for row in scored.rows.tolist()]
        return dict(zip(names, scored.totals.tolist(), strict=True))

    def failure(self, pod: Pod | None = None) -> FitError:
        """The outcome, which must be a failure to fit."""
        outcome = self.schedule(pod)
        assert isinstance(outcome, FitError), outcome
        return outcome

    def nominate(self, pod: Pod, node_name: str) -> PodInfo:
        """Nominate a pod to a node."""
        info = self.cluster.info(pod)
        self.cluster.nominations.add(info, node_name)
        return info

    def clear_nominations(self) -> None:
        for info in self.cluster.nominations.pods():
            self.cluster.nominations.delete(info.uid)

    def assume(self, pod: Pod, node_name: str) -> PodInfo:
        """Place a pod."""
        info = self.cluster.info(pod).on(node_name)
        self.cluster.assume(info, node_name)
        return info


def search_of(
    cluster: Cluster,
    *plugins: FrameworkPlugin,
    weights: Mapping[str, int] | None = None,
    percentage: int = 0,
    of_profile: int | None = None,
    seed: int = 0,
) -> Search:
    """Build a search with these plugins, each enabled at all its extension points.

    Args:
        cluster: where to search.
        plugins: the plugins.
        weights: of score plugins; 1 where it is not given.
        percentage: how many nodes to look at, for all profiles.
        of_profile: the same, as the profile says.
        seed: settles ties.
    """
    profile = profile_of(*plugins, weights=weights, percentage_of_nodes_to_score=of_profile)
    algorithm = NodeFinder(
        profile,
        cluster,
        percentage_of_nodes_to_score=percentage,
        seed=seed,
    )
    return Search(cluster, algorithm)
