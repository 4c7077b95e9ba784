"""The hierarchy of tenant queues, with a log of the queues whose usage changed.

A queue whose parent is missing, forms a cycle, or is nested too deeply becomes a top-level queue, so that its own limit
is still enforced.
"""

from collections.abc import Callable, Iterator
from itertools import count
from typing import Final

from berth.api.requests import PODS
from berth.core.batch.quotas.queue_spec import QueueSpec, QueueSpecError
from berth.core.batch.quotas.usage_totals import ChargeStage, Demand, QuotaRequest, UsageTotal, add
from berth.core.cluster.table.changelog import ChangeLog, Mark

MAX_DEPTH: Final = 16  # more levels than any organisation has; each pod is counted once on each level


class TenantQueue:
    """A tenant queue and the usage of its subtree. The object keeps its identity while a queue of its name exists.

    Attributes:
        path: the queue and its ancestors, from the bottom up, without the root.
        guarantee: the effective guarantee. A resource that the spec omits gets the sum of the children's guarantees.
        use: the usage of bound, assumed and nominated pods, excluding terminating ones. Guarantees apply to this total.
        placed: the usage of bound and assumed pods, including terminating ones.
        booked: *placed* plus the nominated pods. Limits apply to this total.
        lasting: the part of *booked* from pods that never finish by themselves, such as services.
        priorities: the number of pods of each priority that run directly in this queue.
        changes: for a top-level queue, the number of usage changes in its subtree.
        fault: the error that kept the queue from being attached to the parent in its spec.
    """

    def __init__(self, spec: QueueSpec, number: int) -> None:
        self.name: Final = spec.name
        self.number: Final = number
        self.spec = spec
        self.parent: TenantQueue | None = None
        self.children: dict[str, TenantQueue] = {}
        self.path: tuple[TenantQueue, ...] = ()
        self.guarantee: Demand = {}
        self.children_guarantee: dict[str, int] = {}
        self.use = self.placed = self.booked = UsageTotal()
        self.lasting = UsageTotal()
        self.priorities: dict[int, int] = {}
        self.changes = 0
        self.fault: QueueSpecError | None = None

    def __repr__(self) -> str:
        return f"TenantQueue({self.name!r})"

    def guarantee_for(self, descendant: TenantQueue) -> Demand:
        """Return the part of this queue's guarantee that caps what its *descendant* may reclaim from outside queues.

        The result has only the resources that this queue's own spec or the descendant guarantees. For any other
        resource, this queue merely inherits the sum of its other children's guarantees. If that sum counted, a
        sibling's guarantee of 4 CPUs would cap a team that is guaranteed only GPUs at 4 CPUs.
        """
        named = self.spec.guarantee.keys() | descendant.guarantee.keys()
        return {name: amount for name, amount in self.guarantee.items() if name in named}

    def count(self, load: QuotaRequest, stage: ChargeStage, sign: int) -> None:
        """Add a pod's requests to this queue's usage totals (*sign* 1), or subtract them (*sign* -1).

        The pod's *stage* selects the totals: `booked` counts every pod, `use` omits terminating pods, and `placed`
        omits nominated pods. While no pod is nominated or terminating, the three totals share one object, which saves
        two updates. They are copied on write, and merged again when they have the same pods.
        """
        booked = self.booked
        if stage is ChargeStage.TERMINATING:
            self.use = booked.copy() if self.use is booked else self.use
        elif self.use is not booked:
            self.use.count(load, sign)
        if stage is ChargeStage.NOMINATED:
            self.placed = booked.copy() if self.placed is booked else self.placed
        elif self.placed is not booked:
            self.placed.count(load, sign)
        booked.count(load, sign)
        if stage is not ChargeStage.RUNNING:
            pods = booked.amounts.get(PODS)
            self.use = booked if self.use.amounts.get(PODS) == pods else self.use
            self.placed = booked if self.placed.amounts.get(PODS) == pods else self.placed


