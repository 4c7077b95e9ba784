"""Compares NodeResourceTopologyMatch with the answers that `hack.suites.numa.record` has written."""

import json

import msgspec
import pytest
from hack.suites.numa.cases import ANSWERS, STRATEGIES, admission_cases, checksum, report_of, score_cases
from testkit.builders.objects import a_cluster

from berth.api.pod import Pod
from berth.contrib.numa.alignment import admitted, steps_of
from berth.contrib.numa.needs import Templates
from berth.contrib.numa.reports import fingerprint, pod_hash, read_report
from berth.contrib.numa.scores import score_of
from berth.v1 import Pod as PodView

RECORDED = json.loads(ANSWERS.read_text("utf-8"))


def needs_in(cases):
    cluster = a_cluster()
    return [Templates().needs_of(PodView(cluster.info(msgspec.convert(case["pod"], Pod)))) for case in cases]


@pytest.mark.slow
def test_the_verdicts_are_those_of_the_kubelet():
    cases = admission_cases()
    assert checksum(cases) == RECORDED["checksums"][0]
    differing = []
    for case, needs, verdict in zip(cases, needs_in(cases), "".join(RECORDED["verdicts"]), strict=True):
        report = read_report(report_of(case), ())
        if (admitted(report.machine, report.available, steps_of(needs, report.machine)) is None) != (verdict == "0"):
            differing.append((verdict, case))
    assert differing == []


def test_scores_and_fingerprints_are_those_of_scheduler_plugins():
    cases = score_cases()
    assert checksum(cases) == RECORDED["checksums"][1]
    lines = []
    for case, needs in zip(cases, needs_in(cases), strict=True):
        report = read_report(case["report"], ())
        scores = [
            score_of(needs, report, each["type"], {it["name"]: it["weight"] for it in each.get("resources", ())})
            for each in STRATEGIES
        ]
        lines.append(" ".join(map(str, (*scores, fingerprint(pod_hash(*each) for each in case["names"])))))
    assert lines == RECORDED["scores"]
