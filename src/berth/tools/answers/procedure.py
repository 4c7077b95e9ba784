"""The steps of an answer about one pod, in order. Read `Procedure.diagnose` and `Procedure.advise`.

Each step takes a `Diagnosis` and returns one. Only the last step chooses the recommendation and writes sentences.
"""

import time
from functools import lru_cache, partial
from typing import Final

from msgspec.structs import replace

from berth.api.pod import Pod
from berth.core.cluster.table.volumes import claims_of
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.answers.copied_objects import CopiedObjects
from berth.tools.explain.batch.leader_causes import LeaderCauses
from berth.tools.explain.cause_kinds import may_pass
from berth.tools.explain.diagnosis import Diagnosis, with_evidence, with_limits, with_remedies
from berth.tools.explain.document import (
    HELD_ROOM,
    KEPT_ROOM,
    TURN,
)
from berth.tools.explain.explanation import diagnose
from berth.tools.explain.facts.claim_facts import MISSING
from berth.tools.explain.facts.measured_usage import MEASURED, MeasuredUsage
from berth.tools.explain.formatting import SEES_ALL
from berth.tools.explain.kinds import CauseKind
from berth.tools.explain.messages.component_messages import ComponentMessages
from berth.tools.explain.messages.kueue_rejections import has_kueue_gate
from berth.tools.explain.placement.bound_pod import BoundPod
from berth.tools.explain.placement.rule_checks import with_ineffective_rule
from berth.tools.explain.placement.unsuitable_node import with_unsuitable_node
from berth.tools.explain.pods.by_status import diagnose_by_status, with_reported_cause
from berth.tools.explain.recommendation import is_settled, only_waits
from berth.tools.explain.references.missing_names import with_missing_name
from berth.tools.explain.refusals import with_preemption_refusal, with_scale_up_refusal
from berth.tools.explain.remedy import Remedy, SearchSummary
from berth.tools.explain.unverified_advice import full_nodes, pods_on, unverified_fix
from berth.tools.remedies.customary_fixes import with_customary_fix
from berth.tools.remedies.disruption_prices import DEFAULT_PRICES
from berth.tools.remedies.mistakes.check_types import Case
from berth.tools.remedies.mistakes.own_spec import with_mistake_in_spec
from berth.tools.remedies.mistakes.run_checks import with_main_mistake
from berth.tools.remedies.placement_edits import with_tested_edits, workload_of_bound_pod
from berth.tools.remedies.queue_position import keeps_devices, restores_resources, with_reservation_warning
from berth.tools.remedies.ranking import with_safe_fix_first
from berth.tools.remedies.search import SearchOptions, find_remedies
from berth.tools.simulate.world_jobs import restarting_jobs_in

_BEYOND_THE_COPY: Final[tuple[CauseKind, ...]] = ("last-attempt", "not-tried", KEPT_ROOM, HELD_ROOM, TURN)
_ONLY_QUOTED: Final = "The time was up before all pods were tried. For the others, their scheduler is quoted."
_MORE_NODES_HINT: Final = "To see how many more nodes would start it, add --all."
_ONLY_RESTORING: Final = "Berth tried only remedies that restore resources, such as uncordoning a node."


