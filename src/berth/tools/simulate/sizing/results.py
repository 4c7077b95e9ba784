"""`Sizing`: the result of `berth size`. `-o json` prints it, and the text is a view of it.

Amounts are milli-cores for CPU and whole units otherwise. Workloads are named `namespace/name`. A field changes its
meaning only together with `Sizing.version`.
"""

import msgspec


class _Result(msgspec.Struct, frozen=True, rename="camel"):
    pass


class Unplaced(_Result, frozen=True):
    """Pods of one workload without a node. *kind* is that of `berth explain`. *flags* would remove the cause.

    *advice* is a change of the workload with which a further pod finds a node after a failure.
    """

    workload: str
    pods: int
    kind: str
    sentence: str
    flags: list[str] = []
    advice: str = ""


class Demand(_Result, frozen=True):
    """The need for one resource.

    Attributes:
        requests: the sum of all placed pods, except those of DaemonSets.
        daemon_sets: the requests of DaemonSets on one node.
        allocatable: on one node.
        nodes: the number of nodes that *requests* would fill if pods could be split.
    """

    resource: str
    requests: int
    daemon_sets: int
    allocatable: int
    nodes: int


class Survival(_Result, frozen=True):
    """The number of nodes with which pods find another node after a failure.

    Attributes:
        nodes: None if the limit of the search is too low.
        survives: True if every pod runs again. If some are *stranded*, *nodes* is the number for the others.
        one_fewer: the pods that wait if there is one node fewer.
        stranded: the pods that wait however many nodes there are, after the worst failure.
    """

    nodes: int | None
    survives: bool = False
    one_fewer: list[Unplaced] = []
    stranded: list[Unplaced] = []


class Sizing(_Result, frozen=True, kw_only=True):
    """The result of `berth size`. Its numbers leave out the *unplaceable* pods, which no number of nodes holds.

    Attributes:
        runs: the number of seeds with which each number of nodes has to pass.
        nodes: the smallest number. None if it exceeds *max_nodes*.
        nodes_in_order: the same if pods come in the order of the sources. For *nodes*, the largest may come first.
        pods: the number of placed pods, except those of DaemonSets.
        limited_by: the resource whose sum needs that many nodes, or else the kind of the cause in *one_fewer*.
        one_fewer: the pods that wait if there is one node fewer, unless a sum explains that.
        node_loss_in_one_zone: the number for *node_loss* if all nodes share a zone, where volumes make that smaller.
        zone_loss: at least the nodes of *node_loss*. None if there is only one zone.
        not_played: the workloads whose pods are missing from all numbers, such as those of an operator.
    """

    version: int = 1
    kubernetes: str
    seed: int
    runs: int
    allocatable: dict[str, int]
    zones: list[str]
    max_nodes: int
    nodes: int | None
    nodes_in_order: int | None = None
    pods: int
    limited_by: str = ""
    one_fewer: list[Unplaced] = []
    demands: list[Demand]
    node_loss: Survival | None = None
    node_loss_in_one_zone: int | None = None
    zone_loss: Survival | None = None
    unplaceable: list[Unplaced]
    not_played: list[str]
    notes: list[str]
