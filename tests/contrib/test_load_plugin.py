from typing import Any

import pytest
from testkit.drivers.bundled_plugins import scores, world_with

from berth.api.node import NodeCapacity
from berth.contrib.load_sources import METRICS_PATH, LoadArgs, MetricProvider
from berth.testing import a_node, a_pod
from berth.v1 import ApiError

NAME = "LoadVariationRiskBalancing"
MEASURED = {"a": 90, "b": 70, "c": 80}  # c is not measured, and gets the mean


def node_metrics(**cpu: str) -> dict[str, Any]:
    return {"items": [{"metadata": {"name": name}, "usage": {"cpu": cpu[name], "memory": "1Ki"}} for name in cpu]}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("answer", "problem"),
    [
        (ApiError(403, "forbidden"), "nodes: 403 forbidden"),
        ({"items": [{}]}, "malformed answer: KeyError: 'usage'"),
        (node_metrics(a="much"), "malformed answer"),
        (node_metrics(other="1"), "no node of the cluster, but ['other']"),
    ],
)
def test_a_measurement_outlasts_its_source_by_five_minutes(
    answer: Any, problem: str, caplog: pytest.LogCaptureFixture
) -> None:
    world = world_with(NAME, *(a_node(name, cpu="8", status={"capacity": NodeCapacity(cpu="10")}) for name in "abc"))
    assert scores(world, NAME, a_pod()) == dict.fromkeys("abc", 0)
    world.api.answer("GET", METRICS_PATH, node_metrics(a="2000000000n", b="6"))
    world.advance(20)
    assert scores(world, NAME, a_pod()) == MEASURED
    caplog.clear()
    world.api.answer("GET", METRICS_PATH, answer)
    world.advance(280)
    assert scores(world, NAME, a_pod()) == MEASURED
    world.advance(60)
    assert scores(world, NAME, a_pod()) == dict.fromkeys("abc", 0)
    assert [line.endswith("the score 0") for line in caplog.messages if problem in line] == [False, True]


@pytest.mark.parametrize(
    ("name", "usage", "ending"),
    [
        ("TargetLoadPacking", {"memory": "1Ki"}, "for cpu in the metrics API; all nodes get the score 0"),
        ("TargetLoadPacking", {"cpu": "1"}, "has the load of 1 nodes"),
        (NAME, {"memory": "1Ki"}, "for cpu in the metrics API; the scores leave it out"),
        ("LowRiskOverCommitment", {"cpu": "1"}, "for memory in the metrics API; the scores leave it out"),
        (NAME, {}, "for memory in the metrics API; all nodes get the score 0"),
    ],
)
def test_the_log_names_a_resource_that_the_plugin_needs_and_no_node_has(name, usage, ending, caplog):
    caplog.set_level("INFO")
    world = world_with(name, a_node("a"))
    world.api.answer("GET", METRICS_PATH, ApiError(503, "starting"))
    world.advance(20)
    caplog.clear()
    world.api.answer("GET", METRICS_PATH, {"items": [{"metadata": {"name": "a"}, "usage": usage}]})
    world.advance(200)
    (line,) = caplog.messages
    assert line.endswith(ending)


def test_a_missing_resource_of_prometheus_is_named_by_its_series():
    args = LoadArgs(metric_provider=MetricProvider(type="Prometheus", cpu_series=("a", "b")))
    assert args.origin_of("cpu") == "the series a or b (metricProvider.cpuSeries)"
