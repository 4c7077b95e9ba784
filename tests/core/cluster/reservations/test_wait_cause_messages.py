"""A cause is read as it was written, also by an earlier release."""

import pytest

from berth.core.cluster.reservations.wait_cause_messages import (
    WaitCause,
    WaitKind,
    cause_in,
    with_sentence,
    without_cause,
)

MESSAGE = "0/3 nodes are available: 3 Insufficient cpu."
NAMES = [
    "job/train",
    "pytorchjob/a.b-c",
    "pod team/big-0",
    "PodGroup team/g",
    "PodGroup 4f-1 of another namespace",
    "PodGroup of another namespace",
]


@pytest.mark.parametrize("kind", WaitKind)
@pytest.mark.parametrize("name", NAMES)
def test_a_cause_is_read_back_and_can_be_removed(kind, name):
    cause = WaitCause(kind, name if "{}" in kind.value else "")
    message = with_sentence(MESSAGE, cause.clause)
    assert message.startswith(MESSAGE)
    assert cause_in(f"{message} No node is requested for it.") == cause
    assert without_cause(message) == MESSAGE


@pytest.mark.parametrize(
    ("message", "cause"),
    [
        (MESSAGE, None),
        ("Resources are no longer reserved for it, because 1 pod(s) on n did not end: a/b", None),
        (
            "1 of 2 members found a node; resources are reserved for it on n1 since 2027-01-01T05:09:07Z",
            WaitCause(WaitKind.OWN_RESERVATION),
        ),
        (
            (
                f"{MESSAGE} Resources are reserved for the waiting pod a/big. "
                "It waits behind the older pod j0, which is no larger."
            ),
            WaitCause(WaitKind.BEHIND, "pod j0"),
        ),
        (
            (
                "Pod a/p is rejected because quota is reserved for the waiting PodGroup a/g: "
                "8 of 8 cpu in use, 1 more requested"
            ),
            WaitCause(WaitKind.QUOTA_RESERVATION, "PodGroup a/g"),
        ),
    ],
)
def test_the_messages_of_earlier_releases(message, cause):
    assert cause_in(message) == cause
