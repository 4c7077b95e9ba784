"""`NetworkTree`: the block, rack or other network domain of every node, stored as one integer array per level."""

from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

import msgspec
import numpy as np
from msgspec.structs import replace

from berth.core.cluster.columns import ABSENT, Indices, Rows
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.table.nodes import NodeTable
from berth.core.cluster.topology.constraints import Limit, TopologyError
from berth.core.cluster.topology.ranks import HOSTNAME

_UNKNOWN: Final = "no-imds-data"  # OKE's labeller writes this value if it does not know the place of a node
_ALONE_IN_HOSTS: Final = 0.9  # of a level's nodes. Small machines may share a host, and a few racks have one node.


class Level(msgspec.Struct, frozen=True, eq=False):
    """One level of the network tree, such as racks, with the domain that each node belongs to.

    Domains have integer codes, sorted by parent and then by name, so the racks of one block have consecutive codes.

    Attributes:
        name: a node label, or the name of a HyperNode tier.
        tier: the height in the tree. Lower tiers are narrower.
        codes: the domain code of each node row, or `ABSENT`.
        paths: like `codes`, but the nodes without a domain get one shared code per parent, so that all levels nest.
        names: the domain names, indexed by code.
    """

    name: str
    tier: int
    codes: Indices
    paths: Indices
    names: Sequence[str]

    @property
    def width(self) -> tuple[int, int]:
        """A sort key from narrow to wide levels. Within one tier, the level with more domains is narrower."""
        return self.tier, -len(self.names)


class LevelValues(NamedTuple):
    """The raw input for one topology level, such as racks: the name of the domain that each node is in.

    For the node at index `row` of the node table, that name is `values[indices[row]]`. Index 0 means no domain.
    """

    name: str
    tier: int
    indices: Indices
    values: Sequence[str]


class NetworkTree(msgspec.Struct, frozen=True, eq=False):
    """The network topology of the cluster, as nested levels such as blocks and racks.

    Attributes:
        levels: all levels, widest first. Empty if `fault` is set.
        fault: the error message if the topology is missing or invalid.
        shared_levels: the levels whose domains contain several nodes, or failing that all populated levels except the
            hostname. The last one is treated as the rack level.
        racks: the rack code of each node row, or `ABSENT` outside of all shared levels. The nodes of a block that have
            no rack count as one rack. None without shared levels.
        by_name: the level for each name. A tier may have several names, and a name may span several tiers.
        notes: warnings about nodes and levels that are ignored or misconfigured.
    """

    levels: tuple[Level, ...] = ()
    fault: str = ""
    shared_levels: tuple[Level, ...] = ()
    racks: Indices | None = None
    by_name: Mapping[str, Level] = {}
    notes: tuple[str, ...] = ()

    def named(self, name: str) -> Level | None:
        return self.by_name.get(name)

    def narrowest(self, limits: Iterable[Limit]) -> Level | None:
        """Return the narrowest level that the constraints *limits* require, or None if they allow the whole cluster.

        Raises:
            TopologyError: a constraint names an unknown level, or the tree is invalid.
        """
        return narrowest_of(map(self._level_of, limits))

    def _level_of(self, limit: Limit) -> Level | None:
        if self.fault:
            raise TopologyError(f"{limit.source} cannot be honoured: {self.fault}")
        if limit.tier is None:
            found = self.named(limit.name)
        elif limit.tier > self.levels[0].tier:  # Volcano counts the whole cluster as the next tier
            return None
        else:
            found = next((each for each in self.levels if each.tier <= limit.tier), None)
        if found is None:
            known = ", ".join(f"{each.name:.100} (tier {each.tier})" for each in self.by_name.values())
            raise TopologyError(f"{limit.source} names no level of the network, whose levels are {known}")
        return found


def narrowest_of(levels: Iterable[Level | None]) -> Level | None:
    return min(filter(None, levels), key=lambda each: each.width, default=None)


