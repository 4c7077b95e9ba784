"""Writes and parses the sentence in a pending pod's message that names a cause which the filters do not report.

The sentence follows kube-scheduler's text, for example "Resources are reserved for the waiting job/train." Only the
leader knows the reservations, and a tenant can read only the message, so Berth's commands parse the cause from it.
"""

import enum
import re
from typing import Final, NamedTuple


class WaitKind(enum.Enum):
    """The reasons for a wait, each with its message template.

    A reworded template needs a step in `berth.tools.records.migrations`. If a message matches several templates, the
    first listed here wins.
    """

    TOO_LARGE = "the nodes that suit it are too small or too few, even when they are empty"
    CRASH_LOOP = "its gang is in a crash loop, so it has lost its queue position and may not preempt or reclaim"
    BEHIND = "it waits behind the older {}, which is no larger"
    REFUSED = "the kubelet of {} has refused such pods, so that node is closed to them for a while"
    OWN_RESERVATION = "resources are reserved for it"
    QUOTA_RESERVATION = "quota is reserved for the waiting {}"
    STARVATION_RESERVATION = "resources are reserved for the waiting {}"
    LATE_MEMBER_RESERVATION = "resources are reserved for the late members of {}"
    RECOVERY_RESERVATION = "resources are reserved for the lost members of {}"
    RELOCATION = "resources are reserved for the replacement of the evicted {}"
    RESERVED_GUARANTEE = "keeps the rest of its guarantee for an older job"
    DRIVER_THROTTLE = "would take the resources of started jobs' late members, so it waits until the {} has them"


RESERVED_FOR_RUNNING_JOB: Final = (WaitKind.LATE_MEMBER_RESERVATION, WaitKind.RECOVERY_RESERVATION, WaitKind.RELOCATION)
OF_ANOTHER_NAMESPACE: Final = " of another namespace"

# The reasons that can follow `WaitKind.TOO_LARGE`. `kubectl why` 0.7 looks for the words "untolerated taint".
NO_TOLERATION: Final = "each node that is large enough has an untolerated taint"
OVERSIZED: Final = "no suitable node has {} left after its DaemonSets"
NO_MATCH: Final = "no node matches its node selector and affinity"
_REASON: Final = re.compile(": ({}|{}|{})".format(NO_TOLERATION, NO_MATCH, OVERSIZED.format(r"[\w.]+ [-./\w]+")))

_NAME: Final = r"[-.\w]*\w"
_JOB: Final = rf"(?:pod|PodGroup)(?:(?: {_NAME})?{OF_ANOTHER_NAMESPACE}| {_NAME}(?:/{_NAME})?)|\w+/{_NAME}"
_PATTERNS: Final = {
    kind: re.compile(re.escape(kind.value[1:]).replace(r"\{\}", f"({_JOB})") + r"\b") for kind in WaitKind
}


class WaitCause(NamedTuple):
    """A reason why a pod is pending that the filters do not report, such as a reservation for another job.

    *job* is the name of the blocking job as it appears in messages. *detail* is extra text, and the only field that may
    change while the cause lasts.
    """

    kind: WaitKind
    job: str = ""
    detail: str = ""
    reason: str = ""  # why the job is too large, if the rest of the message does not say it

    @property
    def clause(self) -> str:
        clause = self.kind.value.format(self.job)
        return f"{clause}: {self.reason}" if self.reason else clause

    @property
    def full_clause(self) -> str:
        return f"{self.clause} {self.detail}".rstrip()


def with_sentence(message: str, clause: str) -> str:
    """Return *message* with *clause* appended as a new sentence, capitalized and with a full stop."""
    return f"{message.removesuffix('.')}. {_sentence(clause)}"


def cause_in(message: str) -> WaitCause | None:
    """Parse from a pending pod's status message why it waits, such as for a reservation. `detail` is left empty."""
    for kind, pattern in _PATTERNS.items():
        if found := pattern.search(message):
            reason = _REASON.match(message, found.end())
            return WaitCause(kind, job="".join(found.groups()), reason=reason[1] if reason else "")
    return None


def without_cause(message: str) -> str:
    """Return a pending pod's *message* without the sentence in which Berth names a cause such as a reservation."""
    cause = cause_in(message)
    return message.replace(f" {_sentence(cause.clause)}", "") if cause else message


def _sentence(clause: str) -> str:
    return f"{clause[0].upper()}{clause[1:]}."
