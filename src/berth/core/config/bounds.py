"""The allowed ranges of numbers in the configuration. Validation, documentation and tests read this table.

Source: k8s pkg/scheduler/apis/config/validation.
"""

import msgspec
from msgspec.structs import replace

from berth.api.pod import TopologySpreadConstraint
from berth.core.config.field_errors import Fault, invalid
from berth.core.config.plugin_args import (
    CoschedulingArgs,
    DefaultPreemptionArgs,
    InterPodAffinityArgs,
    UtilizationShapePoint,
    VolumeBindingArgs,
)
from berth.core.config.types import ClientConnection, KubeSchedulerConfiguration, KubeSchedulerProfile


class Bounds(msgspec.Struct, frozen=True, kw_only=True):
    """The range of an integer field. Either limit may be absent. An unset field is always valid."""

    attribute: str
    least: int | None = None
    most: int | None = None
    detail: str

    @property
    def key(self) -> str:
        """The field's name in the file."""
        first, *others = self.attribute.split("_")
        return first + "".join(map(str.capitalize, others))

    def allows(self, value: int) -> bool:
        return (self.least is None or value >= self.least) and (self.most is None or value <= self.most)


_PERCENTAGE = Bounds(attribute="percentage_of_nodes_to_score", least=0, most=100, detail="not in valid range [0-100]")

_PLACEMENTS = replace(_PERCENTAGE, attribute="percentage_of_placements_to_score")

BOUNDS: dict[type[msgspec.Struct], tuple[Bounds, ...]] = {
    KubeSchedulerConfiguration: (
        Bounds(attribute="parallelism", least=1, detail="should be an integer value greater than zero"),
        _PERCENTAGE,
        _PLACEMENTS,
        Bounds(attribute="pod_initial_backoff_seconds", least=1, detail="must be greater than 0"),
    ),
    ClientConnection: (Bounds(attribute="burst", least=0, detail="must be non-negative"),),
    KubeSchedulerProfile: (_PERCENTAGE, _PLACEMENTS),
    CoschedulingArgs: (
        Bounds(attribute="permit_waiting_time_seconds", least=0, detail="must be greater than 0"),
        Bounds(attribute="pod_group_backoff_seconds", least=0, detail="must be greater than 0"),
        Bounds(attribute="pod_group_reject_percentage", least=0, most=100, detail="must be between 0 and 100"),
    ),
    DefaultPreemptionArgs: (
        Bounds(attribute="min_candidate_nodes_percentage", least=0, most=100, detail="not in valid range [0, 100]"),
        Bounds(attribute="min_candidate_nodes_absolute", least=0, detail="not in valid range [0, inf)"),
    ),
    InterPodAffinityArgs: (
        Bounds(attribute="hard_pod_affinity_weight", least=0, most=100, detail="not in valid range [0, 100]"),
    ),
    TopologySpreadConstraint: (Bounds(attribute="max_skew", least=1, detail="not in valid range (0, inf)"),),
    UtilizationShapePoint: (
        Bounds(attribute="utilization", least=0, most=100, detail="not in valid range [0, 100]"),
        Bounds(attribute="score", least=0, most=10, detail="not in valid range [0, 10]"),
    ),
    VolumeBindingArgs: (
        Bounds(
            attribute="bind_timeout_seconds",
            least=0,
            detail="invalid BindTimeoutSeconds, should not be a negative value",
        ),
    ),
}


def out_of_bounds(struct: msgspec.Struct, path: str) -> list[Fault]:
    """Report an error for each field of *struct* that is out of range. *path* is empty at the top level."""
    faults = []
    for bounds in BOUNDS[type(struct)]:
        value = getattr(struct, bounds.attribute)
        if value is not None and not bounds.allows(value):
            faults.append(invalid(f"{path}.{bounds.key}" if path else bounds.key, value, bounds.detail))
    return faults
