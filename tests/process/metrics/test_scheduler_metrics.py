"""The families of the scheduler: names, labels, buckets and values, as a scrape sees them."""

import gzip
from collections.abc import Mapping

import pytest
from testkit.builders.config import row_of
from testkit.drivers.scrapes import scrape

from berth.core.config.gates import resolve_gates
from berth.core.framework.status import Code
from berth.core.scheduler import SchedulerCounts
from berth.process.metrics.exposition import Exposer
from berth.process.metrics.instruments import MetricRegistry
from berth.process.metrics.process_metrics import (
    register_registrations,
)
from berth.process.metrics.scheduler_metrics import SchedulerMetrics


def scheduler_metrics(
    minor: str = "1.36",
    gates: Mapping[str, bool] | None = None,
    registry: MetricRegistry | None = None,
    chances: tuple[float, ...] = (0.0,),
) -> tuple[SchedulerMetrics, MetricRegistry]:
    row = row_of(minor)
    settled, _ = resolve_gates(row, gates or {})
    registry = registry or MetricRegistry()
    left = iter(chances)
    return SchedulerMetrics(row, settled, registry, chance=lambda: next(left)), registry


def touch_everything(metrics: SchedulerMetrics) -> None:
    """Make each family show itself."""
    metrics.pod_scheduled("p", 1, 0.1, 0.1, after_flush=True)
    metrics.algorithm_finished(0.1)
    metrics.event_handled("NodeAdd", 0.1)
    metrics.watch_counts(lambda: SchedulerCounts({"active": 1}, {"nodes": 1}, {"binding": 1}))
    metrics.extension_point_ran("PreFilter", "Success", "p", 0.1)
    metrics.plugin_ran("NodeName", "Filter", "Success", 0.1)
    metrics.plugins_known("p", {"Filter": ["NodeName"]})
    metrics.permit_waited("Success", 0.1)
    metrics.preemption_executed(ok=True, seconds=0.1)
    metrics.pod_queued("active", "UnschedulablePodAdd", as_wanted=False)
    metrics.unschedulable_changed("NodeName", "p", 1)
    metrics.in_flight_changed("PodPopped", 1)
    metrics.hint_ran("NodeName", "NodeAdd", "Queue", 0.1)


A = "0.0001 0.0002 0.0004 0.0008 0.0016 0.0032 0.0064 0.0128 0.0256 0.0512 0.1024 0.2048"
B = "0.001 0.002 0.004 0.008 0.016 0.032 0.064 0.128 0.256 0.512 1.024 2.048 4.096 8.192 16.384"
C = "1 2 4 8 16 32 64"
D = (
    "0.01 0.02 0.04 0.08 0.16 0.32 0.64 1.28 2.56 5.12 10.24 20.48 40.96 81.92 163.84 327.68 655.36 1310.72 "
    "2621.44 5242.88"
)
E = "1 2 4 8 16"

HISTOGRAMS = {
    "scheduler_scheduling_attempt_duration_seconds": (B, {"result", "profile"}),
    "scheduler_scheduling_algorithm_duration_seconds": (B, set()),
    "scheduler_event_handling_duration_seconds": (A, {"event"}),
    "scheduler_preemption_victims": (C, set()),
    "scheduler_pod_scheduling_sli_duration_seconds": (D, {"attempts"}),
    "scheduler_pod_scheduling_attempts": (E, set()),
    "scheduler_framework_extension_point_duration_seconds": (A, {"extension_point", "status", "profile"}),
    "scheduler_permit_wait_duration_seconds": (B, {"result"}),
    "scheduler_preemption_goroutines_duration_seconds": (D, {"result"}),
}


@pytest.mark.parametrize("name", HISTOGRAMS)
async def test_a_histogram_has_the_bounds_and_labels_of_upstream(name: str) -> None:
    bounds, labels = HISTOGRAMS[name]
    metrics, registry = scheduler_metrics(gates={"GenericWorkload": True})
    touch_everything(metrics)
    scraped = await scrape(registry)
    assert scraped.families[name].type == "histogram"
    children = {
        tuple(sorted((k, v) for k, v in s.labels.items() if k != "le")) for s in scraped.samples[f"{name}_bucket"]
    }
    assert len(children) == 1
    assert {key for key, _ in next(iter(children))} == labels
    assert [sample.labels["le"] for sample in scraped.samples[f"{name}_bucket"]] == [*bounds.split(), "+Inf"]


