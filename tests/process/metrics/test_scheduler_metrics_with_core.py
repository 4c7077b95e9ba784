"""From what happens in the world to the metrics: results, durations across steps, and what goes on at once."""

from collections.abc import Mapping
from typing import Any

import pytest
from testkit.builders.config import features_of, row_of
from testkit.builders.scheduling import with_metadata
from testkit.drivers.scheduler_core import DrivenCluster, a_world
from testkit.drivers.scheduler_runtime import BindingCyclePlugin
from testkit.fakes.plugins import PreFilter

from berth.core.framework.interface import FrameworkPlugin, PreFilterResult
from berth.core.framework.status import Status, error, unschedulable
from berth.process.metrics.client_metrics import ClientMetrics
from berth.process.metrics.instruments import MetricRegistry
from berth.process.metrics.scheduler_metrics import SchedulerMetrics
from berth.testing.builders import a_node, a_pod

ATTEMPTS = "scheduler_schedule_attempts_total"
ATTEMPT_S = "scheduler_scheduling_attempt_duration_seconds_sum"
ALGORITHM = "scheduler_scheduling_algorithm_duration_seconds_count"
SLI_S = "scheduler_pod_scheduling_sli_duration_seconds_sum"
GOROUTINES = "scheduler_goroutines"
PROFILE = "default-scheduler"


class Bench:
    """The metrics of a world. Their stopwatch is the world's clock, and each scheduling cycle takes half a second."""

    name = "Slow"

    def __init__(self, *plugins: FrameworkPlugin | str, **options: Any) -> None:
        self.registry = MetricRegistry()
        row = row_of("1.37")
        self.measured = SchedulerMetrics(row, features_of(row).gates, self.registry, lambda: self.world.now_s)
        self.world: DrivenCluster = a_world(self, *plugins, nodes=(), observer=self.measured, **options)
        self.world.set_node(a_node(cpu="1"))
        self.measured.watch_counts(self.world.scheduler.counts)

    def pre_filter(self, *_: object) -> PreFilterResult:
        self.world.now_s += 0.5
        return PreFilterResult()

    def shown(self, name: str, /, **labels: str) -> float | None:
        """The value of a sample; None if it is not shown."""
        self.registry.refresh()
        for family in self.registry.collect():
            for sample in family.samples:
                if sample.name == name and sample.labels == labels:
                    return sample.value
        return None


async def test_an_attempt_lasts_from_the_start_of_its_cycle_to_the_end_of_its_binding() -> None:
    it = Bench()
    first = it.world.assumed(a_pod("a"))
    second = it.world.assumed(a_pod("b"))
    assert it.shown(ATTEMPTS, result="scheduled", profile=PROFILE) is None
    assert it.shown(GOROUTINES, operation="binding") == it.shown(ALGORITHM) == 2
    for placement in (second, first):
        it.world.tick(1)
        it.world.succeed(placement)
    assert it.shown(ATTEMPTS, result="scheduled", profile=PROFILE) == 2
    assert it.shown(ATTEMPT_S, result="scheduled", profile=PROFILE) == 1.5 + 3
    assert it.shown(GOROUTINES, operation="binding") == 0
    assert it.shown("scheduler_pod_scheduling_attempts_sum") == 2


@pytest.mark.parametrize(("status", "result"), [(unschedulable("no"), "unschedulable"), (error("no"), "error")])
@pytest.mark.parametrize("in_binding", [False, True])
async def test_a_failure_counts_by_its_status(status: Status, result: str, in_binding: bool) -> None:
    it = Bench(BindingCyclePlugin(bind=status, binds_s=4) if in_binding else PreFilter("P", status))
    it.world.add(a_pod()).next()
    it.world.tick(4)
    assert it.shown(ATTEMPTS, result=result, profile=PROFILE) == it.shown(ALGORITHM) == 1
    assert it.shown(ATTEMPT_S, result=result, profile=PROFILE) == (4.5 if in_binding else 0.5)
    assert it.shown(GOROUTINES, operation="binding") == 0


async def test_skipped_pods_are_not_counted() -> None:
    it = Bench()
    it.world.cluster.assume(it.world.cluster.info(a_pod("placed")).on("n1"), "n1")
    it.world.add(a_pod("placed"), with_metadata(a_pod("leaving"), deletion_timestamp="2030-01-01T00:00:00Z"))
    assert it.world.next() == []
    it.world.reported()
    assert it.shown(ALGORITHM) == 0
    assert it.shown(ATTEMPTS, result="error", profile=PROFILE) is None


async def test_the_sli_spans_all_attempts_and_a_flush_is_counted() -> None:
    it = Bench()
    it.world.rejected(a_pod())
    it.world.tick(400)
    it.world.succeed(it.world.bound())
    assert it.shown(SLI_S, attempts="2") == 401
    assert it.shown("scheduler_pod_scheduling_attempts_sum") == 2
    assert it.shown("scheduler_pod_scheduled_after_flush_total") == 1


async def test_a_preemption_is_counted_with_its_victims() -> None:
    it = Bench("NodeResourcesFit", "DefaultPreemption")
    it.world.add(a_pod("low", cpu="1", on="n1"), a_pod("high", cpu="1", priority=1)).reported()
    assert it.shown("scheduler_preemption_attempts_total") == it.shown("scheduler_preemption_victims_sum") == 1
    assert it.shown(GOROUTINES, operation="DefaultPreemption") == 1
    it.world.accept_writes()
    assert it.shown(GOROUTINES, operation="DefaultPreemption") == 0


async def test_slow_renewals_are_counted_at_each_scrape() -> None:
    it = Bench()
    renewals = [0]
    ClientMetrics(it.registry).watch_election(lambda: renewals[0])
    assert it.shown("leader_election_master_status", name="kube-scheduler") == 0
    assert it.shown("leader_election_slowpath_total", name="kube-scheduler") is None
    for seen in (2, 2, 5):
        renewals[0] = seen
        assert it.shown("leader_election_slowpath_total", name="kube-scheduler") == seen


async def test_sizes_are_asked_for_at_each_scrape_and_plugins_show_from_the_start() -> None:
    it = Bench("NodeResourcesFit")
    expected: Mapping[str, float] = {"active": 0, "backoff": 0, "unschedulable": 0, "gated": 0}
    assert {queue: it.shown("scheduler_pending_pods", queue=queue) for queue in expected} == expected
    it.world.add(a_pod())
    assert it.shown("scheduler_pending_pods", queue="active") == 1
    assert it.shown("scheduler_cache_size", type="nodes") == 1
    for plugin, point in (("F", "Filter"), ("NodeResourcesFit", "Score")):
        labels = {"plugin": plugin, "extension_point": point, "profile": PROFILE}
        assert it.shown("scheduler_plugin_evaluation_total", **labels) == 0