class Procedure:
    """Answers about the pods on one copy of a cluster.

    Attributes:
        ranked_queues: the tenant queues in fair-share order, as before any trial, which would queue its pods again.
        just_bound: the key of a pod, if the copy shows the moment and the rules of its decision.
    """

    def __init__(self, world: SimulatedCluster) -> None:
        self._world = world
        self.now_s = world.now_s  # as before any trial
        self.messages = ComponentMessages(world.source, world.get, world.all, world.written_pods)
        self.restarts = restarting_jobs_in(world, self.now_s)
        self.has_nodes = "nodes" not in world.source.refused
        self.ranked_queues = world.scheduler.dry_runs().ranked_queues()
        self.just_bound = ""
        self.objects = CopiedObjects(world)
        self._use = MeasuredUsage(world)
        events = self.messages.events
        self._stated_causes = lru_cache(1)(lambda scheduler: LeaderCauses(scheduler.dry_runs(), events=events))

    @property
    def _stated(self) -> LeaderCauses:
        return self._stated_causes(self._world.scheduler)  # a trial may replace the scheduler

    def diagnose(self, pod: Pod) -> Diagnosis:
        """Run the steps that find the cause. An overview groups its pods by the result, before `advise` goes on."""
        found = self._by_rules(pod)  # 1. Is a name missing that the pod refers to? If not, what does a dry run say?
        found = self.messages.added_to(found, pod)  # 2. What do kubelets, provisioners, autoscalers and Kueue report?
        found = with_reported_cause(found, pod, self._stated)  # 3. Does the real scheduler know of a reservation?
        found = self._with_mistake(found, pod)  # 4. Is a mistake behind the cause, such as a broken device plugin?
        found = with_preemption_refusal(found, pod, self._world.scheduler.dry_runs(), SEES_ALL)  # 5. Why no eviction?
        found = with_scale_up_refusal(found, self.messages.events.autoscaler(pod))  # 6. Why does no node come?
        found = self._with_misplacement(found, pod)  # 7. Is a bound pod on a node that is wrong for it?
        return self.restarts.added_to(found, pod)  # 8. Does the pod keep restarting, or wait for a job that does?

    def advise(self, found: Diagnosis, search: SearchOptions) -> Diagnosis:
        """Run the steps that collect advice. `explanation_of` then recommends one piece, and writes the answer."""
        pod = self._world.pod(found.pod)
        if pod is None:
            return found
        if self.may_have_remedy(found):
            found = self._with_usual_fix(found, pod, search)  # 9. Which fix is usual, but cannot be simulated?
            found = self._with_use(found, pod)  # 10. How much of the scarce resource do the pods really use?
            found = self._with_remedies(found, pod, search)  # 11. Which changes work in a simulation?
        found = self._with_placement_edits(found, pod, search)  # 12. Which edit moves a bound pod to a better node?
        return self._stated.with_reservation_warning(found, pod)  # 13. May the pod still wait after the change?

    def quote(self, pod: Pod) -> Diagnosis:
        """Replace `diagnose` if no time is left for a dry run."""
        found = self.messages.added_to(self._by_status(pod), pod)
        return replace(with_reported_cause(found, pod, self._stated), limits=(_ONLY_QUOTED,))

    def may_have_remedy(self, found: Diagnosis) -> bool:
        """Return True if a search for remedies is useful: the pod waits, and the copy has the rules that reject it."""
        pod = self._world.pod(found.pod)
        if pod is None or found.state != "waiting" or found.because.kind in _BEYOND_THE_COPY:
            return False
        mistake = found.root_cause
        if has_kueue_gate(pod) or (mistake and mistake.is_prior and not mistake.fixes):
            return False
        has_rules = pod.spec.scheduler_name in self._world.scheduler.dry_runs().profiles
        return self.has_nodes and (has_rules or found.because.kind == "no-scheduler")

    def _by_rules(self, pod: Pod) -> Diagnosis:
        if not self.has_nodes or self.messages.start_obstacle(pod):
            return self._by_status(pod)
        found = diagnose(
            self._world.scheduler.dry_runs(),
            pod,
            with_queue=False,
            now_s=self.now_s,
            is_just_bound=pod.key == self.just_bound,
            turns=self.ranked_queues,
            objects=self.objects,
        )
        is_group_hidden = found.group and found.group.text == MISSING and not self._knows_group(pod)
        return self._by_status(pod) if is_group_hidden else found

    def _by_status(self, pod: Pod) -> Diagnosis:
        dry_runs = self._world.scheduler.dry_runs()
        found = diagnose_by_status(dry_runs, pod, self.now_s, self._stated)
        return with_missing_name(found, dry_runs, pod, SEES_ALL, self.objects)

    def _knows_group(self, pod: Pod) -> bool:
        namespace = pod.metadata.namespace
        group = self._world.cluster.group_of(pod)
        return group is None or namespace in self._world.source.refused.get(group.kind.plural, [namespace])

    def _with_mistake(self, found: Diagnosis, pod: Pod) -> Diagnosis:
        if not self.has_nodes:
            found = with_mistake_in_spec(Case(self._world, pod), found)
        return with_main_mistake(self._world, pod, found)

    def _with_misplacement(self, found: Diagnosis, pod: Pod) -> Diagnosis:
        if not pod.spec.node_name:
            return found
        world = self._world
        bound = BoundPod(world.scheduler.dry_runs(), pod, SEES_ALL, found, partial(workload_of_bound_pod, world, pod))
        return with_ineffective_rule(with_unsuitable_node(found, pod, world.get, bound), bound)

    def _with_placement_edits(self, found: Diagnosis, pod: Pod, search: SearchOptions) -> Diagnosis:
        has_rules = pod.spec.scheduler_name in self._world.scheduler.dry_runs().profiles
        if not (self.has_nodes and has_rules and search.time_s > 0):
            return found
        end_s = time.monotonic() + search.time_s
        return with_tested_edits(self._world, pod, found, search.prices, lambda: time.monotonic() > end_s)

    def _with_usual_fix(self, found: Diagnosis, pod: Pod, search: SearchOptions) -> Diagnosis:
        if is_settled(found) or found.root_cause or found.because.kind == "preemption":
            return found
        usual = found.usual_fix or unverified_fix(self._world.cluster, pod, found)
        if usual and search.prices != DEFAULT_PRICES:  # the user has chosen an order
            usual = replace(usual, is_first=False)
        return replace(found, usual_fix=usual)

    def _with_use(self, found: Diagnosis, pod: Pod) -> Diagnosis:
        resource = found.because.resource
        if resource not in MEASURED or found.because.free is None or found.because.kind == "quota-limit":
            return found
        clause = self._use.clause(pods_on(self._world.cluster, full_nodes(found)), resource, pod.metadata.namespace)
        return with_limits(with_evidence(found, clause), *self._use.gaps())

    def _with_remedies(self, found: Diagnosis, pod: Pod, search: SearchOptions) -> Diagnosis:
        if search.time_s <= 0:
            return found
        if only_waits(found):
            return self._with_restoring_remedies(found, pod, search)
        has_place = found.root_cause is None and _has_place(found)
        remedies, summary = self._verified(pod, replace(search, allows=keeps_devices) if has_place else search)
        may_reorder = search.prices == DEFAULT_PRICES  # else the user has chosen an order
        if may_reorder:
            remedies = with_safe_fix_first(found, remedies)
        is_blocked = self._stated.is_blocked_by_reservation(pod)
        warned = partial(with_reservation_warning, is_blocked_by_reservation=is_blocked, has_place=has_place)
        found = with_remedies(found, tuple(map(warned, remedies)), summary)
        is_ordinary = not (is_settled(found) or found.root_cause)
        return with_customary_fix(self._world, pod, found) if may_reorder and is_ordinary else found

    def _with_restoring_remedies(self, found: Diagnosis, pod: Pod, search: SearchOptions) -> Diagnosis:
        """Add remedies for a job that only has to wait for other pods to finish.

        By default, only remedies that restore resources are tried, such as uncordoning a node. ``--all`` adds the rest.
        """
        is_next = self._stated.is_next(pod)
        remedies, summary = self._verified(pod, replace(search, allows=restores_resources, is_next=is_next))
        warned = partial(with_reservation_warning, is_blocked_by_reservation=not is_next, has_place=True)
        if not search.has_all_kinds:
            summary = SearchSummary(caveats=_MORE_NODES_HINT if search.suggests_flags else _ONLY_RESTORING)
        return with_remedies(found, tuple(each if each.adds_resources else warned(each) for each in remedies), summary)

    def _verified(self, pod: Pod, search: SearchOptions) -> tuple[list[Remedy], SearchSummary]:
        remedies, summary = find_remedies(self._world, pod, search, time.monotonic, self._use)
        verified = [each for each in remedies if all(map(self._checks_claims_of, each.displaced))]
        return verified, summary if verified or not remedies else SearchSummary()

    def _checks_claims_of(self, key: str) -> bool:
        """Return whether the copy has the plugins that check this pod's claims, and so can verify a new node for it."""
        pod = self._world.pod(key)
        profile = pod and self._world.scheduler.dry_runs().profiles.get(pod.spec.scheduler_name)
        if not (pod and profile):
            return True
        needs = {"VolumeBinding": any(claims_of(pod, pod.spec.volumes)), "DynamicResources": pod.spec.resource_claims}
        return all(plugin in profile.plugins for plugin, is_needed in needs.items() if is_needed)


def _has_place(found: Diagnosis) -> bool:
    """Return whether a job waits in a tenant queue, and could start there once other pods finish."""
    because = found.because
    is_beyond_limit = because.kind == "quota-limit" and (because.asked or 0) > (because.largest or 0)
    return (
        bool(found.quota and found.finding and not found.finding.is_lasting)
        and may_pass(because)
        and not is_beyond_limit
    )
