"""Explains pending pods and searches for remedies, on a simulated copy of the cluster."""

import time
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Sequence
from functools import cached_property, lru_cache, partial
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject, section
from berth.api.kueue import Workload
from berth.api.meta import Labels, PodKey
from berth.api.pod import Pod
from berth.core.cluster.table.volumes import claims_of
from berth.simulated.controllers.state import controller_of
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError, PastDecision
from berth.tools.answers.evicted_pods import past_evictions, past_victims, terminating_victims
from berth.tools.answers.new_workloads import QuotaRejection, quota_excesses, rejected_workloads, remove_if_new
from berth.tools.answers.pod_arguments import known_owners, no_pods_error, one_pod, pod_keys_of, refusals_of, resolved
from berth.tools.answers.pod_names import Named
from berth.tools.explain.batch.leader_causes import LeaderCauses
from berth.tools.explain.batch.network_facts import network_notes
from berth.tools.explain.cause_kinds import may_pass
from berth.tools.explain.cause_sentences import (
    cause_key,
    named_cause,
    precedence,
    with_evidence,
    with_remedy,
    without_ids,
)
from berth.tools.explain.document import (
    HELD_ROOM,
    KEPT_ROOM,
    TRIED_ALONE,
    TURN,
    Explanation,
    MissingPods,
    Overview,
    SharedCause,
    ShowCause,
)
from berth.tools.explain.explanation import (
    explain,
    explain_by_status,
    explain_placeholder,
    with_remedies,
    with_reported_cause,
)
from berth.tools.explain.facts.claim_facts import MISSING
from berth.tools.explain.facts.measured_usage import MEASURED, MeasuredUsage
from berth.tools.explain.formatting import counted
from berth.tools.explain.kinds import CauseKind
from berth.tools.explain.messages.component_messages import ComponentMessages
from berth.tools.explain.messages.evicted import being_evicted
from berth.tools.explain.messages.kueue_rejections import has_kueue_gate
from berth.tools.explain.overview import MAX_EXPLAINED, overview
from berth.tools.explain.remedy import Remedy
from berth.tools.explain.unverified_advice import full_nodes, pods_on, unverified_fix
from berth.tools.explain.workloads.missing_pods import blocked_pods, no_pods, refused_workload
from berth.tools.explain.workloads.owner_state import WORKLOADS
from berth.tools.remedies.competing_pods import CompetingPods
from berth.tools.remedies.customary_fixes import with_customary_fix
from berth.tools.remedies.disruption_prices import DEFAULT_PRICES
from berth.tools.remedies.mistakes.check_types import Case, Mistake
from berth.tools.remedies.mistakes.own_spec import with_mistake_in_spec
from berth.tools.remedies.mistakes.run_checks import is_before_remedies, main_mistake, mistakes_of, with_mistake
from berth.tools.remedies.queue_position import (
    adds_resources,
    keeps_devices,
    restores_resources,
    with_reservation_warning,
)
from berth.tools.remedies.ranking import with_safe_fix_first
from berth.tools.remedies.search import SearchOptions, find_remedies
from berth.tools.remedies.workload import Workload as PodWorkload
from berth.tools.simulate.world_jobs import restarting_jobs_in

_ONE_NAMESPACE: Final = "You may not list all nodes and pods, so the nodes were not checked."
_ONLY_QUOTED: Final = "The time was up before all pods were tried. For the others, their scheduler is quoted."
_GAP: Final = "No source has the "
_GAPS_OF_ALL: Final = (f"{_GAP}Node ", f"{_GAP}DaemonSet ")  # other missing objects concern only the pods that use them
_BEYOND_THE_COPY: Final[tuple[CauseKind, ...]] = ("last-attempt", "not-tried", KEPT_ROOM, HELD_ROOM, TURN)
_MORE_NODES_HINT: Final = "To see how many more nodes would start it, add --all."
_ONLY_RESTORING: Final = "Berth tried only remedies that restore resources, such as uncordoning a node."
_SHORTEST_PLAY_S: Final = 5.0  # --time 0 asks for no search, but new pods must still be placed
_SHORTEST_FIRST_SEARCH_S: Final = 0.25  # enough to bisect one request on 500 nodes
_SHORTEST_SEARCH_S: Final = 1.0  # many shorter ones would all find nothing


