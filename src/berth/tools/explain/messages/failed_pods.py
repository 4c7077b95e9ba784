"""Explains why a kubelet has rejected or evicted a pod, from the reason and the message in the pod's status."""

import re
from typing import Final

from berth.tools.explain.document import Finding
from berth.tools.explain.formatting import shortened

_MOST_READ: Final = 2000  # characters of a message
_REJECTED: Final = "was rejected by the kubelet of {}"
_EVICTED: Final = "was evicted by the kubelet of {}"
# A pattern for "reason: message", the words after the pod's name, the cause, and the usual fix.
_ROWS: Final = (
    (
        "^TopologyAffinityError",
        _REJECTED,
        "its requests do not fit the NUMA zones, as that kubelet's topologyManagerPolicy demands",
        "use nodes with the policy best-effort, or request no more than one NUMA zone has",
    ),
    (
        "^SMTAlignmentError",
        _REJECTED,
        "that kubelet hands out only whole cores",
        "request a multiple of the threads per core, such as an even number of CPUs",
    ),
    (
        r"^OutOf(?P<name>[^\s:]+)",
        _REJECTED,
        "the node had too little {name} free",
        "if this recurs, check whether spec.nodeName bypasses the scheduler, or two schedulers share the node",
    ),
    (
        "^UnexpectedAdmissionError.*device",
        _REJECTED,
        "the node could not allocate its devices",
        "check the device plugin on that node, which may have been restarting, and create the pod again",
    ),
    (
        "^NodeAffinity",
        _REJECTED,
        "the node did not match its node selector or affinity",
        "check the node's labels, which may have been missing after a restart, and create the pod again",
    ),
    (
        r"^Evicted.*(exceeds|exceeded) .*limit",
        _EVICTED,
        "it has written more to the node's disk than its limit allows",
        "raise that limit, or keep the data on a volume",
    ),
    (
        r"^Evicted.*low on resource: (?P<name>[\w-]+)",
        _EVICTED,
        "the node ran low on {name}",
        "give the pods on that node requests that cover their use of {name}, or enlarge the node",
    ),
)


def kubelet_verdict(node: str, reason: str, message: str) -> Finding | None:
    """Return the cause and the usual fix for a failed pod's *reason* and *message*, or None if they are unknown."""
    text = f"{reason}: {shortened(message, _MOST_READ)}"
    for pattern, lead, clause, fix in _ROWS:
        if match := re.search(pattern, text):
            return Finding(clause.format(**match.groupdict()), fix.format(**match.groupdict()), lead.format(node))
    return None
