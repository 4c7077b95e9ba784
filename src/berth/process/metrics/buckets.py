"""Upper bounds of histograms. They are computed as upstream, so that the ``le`` labels are equal.

Source: k8s pkg/scheduler/metrics/metrics.go; client-go tools/metrics as registered by component-base.
"""

from typing import Final


def exponential(start: float, factor: float, count: int) -> tuple[float, ...]:
    """Return *count* bucket bounds that begin at *start* and grow by *factor*.

    They are multiplied step by step, so that they round as upstream's.
    """
    bounds = [start]
    for _ in range(count - 1):
        bounds.append(bounds[-1] * factor)
    return tuple(bounds)


EXTENSION_POINT: Final = exponential(0.0001, 2, 12)
ATTEMPT: Final = exponential(0.001, 2, 15)
VICTIMS: Final = exponential(1, 2, 7)
GROUP_VICTIMS: Final = exponential(1, 2, 11)
PREEMPTION: Final = exponential(0.001, 2, 16)
SLI: Final = exponential(0.01, 2, 20)
DEVICE_WAIT: Final = exponential(0.1, 2, 14)
QUOTA_WAIT: Final = (2.0, 10.0, 40.0, 120.0, 600.0, 3600.0, 14400.0, 86400.0)  # few, since each queue has them all
ATTEMPTS: Final = exponential(1, 2, 5)
PLUGIN: Final = exponential(0.00001, 1.5, 20)
CLIENT: Final = (0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 8.0, 15.0, 30.0, 60.0)
SIZE: Final = (
    *(64.0, 256.0, 512.0, 1024.0, 4096.0, 16384.0, 65536.0, 262144.0),
    *(1048576.0, 4194304.0, 16777216.0),
)
DELEGATED: Final = (0.25, 0.5, 0.7, 1.0, 1.5, 3.0, 5.0, 10.0)