class CopyAnswers:
    """Explains pods on a copy of the cluster. *show_cause* gets an answer before its search for remedies begins."""

    def __init__(
        self,
        world: SimulatedCluster,
        source: str,
        search: SearchOptions,
        decisions: Sequence[PastDecision] = (),
        show_cause: ShowCause | None = None,
    ) -> None:
        self.world = world
        self.source = source
        self._search = search
        self.decisions = decisions
        self.now_s = world.now_s  # as before any trial
        self._show_cause = show_cause
        self._quotes = ComponentMessages(world.source, world.get, world.all, world.written_pods)
        self._restarts = restarting_jobs_in(world, self.now_s)
        self._use = MeasuredUsage(world)
        self._has_nodes = "nodes" not in world.source.refused
        self._summary = "" if self._has_nodes else _ONE_NAMESPACE
        self._notes = self._notes_of_world()
        self._is_played = False
        self._rejected: dict[Named, QuotaRejection] = {}  # by ResourceQuotas, before `play` removes them
        self._mistakes: dict[str, Mistake | None] = {}  # by the key of an explained pod
        self._ranked_queues = world.scheduler.dry_runs().ranked_queues()  # a trial queues its pods again
        events = self._quotes.events
        self._stated_causes = lru_cache(1)(lambda scheduler: LeaderCauses(scheduler.dry_runs(), events=events))
        self.just_bound = ""  # the key of a pod, if the copy shows the moment and the rules of its decision

    @property
    def _stated(self) -> LeaderCauses:
        return self._stated_causes(self.world.scheduler)  # a trial may replace the scheduler

    def _notes_of_world(self) -> list[str]:
        """Return the copy's notes. Those on missing objects apply only to files, since a cluster lacks none."""
        if not self._has_nodes:
            return [_ONE_NAMESPACE]
        world = self.world
        notes = [each for each in world.notes if world.source.version is None or not each.startswith(_GAP)]
        return [*notes, *network_notes(world.scheduler.dry_runs(), world.waiting())]

    def about_one(self, named: Named) -> Explanation:
        if placeholder := self.world.cluster.placeholders.get(PodKey(f"{named.namespace}/{named.name}")):
            return replace(explain_placeholder(placeholder), source=self.source)
        pod = self.world.pod(f"{named.namespace}/{named.name}")
        events = self._quotes.events
        victim = being_evicted(pod, events) if pod else past_evictions(self.world, named.namespace).get(named.name)
        if victim and not (pod and self._quotes.start_obstacle(pod)):
            return replace(victim, source=self.source)
        found = self.explained(one_pod(self.world, named))
        if self._show_cause and self._may_have_remedy(found):
            self._show_cause(found)
        return replace(self._completed(found, self._search.time_s), source=self.source)

    def play(self, names: Sequence[Named]) -> None:
        """Simulate the pods of new workloads together. The result is kept on the copy only if some of them wait."""
        world = self.world
        self._is_played = True
        self._rejected = rejected_workloads(world, [resolved(world, each) for each in names])
        for named, rejection in self._rejected.items():
            remove_if_new(world, named, rejection.keys)
        with world.trial():
            self._summary, waits = self._played(names), bool(self._waiting(names))
        if waits:
            self._summary = self._played(names)
        self._ranked_queues = world.scheduler.dry_runs().ranked_queues()
        self._notes = [*filter(None, [self._summary]), *self._notes_of_world()]

    def _played(self, names: Sequence[Named]) -> str:
        world = self.world
        limit_s = max(self._search.time_s, _SHORTEST_PLAY_S)
        end_s = time.monotonic() + limit_s
        with world.stopping(lambda: time.monotonic() > end_s):
            world.run()
        until = f" for {limit_s:g} s, which was not enough" if time.monotonic() > end_s else ""
        bound = {each.pod for each in world.history if each.what == "bound"} & pod_keys_of(world, names)
        victims = sum(each.what == "preempted" for each in world.history)
        text = f"Tried together{until}: {counted(len(bound), 'pod')} placed, {len(self._waiting(names))} waiting"
        return f"{text}{f', {victims} preempted' if victims else ''}." if bound else ""

    def _waiting(self, names: Sequence[Named]) -> list[Pod]:
        keys = pod_keys_of(self.world, names)
        return [pod for pod in self.world.waiting() if pod.key in keys]

    def about_named(self, names: Sequence[Named], is_selected: Callable[[Labels], bool]) -> Overview:
        """Explain the pending pods of the named objects.

        Raises `InputError` if they have none, and no cause is known.
        """
        names = [resolved(self.world, each) for each in names]
        rejected = self._rejected if self._is_played else rejected_workloads(self.world, names)
        rejected_keys = {key for each in rejected.values() for key in each.keys}
        keys = pod_keys_of(self.world, names) - rejected_keys
        missing = [] if self._is_played else [*self._evictions(names[0], keys), *self._blocked_parts(names[0])]
        missing += (cause for each in rejected.values() for cause in each.causes)
        admitted = [each for each in names if each not in rejected]
        missing += quota_excesses(self.world, admitted, rejected_keys)
        for workload in filter(None, (self.world.get(*each) for each in admitted if each.kind in WORKLOADS)):
            cause = self._blocked_pods(workload) or (None if keys else no_pods(workload, self.world.all))
            missing += filter(None, [cause])
        for named in (each for each in names if each.kind == "Workload"):
            missing += filter(None, [refused_workload(self._kueue_workload(named), self._quotes.kueue)])
        if not (keys or rejected) and (refusals_of(self.world, names) or not missing):
            raise no_pods_error(self.world, names[0])

        def is_wanted(pod: Pod) -> bool:
            return pod.key in keys and is_selected(pod.metadata.labels)

        restarting = None if self._is_played else self._restarts.job(_title(names[0]), is_wanted)
        found = self.about_many(self._pending(is_wanted), missing)
        return replace(found, restarting=(restarting,)) if restarting else found

    def _evictions(self, named: Named, keys: set[str]) -> list[MissingPods]:
        """Describe a workload's last eviction. If it has pods and no victim is terminating, only add a note."""
        leaving = terminating_victims(self.world, keys, self._quotes.events)
        victims = [*leaving, *past_victims(self.world, named)]
        if not victims:
            return []
        last = victims[0]
        title = _title(named)
        count = counted(len({each.pod for each in victims}), "pod")
        cause = f"{title} lost {count}. {named_cause(last)}"
        if keys and not leaving:
            self._notes.append(cause)
            return []
        return [MissingPods(title, cause, last.because, last.remedy)]

    def _blocked_parts(self, named: Named) -> list[MissingPods]:
        """Explain the missing pods of the built-in workloads below an owner, such as the Jobs of a JobSet."""
        owners = {} if named.kind in WORKLOADS else known_owners(self.world, named.namespace)
        parts = (self.world.get(*each) for each, above in owners.items() if named in above and each.kind in WORKLOADS)
        return list(filter(None, map(self._blocked_pods, filter(None, parts))))

    def about_namespace(self, namespace: str, is_selected: Callable[[Labels], bool]) -> Overview:
        """Explain the pending and the missing pods of a namespace, or of all if *namespace* is empty."""
        missing = list[MissingPods]()
        for workload in (each for kind in WORKLOADS for each in self.world.all(kind)):
            labels = section(section(section(section(workload, "spec"), "template"), "metadata"), "labels")
            is_part = (controller_of(workload) or {}).get("kind") == "Deployment"
            if namespace in ("", workload["metadata"]["namespace"]) and is_selected(labels) and not is_part:
                missing += filter(None, [self._blocked_pods(workload)])
        for each in self._quotes.kueue.objects.of_custom_jobs():
            if namespace in ("", each.metadata.namespace) and is_selected(each.metadata.labels):
                missing += filter(None, [refused_workload(each, self._quotes.kueue)])
        pods = self._pending(lambda pod: namespace in ("", pod.metadata.namespace) and is_selected(pod.metadata.labels))
        return self.about_many(pods, missing)

    def _blocked_pods(self, workload: JsonObject) -> MissingPods | None:
        return blocked_pods(workload, self._quotes.events, self._quotes.kueue, lambda uid: self._active_pods[uid])

    @cached_property
    def _active_pods(self) -> Counter[str | None]:
        """The number of pending and running pods, by the UID of their controller."""
        pods = (*self.world.waiting(), *(each.info.pod for each in self.world.cluster.placed_pods()))
        return Counter(pod.metadata.controller_uid for pod in pods if not pod.metadata.deletion_timestamp)

    def _kueue_workload(self, named: Named) -> Workload:
        objects = self._quotes.kueue.objects
        if found := objects.get(Workload, named.namespace, named.name):
            return found
        reason = "this cluster has no Kueue" if objects.is_absent else objects.gap(Workload, named.namespace)
        absent = f'found no Workload of Kueue "{named.name}" in the namespace "{named.namespace}"'
        raise InputError(f"{absent}: {reason}" if reason else absent)

    def _pending(self, is_wanted: Callable[[Pod], bool]) -> list[Pod]:
        """Return the wanted pods that have no node, or that cannot start or end on their node."""
        placed = filter(is_wanted, (each.info.pod for each in self.world.cluster.placed_pods()))
        return [*filter(is_wanted, self.world.waiting()), *filter(self._is_stuck, placed)]

    def _is_stuck(self, pod: Pod) -> bool:
        if pod.status.phase != "Pending":
            return bool(self._quotes.start_obstacle(pod))
        return bool(self._quotes.start_obstacle(pod) or next(mistakes_of(self.world, pod, "bound"), None))

    def about_many(self, pods: Sequence[Pod], missing: Sequence[MissingPods] = ()) -> Overview:
        """Group the *pods* by cause, and search for remedies. Each workload gets its own search."""
        end_s = time.monotonic() + self._search.time_s
        found = replace(self._causes(pods, end_s), missing=tuple(missing), summary=self._summary)
        searches = [each.example for each in found.causes if self._may_have_remedy(each.example)]
        if self._show_cause and searches:
            self._show_cause(found)
        is_short_of_time = len(searches) > 1 and 0 < self._search.time_s < len(searches) * _SHORTEST_SEARCH_S
        first = self._with_first_remedies(searches, end_s) if is_short_of_time else {}
        searches_left = len(searches)
        causes = list[SharedCause]()
        for cause in found.causes:
            example = self._completed(cause.example, _share_s(end_s, searches_left, _SHORTEST_SEARCH_S))
            searches_left -= self._may_have_remedy(cause.example)
            if not example.remedies and example.pod in first:
                example = first[example.pod]
            if example.state == "fits" and len(cause.pods) > 1 and not self._is_played:
                example = replace(example, limits=(*example.limits, TRIED_ALONE))
            causes.append(replace(cause, example=example))
        return replace(found, causes=_merged(causes), source=self.source, limits=tuple(self._notes))

    def _with_first_remedies(self, examples: Sequence[Explanation], end_s: float) -> dict[str, Explanation]:
        """Find one remedy for each of many causes, before any search looks for the best. Omit causes that get none.

        These searches share the work of hiding the pending pods. Groups come last, because their trials are slow.
        """
        world = self.world
        search = replace(self._search, depth=1, stops_at_first=True)
        examples = sorted(examples, key=lambda each: each.group is not None)
        found = {}
        with world.trial():
            competing = CompetingPods(world)
            competing.hide_blocked(world.scheduler.dry_runs())
            for index, example in enumerate(examples):
                time_s = _share_s(end_s, len(examples) - index, _SHORTEST_FIRST_SEARCH_S)
                if time_s > 0 and (pod := world.pod(example.pod)):
                    with competing.showing(PodWorkload(world, [pod]).waiting_uids()) as hidden:
                        found[example.pod] = self._completed(example, time_s, replace(search, hidden=hidden))
        return {key: each for key, each in found.items() if each.remedies}

    def _causes(self, pods: Sequence[Pod], end_s: float) -> Overview:
        dry_runs = self.world.scheduler.dry_runs()
        asked = list[Pod]()

        def explain_one(pod: Pod) -> Explanation:
            asked.append(pod)
            if len(asked) <= MAX_EXPLAINED or time.monotonic() < end_s:
                return self.explained(pod)
            found = self._quotes.added_to(explain_by_status(dry_runs, pod, self.now_s, self._stated), pod)
            found = with_reported_cause(found, pod, self._stated)
            return replace(found, limits=(_ONLY_QUOTED,))

        def workload(pod: Pod, found: Explanation) -> Hashable:
            group = dry_runs.cluster.group_of(pod)
            if not self._may_have_remedy(found):
                return without_ids(found, found.remedy)
            return group.key if group else (pod.metadata.controller_uid, dry_runs.info(pod).spec_template)

        return overview(dry_runs, pods, explain_one, workload)

    def explained(self, pod: Pod) -> Explanation:
        """Explain one pod, without a search for remedies."""
        found = with_reported_cause(self._by_rules(pod), pod, self._stated)
        if not self._has_nodes:
            found = with_mistake_in_spec(Case(self.world, pod), found)
        mistake = self._mistakes[pod.key] = main_mistake(self.world, pod, found)
        return self._restarts.added_to(with_mistake(found, pod, mistake) if mistake else found, pod)

    def _by_rules(self, pod: Pod) -> Explanation:
        dry_runs = self.world.scheduler.dry_runs()
        if self._has_nodes and not self._quotes.start_obstacle(pod):
            is_just_bound = pod.key == self.just_bound
            found = explain(
                dry_runs,
                pod,
                with_queue=False,
                now_s=self.now_s,
                is_just_bound=is_just_bound,
                turns=self._ranked_queues,
            )
            if not found.group or found.group.text != MISSING or self._knows_group(pod):
                return self._quotes.added_to(found, pod)
        return self._quotes.added_to(explain_by_status(dry_runs, pod, self.now_s, self._stated), pod)

    def _knows_group(self, pod: Pod) -> bool:
        namespace = pod.metadata.namespace
        group = self.world.cluster.group_of(pod)
        return group is None or namespace in self.world.source.refused.get(group.kind.plural, [namespace])

    def _may_have_remedy(self, found: Explanation) -> bool:
        """Return True if a search for remedies is useful: the pod waits, and the copy has the rules that reject it."""
        pod = self.world.pod(found.pod)
        if pod is None or found.state != "waiting" or found.because.kind in _BEYOND_THE_COPY:
            return False
        mistake = self._mistakes.get(found.pod)
        if has_kueue_gate(pod) or (mistake and mistake.is_prior and not mistake.candidates):
            return False
        has_rules = pod.spec.scheduler_name in self.world.scheduler.dry_runs().profiles
        return self._has_nodes and (has_rules or found.because.kind == "no-scheduler")

    def _completed(self, found: Explanation, time_s: float, options: SearchOptions | None = None) -> Explanation:
        pod = self.world.pod(found.pod)
        if pod and self._may_have_remedy(found):
            found = self._with_use(found if _is_settled(found) else self._with_usual_fix(found, pod), pod)
            if time_s > 0:
                search = self._with_resource_remedies if _only_waits(found) else self._with_remedies
                found = search(found, pod, replace(options or self._search, time_s=time_s))
        found = self._stated.with_reservation_warning(found, pod) if pod else found
        return replace(found, limits=(*found.limits, *filter(partial(_concerns, found), self._notes)))

    def _with_resource_remedies(self, found: Explanation, pod: Pod, options: SearchOptions) -> Explanation:
        """Add remedies for a job that only has to wait for other pods to finish.

        By default, only remedies that restore resources are tried, such as uncordoning a node. ``--all`` adds the rest.
        """
        is_next = self._stated.is_next(pod)
        remedies, searched = self._verified(pod, replace(options, allows=restores_resources, is_next=is_next))
        adding_resources = list(filter(adds_resources, remedies))
        warned = partial(with_reservation_warning, is_blocked_by_reservation=not is_next, has_place=True)
        if not options.has_all_kinds:
            searched = _MORE_NODES_HINT if options.suggests_flags else _ONLY_RESTORING
        found = with_remedies(found, adding_resources, searched)
        return replace(found, remedies=tuple(each if adds_resources(each) else warned(each) for each in remedies))

    def _verified(self, pod: Pod, options: SearchOptions) -> tuple[list[Remedy], str]:
        remedies, searched = find_remedies(self.world, pod, options, time.monotonic, self._use)
        verified = [each for each in remedies if all(map(self._checks_claims_of, each.displaced))]
        return verified, searched if verified or not remedies else ""

    def _with_remedies(self, found: Explanation, pod: Pod, options: SearchOptions) -> Explanation:
        mistake = self._mistakes.get(found.pod)
        has_place = mistake is None and _has_place(found)
        if has_place:
            options = replace(options, allows=keeps_devices)
        remedies, searched = self._verified(pod, options)
        if options.prices == DEFAULT_PRICES:  # else the user has chosen an order
            remedies = with_safe_fix_first(found, remedies)
        is_blocked_by_reservation = self._stated.is_blocked_by_reservation(pod)
        verified = [
            with_reservation_warning(each, is_blocked_by_reservation=is_blocked_by_reservation, has_place=has_place)
            for each in remedies
        ]
        if _is_settled(found) or (mistake and is_before_remedies(mistake, verified)):
            return replace(found, remedies=tuple(verified), searched=searched)
        found = with_remedies(found, verified, searched)
        may_reorder = options.prices == DEFAULT_PRICES and mistake is None
        return with_customary_fix(self.world, pod, found) if may_reorder else found

    def _with_usual_fix(self, found: Explanation, pod: Pod) -> Explanation:
        if self._mistakes.get(found.pod) or found.because.kind == "preemption":
            return found
        usual = found.usual_fix or unverified_fix(self.world.cluster, pod, found)
        if usual and self._search.prices != DEFAULT_PRICES:  # the user has chosen an order
            usual = replace(usual, is_first=False)
        return with_remedy(replace(found, usual_fix=usual))

    def _with_use(self, found: Explanation, pod: Pod) -> Explanation:
        """If nodes lack CPU or memory, say how much of it their pods really use."""
        resource = found.because.resource
        if resource not in MEASURED or found.because.free is None or found.because.kind == "quota-limit":
            return found
        clause = self._use.clause(pods_on(self.world.cluster, full_nodes(found)), resource, pod.metadata.namespace)
        return replace(with_evidence(found, clause), limits=(*found.limits, *self._use.gaps()))

    def _checks_claims_of(self, key: str) -> bool:
        """Return whether the copy has the plugins that check this pod's claims, and so can verify a new node for it."""
        pod = self.world.pod(key)
        profile = pod and self.world.scheduler.dry_runs().profiles.get(pod.spec.scheduler_name)
        if not (pod and profile):
            return True
        needs = {"VolumeBinding": any(claims_of(pod, pod.spec.volumes)), "DynamicResources": pod.spec.resource_claims}
        return all(plugin in profile.plugins for plugin, is_needed in needs.items() if is_needed)


