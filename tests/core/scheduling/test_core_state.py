"""Building a scheduler from a configuration: profiles, missing plugins and error messages."""

from collections.abc import Mapping
from typing import Any

import pytest
from testkit.builders.config import a_document, decoded, features_of, names, row_of, with_profile
from testkit.drivers.core_driver import parts_of
from testkit.drivers.scheduler_core import DrivenCluster, Report

from berth.core.config.field_errors import ConfigError
from berth.core.config.releases import MINORS
from berth.core.registry import IN_TREE
from berth.core.scheduling.binding_cycle import AssumedPod
from berth.core.scheduling.core_state import SchedulerSettings, request_rules
from berth.process.metrics.instruments import MetricRegistry
from berth.process.metrics.scheduler_metrics import SchedulerMetrics
from berth.testing.builders import a_node, a_pod


def assembled(
    document: Mapping[str, Any], *, minor: str = "1.37", gates: Mapping[str, bool] | None = None, **options: Any
) -> DrivenCluster:
    return DrivenCluster(parts_of(decoded(document, minor=minor, gates=gates), minor=minor, gates=gates, **options))


def refusal(document: Mapping[str, Any], **options: Any) -> str:
    """The text with which a configuration is refused."""
    with pytest.raises(ConfigError) as raised:
        assembled(document, **options)
    return str(raised.value)


# -- profiles ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("minor", ["1.36", "1.37"])
def test_the_default_profile_runs_the_plugins_in_the_order_of_the_reference(minor: str) -> None:
    profile = assembled(a_document(), minor=minor).scheduler.profiles["default-scheduler"]
    row = row_of(minor)
    known = [name for name, _ in row.default_multi_point(features_of(row).gates)]
    assert [*profile.plugins] == known
    assert profile.weights["TaintToleration"] == 3


@pytest.mark.parametrize("minor", MINORS)
def test_every_plugin_of_the_reference_exists(minor: str) -> None:
    assert {plugin.name for plugin in row_of(minor).multi_point} <= IN_TREE.keys()


def test_a_plugin_of_the_reference_may_be_named_while_its_gate_is_off() -> None:
    document = with_profile(plugins={"placementScore": {"enabled": names("PodGroupPodsCount")}})
    profile = assembled(document).scheduler.profiles["default-scheduler"]
    assert not features_of(row_of("1.37")).enabled("TopologyAwareWorkloadScheduling")
    assert "PodGroupPodsCount" in profile.plugins


def test_two_profiles_serve_pods_by_their_scheduler_names() -> None:
    document = a_document(
        profiles=[
            {"schedulerName": "default-scheduler"},
            {
                "schedulerName": "strict",
                "plugins": {"filter": {"disabled": names("NodeUnschedulable")}},
                "percentageOfNodesToScore": 50,
            },
        ]
    )
    world = assembled(document)
    assert [*world.scheduler.profiles] == ["default-scheduler", "strict"]
    assert world.scheduler.profiles["strict"].percentage_of_nodes_to_score == 50
    world.set_node(a_node(unschedulable=True))
    for name in world.scheduler.profiles:
        pod = a_pod(name, spec={"scheduler_name": name})
        world.add(pod)
    world.add(a_pod("foreign", spec={"scheduler_name": "nobody"}))
    first = world.next()
    second = world.next()
    assert isinstance(first, Report)
    assert (first.controller, first.message) == (
        "default-scheduler",
        (
            "0/1 nodes are available: 1 node(s) were unschedulable. preemption: 0/1 nodes are available: "
            "1 Preemption is not helpful for scheduling."
        ),
    )
    assert isinstance(second, AssumedPod)
    assert second.profile.scheduler_name == "strict"
    assert world.next() is None


# -- refusals ---------------------------------------------------------------------------------------------------------

CREATING = "profiles[0]: creating profile for scheduler name default-scheduler: "
REFUSALS: dict[str, tuple[dict[str, Any], str]] = {
    "an unknown plugin": (
        with_profile(plugins={"filter": {"enabled": names("NoSuch")}}),
        'profiles[0]: creating profile for scheduler name default-scheduler: FilterPlugin "NoSuch" does not exist',
    ),
    "a plugin at a point that it does not serve": (
        with_profile(plugins={"score": {"enabled": names("NodeName")}}),
        f'{CREATING}plugin "NodeName" does not extend ScorePlugin plugin',
    ),
    "no plugin binds": (
        with_profile(plugins={"bind": {"disabled": names("*")}}),
        f'{CREATING}at least one bind plugin is needed for profile with scheduler name "default-scheduler"',
    ),
    "the second profile": (
        a_document(
            profiles=[
                {"schedulerName": "default-scheduler"},
                {"schedulerName": "other", "plugins": {"permit": {"enabled": names("NoSuch")}}},
            ]
        ),
        'profiles[1]: creating profile for scheduler name other: PermitPlugin "NoSuch" does not exist',
    ),
}


@pytest.mark.parametrize(("document", "expected"), REFUSALS.values(), ids=REFUSALS)
def test_an_unusable_configuration_is_rejected_with_the_field_path(document: dict[str, Any], expected: str) -> None:
    assert refusal(document) == expected


# -- settings ---------------------------------------------------------------------------------------------------------


def test_backoffs_are_those_of_the_configuration() -> None:
    world = assembled(
        a_document(podInitialBackoffSeconds=7, podMaxBackoffSeconds=20),
        gates={"SchedulerPopFromBackoffQ": False},
    )
    pod = a_pod()
    world.add(pod)
    assert isinstance(world.next(), Report)  # there are no nodes
    (entry,) = world.queue.entries()
    assert entry.backoff_expiration_s == 1007


def test_requests_are_added_up_as_the_version_does() -> None:
    older, newer = (request_rules(features_of(row_of(minor))) for minor in ("1.36", "1.37"))
    assert (older.resize_by_totals, newer.resize_by_totals) == (False, True)
    assert older.use_status
    assert newer.use_status


def test_the_longest_time_in_the_unschedulable_queue_is_configurable() -> None:
    world = assembled(a_document(), settings=SchedulerSettings(max_in_unschedulable_s=60))
    world.set_node(a_node(unschedulable=True))
    pod = a_pod()
    world.add(pod)
    assert isinstance(world.next(), Report)
    for wait_s, waiting in ((60, 1), (30, 0)):
        world.tick(wait_s)
        assert world.queue.counts()["unschedulable"] == waiting


def test_one_observer_gets_calls_for_the_queue_cycles_and_events() -> None:
    registry = MetricRegistry()
    row = row_of("1.37")
    measured = SchedulerMetrics(row, features_of(row).gates, registry, stopwatch=lambda: 0.0)
    world = assembled(a_document(), observer=measured)
    world.set_node(a_node())
    pod = a_pod()
    world.add(pod)
    assert isinstance(world.next(), AssumedPod)
    shown_labels = {
        (sample.name, *sample.labels.values())
        for family in registry.collect()
        for sample in family.samples
        if sample.name.endswith(("_count", "_total"))
    }
    assert shown_labels >= {
        ("scheduler_event_handling_duration_seconds_count", "NodeAdd"),
        ("scheduler_event_handling_duration_seconds_count", "UnscheduledPodAdd"),
        ("scheduler_queue_incoming_pods_total", "active", "UnscheduledPodAdd"),
        ("scheduler_framework_extension_point_duration_seconds_count", "Filter", "Success", "default-scheduler"),
    }
