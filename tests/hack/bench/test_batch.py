"""The benchmark of batch jobs: its options, its table, and a small run."""

import asyncio
from collections import Counter

import pytest
from hack.bench.batch import (
    BERTH,
    OWN_DEFINITIONS,
    TIMES,
    VOLCANO,
    Figures,
    arguments,
    berth_command,
    planned,
    play,
    report,
)
from hack.bench.batch_scene import BatchScene, set_up
from testkit.live.pod_groups import VolcanoGroups
from testkit.servers.controlplane import ControlPlane


def test_a_job_is_compared_with_as_many_plain_pods_and_a_failure_has_no_figures():
    plan = planned(arguments(["--sizes", "20", "--volcano"]))
    assert [name for _, name in plan] == [BERTH] * 4 + [VOLCANO]
    figures = [Figures(8, 9, 2), Figures(10, 11, 3), Figures(30, 40, 1), Figures(50, 60, 1.25), None]
    assert report(dict(zip(plan, figures, strict=True))).replace(TIMES, "x").splitlines()[2:] == [
        "| 5000 plain pods | 1000 | Berth | 8.0 | 9.0 | 2.00 | 1.00 |",
        "| 250 x 20 | 1000 | Berth | 10.0 | 11.0 | 3.00 | 1.50 |",
        "| 250 x 20 | 1000 | Volcano | failed |  |  |  |",
        "| 20 000 plain pods | 3000 | Berth | 30.0 | 40.0 | 1.00 | 1.00 |",
        "| 1 x 20 000 | 3000 | Berth | 50.0 | 60.0 | 1.25 | 1.25 |",
    ]


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ("--sizes 7", "--sizes: want divisors of the 5000 pods, got 7"),
        ("--nodes 10", "--pods: want 1 to 80, which fill 10 nodes, got 5000"),
        ("--queues 0", "--queues: want at least 1, got 0"),
    ],
)
def test_a_scene_that_cannot_be_played_is_refused(flags, message, capsys):
    with pytest.raises(SystemExit):
        arguments(flags.split())
    assert message in capsys.readouterr().err


def test_the_copied_objects_form_jobs_in_queues_and_all_are_bound(envtest_assets):
    scene = BatchScene(nodes=21, pods=140, queues=2, members=35)  # more pods than one transaction takes
    groups = VolcanoGroups()
    with ControlPlane(envtest_assets, benchmark=True) as plane:
        set_up(plane, scene, OWN_DEFINITIONS)
        figures = asyncio.run(play(plane, scene, berth_command(plane, scene), timeout_s=120))
        pods = plane.client().items("/api/v1/pods")
        queue_of = {each["metadata"]["name"]: each["spec"]["queue"] for each in plane.client().items(groups.path)}
    jobs = Counter(pod["metadata"]["annotations"][groups.annotation] for pod in pods)
    assert jobs == dict.fromkeys(queue_of, 35)
    assert Counter(queue_of.values()) == {"queue-000000": 2, "queue-000001": 2}
    assert len({pod["metadata"]["uid"] for pod in pods if pod["spec"].get("nodeName")}) == 140
    assert figures.cpu_ms_per_pod > 0
