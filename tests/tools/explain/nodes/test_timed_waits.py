"""`kubectl why` first advises waiting if a `not_before` ends soon, and if the pod fits then."""

import pytest
from msgspec.structs import replace
from testkit.live.manifests import a_node, a_pod
from testkit.views import explain_with
from testkit.worlds import world_of

from berth.core.cluster.reservations.message_formatting import time_text
from berth.core.framework.user_plugin_messages import deferral_times_s
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.explain.batch.leader_causes import LeaderCauses
from berth.tools.explain.explanation import explain
from berth.tools.explain.formatting import Viewer
from berth.tools.explain.nodes.timed_waits import SOON_S
from berth.tools.explain.pods.by_status import diagnose_by_status
from berth.tools.explain.remedy import Remedy
from berth.tools.remedies.search import SearchOptions
from berth.tools.reports.remedies_text import remedy_lines
from berth.v1 import Plugin, not_before

ADD_NODE = Remedy("node", 10, "add a node", "operator")


def deferred(delay_s, *, cpu="4", point="filter"):
    """A world whose node `held` is excluded for a while, and whose other nodes are too small."""
    until_s = world_of().now_s + delay_s

    def on_node(_self, _pod, node):
        return not_before(until_s, "node(s) were warming up") if node.metadata.name == "held" else None

    def on_pod(_self, _pod):
        return not_before(until_s, "it is too early")

    plugin = type("Warming", (Plugin,), {point: on_node if point == "filter" else on_pod})
    nodes = a_node("held", cpu=cpu), a_node("small-1", cpu="1"), a_node("small-2", cpu="1")
    world = world_of(*nodes, a_pod("web", cpu="2"), plugins=[plugin])
    world.schedule()
    return world, world.pod("default/web"), time_text(until_s)


@pytest.mark.parametrize("point", ["filter", "pre_filter", "pre_enqueue"])
def test_a_copy_advises_waiting_before_other_remedies(point):
    world, pod, time = deferred(120, point=point)
    found = CopyAnswers(world, "test", SearchOptions(depth=1, time_s=600)).explained(pod)
    assert found.finding.wait_until == time
    assert f"Wait until {time}" in remedy_lines(found, wide=False)[1]


@pytest.mark.parametrize("sees_nodes", [True, False])
def test_the_leader_keeps_the_advice_ahead_of_a_verified_remedy(sees_nodes):
    world, pod, time = deferred(120)
    viewer = Viewer("default".__eq__, sees_nodes=sees_nodes)
    found = explain_with(world.scheduler.dry_runs(), pod, remedies=[ADD_NODE], viewer=viewer)
    assert found.finding.advice == f"wait until {time}, when it is tried again"
    assert found.remedies == (ADD_NODE,)
    assert "warming up" in found.cause


def test_a_tenant_reads_the_time_from_the_condition():
    world, pod, time = deferred(120)
    dry_runs = world.scheduler.dry_runs()
    assert diagnose_by_status(dry_runs, pod, world.now_s, LeaderCauses(dry_runs)).finding.wait_until == time
    assert not diagnose_by_status(dry_runs, pod, world.now_s + 121, LeaderCauses(dry_runs)).finding.wait_until


@pytest.mark.parametrize(
    ("delay_s", "cpu"),
    [pytest.param(2 * SOON_S, "4", id="the time is far off"), pytest.param(120, "1", id="the node is too small too")],
)
def test_a_remedy_comes_first_if_waiting_does_not_help_soon(delay_s, cpu):
    world, pod, _ = deferred(delay_s, cpu=cpu)
    assert explain_with(world.scheduler.dry_runs(), pod, remedies=[ADD_NODE]).finding.advice == ADD_NODE.text


def test_a_text_that_resembles_a_deferral_has_no_time():
    assert deferral_times_s("closed (not before XYZ)") == []


def test_a_copy_without_the_profile_reads_the_time_from_the_condition():
    world, pod, time = deferred(120)
    foreign = replace(pod, spec=replace(pod.spec, scheduler_name="unknown"))
    assert explain(world.scheduler.dry_runs(), foreign).finding.wait_until == time