class QueueTree:
    """All tenant queues, indexed by name and linked into a hierarchy.

    Attributes:
        root: a synthetic queue without a name or limit. Its guarantee is the sum over the top-level queues.
        mark: the current position in the change log.
        all_changed_at: the position of the last change that may affect every queue, such as a spec update.
    """

    def __init__(self, read_guarantee: Callable[[Demand], Demand] = dict) -> None:
        self._read_guarantee = read_guarantee
        self._numbers = count()
        self.root: Final = TenantQueue(QueueSpec(name=""), next(self._numbers))
        self.root.guarantee = self.root.children_guarantee
        self.by_name: dict[str, TenantQueue] = {}
        self._by_number: dict[int, TenantQueue] = {}
        self._naming: dict[str, dict[str, None]] = {}  # child names by `spec.parent`; the parent may not exist
        self._log = ChangeLog()
        self.mark = self.all_changed_at = self._log.mark()

    def below(self, queue: TenantQueue) -> Iterator[TenantQueue]:
        """Yield the descendants of a queue in pre-order, with siblings sorted by name."""
        for _, child in sorted(queue.children.items()):
            yield child
            yield from self.below(child)

    def dependents(self, name: str) -> list[str]:
        """Return *name*, followed by the queues whose specs name it as their direct or indirect parent."""
        found = [name]
        level = [name]
        for _ in range(MAX_DEPTH):  # those further down are too deep in any case
            level = [child for queue in level for child in self._naming.get(queue, ()) if child != name]
            found += level
        return found

    def update(self, spec: QueueSpec) -> None:
        """Change the spec of a queue that keeps its parent."""
        queue = self.by_name[spec.name]
        queue.spec = spec
        self._sum_guarantees(queue)
        self.touch_all()

    def replace(self, name: str, spec: QueueSpec | None) -> None:
        """Add or move a queue, or remove it if *spec* is None.

        The caller must first subtract all pods of the queue's subtree from the usage totals.
        """
        names = self.dependents(name)
        for dependent in names:
            if dependent in self.by_name:
                self._detach(self.by_name[dependent])
        self._set(name, spec)
        queues = [self.by_name[name] for name in names if name in self.by_name]
        for queue in queues:
            self._attach(queue)
        for queue in queues:
            queue.path = tuple(self._upwards(queue))
        self.touch_all()

    # -- the log ----------------------------------------------------------------------------------------------------

    def touch(self, queue: TenantQueue) -> None:
        if queue.path:
            queue.path[-1].changes += 1
        self._log.touch(queue.number)
        self.mark = self._log.mark()

    def touch_all(self) -> None:
        self.touch(self.root)
        self.all_changed_at = self.mark

    def changed_since(self, mark: Mark | None) -> list[TenantQueue] | None:
        """Return the queues whose usage changed after *mark*, with their ancestors and the root. None means all."""
        numbers = None if mark is None or mark < self.all_changed_at else self._log.since(mark)
        if not numbers:
            return None if numbers is None else []
        return [*{level: None for number in numbers for level in self._by_number[number].path}, self.root]

    # -- links ------------------------------------------------------------------------------------------------------

    def _set(self, name: str, spec: QueueSpec | None) -> None:
        queue = self.by_name.get(name)
        if queue is not None:
            del self._naming[queue.spec.parent][name]
            if not self._naming[queue.spec.parent]:
                del self._naming[queue.spec.parent]
        if spec is not None:
            queue = self.by_name[name] = queue or TenantQueue(spec, next(self._numbers))
            queue.spec = spec
            self._by_number[queue.number] = queue
            self._naming.setdefault(spec.parent, {})[name] = None
            self._sum_guarantees(queue)
        elif queue is not None:
            del self.by_name[name]
            del self._by_number[queue.number]

    def _detach(self, queue: TenantQueue) -> None:
        if (parent := queue.parent) is not None:
            queue.parent = None
            del parent.children[queue.name]
            add(parent.children_guarantee, queue.guarantee, -1)
            self._sum_guarantees(parent)

    def _attach(self, queue: TenantQueue) -> None:
        spec = queue.spec
        problem = self._parent_problem(spec)
        queue.fault = None
        if problem:
            queue.fault = QueueSpecError(
                spec.source, "spec.parent", spec.parent, f"{problem}; the queue stands below the root"
            )
        parent = queue.parent = self.root if problem or not spec.parent else self.by_name[spec.parent]
        parent.children[queue.name] = queue
        add(parent.children_guarantee, queue.guarantee)
        self._sum_guarantees(parent)

    def _parent_problem(self, spec: QueueSpec) -> str:
        if spec.parent and spec.parent not in self.by_name:
            return "must name a queue that exists"
        seen = {spec.name}
        above = spec.parent
        while above in self.by_name and above not in seen:
            if len(seen) == MAX_DEPTH:
                return f"must not make the tree deeper than {MAX_DEPTH} levels"
            seen.add(above)
            above = self.by_name[above].spec.parent
        return "must not lead back to this queue" if above == spec.name else ""

    def _upwards(self, queue: TenantQueue) -> Iterator[TenantQueue]:
        while queue.parent is not None:
            yield queue
            queue = queue.parent

    def _sum_guarantees(self, queue: TenantQueue) -> None:
        """Calculate the guarantee of a queue again, and those of its ancestors."""
        if queue is self.root:
            return
        before = queue.guarantee
        guarantee = {**queue.children_guarantee, **queue.spec.guarantee}
        for name, amount in queue.spec.reserved.items():
            guarantee[name] = max(amount, guarantee.get(name, 0))
        queue.guarantee = self._read_guarantee(guarantee)
        if queue.parent is not None:
            add(queue.parent.children_guarantee, before, -1)
            add(queue.parent.children_guarantee, queue.guarantee)
            self._sum_guarantees(queue.parent)
