"""Searches for the cheapest remedies for a pending pod: first single changes, then combinations.

Example: a pod of 2 CPUs is pending. One node has 1750m free, and another has enough CPU but a taint. Three of the
candidates are "request less", "tolerate the taint" and "add a node". Each is tested on a simulated cluster. Bisection
finds that 1750m fits and 1751m does not. That remedy costs 1.25, the toleration 3 and the node 10, so they are listed
in this order.

The second candidate of a pair is generated with the first change applied, so a scheduling gate or a missing PVC hides
no other cause. If the replacement of a preemption victim finds no node, larger sizes are tried, and so are resizes of
other pods.

Finally the whole workload is simulated. If three replicas are pending and one new node takes only two, the remedy grows
to two nodes. The changes that are quick to verify are tried first, because the time may end before the others.

No remedy changes one resource twice, or combines a move with a new priority or a resize. If Berth is a second
scheduler, no remedy makes it preempt kube-scheduler's pods. No remedy tolerates ``not-ready``, changes a node's zone or
architecture, or uses a ``system-`` PriorityClass. The rollout of a gang or of a large workload is not simulated.
"""

import logging
from bisect import bisect_left
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import cache, partial
from itertools import combinations
from math import ceil, inf
from typing import Final, NamedTuple, Self

import msgspec
from msgspec.structs import replace

from berth.api.pod import Pod
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError
from berth.tools.explain.facts.measured_usage import MEASURED, MeasuredUsage
from berth.tools.explain.formatting import listed
from berth.tools.explain.messages.events import Events
from berth.tools.explain.messages.last_attempt import last_message
from berth.tools.explain.remedy import SEARCH_TIME_S, Remedy, SearchSummary
from berth.tools.remedies.autoscaler_node_candidate import waits_for_node
from berth.tools.remedies.changes import Candidate, Change, added_nodes, deleted_pods
from berth.tools.remedies.closest_nodes import Rejection, nearest_rejections, waiting_members
from berth.tools.remedies.commands import commands_for, owner_uids
from berth.tools.remedies.competing_pods import HIDDEN, Competitor
from berth.tools.remedies.daemon_sets import daemon_set_remedies
from berth.tools.remedies.disruption_prices import DEFAULT_PRICES, SURCHARGES, Prices, price_of
from berth.tools.remedies.edits import with_spec
from berth.tools.remedies.file_verification import FileVerifier, can_edit_files
from berth.tools.remedies.limit_ranges import breaks_limit_range
from berth.tools.remedies.memory_margin import memory_of, with_memory_margin
from berth.tools.remedies.mistakes.check_types import Mistake
from berth.tools.remedies.mistakes.run_checks import mistakes_of
from berth.tools.remedies.move_candidate import MOVE_CANDIDATE, can_combine, move_commands, with_moves
from berth.tools.remedies.new_nodes import is_enlarged, node_candidates, smallest_nodes
from berth.tools.remedies.node_edits import (
    FEW_NODES,
    node_edit_candidates,
    on_existing_nodes,
    on_some_nodes,
    with_one_node_less,
)
from berth.tools.remedies.pod_candidates import candidates_before_filters, candidates_of_pod
from berth.tools.remedies.quota_candidates import quota_candidates
from berth.tools.remedies.ranking import in_order
from berth.tools.remedies.remedy_builder import remedy_of, with_side_effects
from berth.tools.remedies.resize_and_priority_candidates import (
    candidates_of_cluster,
    priority_candidates,
    resizes_for_victims,
)
from berth.tools.remedies.restart_candidate import fresh_starts, restart_candidates
from berth.tools.remedies.rollout_candidate import rollout_candidates
from berth.tools.remedies.size_bisection import SizedAttempt, Sizes, least_sizes, thresholds
from berth.tools.remedies.storage_candidates import storage_candidates
from berth.tools.remedies.typos import corrects_unit
from berth.tools.remedies.unapplied_files import UnappliedFiles
from berth.tools.remedies.usage_floor import above_usage
from berth.tools.remedies.verification import Outcome, OutOfTimeError, Verifier
from berth.tools.remedies.wider_topology import wider_limits

Candidates = tuple[Candidate, ...]

_SHOWN: Final = 5  # remedies; they fit on a screen, and more expensive ones need not be searched
_MOST_RESTARTS_PRICED: Final = 20  # a rollout of any size stays cheaper than the surcharges
_SETS: Final = ("single changes", "pairs", "triples")
_USUAL_DEPTH: Final = 2
_MANY_TRIALS: Final = 100  # about a second; a user then prefers a good answer to waiting for a cheaper one
_STOPPED: Final = "The search ended early, because a remedy places all pods."
_STOPPED_WITH_HINT: Final = f"{_STOPPED} --all tries further combinations."
_SLOW_KINDS: Final = frozenset({"priority", "node", MOVE_CANDIDATE.kind})
_SPREAD: Final = "topologySpreadConstraints"
_WITHOUT_SPREAD: Final = Change("", "", {}, {}, partial(with_spec, patch={_SPREAD: None}))


class SearchOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of the search for remedies.

    Attributes:
        depth: the maximum number of changes in one remedy: 1, 2 or 3.
        show_all: return more than the five best remedies, and do not stop at a good one.
        stops_at_first: end the search with the first remedy that places all pods.
        allows: a filter that returns True for the candidate remedies to try.
        has_all_kinds: try all candidates, whatever *allows* returns.
        is_next: the job is next in its tenant queue, so pods of equal or lower priority there do not compete with it.
        offline_sources: the arguments that name the user's files, for suggested commands. Empty for a live cluster.
        suggests_flags: the summary may suggest ``--all``. The reader of a web page cannot add a flag.
        files: the manifests that the simulated cluster has, but that the user has not applied yet.
        hidden: the pending pods of other workloads that the caller has hidden from the scheduler, for several searches.
    """

    prices: Prices = msgspec.field(default_factory=lambda: DEFAULT_PRICES)
    depth: int = _USUAL_DEPTH
    show_all: bool = False
    stops_at_first: bool = False
    time_s: float = SEARCH_TIME_S
    allows: Callable[[Candidate], bool] = bool
    has_all_kinds: bool = False
    is_next: bool = False
    offline_sources: tuple[str, ...] = ()
    suggests_flags: bool = True
    files: UnappliedFiles | None = None
    hidden: Sequence[Competitor] = ()


def find_remedies(
    world: SimulatedCluster,
    pod: Pod,
    options: SearchOptions,
    stopwatch: Callable[[], float],
    use: MeasuredUsage | None = None,
) -> tuple[tuple[Remedy, ...], SearchSummary]:
    """Return the best remedies for a pending pod, the cheapest of each kind, and a summary of what was tried.

    Both are empty if the pod needs no remedy. The objects of the simulated cluster are unchanged afterwards, but
    `SimulatedCluster.scheduler` may be a new instance. Searches in the same cluster may share the measured usage *use*.
    """
    end_s = stopwatch() + options.time_s
    dry_runs = world.scheduler.dry_runs()
    needs_node = world.cluster.pending(pod) is not None and not world.cluster.is_assumed(pod.uid)
    if not needs_node or pod.metadata.deletion_timestamp:
        return (), SearchSummary()
    if (attempt := dry_runs.attempt(pod)).node_name or attempt.nominated:
        return (), SearchSummary()
    members = waiting_members(dry_runs, pod)
    priorities = list(priority_candidates(world, members))
    mistakes = list(mistakes_of(world, pod, "waiting"))
    use = use or MeasuredUsage(world)

    def is_late() -> bool:
        return stopwatch() > end_s

    has_blocking_mistake = any(each.is_prior for each in mistakes)
    with _without_warnings(), world.stopping(is_late):
        of_daemon_set = [] if has_blocking_mistake else list(daemon_set_remedies(world, pod, options.prices, is_late))
    with _without_warnings(), world.stopping(is_late), world.trial():
        verifier = _verifier_for(world, members, is_late, options)
        search = _Search(verifier, options, [*priorities, MOVE_CANDIDATE], mistakes, use)
        extent = search.run(has_others=bool(of_daemon_set))
    sentences = [extent.caveats]
    if isinstance(verifier, FileVerifier):
        of_daemon_set = list(map(verifier.with_excluded_nodes, of_daemon_set))
    events = Events(world.source.events, world.all("Node"), world.written_pods)
    waits = waits_for_node(verifier.workload, events, options.prices)
    remedies = in_order(world, pod, (*waits, *of_daemon_set, *search.remedies), options.prices)
    if verifier.workload.is_too_large and remedies and not isinstance(verifier, FileVerifier):
        sentences.append("The rollout is too large to simulate: only the waiting pods were changed.")
    if own_plugins := sorted(search.rejecting & world.effective.user_plugins.keys()):
        sentences.append(f"Berth knows no changes for the plugin {listed(own_plugins)}, and tried none.")
    sentences += (f"The search for {part} failed ({error})." for part, error in search.errors.items())
    if verifier.left_out_moves:
        sentences.append("Not all moves were tried.")
    if verifier.was_overtaken:
        sentences.append("Other waiting pods may take the freed resources first; the remedies account for that.")
    known = {*dry_runs.profiles, HIDDEN}
    if remedies and any(other.spec.scheduler_name not in known and last_message(other) for other in world.waiting()):
        sentences.append("Pods of an unknown scheduler wait too, and were left out.")
    summary = extent._replace(caveats=" ".join(filter(None, sentences)))
    return tuple(remedies if options.show_all else remedies[:_SHOWN]), summary


def _verifier_for(
    world: SimulatedCluster, members: Sequence[Pod], is_late: Callable[[], bool], options: SearchOptions
) -> Verifier:
    if options.files and can_edit_files(world, options.files, members[0]):
        return FileVerifier(world, members, is_late, options.files, options.hidden, is_next=options.is_next)
    return Verifier(world, members, is_late, options.hidden, is_next=options.is_next)


@contextmanager
def _without_warnings() -> Iterator[None]:
    """Silence the scheduler's warnings during simulations, where they concern hypothetical pods and nodes."""
    logger = logging.getLogger("berth.core")
    level = logger.level
    logger.setLevel(logging.ERROR)
    try:
        yield
    finally:
        logger.setLevel(level)


