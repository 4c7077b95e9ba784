"""Berth with kube-scheduler's `percentageOfNodesToScore` stands in for kube-scheduler and its rotating sample."""

import random

import numpy as np
import pytest
from testkit.live.manifests import required_node_affinity
from testkit.shadow.script import Script

from berth.api.pod import TopologySpreadConstraint
from berth.api.selectors import LabelSelector
from berth.testing import a_node, a_pod, a_world
from berth.tools.shadow.report_text import report_text
from berth.tools.shadow.sampling import SamplingCheck, num_better_in_any_sample
from berth.tools.shadow.tolerance import excesses

ZONE = "topology.kubernetes.io/zone"
HOST = "kubernetes.io/hostname"
HEAD = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}


def report_of(num_nodes, num_pods, *, num_apps, profile=None):
    """The nodes form pools of equal size, and the apps take turns: the worst case for a sample."""
    rng = random.Random(1)
    cpus = sorted(rng.choice((4, 8, 16, 64)) for _ in range(num_nodes))
    nodes = [a_node(f"n{it}", cpu=str(cpu), labels={ZONE: f"z{it % 3}", HOST: f"n{it}"}) for it, cpu in enumerate(cpus)]
    config = {**HEAD, "percentageOfNodesToScore": 50 - num_nodes // 125, "profiles": [profile or {}]}
    world = a_world(*nodes, config=config)
    script = Script(*nodes)
    for number in range(num_pods):
        labels = {"app": str(number % num_apps)}
        selector = LabelSelector(match_labels=labels)
        keys = (3, HOST), (5, ZONE)
        spreading = tuple(TopologySpreadConstraint(skew, key, "ScheduleAnyway", selector) for skew, key in keys)
        pod = a_pod(f"p{number}", cpu="1", labels=labels, spec={"topology_spread_constraints": spreading})
        script.bind(pod, world.place(pod).node)
    return script.report()


@pytest.mark.slow
@pytest.mark.parametrize(("num_nodes", "num_apps"), [(200, 2), (300, 1), (1000, 7), (5000, 1)])
def test_sampling_explains_the_right_configuration(num_nodes, num_apps):
    report = report_of(num_nodes, 150, num_apps=num_apps)
    assert report.total.sampled > 30
    assert (report.inconclusive, report.total.differs) == ((), 0)


@pytest.mark.slow
def test_sampling_does_not_explain_an_excluded_zone():
    args = {"addedAffinity": required_node_affinity(ZONE, "z0", "z1")["nodeAffinity"]}
    report = report_of(300, 60, num_apps=3, profile={"pluginConfig": [{"name": "NodeAffinity", "args": args}]})
    assert not excesses(report, 1)
    assert report.inconclusive[0].startswith("Sampling does not explain the chosen nodes")


def test_a_node_that_is_always_missed_makes_the_run_inconclusive():
    script = Script(a_node("best", cpu="64"), *(a_node(f"n{number}", cpu="4") for number in range(119)))
    for number in range(15):
        script.bind(a_pod(f"web-{number}", cpu="1"), f"n{number}")
    report = script.report()
    assert (report.total.sampled, report.sampling.missed, len(report.inconclusive)) == (15, 15, 1)


@pytest.mark.parametrize(
    ("num_sampled", "is_noted"),
    [pytest.param(1, False, id="one binding in 20 is sampled"), pytest.param(2, True, id="two are sampled")],
)
def test_many_sampled_bindings_get_a_note_but_do_not_fail_the_run(num_sampled, is_noted):
    script = Script(a_node("best", cpu="6400"), *(a_node(f"n{number}", cpu="4") for number in range(119)))
    for number in range(20):
        script.bind(a_pod(f"web-{number}", cpu="1"), f"n{number}" if number < num_sampled else "best")
    report = script.report()
    assert (report.total.sampled, report.inconclusive, excesses(report, 0)) == (num_sampled, (), [])
    assert any("set percentageOfNodesToScore: 100" in each for each in report_text(report)) == is_noted


@pytest.mark.parametrize(
    ("missed_rows", "is_explained"),
    [
        pytest.param([[1], []] * 50, True, id="the best node is in every other sample"),
        pytest.param([[1], [2]] * 50, True, id="two workloads take turns"),
        pytest.param([[1]] * 8 + [[2], [2], [2], []] * 23, False, id="too many misses, and a few in a row"),
        pytest.param([[1]] * 20 + [[]] * 80, False, id="few misses, but always of the same node"),
        pytest.param([[1]] * 8, True, id="too few bindings"),
    ],
)
def test_samples_of_half_the_nodes(missed_rows, is_explained):
    check = SamplingCheck()
    for rows in missed_rows:
        check.add(np.array(rows, dtype=np.intp), 0.5)
    assert check.result().is_explained == is_explained


def test_a_small_lead_that_normalization_can_reverse_does_not_count():
    by_plugin = {"NodeResourcesFit": np.array([50, 41, 51, 50]), "PodTopologySpread": np.array([100, 110, 100, 110])}
    totals = sum(by_plugin.values())
    assert (np.count_nonzero(totals > totals[0]), num_better_in_any_sample(totals, by_plugin, 0)) == (3, 2)
