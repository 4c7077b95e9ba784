"""Explains pending pods and searches for remedies, on a simulated copy of the cluster."""

import time
from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Sequence
from functools import cached_property, partial
from typing import Final

from msgspec.structs import replace

from berth.api.json_objects import JsonObject, section
from berth.api.kueue import Workload
from berth.api.meta import Labels, PodKey
from berth.api.pod import Pod
from berth.simulated.controllers.state import controller_of
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError, PastDecision, title_of
from berth.tools.answers.evicted_pods import past_evictions, past_victims, terminating_victims
from berth.tools.answers.new_workloads import (
    QuotaRejection,
    missing_classes,
    quota_excesses,
    rejected_workloads,
    remove_if_new,
)
from berth.tools.answers.pod_arguments import known_owners, no_pods_error, one_pod, pod_keys_of, refusals_of, resolved
from berth.tools.answers.pod_names import Named
from berth.tools.answers.procedure import Procedure
from berth.tools.explain.batch.network_facts import network_notes
from berth.tools.explain.cause_sentences import cause_key, explanation_of, named_cause, remedy_key
from berth.tools.explain.diagnosis import Diagnosis, with_limits
from berth.tools.explain.document import (
    TRIED_ALONE,
    Explanation,
    MissingPods,
    Overview,
    ShowCause,
)
from berth.tools.explain.formatting import counted
from berth.tools.explain.kinds import CauseKind
from berth.tools.explain.messages.evicted import being_evicted
from berth.tools.explain.overview import MAX_EXPLAINED, CauseGroup, group_by_cause, overview_of, precedence
from berth.tools.explain.pods.states import diagnose_placeholder
from berth.tools.explain.workloads.missing_pods import blocked_pods, no_pods, refused_workload
from berth.tools.explain.workloads.owner_state import WORKLOADS
from berth.tools.remedies.competing_pods import CompetingPods
from berth.tools.remedies.mistakes.run_checks import mistakes_of
from berth.tools.remedies.search import SearchOptions
from berth.tools.remedies.workload import Workload as PodWorkload

