"""A small run of the benchmark of groups."""

from __future__ import annotations

import math
from functools import partial

import pytest
from hack.bench.group_scenarios import makespan
from hack.bench.groups import measure, report
from testkit.live.pod_groups import BuiltInGroups


@pytest.mark.usefixtures("envtest_assets")
def test_all_jobs_run_and_none_beats_the_lower_bound(built_in: BuiltInGroups) -> None:
    figures = measure("berth-crd", partial(makespan, jobs=8, mean_s=0.1), built_in.minor)
    title, ratio = report({"berth-crd": figures}).splitlines()[-1].rsplit(maxsplit=1)
    assert title == "the same / lower bound"
    assert 1 <= float(ratio) < math.inf
