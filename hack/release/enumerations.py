"""The event reasons and enumerated label values in the public surface. Users match on them in alerts and dashboards.

No registry lists the event reasons or the causes of waiting groups, so those are read from the arguments of the calls
that produce them. Only Berth's own metrics are covered, because kube-scheduler defines the label values of the others.
"""

import ast
from collections.abc import Iterator
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import get_args

from berth.core.cluster.jobs.group_wait import WaitReason
from berth.core.extending import guard
from berth.core.gpu_count import STATES
from berth.core.messages.core_events import WriteResult
from berth.core.messages.extender_calls import Verb
from berth.core.scheduling.extenders.extenders import result_label
from berth.core.scheduling.held_back import HeldBack
from berth.core.scheduling.multi_scheduler.placeholders import PlaceholderReason
from berth.core.search.gangs.cycle_types import Cause
from berth.core.search.gangs.failure_messages import unproven
from berth.process.metrics.config_metrics import ConfigMetrics
from berth.process.metrics.instruments import MetricRegistry
from berth.process.metrics.quota_metrics import QuotaMetrics
from berth.process.metrics.scheduler_metrics import AUDIT_LABELS

_SOURCE = Path(__file__).parents[2] / "src" / "berth"


def event_reasons() -> Iterator[str]:
    for call in (*_calls("core"), *_calls("process")):
        arguments = [*call.args, *(keyword.value for keyword in call.keywords)]
        reasons = [after for before, after in pairwise(arguments) if _literals(before) in (["Normal"], ["Warning"])]
        if isinstance(call.func, ast.Attribute) and call.func.attr == "record_event":  # plugins pass no event type
            reasons += arguments[1:2]
        yield from (f"event reason {text}" for reason in reasons for text in _literals(reason))


def label_values() -> Iterator[str]:
    registry = MetricRegistry()
    ConfigMetrics(registry, "")
    quota_metrics = QuotaMetrics(registry)
    for is_guaranteed in (True, False):
        quota_metrics.waited("team", is_guaranteed, 0)
    errors = guard.BrokenOff(), MemoryError(), guard.UsageError(), ValueError()
    by_label = {
        ("berth_config_reloads_total", "result"): [key[0] for key in registry.families["berth_config_reloads_total"]],
        ("berth_extender_duration_seconds", "result"): map(result_label, WriteResult),
        ("berth_extender_duration_seconds", "verb"): get_args(Verb),
        ("berth_gpus", "state"): STATES,
        ("berth_pods_held_back", "reason"): [reason.value for reason in HeldBack],
        ("berth_placeholders", "reason"): [reason.name.lower() for reason in PlaceholderReason],
        ("berth_plugin_faults_total", "kind"): map(guard._kind, errors),
        ("berth_pod_groups_waiting", "cause"): _group_causes(),
        ("berth_queue_wait_seconds", "due"): [key[1] for key in registry.families["berth_queue_wait_seconds"]],
        ("berth_self_audit_differences_total", "kind"): AUDIT_LABELS,
    }
    for (metric, label), values in by_label.items():
        yield from (f"metric {metric} label {label} value {value}" for value in values)


def _group_causes() -> set[str]:
    calls = (call for call in _calls("core") if isinstance(call.func, ast.Name) and call.func.id == Cause.__name__)
    kinds = {kind for call in calls for kind in _literals(call.args[0])}
    kinds.remove("later")  # only dry runs have this cause, and they update no metric
    return {*kinds, unproven(Cause("", "")).kind, *(reason.value for reason in WaitReason)}


@cache
def _calls(package: str) -> list[ast.Call]:
    modules = (ast.parse(path.read_text("utf-8")) for path in (_SOURCE / package).rglob("*.py"))
    return [node for module in modules for node in ast.walk(module) if isinstance(node, ast.Call)]


def _literals(argument: ast.expr) -> list[str]:
    """Return the string literals that an argument can evaluate to."""
    if isinstance(argument, ast.IfExp):
        return _literals(argument.body) + _literals(argument.orelse)
    return [argument.value] if isinstance(argument, ast.Constant) and isinstance(argument.value, str) else []
