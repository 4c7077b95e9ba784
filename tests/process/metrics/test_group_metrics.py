"""The series of gangs that run below their minimum."""

from testkit.builders.config import features_of, row_of
from testkit.gpu_teams import short_gang

from berth.process.metrics.instruments import MetricRegistry
from berth.process.metrics.scheduler_metrics import SchedulerMetrics


def test_a_gang_has_a_series_only_while_it_lacks_members():
    world = short_gang()
    registry = MetricRegistry()
    row = row_of("1.37")
    SchedulerMetrics(row, features_of(row).gates, registry).watch_groups(world.cluster.groups)
    family = registry.families["berth_pod_group_missing_members"]
    [group] = world.cluster.groups
    registry.refresh()
    assert {labels: gauge.value for labels, gauge in family.items()} == {(f"a/{group.name}",): 1}
    world.run(100)
    registry.refresh()
    assert not family
