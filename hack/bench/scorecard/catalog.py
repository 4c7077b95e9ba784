"""The workloads of the scorecard, by name."""

import random
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from hack.bench.scorecard import scenes, streams
from hack.bench.scorecard.workload import Workload

STREAMS: Final[Mapping[str, Callable[[random.Random], Workload]]] = {
    "failures": streams.failures,
    "large-gangs": streams.large_gangs,
    "long": streams.long_jobs,
    "half-guarantees": streams.half_guarantees,
    "checkpoints": streams.checkpoints,
    "single-queue": streams.single_queue,
    "notebooks": streams.notebooks,
    "departments": streams.departments,
    "priorities": streams.priorities,
    "mixed-1:1": partial(streams.mixed_sizes, weight=1, large=streams.WHOLE_NODES),
    "mixed-3:1": partial(streams.mixed_sizes, weight=3, large=streams.WHOLE_NODES),
    "single-nodes-3:1": partial(streams.mixed_sizes, weight=3, large=streams.SINGLE_NODES),
    "two-large-teams": streams.two_large_teams,
    "late-team-weights": partial(streams.late_teams, guarantee=0),
    "late-team-guarantees": partial(streams.late_teams, guarantee=8),
    "typo": streams.typo,
}
SCENES: Final[Mapping[str, Callable[[], Workload]]] = {
    "spot-nodes": scenes.spot_nodes,
    "vanishing-nodes": scenes.vanishing_nodes,
    "outage-5m": partial(scenes.outage_at_startup, 5),
    "outage-3h": partial(scenes.outage_at_startup, 180),
    "fixed-stuck-pod": scenes.fixed_beside_stuck_pod,
    "outage-no-quotas": scenes.outage_without_quotas,
    "outage-backlog": scenes.outage_with_backlog,
    "late-crashes": scenes.late_crashes,
    "sweep-with-typo": scenes.sweep_with_typo,
    "typo-with-priority": scenes.typo_with_priority,
    "typo-stuck-pod": scenes.typo_beside_stuck_pod,
    "typo-late-image": scenes.typo_with_late_image,
    "idle-node": scenes.idle_node,
    "scattered-pods": scenes.scattered_pods,
    "workflows": scenes.workflows,
    "array": scenes.array,
    "drains": scenes.drains,
}
NAMES: Final = (*STREAMS, *SCENES)


def workload_of(name: str, seed: int) -> Workload:
    return SCENES[name]() if name in SCENES else STREAMS[name](random.Random(seed))


def cases_of(names: Sequence[str], seeds: Sequence[int]) -> Iterator[tuple[str, int]]:
    """Yield the name and the seed of each run. A scene has no random input, so it runs once, with the seed 0."""
    for name in names:
        for seed in (0,) if name in SCENES else seeds:
            yield name, seed
