"""The arithmetic of the comparison of quotas. The comparison itself needs the peers, which CI does not build."""

import math
import random
from collections import Counter

import pytest
from hack.bench.quota_cases import CASES, Case, Job
from hack.bench.quota_peers import report
from hack.bench.quota_play import Run, figures_of, ideal_division


@pytest.mark.parametrize("name", CASES)
def test_the_guarantees_of_a_case_fill_its_nodes_and_a_job_is_watched(name):
    case = CASES[name](random.Random(1))
    assert sum(case.guarantees.values()) == sum(case.nodes)
    assert any(job.is_watched for job in case.jobs)
    assert case == CASES[name](random.Random(1))


def test_idle_guarantees_are_divided_equally_among_those_who_want_more():
    assert ideal_division({"a": 8, "b": 4, "c": 4}, Counter(a=2, b=20, c=20)) == {"a": 2, "b": 7, "c": 7}


def test_the_figures_of_one_reclaim():
    borrower = Job(team="a", at_s=0, run_s=4, gpus=2)
    owner = Job(team="b", at_s=2, run_s=3, gpus=2, is_watched=True)
    runs = [
        Run(borrower, "x", "a", 0, 0, 10, [(0, 2), (6, 10)], evictions=1, evicted_pods=1),
        Run(owner, "y", "b", 2, 3, 6, [(3, 6)]),
    ]
    figures = figures_of(Case(nodes=(2,), guarantees={"a": 0, "b": 2}, jobs=[borrower, owner]), runs, now_s=11)
    assert list(figures.values()) == [1, 1, 10, 90, 1, 4, 0, 10]


def test_only_peers_that_have_ended_all_jobs_can_be_better():
    row = {
        "berth": {"use %": 70, "pods evicted": 8, "makespan s": 20.5},
        "stuck": {"use %": 0, "pods evicted": 0, "makespan s": math.inf},
        "busy": {"use %": 90, "pods evicted": 8, "makespan s": 20},
    }
    assert report({"case": row}).endswith("Berth is worse in:\n  case: use %, 70.00 against 90.00 of busy")
