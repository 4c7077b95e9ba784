"""Advice from the scheduling message alone, for a user who can read only one namespace."""

import pytest

from berth.tools.explain.messages.last_attempt import advice_on


@pytest.mark.parametrize(
    ("reasons", "is_daemon", "advice"),
    [
        (
            "1 node(s) had untolerated taint(s), 3 Insufficient nvidia.com/gpu",
            False,
            (
                "wait if jobs use these devices, but have a node added if services do; "
                "if the nodes that lack resources are the"
            ),
        ),
        (
            "1 Insufficient cpu, 2 node(s) didn't match PersistentVolume's node affinity",
            False,
            "for 2 nodes, have a node added at its volume; for 1 node, lower the request",
        ),
        (
            "1 Insufficient cpu, 3 node(s) didn't satisfy plugin(s) [NodeAffinity]",
            True,
            "lower the request, or have resources freed on its own node",
        ),
        ("4 node(s) had untolerated taint {node.kubernetes.io/not-ready: }", False, "have the broken nodes repaired"),
    ],
)
def test_each_reason_gets_its_own_advice(reasons, is_daemon, advice):
    assert advice_on(f"0/4 nodes are available: {reasons}. preemption: no", is_daemon=is_daemon).startswith(advice)
