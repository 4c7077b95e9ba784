"""Lists every spec that is skipped or that Berth is expected to fail. All other specs have to pass."""

import re
from typing import NamedTuple

from e2e.volcano.specs import FAILED, PASSED, SKIPPED, Spec


class Expectation(NamedTuple):
    """The state of all specs whose names start with a match of one of the regular expressions."""

    state: str
    reason: str
    patterns: tuple[str, ...]


EXCEPTIONS = (
    Expectation(
        FAILED,
        "Berth does not turn a Queue's weight into a guarantee, so a Queue without `deserved` reclaims nothing.",
        ("schedulingaction/reclaim.go: Reclaim Case 10:",),
    ),
    Expectation(
        FAILED,
        "Berth admits a PodGroup that does not fit the cluster, so its phase is Inqueue instead of Pending.",
        ("jobseq/queue_job_status.go: Transform from running to pending",),
    ),
    Expectation(
        FAILED,
        "Berth reserves the resources of deleted members for their replacements, so the phase never becomes Unknown.",
        ("jobseq/queue_job_status.go: Transform from running to unknown",),
    ),
    Expectation(
        FAILED,
        "Berth ignores the annotation sla-waiting-time. The spec passes only if the later Job gets all its pods first.",
        ("schedulingbase/sla.go: sla adjusts job order",),
    ),
    Expectation(
        FAILED,
        "Berth preempts for all replicas of an elastic job, and Volcano only for its minimum. "
        "The spec passes only if it counts the victims' pods before their eviction.",
        (
            "schedulingaction/preempt.go: Jobs unschedulable due to scheduling gates will not preempt other jobs",
            "schedulingaction/preempt.go: should preempt low priority pod with anti-affinity constraint",
        ),
    ),
    Expectation(
        SKIPPED,
        "The spec needs real containers or volumes.",
        (
            "schedulingbase/volume_binding.go:",
            "jobseq/mpi.go:",
            "jobseq/mpi_plugin.go:",
            "jobseq/ray_plugin.go:",
            "jobseq/tensorflow.go:",
            "jobseq/tensorflow_plugin.go:",
        ),
    ),
    Expectation(
        SKIPPED,
        "The spec tests only Volcano's validating webhooks.",
        ("jobp/admission.go: job validate check:", "jobp/admission.go: queue check:"),
    ),
    Expectation(
        SKIPPED,
        "Volcano has disabled the spec.",
        (
            "jobp/job_controlled_resource.go: use exisisting PVC in job",
            "jobseq/pytorch_plugin.go:",
            "jobseq/queue_job_status.go: Transform from inqueque to running",
            "schedulingaction/allocate.go: allocate don't work when podgroup is pending",
            "schedulingaction/preempt.go: multi-preemptor-jobs",
            "schedulingaction/reclaim.go: Reclaim Case 3:",
            "schedulingaction/reclaim.go: Reclaim$",
            "schedulingbase/drf.go: drf works",
            "schedulingbase/job_scheduling.go: Queue Fair Share",
        ),
    ),
)


def expectation(spec: Spec, *, control: bool = False) -> Expectation:
    """Look up a spec. The *control*, Volcano's scheduler, has no expected failures."""
    for entry in EXCEPTIONS:
        if any(re.match(pattern, spec.name) for pattern in entry.patterns) and not (control and entry.state == FAILED):
            return entry
    return Expectation(PASSED, "", ())
