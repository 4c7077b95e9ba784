"""`Shadow`: takes watch events, and compares the decisions among them one at a time."""

import math
from collections.abc import Iterable, Iterator
from functools import partial
from typing import Any, Final

from msgspec.structs import replace

from berth.api.quantity import QuantityError
from berth.core.cluster.cache import Cluster
from berth.core.cluster.stores.kinds import DEVICE_CLASS, NODE, POD
from berth.core.cluster.stores.objects import Kind
from berth.core.config.effective import EffectiveConfig
from berth.core.config.load import default_config
from berth.core.dry_runs import CycleError, Found, PodEvaluation
from berth.core.registry import IN_TREE
from berth.core.scheduler import Scheduler
from berth.core.scheduling.exports_for_tools import request_rules
from berth.tools.explain.facts.provider_schedulers import WITH_DEFAULT_FILTERS
from berth.tools.explain.formatting import quoted
from berth.tools.shadow.batching import Batching
from berth.tools.shadow.caches import CacheWriter
from berth.tools.shadow.changes import Change
from berth.tools.shadow.claims import ExtendedResources, allocation_in_flight, tie_claims
from berth.tools.shadow.comparison import Comparer
from berth.tools.shadow.concurrency import BINDING_LAG_S, WATCH_LAG_S, interval_s
from berth.tools.shadow.decisions import Decisions
from berth.tools.shadow.image_counts import ImageCounts
from berth.tools.shadow.outages import Outages
from berth.tools.shadow.preview import Previewer
from berth.tools.shadow.relevance import affects_scheduling
from berth.tools.shadow.results import SHADOW_VERSION, Action, Reason, ShadowReport, Verdict, VerdictCounts
from berth.tools.shadow.sampling import SamplingCheck
from berth.tools.shadow.scoring_strategy import StrategyCheck, with_other_strategy
from berth.tools.shadow.search import Context, Finding, Search
from berth.tools.shadow.tally import Tally
from berth.tools.shadow.timeline import Timeline

MAX_BACKLOG_S: Final = 60.0  # a decision that is overdue by more is skipped, which bounds the memory
_LONGEST_QUEUE_S: Final = 300.0  # how long events are kept for a new pod that kube-scheduler has not attempted
_RECOVERY_S: Final = 60.0  # kube-scheduler's own watches back off for up to this long after an outage
_LAST_EVENTS_S: Final = 2.0  # the consequences of a decision, such as evictions, may come this much later
_MANY_SAMPLED: Final = 0.05  # of the bindings; without sampling, a run finds a difference that changes so many
# The report gets a note if kube-scheduler's outdated image counts explain more than this share, because they can hide
# a real difference in the scores. The manual promises a failure or this note if a difference changes 5% of the
# decisions. This share is lower, because some of those decisions count as races, or pass within `--tolerance`.
_MANY_STALE_COUNTS: Final = 0.02  # of the decisions
_FEW_STALE_COUNTS: Final = 10  # fewer can be chance in a short run


