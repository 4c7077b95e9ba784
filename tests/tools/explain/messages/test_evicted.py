"""Which scheduler is named for a preemption, and what is advised."""

import pytest

from berth.tools.explain.messages.events import Events
from berth.tools.explain.messages.evicted import evicted

PREEMPTION = "Preempted by pod 1 on node n"
RECLAIM = f"{PREEMPTION}: a reclaimed 1 GPU that b borrowed"
NAMED = "the scheduler default-scheduler preempted it"
CASES = {
    "kube-scheduler is named": (
        "kube-scheduler",
        PREEMPTION,
        (f"{NAMED}, which is kube-scheduler and not Berth",),
        "give the preempting pod's namespace a queue",
    ),
    "Berth is not, even with kube-scheduler's profile": ("berth", PREEMPTION, (), "if its replacement waits"),
    "an unknown program is named by its profile": ("", PREEMPTION, (NAMED,), "if its replacement waits"),
    "only Berth reclaims": ("", RECLAIM, (), "stay within your queue's guarantee"),
}


@pytest.mark.parametrize(("program", "message", "evidence", "advice"), CASES.values(), ids=CASES)
def test_a_scheduler_is_named_unless_it_is_known_to_be_berth(program, message, evidence, advice):
    pod = {"kind": "Pod", "namespace": "speech", "name": "tune"}
    metadata = {"managedFields": [{"manager": program}]} if program else {}
    stored = {"metadata": metadata, "involvedObject": pod, "reportingComponent": "default-scheduler"}
    (event,) = Events([stored]).about({"kind": "Pod", "metadata": pod})
    finding = evicted("speech/tune", message, "", event).finding
    assert finding.evidence == evidence
    assert advice in finding.advice
