"""The kinds of causes and remedies, as types that mypy checks.

`Because` describes the kinds of causes, and the price list in `disruption_prices` those of remedies.
"""

from typing import TYPE_CHECKING, Literal, cast

State = Literal["waiting", "fits", "binding", "bound", "ended"]
GroupCauseKind = Literal[
    "group-no-object",
    "group-quorum",
    "group-gated-member",
    "group-invalid",
    "group-mixed",
    "group-size",
    "group-room",
    "group-order",
    "group-topology",
    "group-preemption",
    "group-later",
    "group-bind",
    "group-error",
]
KnownCauseKind = Literal[
    State,
    GroupCauseKind,
    "pieces",
    "full",
    "too-large",
    "combination",
    "pod-limit",
    "taint",
    "cordon",
    "label",
    "pinned",
    "no-nodes",
    "spread",
    "affinity",
    "anti-affinity",
    "port",
    "claim",
    "volume",
    "storage",
    "devices",
    "gate",
    "no-scheduler",
    "other-scheduler",
    "preemption",
    "kept-room",
    "held-room",
    "crash-loop",
    "turn",
    "refused",
    "placeholder",
    "quota-limit",
    "quota-access",
    "not-tried",
    "last-attempt",
    "not-asked",
    "not-started",
    "unsuitable-node",
    "ineffective-rule",
    "evicted",
    "dead-node",
    "suspended",
    "scaled-down",
    "not-created",
    "no-controller",
    "plugin",
    "error",
]
RemedyKind = Literal[
    "wait",
    "typo",
    "renew",
    "mend",
    "rollout",
    "uncordon",
    "request",
    "move",
    "resize",
    "restart",
    "devices",
    "policy",
    "class",
    "priority",
    "toleration",
    "selector",
    "related",
    "spread",
    "widen",
    "port",
    "claim",
    "gate",
    "scheduler",
    "untaint",
    "label",
    "drop",
    "limit",
    "guarantee",
    "volume",
    "reserve",
    "exclude",
    "rival",
    "node",
]
Culprit = Literal["", "old-pods", "other-anti-affinity"]
PreemptionRefusal = Literal["", "never", "off", "no-eviction-helps", "no-victims", "too-few-victims"]

# A newer leader may answer with a kind that this release does not know, and msgspec would reject it for a Literal.
if TYPE_CHECKING:
    CauseKind = KnownCauseKind
else:
    CauseKind = str


def of_group_cause(kind: str) -> GroupCauseKind:
    """Return the kind of cause for the scheduler's reason why a group waits, such as ``gated_member``."""
    return cast("GroupCauseKind", f"group-{kind.replace('_', '-')}")