class _Targets(msgspec.Struct, frozen=True):
    """The nodes that the changes of a combination concern.

    Attributes:
        added: the nodes that the changes add.
        nodes: the added nodes, and the existing nodes that a change is meant for.
        only: the node that further changes must help on, if a single pod is pending. Empty means any node.
    """

    added: Collection[str]
    nodes: Sequence[str]
    only: str

    @classmethod
    def of(cls, candidates: Candidates, changes: Sequence[Change], num_pending: int) -> Self:
        added = added_nodes(changes)
        nodes = [*added, *(each.node for each in candidates if each.node)]
        return cls(added, nodes, nodes[0] if nodes and num_pending == 1 else "")


class _Kept(NamedTuple):
    """A verified remedy. It *is_partial* if it leaves pods pending."""

    remedy: Remedy
    is_partial: bool
    is_surcharged: bool


class _Search:
    """One branch-and-bound search for the least disruptive remedies for a pending pod.

    Each change has a kind, such as ``toleration`` or ``node``, and a price that measures its disruption. A remedy is
    recorded only if it is cheaper than all that use the same kinds of changes, or a subset of them. So "tolerate the
    taint and add a node" is dropped if the toleration alone is enough.

    Attributes:
        rejecting: the plugins that have rejected a node.
        errors: the first error of each part of the search that has failed.
    """

    def __init__(
        self,
        verifier: Verifier,
        options: SearchOptions,
        constant: Sequence[Candidate],
        mistakes: Sequence[Mistake],
        use: MeasuredUsage,
    ) -> None:
        self._use = use
        self._verifier = verifier
        self._options = options
        self._constant = constant
        self._prior = [candidate for each in mistakes if each.is_prior for candidate in each.candidates]
        # Candidates based on the requests of an outdated pod would not apply to its replacement.
        self._mistake_fixes = [
            candidate
            for each in mistakes
            for candidate in each.candidates
            if not self._prior or candidate.kind == "mend"
        ]
        self._kept: dict[tuple[str, ...], _Kept] = {}  # the cheapest remedy for each combination of kinds
        self._known: dict[str, Candidate] = {}  # one object per candidate, so that a set is tried in one order only
        self._smallest: dict[Candidate, Change] = {}
        self._harmed: dict[Candidates, dict[str, Pod]] = {}  # by rejected combination, the victims that it would harm
        self._useful_nodes: dict[Candidates, int] = {}  # the most new nodes that can help
        self._left_out_nodes = False
        self._owners = owner_uids(verifier.world.all("Service"))  # a waiting pod has had no time to create others
        self.rejecting: set[str] = set()
        self.errors: dict[str, str] = {}

    @property
    def remedies(self) -> list[Remedy]:
        return [each.remedy for each in self._kept.values()]

    def run(self, *, has_others: bool) -> SearchSummary:
        """Search for `remedies`, and return a sentence on what was tried.

        *has_others* means that the caller has found remedies elsewhere, so the sentence must not say that none helps.
        """
        sets = list[Candidates]([()])
        covered = list[str]()
        stopped = SearchSummary(caveats=_STOPPED_WITH_HINT if self._options.suggests_flags else _STOPPED)
        for name in _SETS[: self._options.depth]:
            if covered and self._has_enough:
                return stopped
            tried = 0
            try:
                sets = self._extended(sets)
                for candidates in sorted(sets, key=self._effort):
                    with self._contained(f"a change of the kind {' and '.join(each.kind for each in candidates)}"):
                        self._try(candidates)
                        for fewer in self._with_fewer_labels(candidates):
                            self._try(fewer)
                    tried += 1
                    if self._has_first or (covered and self._has_enough):
                        return stopped
            except OutOfTimeError:
                covered.append(f"{100 * tried // max(1, len(sets))} % of the {name}")
                return SearchSummary(caveats=f"Tried within {self._options.time_s:.3g} s: {', '.join(covered)}.")
            covered.append(f"all {name}")
        where = ", on the nearest nodes of each kind" if self._left_out_nodes else ""
        sizes = ("", ", alone or in pairs", ", alone, in pairs or in triples")[len(covered) - 1]
        text = f"None of the changes that Berth knows helps{sizes}{where}."
        if self._kept or has_others:
            text = f"{' and '.join(covered).capitalize()} were tried{where}."
        is_routine = self._options.depth == _USUAL_DEPTH and not where
        return SearchSummary(text) if is_routine else SearchSummary(caveats=text)

    def _effort(self, candidates: Candidates) -> int:
        """Return the order in which to try *candidates*, so that a search with little time finds a good remedy.

        Changes without a size come first, such as a toleration or a new claim, and then smaller requests. Simulating
        evictions or new nodes takes longest, and a surcharged change is rarely the best.
        """

        def effort(candidate: Candidate) -> int:
            change = self._smallest[candidate]
            if candidate.kind in _SLOW_KINDS or self._has_surcharge([change]):
                return 2
            if candidate.most == 1:
                return 0
            return 1 if change.of_pod else 2

        return max(map(effort, candidates))

    def _has_surcharge(self, changes: Iterable[Change]) -> bool:
        prices = self._options.prices
        return any(each.costs.get(name, 0) * prices[name] for each in changes for name in SURCHARGES)

    @contextmanager
    def _contained(self, part: str) -> Iterator[None]:
        """Record an exception from the block in `errors`, so that the search can continue. A timeout propagates."""
        try:
            yield
        except OutOfTimeError:
            raise
        except Exception as error:  # noqa: BLE001 - custom objects may have any shape, and the other remedies still help
            self.errors.setdefault(part, f"{type(error).__name__}: {error!s:.200}")

    @property
    def _has_first(self) -> bool:
        return self._options.stops_at_first and not all(each.is_partial for each in self._kept.values())

    @property
    def _has_enough(self) -> bool:
        """True if the search may stop early, because it has run long and has already found a good remedy.

        A good remedy places all pending pods, and has no penalty for being risky. The search never stops early for a
        single pending pod, or with ``--all``.
        """
        is_long = self._verifier.workload.lacking > 1 and self._verifier.trials > _MANY_TRIALS
        return is_long and not self._options.show_all and not all(each.is_surcharged for each in self._kept.values())

    def _extended(self, sets: Iterable[Candidates]) -> list[Candidates]:
        """Return the combinations of candidate remedies to test next: each of *sets*, with one more candidate added.

        Combinations that cannot beat the remedies found so far are left out. Those with fewer changes of the cluster
        come first, because they are few and fast to test. Those that move pods come last.
        """
        longer: dict[frozenset[Candidate], Candidates] = {}
        for candidates in (each for each in sets if MOVE_CANDIDATE not in each and self._may_win(each)):
            with self._contained("further changes" if candidates else "changes"):
                for candidate in self._candidates_after(candidates):
                    if all(candidate.subject != each.subject for each in candidates) and can_combine(
                        (*candidates, candidate)
                    ):
                        longer.setdefault(frozenset((*candidates, candidate)), (*candidates, candidate))

        def order(candidates: Candidates) -> tuple[bool, int, float, float]:
            changes = [self._smallest[each] for each in candidates]
            of_cluster = sum(not each.of_pod for each in changes)
            return MOVE_CANDIDATE in candidates, of_cluster, self._price(changes), sum(each.rank for each in candidates)

        return sorted(filter(self._may_win, longer.values()), key=order)

    def _candidates_after(self, candidates: Candidates) -> list[Candidate]:
        """Apply the *candidates* in a simulation, and return remedies for what still blocks the pod."""
        if self._prior and not candidates:
            return list(map(self._shared, self._prior))
        verifier = self._verifier
        changes = _at(candidates, self._most(candidates))
        targets = _Targets.of(candidates, changes, verifier.workload.lacking)
        has_replicas = verifier.workload.lacking > 1
        try:
            with verifier.changed(changes, with_competing_pods=True) as members:
                rejections, left_out = nearest_rejections(
                    verifier.dry_runs, members, targets.only, has_replicas=has_replicas
                )
                found = [
                    *self._before_filters(members, is_first_change=not candidates),
                    *self._for_rejections(rejections, targets),
                    *rollout_candidates(verifier.workload, changes),
                    *restart_candidates(verifier.world, verifier.workload, changes),
                    *self._for_victims(candidates, targets),
                    *self._new_nodes(rejections, targets),
                ]
        except InputError:  # as in `Verifier.attempt`
            return []
        self._left_out_nodes |= left_out
        found = self._without_superseded(found, candidates)
        return list(dict.fromkeys(map(self._shared, self._allowed((*self._mistake_fixes, *found, *self._constant)))))

    def _before_filters(self, members: Sequence[Pod], *, is_first_change: bool) -> Iterator[Candidate]:
        """Yield the candidates for causes that no single node has, such as a gate, a quota or a required topology."""
        world = self._verifier.world
        dry_runs = self._verifier.dry_runs
        for member in members:
            yield from candidates_before_filters(dry_runs, member)
        yield from quota_candidates(world, dry_runs, members[0], self._verifier.wanting)
        yield from wider_limits(world, dry_runs, members[0])
        if is_first_change:
            yield from fresh_starts(world, dry_runs, members[0])

    def _for_rejections(self, rejections: Sequence[Rejection], targets: _Targets) -> Iterator[Candidate]:
        """Yield the candidates that address the filters' *rejections*, and add the filters to `rejecting`."""
        world = self._verifier.world
        workload = self._verifier.workload
        for rejection in rejections:
            yield from candidates_of_pod(rejection)
            for candidate in candidates_of_cluster(world, self._use, rejection):
                if candidate.kind != "resize" or candidate.node not in targets.added:
                    yield candidate
            self.rejecting.update(rejection.plugins)
        if unbound := next((each for each in rejections if "VolumeBinding" in each.plugins), None):
            yield from storage_candidates(world, workload, unbound)
        yield from node_edit_candidates(world, rejections, workload.lacking)

    def _for_victims(self, candidates: Candidates, targets: _Targets) -> Iterator[Candidate]:
        """Yield resizes of other pods that make room for the victims that the *candidates* would leave pending."""
        verifier = self._verifier
        if victims := list(self._harmed.get(candidates, {}).values()):
            resizes = resizes_for_victims(verifier.world, self._use, verifier.dry_runs, victims)
            yield from (each for each in resizes if each.node not in targets.added and targets.only in ("", each.node))

    def _new_nodes(self, rejections: Sequence[Rejection], targets: _Targets) -> Iterator[Candidate]:
        """Yield the candidates that add nodes, unless an earlier change already provides a node."""
        verifier = self._verifier
        if not targets.nodes:
            waiting = verifier.workload.lacking
            yield from node_candidates(verifier.world, rejections, waiting, len(verifier.competing_pods.hidden))

    def _without_superseded(self, found: list[Candidate], earlier: Candidates) -> list[Candidate]:
        """Drop the candidates in *found* that the fix of a mistake covers, or that the *earlier* ones make wrong."""
        if any(each.kind == "request" for each in earlier):  # only the pod as it was written shows a wrong unit
            found = [each for each in found if not corrects_unit(each)]
        replaced = {(each.kind, each.subject) for each in self._mistake_fixes}
        return [each for each in found if (each.kind, each.subject) not in replaced]

    def _allowed(self, candidates: Iterable[Candidate]) -> Iterator[Candidate]:
        """Yield the candidate remedies that the search options allow.

        A candidate that lowers a request is limited, so that the request stays above the measured usage of the
        workload's running pods.
        """
        if not self._options.has_all_kinds:
            candidates = filter(self._options.allows, candidates)
        for candidate in candidates:
            if candidate.kind == "request" and candidate.subject in MEASURED:
                yield from above_usage(candidate, decoded(self._verifier.members[0], Pod), self._use)
            else:
                yield candidate

    def _with_fewer_labels(self, candidates: Candidates) -> Iterator[Candidates]:
        """Yield variants of a set of proposed changes (*candidates*) in which a node label is added to fewer nodes.

        Labelling a node can add a domain to a topology spread constraint, and so keep a group from fitting. Variants
        are yielded only if the group has such constraints, and the changes would help without them.
        """
        members = self._verifier.members
        labels = [each for each in candidates if each.kind == "label" and 1 < each.most <= FEW_NODES]
        affects_spread = labels and any(each["spec"].get(_SPREAD) for each in members)
        if not affects_spread or not self._may_win(candidates):
            return
        if self._verifier.attempt([*_at(candidates, self._most(candidates)), _WITHOUT_SPREAD]).node:
            for label in labels:
                for part in map(self._shared, on_some_nodes(label, len(members))):
                    yield tuple(part if each is label else each for each in candidates)

    def _shared(self, candidate: Candidate) -> Candidate:
        change = candidate.at(1)
        data = candidate.at(min(candidate.most, FEW_NODES)).data if change.on_nodes else change.data
        shared = self._known.setdefault(f"{candidate.kind} {candidate.most} {data}", candidate)
        self._smallest.setdefault(shared, change)
        return shared

    def _price(self, changes: Iterable[Change], *more: dict[str, float]) -> float:
        changes = tuple(changes)
        if any(each.covers_reclaim for each in changes):
            more = tuple(each | {"reclaim": 0} for each in more)
        if (restarted := self._verifier.workload.restarted_by(changes)) is not None:
            more += ({"template": 1, "restart": min(len(restarted), _MOST_RESTARTS_PRICED)},)
        return price_of((*(each.costs for each in changes), *more), self._options.prices)

    def _limit(self, candidates: Candidates) -> float:
        """Return the price that a remedy combining *candidates* must stay below to be recorded.

        The remedy must beat each known remedy that uses a subset of its kinds of changes. Without ``--all``, it must
        also be among the five cheapest. If such a known remedy has a large penalty, most combinations would beat it, so
        the new remedy must then beat all remedies found so far.
        """
        kinds = _kinds(candidates)
        parts = (part for size in range(len(kinds)) for part in combinations(kinds, size + 1))
        found = {part: self._kept[part] for part in parts if part in self._kept}
        limits = [each.remedy.price for each in found.values()]
        if any(len(part) < len(kinds) and each.is_surcharged for part, each in found.items()):
            limits += (each.price for each in self.remedies)
        if not self._options.show_all:
            limits += sorted(each.price for each in self.remedies)[_SHOWN - 1 :]
        return min(limits, default=inf)

    def _may_win(self, candidates: Candidates, left: int = 0) -> bool:
        return self._price(map(self._smallest.__getitem__, candidates), self._costs_of_left(left)) < self._limit(
            candidates
        )

    def _costs_of_left(self, left: int) -> dict[str, float]:
        return {"partial": 1 + left / self._verifier.workload.lacking if left else 0}

    def _most(self, candidates: Candidates, left: int = 0) -> Sizes:
        """Return the largest size worth testing for each of the *candidates*, such as the most nodes to add.

        A larger size would be too disruptive to beat the remedies found so far. *left* is the number of pods that are
        assumed to stay pending, which adds a penalty and so lowers the sizes.
        """

        def is_too_expensive(candidate: Candidate, size: int) -> bool:
            if (
                self._smallest[candidate].on_nodes and candidate.most <= FEW_NODES
            ):  # some of these nodes may be spared later
                return False
            changes = (other.at(size) if other is candidate else self._smallest[other] for other in candidates)
            return self._price(changes, self._costs_of_left(left)) >= limit

        def most(candidate: Candidate) -> int:
            useful = self._useful_nodes.get(candidates, candidate.most) if candidate.kind == "node" else candidate.most
            return bisect_left(range(useful + 1), True, 2, key=partial(is_too_expensive, candidate)) - 1

        limit = self._limit(candidates)
        return tuple(map(most, candidates))

    def _limit_new_nodes(self, candidates: Candidates) -> None:
        """Allow one new node for each pod of the workload, and for each competing pod that could use such a node.

        Adding 256 nodes takes a second in each trial, and most pending pods wait for something else.
        """
        lacking = self._verifier.workload.lacking
        nodes = next((each for each in candidates if each.kind == "node" and each.most > lacking), None)
        if nodes:
            self._useful_nodes[candidates] = lacking
            competitors = self._verifier.count_competitors(_at(candidates, self._most(candidates)))
            self._useful_nodes[candidates] = min(lacking + competitors, nodes.most)

    def _most_moves(self, candidates: Candidates) -> float:
        """Return the most pods that a remedy combining *candidates* may move, and still beat the known remedies."""
        spare = self._limit(candidates) - self._price(map(self._smallest.__getitem__, candidates))
        return ceil(spare / price) if (price := self._options.prices["move"]) and spare < inf else inf

    def _try(self, candidates: Candidates) -> None:
        """Test a combination of candidate remedies, and record it at its smallest working sizes if it beats known ones.

        A size is the extent of a change, such as the number of added nodes. If preemption victims find no other node,
        larger sizes are searched too, because they may make room for the victims.
        """
        if not self._may_win(candidates):
            return
        self._limit_new_nodes(candidates)
        most_moves = self._most_moves(candidates)
        attempt = cache(lambda sizes: self._verifier.attempt(_at(candidates, sizes), most_moves))

        @cache
        def evaluated(sizes: Sizes) -> Outcome:
            outcome = attempt(sizes)
            is_harmless = not outcome.displaced or self._verifier.does_no_harm(_at(candidates, sizes), outcome)
            return outcome if is_harmless else replace(outcome, does_harm=True)

        simulated = cache(lambda sizes: self._verifier.at_rest(_at(candidates, sizes), attempt(sizes)))
        is_last = len(candidates) == self._options.depth  # else a longer set needs to know the victims that these harm
        if is_last and not self._may_place_enough(candidates, evaluated, simulated):
            return
        with self._dropping_unrefined(candidates):
            left = [
                self._try_sizes(candidates, sizes, attempt(sizes))
                for sizes in thresholds(self._most(candidates), attempt)
            ]
            if candidates in self._harmed and any(each.most > 1 for each in candidates):
                left += (
                    self._try_sizes(candidates, sizes, evaluated(sizes))
                    for sizes in thresholds(self._most(candidates), evaluated)
                )
            if any(left) and self._may_win(candidates):
                self._try_larger(candidates, min(filter(None, left)), evaluated, simulated)

    @contextmanager
    def _dropping_unrefined(self, candidates: Candidates) -> Iterator[None]:
        """If the time runs out in the block, withdraw its remedy if that places only some pods.

        For example, 22 new nodes place the first of three pods, and the time ends before 24 nodes are tried.
        """
        kinds = _kinds(candidates)
        before = self._kept.get(kinds)
        try:
            yield
        except OutOfTimeError:
            if (kept := self._kept.get(kinds)) and kept.is_partial:
                del self._kept[kinds]
                self._kept |= {kinds: before} if before else {}
            raise

    def _try_larger(self, candidates: Candidates, left: int, evaluated: SizedAttempt, simulated: SizedAttempt) -> None:
        """Record the *candidates* at the smallest sizes that place the most pods, if fewer than *left* stay pending."""
        verifier = self._verifier
        if max(most := self._most(candidates)) <= 1 or (fewest := simulated(most).left) >= left:
            return
        if not self._may_place_enough(candidates, evaluated, simulated):
            return
        guess = None
        if verifier.workload.replicas and all(self._smallest[each].of_pod for each in candidates):
            wanted = verifier.workload.lacking - fewest
            guess = least_sizes(most, lambda sizes: verifier.may_fit(_at(candidates, sizes), wanted))
        sizes = least_sizes(most, lambda sizes: simulated(sizes).left <= fewest, guess)
        self._keep_if_best(
            candidates, sizes, on_existing_nodes(verifier.world, _at(candidates, sizes)), simulated(sizes)
        )

    def _may_place_enough(self, candidates: Candidates, evaluated: SizedAttempt, simulated: SizedAttempt) -> bool:
        """Return False if the *candidates* leave too many pods pending to beat the known remedies.

        Both callbacks test the candidates at given sizes, such as numbers of added nodes. *evaluated* runs one
        scheduling cycle, and *simulated* runs the whole workload.

        Each pod that stays pending adds a penalty, and smaller sizes place no more pods than the largest. So the
        penalty at the largest sizes lowers the sizes that can still win, which may raise the penalty again. Iterating
        this takes fewer simulations than a bisection.
        """
        lacking = self._verifier.workload.lacking
        most = self._most(candidates)
        has_nothing_to_prune = lacking == 1 or max(most) == 1 or self._limit(candidates) == inf
        if has_nothing_to_prune:
            return True
        while evaluated(most).node:
            left = lacking if evaluated(most).does_harm else simulated(most).left
            if left == lacking:  # it does harm, which a smaller size may not
                return True
            if not self._may_win(candidates, left):
                return False
            affordable = tuple(map(min, most, self._most(candidates, left), strict=False))
            if affordable == most:
                return True
            most = affordable
        return evaluated(most).may_need_less

    def _try_sizes(self, candidates: Candidates, sizes: Sizes, outcome: Outcome) -> int:
        """Simulate the whole workload with the *candidates*, and record them if they are the best.

        *sizes* has the extent of each change, such as the number of added nodes. *outcome* is the result of one
        scheduling cycle at these sizes. Returns the number of pods that stay pending, or 0 if the remedy was dropped
        before the workload was simulated.
        """
        verifier = self._verifier
        if outcome.does_harm or not (changes := on_existing_nodes(verifier.world, _at(candidates, sizes))):
            return 0
        changes, outcome = self._on_fewer_nodes(changes, outcome)
        if self._price(changes, outcome.costs) >= self._limit(candidates):
            return 0
        if not verifier.does_no_harm(changes, outcome):
            self._harmed.setdefault(candidates, {}).update((each.key, each) for each in outcome.displaced)
            return 0
        outcome = verifier.at_rest(changes, outcome)
        self._keep_if_best(candidates, sizes, changes, outcome)
        return outcome.left

    def _keep_if_best(self, candidates: Candidates, sizes: Sizes, changes: list[Change], outcome: Outcome) -> None:
        verifier = self._verifier
        waiting = verifier.workload.lacking
        price = self._price(changes, outcome.costs, self._costs_of_left(outcome.left))
        places_pods = changes and outcome.left != waiting
        if not places_pods or price >= self._limit(candidates):
            return
        if breaks_limit_range(verifier.world, verifier.members, changes):
            return
        for index, size in enumerate(sizes):
            if (change := changes[index]).fails is None:
                continue
            less = change.on_nodes(change.data["nodes"][:-1]) if change.on_nodes else candidates[index].at(size - 1)
            if verifier.attempt([*changes[:index], less, *changes[index + 1 :]]).node:
                changes[index] = replace(change, fails=None)
        self._keep(candidates, changes, outcome, price)
        for index in (
            index for index, each in enumerate(candidates) if each.kind == "node" and MOVE_CANDIDATE not in candidates
        ):
            if (smaller := self._with_smallest_nodes(changes, index, outcome.left)) != changes:
                self._keep(candidates, smaller, outcome, price)

    def _with_smallest_nodes(self, changes: list[Change], index: int, left: int) -> list[Change]:
        """Return a remedy's *changes* with the new nodes of ``changes[index]`` shrunk to the smallest size that works.

        A size works if at most *left* pods stay pending, and no pod is preempted. Nodes of an existing size are shrunk
        only if the whole remedy is to add one such node.
        """

        def among(change: Change) -> list[Change]:
            return [*changes[:index], change, *changes[index + 1 :]]

        def fits_all(change: Change) -> bool:
            outcome = verifier.at_rest(among(change), verifier.attempt(among(change)))
            return outcome.left <= left and not outcome.displaced

        verifier = self._verifier
        nodes = changes[index]
        is_single = len(changes) == len(nodes.data["nodes"]) == 1 and "labels" not in nodes.data
        if is_enlarged(verifier.world, nodes):
            return among(
                smallest_nodes(verifier.world, nodes, lambda change: verifier.attempt(among(change)), fits_all)
            )
        if not is_single:
            return changes
        smaller = smallest_nodes(verifier.world, nodes, lambda change: verifier.attempt([change]), lambda _: True)
        return among(smaller) if smaller != nodes and fits_all(smaller) else changes

    def _on_fewer_nodes(self, changes: list[Change], outcome: Outcome) -> tuple[list[Change], Outcome]:
        """Apply the *changes* to one node fewer at a time, as long as the remedy still works and gets cheaper."""
        for fewer in with_one_node_less(changes):
            other = self._verifier.attempt(fewer)
            is_cheaper = self._price(fewer, other.costs) < self._price(changes, outcome.costs)
            is_better = other.node and is_cheaper and self._verifier.does_no_harm(fewer, other)
            if is_better:
                return self._on_fewer_nodes(fewer, other)
        return changes, outcome

    def _keep(self, candidates: Candidates, changes: Sequence[Change], outcome: Outcome, price: float) -> None:
        workload = self._verifier.workload
        applied, commands = with_memory_margin(changes, memory_of(self._verifier.world, changes, outcome.node))
        commands += commands_for(workload.members, applied, self._verifier.world.get, workload.replicas, self._owners)
        moves = list[str]()
        if outcome.moves:
            pod = decoded(workload.members[0], Pod)
            count = 1 + len(workload.alike)
            is_unapplied = isinstance(self._verifier, FileVerifier)
            moves = move_commands(changes, pod, count, self._options.offline_sources, is_unapplied=is_unapplied)
            changes = with_moves(changes, outcome.moves, pod)
        remedy = remedy_of(candidates, changes, outcome, price, [*commands, *moves], workload.lacking)
        if isinstance(self._verifier, FileVerifier):
            remedy = self._verifier.with_file_edits(remedy, changes, moves)
        gone = (
            self._verifier.world.get("Pod", victim.metadata.namespace, victim.metadata.name) for victim in outcome.ended
        )
        ended = [*filter(None, gone), *deleted_pods(changes)]
        remedy = with_side_effects(remedy, workload.restarted_by(changes) or (), ended)
        is_partial = outcome.left > 0
        self._kept[_kinds(candidates)] = _Kept(remedy, is_partial, is_partial or self._has_surcharge(changes))


def _kinds(candidates: Candidates) -> tuple[str, ...]:
    return tuple(sorted(each.kind for each in candidates))


def _at(candidates: Candidates, sizes: Sizes) -> list[Change]:
    return [candidate.at(size) for candidate, size in zip(candidates, sizes, strict=True)]
