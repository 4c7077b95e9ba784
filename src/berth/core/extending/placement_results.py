"""Asks a user's plugin to generate and to score placements.

For a composite group, both methods are called for the parent, and then for each child within the parent's placement.
Within a placement, filters and scores see the members that the same attempt has already placed.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import Any

import numpy as np

from berth.core.cluster.columns import Rows
from berth.core.cluster.table.node_view import NodeView
from berth.core.extending import group_views
from berth.core.extending.guard import Guard
from berth.core.extending.plugin_base import PluginLink
from berth.core.extending.plugin_results import as_scores, printable, wrong_answer
from berth.core.extending.views import Pod
from berth.core.framework.group_interface import Assignments, GroupPlacement, PodGroupInfo
from berth.core.framework.interface import Scores
from berth.core.framework.status import PluginError
from berth.core.plugins.topology_placement_generator import TopologyPlacementGenerator


class PlacementAnswers:
    """Calls a user's plugin about one group. Errors are counted by group, so other groups do not suffer."""

    def __init__(self, plugin: Any, link: PluginLink, guard: Guard, group: PodGroupInfo) -> None:
        self._plugin = plugin
        self._link = link
        self._guard = guard
        self._group = group
        self._view = group_views.PodGroup(group.model, group.scheduled, group.pending)
        self._member = Pod(group.pending[0], set(group_views.GROUP_FIELDS))
        link.views.update()

    def generate(self, parent: GroupPlacement) -> Sequence[GroupPlacement]:
        """Return the plugin's placements, or those of the group's topology key if the plugin gives none.

        So an ignored error does not break the group's constraint.
        """

        def ask() -> list[GroupPlacement] | None:
            answer = self._plugin.generate_placements(self._view, self._link.nodes(NodeView(parent.rows)))
            if answer is None:
                return None
            if not (isinstance(answer, Mapping) and all(isinstance(name, str) for name in answer)):
                raise wrong_answer("generate_placements", answer, "None, or the nodes of each placement by its name")
            allowed = set(parent.rows.tolist())
            made = (
                GroupPlacement(printable(name), self._rows(nodes, parent, allowed)) for name, nodes in answer.items()
            )
            return [each for each in made if len(each.rows)]

        try:
            placements = self._guard.call("PlacementGenerate", self._member, ask, None)
        except PluginError as fault:
            raise PluginError(f'running PlacementGenerate plugin "{self._link.name}": {fault}') from fault
        if placements is None:
            return TopologyPlacementGenerator(self._link.handle).generate_placements(self._group, parent)
        return placements

    def _rows(self, nodes: object, parent: GroupPlacement, allowed: set[int]) -> Rows:
        if isinstance(nodes, Collection) and not isinstance(nodes, str):
            if all(isinstance(name, str) for name in nodes):
                return np.array(sorted(allowed.intersection(map(self._link.views.table.row_of, nodes))), dtype=np.intp)
            mask = np.asarray(nodes)
            if mask.dtype == np.bool_ and mask.shape == parent.rows.shape:
                return parent.rows.compress(mask)
        raise wrong_answer(
            "generate_placements", nodes, f"node names, or one bool for each of the {len(allowed)} nodes"
        )

    def score(self, candidates: Sequence[Assignments]) -> Scores:
        def ask() -> Scores:
            answer = self._plugin.score_placements(self._view, views)
            return as_scores("score_placements", answer, len(views), is_final=True, item="placement").astype(np.int64)

        views = tuple(
            group_views.Placement(each.placement.name, self._link.nodes(NodeView(each.placement.rows)), each.pods)
            for each in candidates
        )
        return self._guard.call("PlacementScore", self._member, ask, np.zeros(len(views), dtype=np.int64))