OTHERS = {
    "scheduler_schedule_attempts_total": ("counter", {"result", "profile"}),
    "scheduler_preemption_attempts_total": ("counter", set()),
    "scheduler_pod_scheduled_after_flush_total": ("counter", set()),
    "scheduler_queue_incoming_pods_total": ("counter", {"queue", "event"}),
    "scheduler_plugin_evaluation_total": ("counter", {"plugin", "extension_point", "profile"}),
    "scheduler_preemption_goroutines_execution_total": ("counter", {"result"}),
    "scheduler_pending_pods": ("gauge", {"queue"}),
    "scheduler_goroutines": ("gauge", {"operation"}),
    "scheduler_cache_size": ("gauge", {"type"}),
    "scheduler_unschedulable_pods": ("gauge", {"plugin", "profile"}),
    "scheduler_inflight_events": ("gauge", {"event"}),
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("name", OTHERS)
async def test_a_counter_or_gauge_has_the_type_and_labels_of_upstream(name: str) -> None:
    kind, labels = OTHERS[name]
    metrics, registry = scheduler_metrics(gates={"GenericWorkload": True})
    touch_everything(metrics)
    scraped = await scrape(registry)
    assert f"# TYPE {name} {kind}\n" in scraped.text
    assert all(set(sample.labels) == labels for sample in scraped.samples[name])


@pytest.mark.parametrize("name", ["plugin_execution", "queueing_hint_execution"])
async def test_bounds_of_plugin_timings_are_multiplied_up_without_rounding(name: str) -> None:
    metrics, registry = scheduler_metrics()
    touch_everything(metrics)
    samples = (await scrape(registry)).samples[f"scheduler_{name}_duration_seconds_bucket"]
    texts = [sample.labels["le"] for sample in samples]
    assert texts[:3] == ["1e-05", "1.5000000000000002e-05", "2.2500000000000005e-05"]
    assert len(texts) == 21
    assert float(texts[-2]) == pytest.approx(0.0221684, rel=1e-5)


STABILITY = {
    "scheduler_schedule_attempts_total": "STABLE",
    "scheduler_scheduling_attempt_duration_seconds": "STABLE",
    "scheduler_preemption_victims": "STABLE",
    "scheduler_preemption_attempts_total": "STABLE",
    "scheduler_pending_pods": "STABLE",
    "scheduler_pod_scheduling_attempts": "STABLE",
    "scheduler_framework_extension_point_duration_seconds": "STABLE",
    "scheduler_queue_incoming_pods_total": "STABLE",
    "scheduler_pod_scheduling_sli_duration_seconds": "BETA",
    "scheduler_goroutines": "BETA",
    "scheduler_permit_wait_duration_seconds": "BETA",
    "scheduler_unschedulable_pods": "BETA",
    "scheduler_plugin_evaluation_total": "BETA",
    "scheduler_cache_size": "ALPHA",
    "scheduler_event_handling_duration_seconds": "ALPHA",
}


async def test_help_begins_with_the_stability() -> None:
    metrics, registry = scheduler_metrics()
    touch_everything(metrics)
    scraped = await scrape(registry)
    for name, stability in STABILITY.items():
        assert f"# HELP {name} [{stability}] " in scraped.text


@pytest.mark.parametrize(("minor", "stability"), [("1.36", "ALPHA"), ("1.37", "BETA")])
async def test_the_algorithm_duration_is_promoted_with_the_version(minor: str, stability: str) -> None:
    _, registry = scheduler_metrics(minor)
    text = (await scrape(registry)).text
    assert f"# HELP scheduler_scheduling_algorithm_duration_seconds [{stability}] " in text


@pytest.mark.parametrize(
    ("minor", "queues"),
    [
        ("1.36", {"active", "backoff", "unschedulable", "gated"}),
        ("1.37", {"active", "backoff", "unschedulable", "gated", "incomplete", "pending"}),
    ],
)
async def test_all_queues_of_the_version_show_from_the_start(minor: str, queues: set[str]) -> None:
    _, registry = scheduler_metrics(minor)
    assert (await scrape(registry)).values("scheduler_pending_pods", "queue") == dict.fromkeys(queues, 0)


async def test_a_bound_pod_counts_as_scheduled_with_its_times_and_attempts() -> None:
    metrics, registry = scheduler_metrics()
    metrics.pod_scheduled("default-scheduler", attempts=3, sli_s=2.0, attempt_s=0.004)
    scraped = await scrape(registry)
    labels = {"result": "scheduled", "profile": "default-scheduler"}
    assert scraped.value("scheduler_schedule_attempts_total", **labels) == 1
    buckets_of_b = scraped.samples["scheduler_scheduling_attempt_duration_seconds_bucket"]
    assert {s.labels["le"]: s.value for s in buckets_of_b}["0.002"] == 0
    assert {s.labels["le"]: s.value for s in buckets_of_b}["0.004"] == 1, "a value on a bound lies below it"
    assert scraped.value("scheduler_pod_scheduling_sli_duration_seconds_sum", attempts="3") == 2.0
    assert scraped.value("scheduler_pod_scheduling_attempts_sum") == 3
    assert scraped.value("scheduler_pod_scheduled_after_flush_total") == 0


@pytest.mark.parametrize(("attempts", "label"), [(1, "1"), (14, "14"), (15, "15+"), (400, "15+")])
async def test_many_attempts_share_one_label(attempts: int, label: str) -> None:
    metrics, registry = scheduler_metrics()
    metrics.pod_scheduled("p", attempts=attempts, sli_s=1.0, attempt_s=1.0)
    assert (await scrape(registry)).value("scheduler_pod_scheduling_sli_duration_seconds_count", attempts=label) == 1


async def test_a_failed_attempt_counts_only_as_an_attempt() -> None:
    metrics, registry = scheduler_metrics()
    metrics.attempt_finished("unschedulable", "p", 0.1)
    scraped = await scrape(registry)
    assert scraped.value("scheduler_schedule_attempts_total", result="unschedulable", profile="p") == 1
    assert scraped.value("scheduler_pod_scheduling_attempts_count") == 0
    assert "scheduler_pod_scheduling_sli_duration_seconds" not in scraped.families


async def test_sizes_are_asked_for_at_each_scrape() -> None:
    metrics, registry = scheduler_metrics()
    sizes = {"nodes": 3, "pods": 5, "assumed_pods": 1}
    pending = {"active": 2, "backoff": 1, "unschedulable": 4, "gated": 7}
    metrics.watch_counts(lambda: SchedulerCounts(pending, sizes, {}))
    await scrape(registry)
    sizes["nodes"] = 4
    pending["gated"] = 0
    scraped = await scrape(registry)
    assert scraped.values("scheduler_cache_size", "type") == {"nodes": 4, "pods": 5, "assumed_pods": 1}
    assert scraped.values("scheduler_pending_pods", "queue") == {**pending, "gated": 0}


async def test_evaluations_of_known_plugins_show_as_zero_until_they_happen() -> None:
    metrics, registry = scheduler_metrics()
    metrics.plugins_known("p", {"Filter": ["NodeName", "NodePorts"]})
    metrics.plugins_evaluated("p", "Filter", ["NodeName"], 5)
    values = (await scrape(registry)).values("scheduler_plugin_evaluation_total", "plugin")
    assert values == {"NodeName": 5, "NodePorts": 0}


async def test_the_queue_is_observed() -> None:
    metrics, registry = scheduler_metrics(chances=(0.05, 0.5))
    metrics.pod_queued("backoff", "ScheduleAttemptFailure", as_wanted=True)
    metrics.unschedulable_changed("NodeName", "p", 2)
    metrics.unschedulable_changed("NodeName", "p", -1)
    metrics.in_flight_changed("PodPopped", 1)
    metrics.hint_ran("NodeName", "NodeAdd", "QueueSkip", 0.001)
    metrics.pre_enqueue_ran("p", 0.001)
    metrics.pre_enqueue_plugin_ran("p", "SchedulingGates", Code.UNSCHEDULABLE_AND_UNRESOLVABLE, 0.001)
    metrics.pre_enqueue_plugin_ran("p", "DynamicResources", Code.SUCCESS, 0.001)
    scraped = await scrape(registry)
    assert scraped.value("scheduler_queue_incoming_pods_total", queue="backoff", event="ScheduleAttemptFailure") == 1
    assert scraped.value("scheduler_unschedulable_pods", plugin="NodeName", profile="p") == 1
    assert scraped.value("scheduler_inflight_events", event="PodPopped") == 1
    hint = {"plugin": "NodeName", "event": "NodeAdd", "hint": "QueueSkip"}
    assert scraped.value("scheduler_queueing_hint_execution_duration_seconds_count", **hint) == 1
    point = {"extension_point": "PreEnqueue", "status": "Success", "profile": "p"}
    assert scraped.value("scheduler_framework_extension_point_duration_seconds_count", **point) == 1
    plugins = scraped.values("scheduler_plugin_execution_duration_seconds_count", "plugin")
    assert plugins == {"SchedulingGates": 1}, "one call in ten is kept"


@pytest.mark.parametrize(
    ("minor", "name", "about"),
    [
        ("1.36", "scheduler_resourceclaim_creates_total", {}),
        (
            "1.37",
            "dynamic_resource_allocation_resourceclaim_creates_total",
            {"admin_access": "false", "owner_api_group": "", "owner_api_kind": "Pod"},
        ),
    ],
)
async def test_claims_made_for_pods_are_counted(minor: str, name: str, about: dict[str, str]) -> None:
    metrics, registry = scheduler_metrics(minor)
    for ok in (True, True, False):
        metrics.claim_created(ok)
    scraped = await scrape(registry)
    assert scraped.value(name, status="success", **about) == 2
    assert scraped.value(name, status="failure", **about) == 1


async def test_a_group_is_one_entity_and_its_members_are_pending_pods() -> None:
    metrics, registry = scheduler_metrics("1.37", gates={"GenericWorkload": True})
    metrics.group_queued("active", "NodeAdd", 3)
    metrics.watch_counts(lambda: SchedulerCounts({"active": 2}, {}, {}, {"active": 3}, {"active": 1}))
    scraped = await scrape(registry)
    assert scraped.value("scheduler_pending_pods", queue="active") == 5
    assert [scraped.value("scheduler_queued_entities", queue="active", type=it) for it in ("pod", "podgroup")] == [2, 1]
    assert scraped.values("scheduler_queue_incoming_entities_total", "type") == {"podgroup": 1}


async def test_pods_and_groups_count_apart_as_preemptors() -> None:
    metrics, registry = scheduler_metrics("1.37", gates={"GenericWorkload": True})
    for preemptor, victims in (("pod", 1), ("podgroup", 5)):
        metrics.preemption_evaluated(preemptor, "Success", 0.1)
        metrics.victims_chosen(preemptor, victims, violations=victims, disruptions=0)
    scraped = await scrape(registry)
    assert scraped.value("scheduler_preemption_attempts_total") == 1
    assert scraped.value("scheduler_workload_preemption_attempts_total", result="Success") == 1
    assert scraped.value("scheduler_preemption_victims_sum") == 1
    assert scraped.value("scheduler_workload_preemption_victims_sum") == 5
    assert scraped.values("scheduler_preemption_pdb_violations_total", "preemptor") == {"pod": 1, "podgroup": 5}


async def test_relaxed_bindings_are_counted_from_zero() -> None:
    metrics, registry = scheduler_metrics("1.37")
    assert (await scrape(registry)).value("berth_spread_relaxed_bindings_total") == 0
    metrics.spread_relaxed()
    assert (await scrape(registry)).value("berth_spread_relaxed_bindings_total") == 1


async def test_preempted_pods_are_counted_from_zero() -> None:
    metrics, registry = scheduler_metrics("1.37")
    assert (await scrape(registry)).value("berth_preempted_pods_total") == 0
    metrics.pod_preempted()
    assert (await scrape(registry)).value("berth_preempted_pods_total") == 1


async def test_entities_exist_from_1_37_on() -> None:
    for minor, there in (("1.36", False), ("1.37", True)):
        metrics, registry = scheduler_metrics(minor)
        metrics.pod_queued("active", "UnscheduledPodAdd", as_wanted=False)
        metrics.pod_queued("backoff", "ScheduleAttemptFailure", as_wanted=True)
        metrics.watch_counts(
            lambda: SchedulerCounts({"active": 1, "backoff": 2, "unschedulable": 0, "gated": 3}, {}, {})
        )
        scraped = await scrape(registry)
        assert ("scheduler_queued_entities" in scraped.families) is there
        if there:
            assert scraped.value("scheduler_queued_entities", queue="gated", type="pod") == 3
            incoming = scraped.values("scheduler_queue_incoming_entities_total", "queue")
            assert incoming == {"active": 1}, "a queue that the hints chose is not counted"


@pytest.mark.parametrize(("shown", "there"), [(False, False), (True, True)])
async def test_a_hidden_family_shows_only_on_request(*, shown: bool, there: bool) -> None:
    metrics, registry = scheduler_metrics("1.37", registry=MetricRegistry(show_hidden=shown))
    metrics.preemption_executed(ok=False, seconds=1.0)
    scraped = await scrape(registry)
    assert ("scheduler_preemption_goroutines_duration_seconds" in scraped.families) is there
    assert scraped.value("scheduler_preemption_goroutines_execution_total", result="error") == 1


async def test_a_disabled_family_is_written_to_and_not_shown() -> None:
    metrics, registry = scheduler_metrics(
        registry=MetricRegistry(disabled=frozenset({"scheduler_schedule_attempts_total"}))
    )
    metrics.attempt_finished("error", "p", 0.1)
    register_registrations(registry)
    scraped = await scrape(registry)
    assert "scheduler_schedule_attempts_total" not in scraped.samples
    assert scraped.value("disabled_metrics_total") == 1


async def test_values_outside_an_allow_list_become_unexpected() -> None:
    allowed = {("scheduler_schedule_attempts_total", "profile"): frozenset({"known"})}
    metrics, registry = scheduler_metrics(registry=MetricRegistry(allowed_labels=allowed))
    for profile in ("known", "one", "two"):
        metrics.attempt_finished("error", profile, 0.1)
    scraped = await scrape(registry)
    assert scraped.values("scheduler_schedule_attempts_total", "profile") == {"known": 1, "unexpected": 2}
    durations = scraped.values("scheduler_scheduling_attempt_duration_seconds_count", "profile")
    assert set(durations) == {"known", "one", "two"}, "each family has its own list"


async def test_a_reset_forgets_what_happened_and_keeps_what_is() -> None:
    metrics, registry = scheduler_metrics()
    metrics.attempt_finished("error", "p", 0.1)
    metrics.unschedulable_changed("NodeName", "p", 1)
    registry.reset()
    metrics.attempt_finished("error", "p", 0.3)
    scraped = await scrape(registry)
    labels = {"result": "error", "profile": "p"}
    assert scraped.value("scheduler_schedule_attempts_total", **labels) == 1
    assert scraped.value("scheduler_scheduling_attempt_duration_seconds_sum", **labels) == 0.3
    assert scraped.value("scheduler_unschedulable_pods", plugin="NodeName", profile="p") == 1


async def test_a_scrape_may_ask_for_compression() -> None:
    _, registry = scheduler_metrics()
    exposer = Exposer(registry)
    plain = await exposer.expose(compress=False)
    packed = await exposer.expose(compress=True)
    assert gzip.decompress(packed) == plain
    assert b'scheduler_preemption_victims_bucket{le="1"} 0' in plain


async def test_placements_are_counted_by_profile_and_result() -> None:
    metrics, registry = scheduler_metrics()
    metrics.placements_generated("mine", 5)
    metrics.placement_evaluated("mine", False, 0.25)
    scraped = await scrape(registry)
    labels = {"profile": "mine", "result": "infeasible"}
    assert scraped.value("scheduler_generated_placements_total", profile="mine") == 5
    assert scraped.value("scheduler_placement_evaluations_total", **labels) == 1
    assert scraped.value("scheduler_placement_evaluation_duration_seconds_sum", **labels) == 0.25


async def test_the_search_for_victims_has_its_own_histogram() -> None:
    metrics, registry = scheduler_metrics()
    metrics.preemption_evaluated("podgroup", "Success", 0.25)
    scraped = await scrape(registry)
    labels = {"preemptor": "podgroup", "result": "Success"}
    assert scraped.value("scheduler_preemption_evaluation_duration_seconds_sum", **labels) == 0.25
