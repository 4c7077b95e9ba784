"""Summarizes why a pod is pending in a few words, such as "lacks members", for lists of jobs."""

import re
from collections.abc import Hashable, Iterator
from typing import Final

from berth.api.pod import Pod
from berth.api.quantity import QuantityError
from berth.core.batch.quotas.limits import quota_rejection_of
from berth.core.cluster.reservations.wait_cause_messages import NO_MATCH, NO_TOLERATION
from berth.core.dry_runs import DryRunScheduler
from berth.core.scheduling.exports_for_tools import REJECTED_BY_PLUGIN
from berth.tools.explain.batch.leader_causes import LeaderCauses
from berth.tools.explain.facts.job_names import JobNames
from berth.tools.explain.formatting import resource_text
from berth.tools.explain.messages.events import Events
from berth.tools.explain.messages.kueue_rejections import has_kueue_gate
from berth.tools.explain.messages.last_attempt import OVER_QUOTA, last_message
from berth.tools.explain.nodes.free_resources import is_larger_than_all_nodes, is_larger_than_suitable_nodes

FITS: Final = "not scheduled yet; it fits"
AT_LIMIT: Final = "would exceed its queue's limit"

_MOST_TRIED: Final = 50  # different pods and gangs; each takes tens of milliseconds in a large cluster
_NOT_TRIED: Final = "not tried yet"
_REJECTED_BY_QUEUE: Final = "rejected by its queue"
_UNKNOWN: Final = "see kubectl why"
# Pairs of a pattern in a scheduling message and its summary. The first match wins.
_SUMMARIES: Final = (
    (OVER_QUOTA, AT_LIMIT),
    ("would take the resources of started jobs", "behind a started job"),
    ("is rejected because queue ", _REJECTED_BY_QUEUE),
    (r"Insufficient (?P<resource>[\w.-]+/[\w.-]*\w)", "too little free {}"),
    (r"Insufficient (?P<resource>[\w-]+)", "too little free {}"),
    ("Too many pods", "nodes are full of pods"),
    ("(?i)resourceclaim|allocate all claims|device class", "no suitable device"),
    ("(?i)volume|free storage|PVC|available disk", "no suitable volume"),
    ("GPU model", "no GPU of an allowed model"),
    ("free ports", "host port is taken"),
    ("pods? (anti-)?affinity|topology spread", "pod affinity or topology spread"),
    ("node affinity|node selector|taint|were unschedulable", "no suitable node"),
    ("lacks the plugin NetworkTopology", "needs the plugin NetworkTopology"),
    (REJECTED_BY_PLUGIN, "rejected by a plugin"),
    (r"\d+ members exist|enough sibling pods|waiting for minCount pods", "lacks members"),
    (r"waiting for .* a PodGroup|PodGroup not found|does not exist, \d+ pod", "lacks its PodGroup"),
    ("(?i)members|minResources|minMember|minCount|pod ?group", "the whole gang does not fit"),
)


class BriefCauses:
    """Summarizes why each pending pod is pending, as in "lacks members", cheaply enough for a long list of jobs.

    A crash loop or a missing toleration that the scheduler has reported wins, because the user must fix it in any case.
    Otherwise the cause comes from the cluster's objects and quotas, or else from the pod's last scheduling message. If
    neither gives a cause and *may_try* is set, the pod is scheduled in a dry run. An instance makes at most 50 dry
    runs.
    """

    def __init__(
        self, dry_runs: DryRunScheduler, *, may_try: bool, events: Events | None = None, names: JobNames | None = None
    ) -> None:
        self._dry_runs = dry_runs
        self._may_try = may_try
        self.stated = LeaderCauses(dry_runs, events=events, names=names)
        self._tried: dict[Hashable, str] = {}
        self._has_skipped = False

    def notes(self) -> Iterator[str]:
        if self._has_skipped:
            yield f"Of the jobs without a message of their scheduler, only {_MOST_TRIED} different ones were tried."

    def of(self, pod: Pod) -> str:
        # The user must fix these causes, even if the queue is full too.
        if self.stated.is_crash_looping(pod) or any(each in last_message(pod) for each in (NO_TOLERATION, NO_MATCH)):
            return self.stated.brief(pod)
        try:
            of_objects = self._of_objects(pod) or self._of_quotas(pod)
            return (
                of_objects or self.stated.brief(pod) or _summarize(self.stated.message_of(pod)) or self._of_dry_run(pod)
            )
        except QuantityError:
            return "invalid request"

    def _of_objects(self, pod: Pod) -> str:
        cluster = self._dry_runs.cluster
        group = cluster.group_of(pod)
        if pod.spec.scheduling_gates:
            return "held by Kueue" if has_kueue_gate(pod) else "held by a gate"
        if is_larger_than_all_nodes(cluster.table, self._dry_runs.info(pod)):
            return "larger than any node"
        if group and group.object:
            lacking = group.missing - sum(1 for _ in group.waiting())
            if lacking > 0:
                return f"lacks {lacking} of {group.spec.min_count} members"
        return "resources are being freed for it" if pod.status.nominated_node_name else ""

    def _of_quotas(self, pod: Pod) -> str:
        dry_runs = self._dry_runs
        profile = dry_runs.profiles.get(pod.spec.scheduler_name)
        enforces_quotas = profile and profile.quota_plugin and dry_runs.quotas.is_on
        if not enforces_quotas:
            return ""
        rejection = quota_rejection_of(dry_runs.quotas, dry_runs.needed_with(pod))
        if rejection is None:
            return ""
        if not rejection.excess:
            return _REJECTED_BY_QUEUE
        if is_larger_than_suitable_nodes(dry_runs.cluster.table, dry_runs.info(pod)):
            return "larger than any suitable node"
        return AT_LIMIT

    def _of_dry_run(self, pod: Pod) -> str:
        dry_runs = self._dry_runs
        if not self._may_try or pod.spec.scheduler_name not in dry_runs.profiles:
            return _NOT_TRIED
        group = dry_runs.cluster.group_of(pod)
        key = pod.metadata.namespace, dry_runs.info(pod).spec_template, group and group.missing
        if key not in self._tried and len(self._tried) < _MOST_TRIED:
            attempt = dry_runs.attempt(pod, preempt=False)
            message = f"{attempt.status.message} {attempt.cause.sentence if attempt.cause else ''}"
            self._tried[key] = FITS if attempt.node_name else _summarize(message)
        self._has_skipped |= key not in self._tried
        summary = self._tried.get(key, _NOT_TRIED)
        return "fits, but was rejected" if summary == FITS and last_message(pod) else summary


def _summarize(message: str) -> str:
    for pattern, summary in _SUMMARIES:
        if found := re.search(pattern, message):
            return summary.format(*map(resource_text, found.groupdict().values()))
    return _UNKNOWN if " " in message.strip() else ""  # a dump has only the condition's one-word reason
