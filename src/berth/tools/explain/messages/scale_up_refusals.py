"""Interprets the message in which cluster-autoscaler or Karpenter declines to add a node for a pod."""

import re
from typing import Final

from berth.tools.explain.document import Finding
from berth.tools.explain.formatting import shortened

_MOST_READ: Final = 2000  # characters of a message; tenants can write events
_AT_LIMIT: Final = "(exceed limits|limits have been exhausted) for"
# An autoscaler's reason to add no node although a node group may suit the pod, its meaning, and the usual fix.
_LIMIT_ROWS: Final = (
    # Karpenter also names NodePools at their limits that the pod could not use, so the first of several may be wrong.
    (
        f"{_AT_LIMIT}.*{_AT_LIMIT}",
        "its NodePools are at their limits",
        "raise spec.limits of a NodePool that suits the pod",
    ),
    (
        rf'{_AT_LIMIT} nodepool:? (\(NodePool=|")(?P<name>[\w.-]+)',
        "the NodePool {name} is at its limit",
        "raise spec.limits of the NodePool {name}",
    ),
    (_AT_LIMIT, "the NodePool is at its limit", "raise spec.limits of the NodePool"),
    (
        "max node group size reached",
        "a node group has reached its maximum size",
        "raise the maximum size of a node group that suits the pod",
    ),
    (
        "max total nodes|max cluster .*limit reached",
        "the cluster has reached its maximum size",
        "raise the autoscaler's limit for the whole cluster",
    ),
    ("quota ?exceeded|LimitExceeded", "the cloud's quota is used up", "have the cloud's quota raised"),
    (
        r"out of resources|Insufficient\w*Capacity|stockout",
        "the cloud has no such machine available",
        "let the autoscaler use other instance types or zones",
    ),
    (
        "in backoff after failed scale-up",
        "its last scale-up has failed",
        "read in the autoscaler's log why its last new node has failed",
    ),
)
_UNTOLERATED: Final = r"(?:untolerated taint \{|had taint \{|did not tolerate (?:taint \(taint=)?)"
_OF_TAINT: Final = (
    "it does not tolerate the taint {name} of the autoscaler's new nodes",
    "tolerate the taint {name}, if these nodes have {resource} and are meant for it",
)
# Why a new node would not take a pod, its meaning, and the usual fix. A message mixes the reasons of all node groups,
# so each fix has a condition.
_NEW_NODE_ROWS: Final = (
    (
        r"Insufficient (?P<name>cpu|memory|ephemeral-storage)\b",
        "it asks for more {name} than the autoscaler's new nodes offer",
        "lower the {name} request, if a node group has {resource}; a node's system and DaemonSets take a part",
    ),
    (_UNTOLERATED + r"(?P<name>[\w./-]+)[:=]", *_OF_TAINT),
    (
        r"untolerated taint\(s\)",
        "it does not tolerate a taint of the autoscaler's new nodes",
        "tolerate the taints of the node group that has {resource}, if it is meant for it",
    ),
    (
        "no instance type (has enough|satisfied) resources",
        "no instance type of a NodePool has all that it asks for",
        "lower the request, or let a NodePool use an instance type with {resource} that is large enough",
    ),
)
_OF_LABELS: Final = re.compile(r"didn't match (Pod's )?node (affinity|selector)|incompatible requirements")
_OF_SIZES: Final = re.compile(r"Insufficient |no instance type (has enough|satisfied) resources")
_OF_VOLUMES: Final = re.compile(
    r"volume node affinity conflict|didn't match PersistentVolume's node affinity|volume zone"
)


def reached_limit(message: str) -> Finding | None:
    """Return the limit or the failed scale-up that an autoscaler's *message* reports, if any."""
    for pattern, meaning, fix in _LIMIT_ROWS:
        if match := re.search(pattern, shortened(message, _MOST_READ), re.IGNORECASE):
            return Finding(meaning.format(**match.groupdict()), fix.format(**match.groupdict()))
    return None


def blames_labels(message: str) -> bool:
    """Return True if labels rule out node groups, and no group has passed that check only to be too small."""
    return bool(_OF_LABELS.search(message)) and not _OF_SIZES.search(message)


def blames_taints(message: str) -> bool:
    return bool(re.search("untolerated taint|had taint|did not tolerate", message))


def blames_volumes(message: str) -> bool:
    return bool(_OF_VOLUMES.search(message))


def fix_for_empty_pool(message: str, resource: str) -> Finding | None:
    """Explain why an autoscaler does not add a node for a pod that needs a *resource* which no current node has.

    Return the mistake in the pod's spec, such as a missing toleration, or None if none is recognized. The autoscaler's
    *message* mixes the reasons of all node groups. An untolerated taint named after the resource, such as
    ``nvidia.com/gpu``, identifies the relevant group, so it is always reported. Other reasons are reported only if the
    message mentions no limit or failed scale-up, which would be the likelier cause.
    """
    of_resource = (f"{_UNTOLERATED}(?P<name>{re.escape(resource)})[:=]", *_OF_TAINT)
    others = () if reached_limit(message) else _NEW_NODE_ROWS
    for pattern, meaning, fix in (of_resource, *others):
        if match := re.search(pattern, shortened(message, _MOST_READ)):
            name = match.groupdict().get("name")
            words = {"name": "CPU" if name == "cpu" else name, "resource": resource}
            return Finding(f"{meaning.format(**words)}, and no present node has {resource}", fix.format(**words))
    return None