_ONE_NAMESPACE: Final = "You may not list all nodes and pods, so the nodes were not checked."
_GAP: Final = "No source has the "
_GAPS_OF_ALL: Final = (f"{_GAP}Node ", f"{_GAP}DaemonSet ")  # other missing objects concern only the pods that use them
_SHORTEST_PLAY_S: Final = 5.0  # --time 0 asks for no search, but new pods must still be placed
_SHORTEST_FIRST_SEARCH_S: Final = 0.5  # enough to bisect one request on 500 nodes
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
        self.procedure = Procedure(world)
        self.now_s = self.procedure.now_s
        self._show_cause = show_cause
        self._quotes = self.procedure.messages
        self._summary = "" if self.procedure.has_nodes else _ONE_NAMESPACE
        self._notes = self._notes_of_world()
        self._is_played = False
        self._rejected: dict[Named, QuotaRejection] = {}  # by ResourceQuotas, before `play` removes them

    def _notes_of_world(self) -> list[str]:
        """Return the copy's notes. Those on missing objects apply only to files, since a cluster lacks none."""
        if not self.procedure.has_nodes:
            return [_ONE_NAMESPACE]
        world = self.world
        notes = [each for each in world.notes if world.source.version is None or not each.startswith(_GAP)]
        return [*notes, *network_notes(world.scheduler.dry_runs(), world.waiting())]

    def _with_source[T: (Diagnosis, Overview)](self, found: T) -> T:
        snapshot = self.world.source
        return replace(found, source=self.source, notable_source=snapshot.origin if snapshot.lacks_leader else "")

    def about_one(self, named: Named) -> Explanation:
        return explanation_of(self.diagnosis_of(named))

    def diagnosis_of(self, named: Named) -> Diagnosis:
        """Run all steps for one pod, which may also be a placeholder or an evicted pod."""
        if placeholder := self.world.cluster.placeholders.get(PodKey(f"{named.namespace}/{named.name}")):
            return self._with_source(diagnose_placeholder(placeholder))
        pod = self.world.pod(f"{named.namespace}/{named.name}")
        events = self._quotes.events
        victim = being_evicted(pod, events) if pod else past_evictions(self.world, named.namespace).get(named.name)
        if victim and not (pod and self._quotes.start_obstacle(pod)):
            return self._with_source(victim)
        found = self.procedure.diagnose(one_pod(self.world, named))
        if self._show_cause and self.procedure.may_have_remedy(found):
            self._show_cause(explanation_of(found))
        return self._with_source(self._advised(found, self._search.time_s))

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
        self.procedure.ranked_queues = world.scheduler.dry_runs().ranked_queues()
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
        classless = missing_classes(self.world, admitted, self.procedure.objects)
        for workload in filter(None, (self.world.get(*each) for each in admitted if each.kind in WORKLOADS)):
            cause = self._blocked_pods(workload) or classless.get(title_of(workload))
            missing += filter(None, [cause or (None if keys else no_pods(workload, self.world.all))])
        for named in (each for each in names if each.kind == "Workload"):
            missing += filter(None, [refused_workload(self._kueue_workload(named), self._quotes.kueue)])
        if not (keys or rejected) and (refusals_of(self.world, names) or not missing):
            if classless:
                raise InputError(" ".join(f"{each.cause} {each.remedy}" for each in classless.values()))
            raise no_pods_error(self.world, names[0])

        def is_wanted(pod: Pod) -> bool:
            return pod.key in keys and is_selected(pod.metadata.labels)

        restarting = None if self._is_played else self.procedure.restarts.job(_title(names[0]), is_wanted)
        found = self.about_many(self._pending(is_wanted), missing)
        return replace(found, restarting=(restarting,)) if restarting else found

    def _evictions(self, named: Named, keys: set[str]) -> list[MissingPods]:
        """Describe a workload's last eviction. If it has pods and no victim is terminating, only add a note."""
        leaving = terminating_victims(self.world, keys, self._quotes.events)
        victims = [*leaving, *past_victims(self.world, named)]
        if not victims:
            return []
        last = explanation_of(victims[0])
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
        quotes = self._quotes
        objects = self.procedure.objects
        return blocked_pods(workload, quotes.events, quotes.kueue, lambda uid: self._active_pods[uid], objects)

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
        groups = self._causes(pods, end_s)
        searches = [each.example for each in groups if self.procedure.may_have_remedy(each.example)]
        if self._show_cause and searches:
            self._show_cause(replace(overview_of(groups), missing=tuple(missing), summary=self._summary))
        is_short_of_time = len(searches) > 1 and 0 < self._search.time_s < len(searches) * _SHORTEST_SEARCH_S
        first = self._with_first_remedies(searches, end_s) if is_short_of_time else {}
        searches_left = len(searches)
        causes = list[CauseGroup]()
        for cause in groups:
            example = self._advised(cause.example, _share_s(end_s, searches_left, _SHORTEST_SEARCH_S))
            searches_left -= self.procedure.may_have_remedy(cause.example)
            if not example.remedies and example.pod in first:
                example = first[example.pod]
            if example.state == "fits" and len(cause.pods) > 1 and not self._is_played:
                example = with_limits(example, TRIED_ALONE)
            causes.append(cause._replace(example=example))
        found = replace(overview_of(_merged(causes)), missing=tuple(missing), summary=self._summary)
        return self._with_source(replace(found, limits=tuple(self._notes)))

    def _with_first_remedies(self, examples: Sequence[Diagnosis], end_s: float) -> dict[str, Diagnosis]:
        """Find one remedy for each of many causes, before any search looks for the best. Omit causes that get none.

        These searches share the work of hiding the pending pods. So that the most causes get a remedy, the next search
        is for the kind of cause that has taken the least time for its last remedy and since. Groups come last, because
        their trials are slow.
        """
        world = self.world
        search = replace(self._search, depth=1, stops_at_first=True)
        pending = {each.pod: each for each in examples}
        took_s = defaultdict[CauseKind, float](float)
        found = {}
        with world.trial():
            competing = CompetingPods(world)
            competing.hide_blocked(world.scheduler.dry_runs())
            while pending and (time_s := _share_s(end_s, len(pending), _SHORTEST_FIRST_SEARCH_S)) > 0:
                example = min(pending.values(), key=lambda each: (each.group is not None, took_s[each.because.kind]))
                del pending[example.pod]
                kind = example.because.kind
                start_s = time.monotonic()
                if pod := world.pod(example.pod):
                    with competing.showing(PodWorkload(world, [pod]).waiting_uids()) as hidden:
                        example = self._advised(example, time_s, replace(search, hidden=hidden))
                if example.remedies:
                    found[example.pod] = example
                    took_s[kind] = 0.0
                took_s[kind] += time.monotonic() - start_s
        return found

    def _causes(self, pods: Sequence[Pod], end_s: float) -> list[CauseGroup]:
        dry_runs = self.world.scheduler.dry_runs()
        asked = list[Pod]()

        def diagnose_one(pod: Pod) -> Diagnosis:
            asked.append(pod)
            has_time = len(asked) <= MAX_EXPLAINED or time.monotonic() < end_s
            return self.procedure.diagnose(pod) if has_time else self.procedure.quote(pod)

        def workload(pod: Pod, found: Diagnosis) -> Hashable:
            group = dry_runs.cluster.group_of(pod)
            if not self.procedure.may_have_remedy(found):
                return remedy_key(found)
            return group.key if group else (pod.metadata.controller_uid, dry_runs.info(pod).spec_template)

        return group_by_cause(dry_runs, pods, diagnose_one, workload)

    def explained(self, pod: Pod) -> Explanation:
        """Explain one pod, without a search for remedies."""
        return explanation_of(self.procedure.diagnose(pod))

    def _advised(self, found: Diagnosis, time_s: float, options: SearchOptions | None = None) -> Diagnosis:
        found = self.procedure.advise(found, replace(options or self._search, time_s=time_s))
        return with_limits(found, *filter(partial(_concerns, found), self._notes))


def _share_s(end_s: float, searches: int, shortest_s: float) -> float:
    """Return the time for the next of so many *searches*: an equal share of the rest, but not uselessly little."""
    left_s = end_s - time.monotonic()
    return max(left_s / max(1, searches), min(left_s, shortest_s))


def _title(named: Named) -> str:
    return f"{named.kind.partition('.')[0]} {named.namespace}/{named.name}"


def _concerns(found: Diagnosis, note: str) -> bool:
    is_special = note.startswith(_GAP) and not note.startswith(_GAPS_OF_ALL)
    return not is_special or bool(found.claims or found.group)


def _merged(causes: Iterable[CauseGroup]) -> list[CauseGroup]:
    """Merge the groups of pods that have the same cause and the same remedy."""
    equal: dict[Hashable, CauseGroup] = {}
    for cause in causes:
        key = cause_key(cause.example), remedy_key(cause.example)
        known = equal.setdefault(key, cause._replace(pods=()))
        equal[key] = known._replace(pods=(*known.pods, *cause.pods))
    return sorted(equal.values(), key=precedence)
