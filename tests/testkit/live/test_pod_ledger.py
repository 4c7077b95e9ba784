"""The ledger judges by the order of events."""

import pytest
from testkit.live.manifests import a_pod
from testkit.live.pod_ledger import LifecycleStep, PodLedger

from berth.api.placeholders import DEFAULT_NAMESPACE

STOPPING = {"deletionTimestamp": "2026-01-01T00:00:00Z", "deletionGracePeriodSeconds": 30}
PREEMPTED = {"conditions": [{"type": "DisruptionTarget", "status": "True", "reason": "PreemptionByScheduler"}]}


def version(name, node="node", status=None, cpu="3", **meta):
    pod = a_pod(name, cpu=cpu, nodeName=node)
    return {**pod, "metadata": {**pod["metadata"], "uid": name, **meta}, "status": status or {}}


@pytest.mark.parametrize(
    ("first", "is_gone", "step"),
    [
        pytest.param(version("first"), False, LifecycleStep.REFUSED, id="a running pod has its room"),
        pytest.param(version("first", **STOPPING), False, LifecycleStep.REFUSED, id="a terminating pod still has it"),
        pytest.param(version("first"), True, LifecycleStep.ADMITTED, id="a deleted pod frees it"),
        pytest.param(
            version("first", status={"phase": "Succeeded"}), False, LifecycleStep.ADMITTED, id="so does an ended pod"
        ),
    ],
)
def test_a_binding_is_judged_by_the_events_before_it(first, is_gone, step):
    ledger = PodLedger(4000)
    ledger.note(version("first"), False, 1)
    ledger.note(first, is_gone, 1)
    assert ledger.note(version("second"), False, 1) == [step]


def test_a_refused_pod_takes_no_resources_and_frees_none():
    ledger = PodLedger(4000)
    ledger.note(version("first"), False, 1)
    ledger.note(version("second"), False, 2)
    ledger.note(version("fits-exactly", cpu="1"), False, 3)
    ledger.note(version("second", status={"phase": "Failed"}), False, 4)
    ledger.note(version("third", cpu="1m"), False, 5)
    assert ledger.refused == ["second", "third"]
    assert ledger.running.keys() == {"first", "fits-exactly"}


def test_only_a_preempted_pod_counts_as_evicted_and_only_once():
    ledger = PodLedger(8000)
    ledger.note(version("rolled"), False, 1)
    ledger.note(version("victim"), False, 1)
    assert ledger.note(version("rolled", **STOPPING), False, 2) == [LifecycleStep.TOLD_TO_STOP]
    assert ledger.note(version("victim", status=PREEMPTED), False, 2) == []
    assert ledger.note(version("victim", status=PREEMPTED, **STOPPING), False, 2) == [
        LifecycleStep.TOLD_TO_STOP,
        LifecycleStep.EVICTED,
    ]
    assert ledger.note(version("victim", status=PREEMPTED, **STOPPING), True, 3) == []
    assert ledger.evicted == ["victim"]


def test_placeholders_are_counted_apart_from_pods():
    ledger = PodLedger(4000)
    for name, is_gone in (("a", False), ("a", False), ("b", False), ("a", True)):
        ledger.note(version(name, node="", namespace=DEFAULT_NAMESPACE), is_gone, 1)
    assert (ledger.num_placeholders, ledger.placeholders, ledger.lives) == (2, {"b"}, {})


def test_a_node_can_have_its_own_size():
    ledger = PodLedger(4000)
    ledger.cpu_milli_by_node["small"] = 2000
    ledger.note(version("fits"), False, 0)
    ledger.note(version("too-large", node="small"), False, 0)
    assert [each.was_refused for each in ledger.all_lives] == [False, True]


def test_a_pod_is_remembered_after_another_has_taken_its_name():
    ledger = PodLedger(4000)
    ledger.note(version("db-0", node=""), True, 0)
    ledger.note(version("db-0", node="", uid="second"), False, 1)
    assert [each.is_pending for each in ledger.all_lives] == [False, True]
