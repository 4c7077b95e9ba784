"""The stages and labels that the metrics have in each version."""

import pytest
from testkit.builders.config import row_of

from berth.core.config.gates import resolve_gates
from berth.core.scheduler import SchedulerCounts
from berth.process.metrics.instruments import MetricRegistry
from berth.process.metrics.scheduler_metrics import SchedulerMetrics


def metrics_of(minor, **gates):
    row = row_of(minor)
    registry = MetricRegistry()
    return SchedulerMetrics(row, resolve_gates(row, gates)[0], registry), registry.families


def series(family):
    return [dict(zip(family.about.labels, values, strict=True)) for values in family.shown]


@pytest.mark.parametrize(("minor", "stage"), [("1.35", "[ALPHA]"), ("1.36", "[BETA]")])
def test_a_metric_has_the_stage_of_its_version(minor, stage):
    assert metrics_of(minor)[1]["scheduler_unschedulable_pods"].about.help.startswith(stage)


@pytest.mark.parametrize(
    ("name", "lacks", "has"),
    [
        ("scheduler_pod_scheduled_after_flush_total", "1.35", "1.36"),
        ("scheduler_dra_bindingconditions_allocations_total", "1.35", "1.36"),
        ("scheduler_dra_bindingconditions_wait_duration_seconds", "1.35", "1.36"),
        ("scheduler_queued_entities", "1.36", "1.37"),
        ("scheduler_resize_preemption_victims", "1.37", "1.38"),
        ("scheduler_preemption_evaluation_duration_seconds", "1.37", "1.38"),
    ],
)
def test_an_older_version_lacks_a_newer_metric(name, lacks, has):
    assert name not in metrics_of(lacks)[1]
    assert name in metrics_of(has)[1]


@pytest.mark.parametrize(("minor", "label"), [("1.37", "type"), ("1.38", "entity")])
def test_the_kind_of_a_queued_entity_has_the_label_of_its_version(minor, label):
    metrics, families = metrics_of(minor)
    metrics.pod_queued("active", "E", as_wanted=False)
    assert series(families["scheduler_queue_incoming_entities_total"]) == [
        {"queue": "active", "event": "E", label: "pod"}
    ]


@pytest.mark.parametrize(("minor", "counts"), [("1.37", [2]), ("1.38", [1, 1])])
def test_series_that_an_older_version_cannot_tell_apart_add_up(minor, counts):
    metrics, families = metrics_of(minor, GenericWorkload=True)
    for entity in ("podgroup", "compositepodgroup"):
        metrics.group_attempt_finished("scheduled", "p", 0.1, 0.1, entity)
    assert [each.value for each in families["scheduler_podgroup_schedule_attempts_total"].shown.values()] == counts


def test_preemption_for_a_resize_counts_apart():
    metrics, families = metrics_of("1.38")
    metrics.preemption_evaluated("resize", "Success", 0.1)
    assert families["scheduler_resize_preemption_attempts_total"][()].value == 1
    assert families["scheduler_preemption_attempts_total"][()].value == 0
    assert series(families["scheduler_preemption_evaluation_duration_seconds"]) == [
        {"preemptor": "pod", "result": "Success", "operation": "pod_resize"}
    ]


def test_the_gauge_of_waiting_resizes_returns_to_zero():
    row = row_of("1.38")
    registry = MetricRegistry()
    waiting = iter([{"backoff": 2}, {}])
    metrics = SchedulerMetrics(row, resolve_gates(row, {})[0], registry)
    metrics.watch_counts(lambda: SchedulerCounts({}, {}, {}, resizes=next(waiting)))
    for count in (2, 0):
        registry.refresh()
        assert registry.families["scheduler_queued_entities"]["backoff", "pod", "pod_resize"].value == count


def test_each_device_of_a_pod_has_its_wait_and_only_one_with_conditions_is_counted():
    metrics, families = metrics_of("1.37")
    metrics.device_waited("p", "gpu", "timeout", 600, has_conditions=True)
    metrics.device_waited("p", "nic", "timeout", 600, has_conditions=False)
    counted = {"profile": "p", "driver": "gpu", "status": "timeout"}
    assert series(families["scheduler_dra_bindingconditions_allocations_total"]) == [counted]
    waited = series(families["scheduler_dra_bindingconditions_wait_duration_seconds"])
    assert waited == [counted, counted | {"driver": "nic"}]
