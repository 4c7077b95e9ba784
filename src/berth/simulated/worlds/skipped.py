"""`Skipped`: a part of the sources that has no effect in a world."""

from typing import Literal, NamedTuple

Reason = Literal[
    "workload",  # its controller is not played, so its pods are missing
    "unknown",  # a new object of a custom kind that may or may not lead to pods; its name is KIND.GROUP
    "template",  # like the last, but it has the template of a pod
    "cron-job",
    "version",  # a workload, in an API version that cannot be read
    "early-devices",  # a claim, a slice or the like, in an API version that cannot be read
    "kustomization",  # it changes workloads, or names some that are elsewhere
    "plain-kustomization",
    "exported",  # a workload like the first, which exists in a cluster; so other objects are its pods
    "invalid",
    "no-effect",
    "autoscaler",  # it would add replicas under load
    "hook",
    "custom",
    "text",
    "file",
    "log",
]


class Skipped(NamedTuple):
    """A part of the sources that is ignored. *name* is the title of an object, a kind, or a place in a file."""

    reason: Reason
    name: str

    @property
    def hides_pods(self) -> bool:
        """True if a real cluster would get pods from this part at once, which the simulation lacks."""
        return self.reason in ("workload", "version", "kustomization")
