"""The search for an entry of the queue."""

from collections.abc import Sequence

from berth.cluster.columns import Rows
from berth.cluster.groups import Group
from berth.scheduling.groups.decision import Leaf, RootDecision
from berth.scheduling.groups.group_search import GroupSearch


def place_root(search: GroupSearch, root: Group, leaves: Sequence[Leaf], rows: Rows | None = None) -> RootDecision:
    """Decide on *rows*, or else on all nodes. After a success, the members stay on the trial."""
    (leaf,) = (each for each in leaves if each.group is root)
    decision = search.place(leaf, rows)
    return RootDecision(decision.status, (decision,))
