"""A gang that a user's plugin rejects waits like a single pod, and all members report the plugin's reason."""

import pytest
import yaml
from testkit.gpu_teams import CONFIG

from berth.core.config.types import API_VERSION, KIND
from berth.testing import a_node, a_pod, a_world, an_object
from berth.tools.explain.messages.last_attempt import advice_on_gang
from berth.v1 import Plugin, not_before

REASON = "power is cheaper later"
DELAY_S = 1000
IN_ONE_RACK = {"networkTopology": {"mode": "hard", "highestTierAllowed": 1}}


def a_gang_in_a_world(plugin, size, spec):
    profile = {
        "plugins": {
            "multiPoint": {"enabled": [{"name": name} for name in ("VolcanoGangs", "NetworkTopology", plugin.__name__)]}
        },
        "pluginConfig": [{"name": "NetworkTopology", "args": {"levels": ["rack"]}}],
    }
    config = {"apiVersion": API_VERSION, "kind": KIND, "profiles": [profile]}
    spec = {"minMember": size, **spec}
    group = an_object("scheduling.volcano.sh/v1beta1", "PodGroup", "job", namespace="default", spec=spec)
    nodes = [a_node(f"n{i}", labels={"rack": f"r{i}"}) for i in range(4 + size // 50)]
    world = a_world(*nodes, group, plugins=[plugin], config=config)
    pods = [a_pod(f"job-{i}", annotations={"scheduling.k8s.io/group-name": "job"}) for i in range(size)]
    world.update(*pods)
    return world, pods


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("point", ["pre_filter", "filter"])
@pytest.mark.parametrize(
    ("size", "spec", "deferred"),
    [
        pytest.param(2, {}, "job-", id="two members"),
        pytest.param(40, {}, "job-", id="too many members for backtracking"),
        pytest.param(40, {"minMember": 4}, "job-", id="most members are optional"),
        pytest.param(40, IN_ONE_RACK, "job-", id="the gang needs one rack"),
        pytest.param(3, {}, "job-2", id="only the last member is deferred"),
    ],
)
def test_a_deferred_gang_is_rarely_retried_and_starts_on_time(point, size, spec, deferred):
    attempts_s = set()

    def defer(self, pod, _node=None):
        attempts_s.add(self.now())
        return not_before(min(attempts_s) + DELAY_S, REASON) if pod.metadata.name.startswith(deferred) else None

    world, pods = a_gang_in_a_world(type("Later", (Plugin,), {point: defer}), size, spec)
    world.advance(DELAY_S - 1)
    assert len(attempts_s) <= 5
    for pod in pods:
        assert f"{REASON} (not before " in world.outcome(pod).message
    world.advance(2)
    assert all(world.outcome(pod).node for pod in pods)


def test_an_untried_member_names_the_plugin_that_rejects_its_gang():
    class Budget(Plugin):
        def pre_filter(self, _pod):
            return "the budget is spent"

    world, pods = a_gang_in_a_world(Budget, 2, {})
    assert world.outcome(pods[1]).message.endswith("member job-0 is rejected by the plugin Budget: the budget is spent")
    assert advice_on_gang(world.outcome(pods[1]).message).startswith("resolve the plugin's reason")


def test_a_gang_is_retried_soon_if_the_plugin_names_no_time():
    class Budget(Plugin):
        reason = "the budget is spent"

        def pre_filter(self, _pod):
            return self.reason

    world, pods = a_gang_in_a_world(Budget, 2, {})
    Budget.reason = None
    world.advance(30)
    assert all(world.outcome(pod).node for pod in pods)


def test_a_gang_starts_without_an_optional_member_that_is_deferred():
    class Later(Plugin):
        def pre_filter(self, pod):
            return not_before(self.now() + DELAY_S, REASON) if pod.metadata.name == "job-0" else None

    world, pods = a_gang_in_a_world(Later, 3, {"minMember": 2})
    assert [bool(world.outcome(pod).node) for pod in pods] == [False, True, True]


def test_equal_gangs_of_one_queue_each_start_at_their_own_time():
    times_s = []

    class Later(Plugin):
        def pre_filter(self, pod):
            times_s.append(self.now())
            return not_before(times_s[0] + int(pod.metadata.labels["delay"]), REASON)

    config = yaml.safe_load(CONFIG.read_text())
    config["profiles"][0]["plugins"]["multiPoint"]["enabled"].append({"name": "Later"})
    api = "scheduling.volcano.sh/v1beta1"
    queue = an_object(api, "Queue", "default", spec={"deserved": {"cpu": "6"}})
    world = a_world(a_node("n1"), a_node("n2"), queue, plugins=[Later], config=config)
    last_members = []
    for name, delay in (("a", "200"), ("b", "100"), ("c", "200")):
        world.update(an_object(api, "PodGroup", name, namespace="default", spec={"minMember": 2, "queue": "default"}))
        fields = {"labels": {"delay": delay}, "annotations": {"scheduling.k8s.io/group-name": name}}
        pods = [a_pod(f"{name}-{i}", cpu="1", spec={"scheduler_name": "volcano"}, **fields) for i in range(2)]
        world.update(*pods)
        last_members.append(pods[-1])
    assert world.outcome(last_members[0]).message.rpartition("; ")[2].startswith("member a-0 is rejected by the plugin")
    world.advance(101)
    assert [bool(world.outcome(pod).node) for pod in last_members] == [False, True, False]
    world.advance(100)
    assert all(world.outcome(pod).node for pod in last_members)


def test_a_plugin_that_closes_one_node_is_not_blamed_while_the_others_are_full():
    class Maintenance(Plugin):
        def filter(self, _pod, node):
            return not_before(self.now() + DELAY_S, REASON) if node.metadata.name == "n0" else None

    world, _ = a_gang_in_a_world(Maintenance, 0, {"minMember": 2})
    for name in ("n1", "n2", "n3"):
        world.update(a_node(name, cpu="4"), a_pod(f"on-{name}", cpu="4", on=name))
    pods = [a_pod(f"job-{i}", cpu="1", annotations={"scheduling.k8s.io/group-name": "job"}) for i in range(2)]
    world.update(*pods)
    assert "3 Insufficient cpu" in world.outcome(pods[0]).message
    assert not any("rejected by the plugin" in world.outcome(pod).message for pod in pods)