class Shadow:
    """Compares kube-scheduler's decisions with Berth's. Times are those of a monotonic clock.

    Pass the first lists to `take`, call `start`, and then pass each watch event to `take`.

    Args:
        config: describes the running kube-scheduler.
        candidate: a second configuration, to be compared with the first.
        delay_s: how long to wait for the late bindings of earlier decisions.

    Attributes:
        schedulers: one for each configuration. They only do dry runs.
        outages: the caller reports interrupted watches here.
    """

    def __init__(self, config: EffectiveConfig, candidate: EffectiveConfig | None = None, *, delay_s: float) -> None:
        self._delay_s = delay_s
        self._unused_providers = set(WITH_DEFAULT_FILTERS) - {each.scheduler_name for each in config.config.profiles}
        self._notes: list[str] = []
        config = _with_default_profiles(config, sorted(self._unused_providers))
        others = {each.scheduler_name: with_other_strategy(each) for each in config.config.profiles}
        profiles = (*config.config.profiles, *others.values())
        scheduler, writer = _scheduler(replace(config, config=replace(config.config, profiles=profiles)))
        self.schedulers = [scheduler]
        dry_runs = scheduler.dry_runs()
        self._table = dry_runs.cluster.table
        self._strategies = {
            name: StrategyCheck(name, other, dry_runs.profiles[other.scheduler_name]) for name, other in others.items()
        }
        self._writers = [writer]
        self._previewer: Previewer | None = None
        if candidate is not None:
            scheduler, writer = _scheduler(candidate)
            self.schedulers.append(scheduler)
            self._previewer = Previewer(self._table, scheduler.dry_runs(), writer)
            self._writers.append(writer)
        self._timeline = Timeline(self._writers)
        self._extended_resources = ExtendedResources()
        self._decisions = Decisions(others.keys(), self._extended_resources.uses_devices)
        self._batching = Batching(config)
        self._images = ImageCounts(self._table)
        percentage = config.config.percentage_of_nodes_to_score
        comparer = Comparer(dry_runs, percentage, self._images, self._timeline.is_deleted)
        self._context = Context(self._timeline, self._decisions, self._writers[0], dry_runs, comparer, self._strategies)
        self._tally = Tally()
        self._sampling = SamplingCheck()
        self.outages = Outages()
        self._first_watched = math.inf  # the number of the first event after the lists
        self._started_s = math.inf
        self._stopped_s = math.inf

    @property
    def kinds(self) -> tuple[Kind[Any], ...]:
        """All kinds to watch."""
        return tuple(dict.fromkeys((POD, NODE, *(kind for each in self.schedulers for kind in each.kinds))))

    @property
    def num_nodes(self) -> int:
        return len(self._table)

    @property
    def num_waiting(self) -> int:
        """The number of decisions that have no verdict yet."""
        return len(self._decisions)

    @property
    def num_events(self) -> int:
        """The number of events that are kept in memory."""
        return len(self._timeline)

    @property
    def total(self) -> VerdictCounts:
        return self._tally.counts(*Action)

    def take(self, kind: Kind[Any], obj: Any, now_s: float, *, is_deleted: bool = False) -> None:
        change = self._timeline.append(kind, obj, now_s, is_deleted=is_deleted)
        is_watched = change.number >= self._first_watched
        if kind is POD:
            self._decisions.take(change, is_in_order=is_watched and not self.outages.is_ongoing)
            if node_name := self._decisions.announced_node(obj):  # kube-scheduler has assumed the pod there
                self._timeline.amend(change, replace(obj, spec=replace(obj.spec, node_name=node_name)))
            elif is_watched and obj.spec.node_name and not change.action:
                self._images.pod_changed(obj.spec.node_name, now_s)
        elif kind is NODE:
            self._images.node_changed(obj.metadata.name, change.old, change.new, now_s, is_listed=not is_watched)
        elif kind is DEVICE_CLASS:
            self._extended_resources.class_changed(obj.metadata.name, change.new)
        change.matters = affects_scheduling(change, self._context.dry_runs.cluster.rules)

    def start(self, now_s: float) -> None:
        """Note that the first lists are complete. The decisions until now are not compared."""
        while self._decisions:
            self._timeline.set_applied(self._decisions.pop(), True)
        self._drop_before(math.inf)
        self._first_watched = self._timeline.first
        self._started_s = now_s

    def stop(self, now_s: float) -> None:
        """Note that no more events will come. All remaining decisions are then due."""
        self._stopped_s = now_s

    def compare_next(self, now_s: float) -> bool:
        """Give the next decision its verdict. Return False if no decision is due."""
        decision = self._decisions.peek()
        if decision is None:
            return False
        overdue_s = now_s - self._timeline.at(decision.before).at_s - self._delay_s
        if overdue_s < 0 and now_s < self._stopped_s:
            return False
        is_behind = overdue_s > MAX_BACKLOG_S
        self._finish(Finding(Verdict.SKIPPED, Reason.BEHIND) if is_behind else self._finding(decision))
        return True

    def skip_rest(self) -> None:
        while self._decisions:
            self._finish(Finding(Verdict.SKIPPED, Reason.INTERRUPTED))

    def trim(self, now_s: float) -> None:
        """Drop the events that no comparison needs any more."""
        due_s = now_s - self._delay_s
        if decision := self._decisions.peek():
            due_s = min(due_s, self._timeline.at(decision.before).at_s)
        needed_s = due_s - BINDING_LAG_S
        if (number := self._decisions.oldest_needed()) is not None and self._timeline:
            needed_s = max(due_s - _LONGEST_QUEUE_S, min(needed_s, self._timeline.at(number).at_s))
        self._drop_before(needed_s - WATCH_LAG_S)
        self.outages.drop_before(needed_s - _RECOVERY_S)

    def report(self) -> ShadowReport:
        """Return the report, without the figures about this process. Call `stop` first."""
        hints = filter(None, (each.hint() for each in self._strategies.values()))
        return ShadowReport(
            version=SHADOW_VERSION,
            nodes=self.num_nodes,
            total=self.total,
            decisions={action: self._tally.counts(action) for action in Action},
            causes=self._tally.causes(),
            scoring=max(hints, key=lambda each: each.bindings, default=None),
            candidate=self._previewer.result() if self._previewer else None,
            unsupported=tuple(self._unsupported()),
            notes=(*self._unconfirmed_scores(), *self._notes, *self.outages.notes()),
            watched_seconds=round(self._stopped_s - self._started_s, 1),
            cpu_seconds=0.0,
            peak_mib=0,
            sampling=self._sampling.result(),
            inconclusive=tuple(self._inconclusive()),
        )

    def _drop_before(self, before_s: float) -> None:
        self._timeline.drop_before(before_s)
        for writer in self._writers:
            writer.flush()

    def _finish(self, finding: Finding) -> None:
        decision = self._decisions.pop()
        self._timeline.set_applied(decision, True)
        self._images.pod_changed(decision.new.spec.node_name, interval_s(self._timeline, decision)[0])
        self._batching.add(decision, finding.verdict)
        if decision.action:
            self._tally.add(decision.action, decision.old.key, finding)

    def _finding(self, decision: Change) -> Finding:
        spec = decision.old.spec
        if spec.scheduler_name not in self._strategies:
            return Finding(Verdict.SKIPPED, Reason.NO_PROFILE, spec.scheduler_name)
        if spec.scheduling_group or spec.workload_ref or self._context.dry_runs.cluster.group_of(decision.old):
            return Finding(Verdict.SKIPPED, Reason.POD_GROUP)
        if spec.scheduler_name in self._unused_providers:
            self._unused_providers.remove(spec.scheduler_name)
            self._notes.append(f"The pods of {spec.scheduler_name} were compared with the default profile.")
        if (is_shown := allocation_in_flight(self._timeline, decision)) is not None:
            return Finding(Verdict.RACE) if is_shown else Finding(Verdict.UNDECIDED, Reason.UNSEEN_DECISION)
        return self._compared(decision)

    def _compared(self, decision: Change) -> Finding:
        decision.decided_from_s = interval_s(self._timeline, decision)[0]
        tie_claims(self._timeline, decision)
        # A controller has seen the owner before it created the pod. If kube-scheduler could have missed the owner, that
        # would explain each binding that ignores the default spreading.
        for owner in decision.old.metadata.owner_references:
            self._timeline.apply_creation((owner.kind, decision.old.metadata.namespace, owner.name))
        try:
            finding = Search(self._context, decision, partial(self._observe, decision)).run()
        except (CycleError, QuantityError) as error:
            is_in_outage = self.outages.overlap(decision.decided_from_s, decision.at_s)
            verdict, reason = (
                (Verdict.UNDECIDED, Reason.OUTAGE) if is_in_outage else (Verdict.DIFFERS, Reason.PLUGIN_ERROR)
            )
            return Finding(verdict, reason, "", quoted(str(error)))
        if finding.reason is Reason.SCORE and self._batching.may_continue(decision, decision.decided_from_s):
            return Finding(Verdict.HARMLESS, Reason.BATCHING, "", finding.detail)
        if finding.verdict is Verdict.DIFFERS and (doubt := self._doubt(decision, finding)):
            return Finding(Verdict.UNDECIDED, doubt, "", finding.detail)
        return finding

    def _doubt(self, decision: Change, finding: Finding) -> Reason | None:
        """Return the reason why a difference may come from something that this command has not seen."""
        from_s, until_s = interval_s(self._timeline, decision)
        if self.outages.overlap(from_s - _RECOVERY_S, until_s + WATCH_LAG_S):
            return Reason.OUTAGE
        was_listed = decision.after < self._first_watched and until_s - BINDING_LAG_S < self._started_s
        if was_listed or (decision.is_first_attempt and decision.after < self._timeline.first):
            return Reason.UNSEEN_STATE
        if finding.reason is Reason.INFEASIBLE:  # neither an extender nor a later event makes a node feasible
            return None
        if self._context.dry_runs.needs_extender(decision.old):
            return Reason.EXTENDER
        needs_later_events = decision.action is Action.PREEMPTION or self._decisions.has_unattempted
        return Reason.UNSEEN_STATE if needs_later_events and until_s > self._stopped_s - _LAST_EVENTS_S else None

    def _observe(self, decision: Change, evaluation: PodEvaluation, verdict: Verdict) -> None:
        pod = decision.old
        node_name = decision.new.spec.node_name
        if node_name and (found := evaluation.found):
            info = self._context.dry_runs.cluster.info(pod)
            row = self._table.row_of(node_name)
            num_omitted = self._context.comparer.num_omitted(pod, found)
            self._strategies[pod.spec.scheduler_name].add(info, found, row, num_omitted)
            if num_omitted and row is not None and verdict in (Verdict.SAME, Verdict.SAMPLED):
                self._check_sample(decision, found, row, num_omitted, verdict)
        if self._previewer:
            self._previewer.add(pod, evaluation, node_name)

    def _check_sample(self, decision: Change, found: Found, row: int, num_omitted: int, verdict: Verdict) -> None:
        if self._batching.may_continue(decision, decision.decided_from_s):  # a batch reuses one sample
            return
        better = found.rows[:0]
        if verdict is Verdict.SAMPLED:
            better = found.rows[
                self._context.comparer.surely_better(decision, found, int(found.rows.searchsorted(row)))
            ]
        self._sampling.add(better, num_omitted / len(found.rows))

    def _inconclusive(self) -> Iterator[str]:
        total = self.total
        if total.has_many_undecided:
            yield f"{total.undecided} of {total.compared} decisions are undecided, which can hide real differences."
        if (test := self._sampling.result()) and not test.is_explained:
            yield (
                "Sampling does not explain the chosen nodes, so kube-scheduler probably has another configuration. "
                f"It missed a better node in {test.missed} of {test.bindings} bindings, where sampling explains about "
                f"{test.expected}, and in {test.repeated} it missed the same node too often in a row."
            )

    def _unconfirmed_scores(self) -> Iterator[str]:
        """These notes do not make a run inconclusive, because a correctly configured cluster may always get them."""
        bindings = self._tally.counts(Action.BINDING)
        if bindings.sampled > _MANY_SAMPLED * bindings.conclusive:
            yield (
                "This run cannot confirm that kube-scheduler scores as Berth does, because sampling can hide a "
                "difference. To check the scores, set percentageOfNodesToScore: 100 both in kube-scheduler's "
                "configuration and in the first --config. kube-scheduler then needs more CPU."
            )
        compared = self.total.compared
        excused = sum(each.count for each in self._tally.causes() if each.reason is Reason.IMAGE_COUNTS)
        if excused >= _FEW_STALE_COUNTS and excused > _MANY_STALE_COUNTS * compared:
            yield (
                "This run cannot confirm that kube-scheduler scores as Berth does. kube-scheduler's outdated image "
                f"counts explain {excused} of {compared} decisions, and can hide a small difference. To check the "
                "scores, run the command while the nodes pull few new images."
            )

    def _unsupported(self) -> Iterator[str]:
        for cause in self._tally.causes():
            if cause.reason is Reason.NO_PROFILE and cause.subject:
                yield f"The scheduler {cause.subject}, for which the configuration has no profile."
            elif cause.reason is Reason.UNKNOWN_REJECTION and cause.subject:
                yield f"Possibly a filter plugin that rejects nodes with {cause.subject}."
            elif cause.reason is Reason.PLUGIN_ERROR:
                yield f"Pods for which a plugin fails, such as {cause.examples[0]}."
        if any(each.config.extenders for each in self.schedulers):
            yield "Extenders. Berth can call them, but this command does not."
        if malformed := self._writers[0].malformed:
            yield f"Objects with malformed quantities, such as {malformed}."


def _with_default_profiles(effective: EffectiveConfig, scheduler_names: Iterable[str]) -> EffectiveConfig:
    (default,) = default_config(effective.row, effective.features.gates).profiles
    added = (replace(default, scheduler_name=name) for name in scheduler_names)
    return replace(effective, config=replace(effective.config, profiles=(*effective.config.profiles, *added)))


def _scheduler(effective: EffectiveConfig) -> tuple[Scheduler, CacheWriter]:
    """Return a scheduler that gets no events, and the writer of the cache that it is given."""
    cluster = Cluster(request_rules(effective.features))
    registry = {**IN_TREE, **effective.user_plugins}
    return Scheduler(effective.config, effective.features, registry=registry, cluster=cluster), CacheWriter(cluster)
