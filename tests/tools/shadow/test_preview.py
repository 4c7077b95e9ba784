"""The effect of a second configuration on preemption."""

import pytest
from testkit.live.manifests import required_node_affinity
from testkit.shadow.script import Script, config_with, rejected

from berth.testing import a_node, a_pod
from berth.tools.shadow.report_text import report_text
from berth.tools.shadow.results import Effect

NO_PREEMPTION = {"plugins": {"postFilter": {"disabled": [{"name": "DefaultPreemption"}]}}}
NO_FIT = {"plugins": {"filter": {"disabled": [{"name": "NodeResourcesFit"}]}}}
GPU = "nvidia.com/gpu"
IGNORES_GPUS = {"pluginConfig": [{"name": "NodeResourcesFit", "args": {"ignoredResources": [GPU]}}]}


def only_on(*names):
    args = {"addedAffinity": required_node_affinity("name", *names)["nodeAffinity"]}
    return {"pluginConfig": [{"name": "NodeAffinity", "args": args}]}


def script_of(tmp_path, profiles, *objects):
    nodes = (a_node(name, cpu="4", resources={GPU: "1"}, labels={"name": name}) for name in ("n1", "n2"))
    return Script(*nodes, *objects, configs=[config_with(tmp_path, profiles=[each]) for each in profiles])


def changes(script):
    """Return the effects with their examples, which the text must show too."""
    report = script.report()
    found = [(each.effect, *each.examples) for each in report.candidate.changes]
    assert {f"    Example: {example}" for _, example in found} <= set(report_text(report))
    return [(effect, example.removeprefix("default/web: ")) for effect, example in found]


def running(name, node_name, priority):
    return a_pod(name, cpu="4", on=node_name, priority=priority)


def reject(script, **resources):
    pod = a_pod("web", priority=9, **resources)
    script.take(pod, rejected(pod, "0/2 nodes are available: 2 Insufficient cpu."))


@pytest.mark.parametrize(
    ("profiles", "wanted"),
    [
        pytest.param([{}, {}], [], id="the same preemption"),
        pytest.param([NO_PREEMPTION, NO_PREEMPTION], [], id="no preemption with either"),
        pytest.param(
            [{}, NO_PREEMPTION], [(Effect.DOES_NOT_PREEMPT, "does not evict default/low from n1")], id="turned off"
        ),
        pytest.param([NO_PREEMPTION, {}], [(Effect.PREEMPTS, "evicts default/low from n1")], id="turned on"),
        pytest.param(
            [{}, only_on("n2")],
            [(Effect.OTHER_VICTIMS, "evicts default/high from n2 instead of default/low from n1")],
            id="another node",
        ),
        pytest.param(
            [only_on("n1"), {**only_on("n1"), **NO_FIT}],
            [(Effect.SCHEDULED, "on n1, instead of evicting default/low from n1")],
            id="a node without evictions",
        ),
    ],
)
def test_a_pod_that_fits_on_no_node(tmp_path, profiles, wanted):
    script = script_of(tmp_path, profiles, running("low", "n1", 1), running("high", "n2", 2))
    reject(script, cpu="4")
    assert changes(script) == wanted


@pytest.mark.parametrize("node_name", ["n1", "n2"])
def test_another_node_with_the_same_loss_is_no_change(tmp_path, node_name):
    script = script_of(tmp_path, [{}, only_on(node_name)], running("one", "n1", 1), running("two", "n2", 1))
    reject(script, cpu="4")
    assert changes(script) == []


def test_other_victims_on_the_same_node_are_a_change(tmp_path):
    pods = a_pod("cpu", cpu="4", on="n1", priority=1), a_pod("gpu", requests={GPU: "1"}, on="n1", priority=2)
    script = script_of(tmp_path, [IGNORES_GPUS, {}], *pods, running("critical", "n2", 99))
    reject(script, cpu="4", requests={GPU: "1"})
    assert changes(script) == [
        (Effect.OTHER_VICTIMS, "evicts default/gpu and default/cpu from n1 instead of default/cpu from n1")
    ]


@pytest.mark.parametrize(("priority", "effect"), [(9, Effect.PREEMPTS), (0, Effect.PENDING)])
def test_a_bound_pod_that_loses_its_node_preempts_if_it_can(tmp_path, priority, effect):
    script = script_of(tmp_path, [{}, only_on("n1")], running("low", "n1", 1))
    script.bind(a_pod("web", cpu="4", priority=priority), "n2")
    assert [each for each, _ in changes(script)] == [effect]


def test_an_equal_configuration_changes_nothing_for_a_pod_that_was_bound_to_a_full_node(tmp_path):
    script = script_of(tmp_path, [{}, {}], running("low", "n1", 1), running("high", "n2", 2))
    script.bind(a_pod("web", cpu="4", priority=9), "n1")
    assert changes(script) == []
