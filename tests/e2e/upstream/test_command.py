"""Selecting specs on the command line."""

import re
from collections.abc import Mapping, Sequence

import pytest
from e2e.upstream.__main__ import parse, selections_of

PREEMPTION = "[sig-scheduling] SchedulerPreemption [Serial] validates basic preemption works [Conformance]"
GANG = "[sig-scheduling] GangScheduling [FeatureGate:GenericWorkload] [Feature:OffByDefault] should schedule pods"
HOST_PORT = (
    "[sig-scheduling] SchedulerPredicates [Serial] validates that there exists conflict between pods with same "
    "hostPort and protocol but one using 0.0.0.0 hostIP [Conformance]"
)
AFFINITY = "[sig-scheduling] SchedulerPriorities [Serial] Pod should be scheduled to node that don't match"
JOB = "[sig-apps] Job should delete a job [Conformance]"
DAEMONS = "[sig-apps] Daemon set should run and stop simple daemon [Conformance] [Serial]"
ROLLBACK = "[sig-apps] Daemon set should rollback without unnecessary restarts [Conformance] [Serial]"
DEVICES = "[sig-node] [DRA] control plane supports init containers"
CLASSES = (
    "[sig-storage] StorageClasses CSI Conformance should run through the lifecycle of a StorageClass [Conformance]"
)
SPECS = (PREEMPTION, GANG, HOST_PORT, AFFINITY, JOB, DAEMONS, ROLLBACK, DEVICES, CLASSES)

SELECTED: Mapping[str, tuple[Sequence[str], set[str]]] = {
    "all of scheduling that is on by default, and pod groups": ([], {PREEMPTION, HOST_PORT, AFFINITY, GANG}),
    "on a version without pod groups": (["--k8s=1.34"], {PREEMPTION, HOST_PORT, AFFINITY}),
    "pod groups": (["--groups"], {GANG}),
    "the short conformance specs": (["--quick"], {PREEMPTION}),
    "what passes on hollow nodes beside": (["--wide"], {DAEMONS, DEVICES, CLASSES}),
    "those of another group": (["--focus", r"\[sig-apps\] Job"], {JOB}),
    "all but some": (["--skip", "Priorities|hostPort"], {PREEMPTION, GANG}),
}


@pytest.mark.parametrize(("words", "want"), SELECTED.values(), ids=SELECTED.keys())
def test_the_command_line_selects(words: Sequence[str], want: set[str]) -> None:
    found = [
        spec
        for chosen in selections_of(parse(words))
        for spec in SPECS
        if re.search(chosen.focus, spec) and not re.search(chosen.skip, spec)
    ]
    assert sorted(found) == sorted(want)