def _share_s(end_s: float, searches: int, shortest_s: float) -> float:
    """Return the time for the next of so many *searches*: an equal share of the rest, but not uselessly little."""
    left_s = end_s - time.monotonic()
    return max(left_s / max(1, searches), min(left_s, shortest_s))


def _title(named: Named) -> str:
    return f"{named.kind.partition('.')[0]} {named.namespace}/{named.name}"


def _is_settled(found: Explanation) -> bool:
    return found.finding is not None and found.finding.is_settled


def _only_waits(found: Explanation) -> bool:
    return _is_settled(found) and may_pass(found.because)


def _has_place(found: Explanation) -> bool:
    """Return whether a job waits in a tenant queue, and could start there once other pods finish."""
    because = found.because
    is_beyond_limit = because.kind == "quota-limit" and (because.asked or 0) > (because.largest or 0)
    return (
        bool(found.quota and found.finding and not found.finding.is_lasting)
        and may_pass(because)
        and not is_beyond_limit
    )


def _concerns(found: Explanation, note: str) -> bool:
    is_special = note.startswith(_GAP) and not note.startswith(_GAPS_OF_ALL)
    return not is_special or bool(found.claims or found.group)


def _merged(causes: Iterable[SharedCause]) -> tuple[SharedCause, ...]:
    """Merge the groups of pods that have the same cause and the same remedy."""
    equal: dict[Hashable, SharedCause] = {}
    for cause in causes:
        example = cause.example
        key = cause_key(example), without_ids(example, example.remedy)
        known = equal.setdefault(key, replace(cause, pods=()))
        equal[key] = replace(known, pods=(*known.pods, *cause.pods))
    return tuple(sorted(equal.values(), key=precedence))