def tree_of_labels(table: NodeTable, keys: Sequence[str]) -> NetworkTree:
    """Build the network topology from the node label *keys*, which are listed widest first, such as block, then rack.

    A node that lacks one of the labels has no domain at that level, but keeps its domains at the other levels.
    """
    inputs = []
    for number, key in enumerate(keys):
        column = table.label(key)
        values = ["" if value in (None, _UNKNOWN) else str(value) for value in column.values]
        has_label = table.live & np.array(values, dtype=object).astype(np.bool_)[column.codes]
        inputs.append(LevelValues(key, len(keys) - number, np.where(has_label, column.codes, 0), values))
    tree = nested(inputs, joins_names=True)
    unused = (each.name for each in inputs if len(table) and not each.indices.any())
    notes = [f"No node has the label {key}, which is a level of the network" for key in unused]
    for above, below in pairwise(inputs):
        if above.indices.any() and not _is_shared(tree.by_name[above.name].codes) and _is_shared(below.indices):
            notes.append(f"The level {above.name} has single machines, and splits {below.name}; list it after that")
    return replace(tree, notes=tuple(notes))


def nested(inputs: Sequence[LevelValues], *, joins_names: bool) -> NetworkTree:
    """Build the network topology from each node's domain names per level, given widest level first.

    Domains with the same name under different parents stay distinct, such as `rack-2` in two blocks. With
    *joins_names*, a domain's name includes its parents, as in `block-1/rack-2`.
    """
    levels: list[Level] = []
    for name, tier, indices, values in inputs:
        in_order = np.argsort(values, kind="stable")  # the codes of a label depend on the order of events
        parents = levels[-1].paths if levels else 0
        pairs, inverse = np.unique(parents * len(values) + in_order.argsort()[indices], return_inverse=True)
        names = [""]
        for parent, index in zip((pairs // len(values)).tolist(), in_order[pairs % len(values)].tolist(), strict=True):
            above = levels[-1].names[parent] if joins_names and levels else ""
            names.append("/".join(filter(None, (above, values[index]))))
        levels.append(Level(name, tier, np.where(indices == 0, ABSENT, inverse + 1), inverse + 1, names))
    in_use = tuple(each for each in levels if each.name != HOSTNAME and each.codes.any())
    shared = tuple(level for level in in_use if _is_shared(level.codes)) or in_use
    by_name = {each.name: each for each in levels}
    return NetworkTree(tuple(levels), shared_levels=shared, racks=_racks(shared) if shared else None, by_name=by_name)


def _racks(shared_levels: Sequence[Level]) -> Indices:
    is_inside = np.logical_or.reduce([each.codes != ABSENT for each in shared_levels])
    return np.where(is_inside, shared_levels[-1].paths, ABSENT)


def _is_shared(codes: Indices) -> bool:
    """Return True if a topology level groups nodes, as racks do, and False if at least 90% are alone in their domain.

    *codes* has the domain of each node. Nodes without a domain are ignored.
    """
    sizes = np.bincount(codes[codes != ABSENT])
    return bool(np.count_nonzero(sizes == 1) < _ALONE_IN_HOSTS * sizes.sum())


def rows_of(table: NodeTable, pods: Iterable[PodInfo]) -> Rows:
    """Return the index in the node table of each pod's node, skipping pods whose node has been deleted."""
    rows = (table.row_of(each.pod.spec.node_name) for each in pods)
    return np.array([each for each in rows if each is not None], dtype=np.intp)


def in_domains_of(codes: Indices, rows: Rows, used: Rows) -> Rows:
    """Return the nodes of *rows* that are in the same topology domain, such as a rack, as a node in *used*.

    Nodes are given by their index in the node table, and *codes* has the domain of every index. If *used* is empty, all
    *rows* are returned.
    """
    return rows[np.isin(codes[rows], codes[used])] if len(used) else rows


def by_domain(codes: Indices, rows: Rows) -> dict[int, Rows]:
    """Group the nodes *rows* by topology domain, such as their rack, omitting nodes without one.

    Nodes are given by their index in the node table, and *codes* has the domain of every index.
    """
    rows = rows[codes[rows] != ABSENT]
    rows = rows[np.argsort(codes[rows], kind="stable")]
    edges = np.flatnonzero(np.diff(codes[rows], prepend=-1, append=-1)).tolist()
    found = codes[rows].tolist()
    return {found[start]: rows[start:end] for start, end in pairwise(edges)}
