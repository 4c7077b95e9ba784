"""The random nodes and pods about which the kubelet and scheduler-plugins were asked, and the file of their answers."""

import json
import random
import zlib
from pathlib import Path
from typing import Any, Final

from testkit.fakes.numa_kubelet import GPU, a_report

from berth.api.json_objects import JsonObject

ANSWERS: Final = Path(__file__).with_name("answers.json")
_NIC: Final = "example.com/nic"
_WEIGHTS: Final = [{"name": "cpu", "weight": 3}, {"name": GPU, "weight": 5}]
STRATEGIES: Final[list[JsonObject]] = [
    {"type": "LeastAllocated", "resources": _WEIGHTS},
    {"type": "MostAllocated"},
    {"type": "BalancedAllocation"},
    {"type": "LeastNUMANodes"},
]


class _Chance:
    """Draws only with `random`, the one method whose sequence all versions of Python keep."""

    def __init__(self, seed: int) -> None:
        self._random = random.Random(seed).random

    def of(self, *values: Any) -> Any:
        return values[int(self._random() * len(values))]

    def between(self, least: int, most: int) -> int:
        return least + int(self._random() * (most - least + 1))


def admission_cases() -> list[JsonObject]:
    """The questions for the kubelet. `zones` has the capacity and the free amount, by resource and zone."""
    chance = _Chance(1)
    return [_a_case(chance) for _ in range(5000)]


def score_cases() -> list[JsonObject]:
    """The questions for scheduler-plugins."""
    chance = _Chance(2)
    cases = []
    for number in range(400):
        case = _a_case(chance, always_memory=True)
        most = chance.of({}, {"topologyManagerMaxNUMANodes": "16"})
        report = report_of(case | {"policy": chance.of(*[case["policy"]] * 2, "single-numa-node", "none")}, **most)
        for one, zone in enumerate(report["zones"]):
            distances = (10 if one == other else chance.of(12, 21) for other in range(len(report["zones"])))
            zone["costs"] = [{"name": f"node-{other}", "value": each} for other, each in enumerate(distances)]
        case["pod"]["spec"] |= chance.of({}, {}, {"overhead": {"cpu": "250m"}})
        names = [[f"team-{chance.between(1, 3)}", f"pod-{number}-{each}"] for each in range(number % 5)]
        cases.append({"report": report, "pod": case["pod"], "strategies": STRATEGIES, "names": names})
    return cases


def report_of(case: JsonObject, **attributes: str) -> JsonObject:
    """The report of a case's node. The oracle reserves the memory that is not free, so that is not allocatable."""
    zones = {
        name: [
            (f"{size}Gi", f"{free}Gi", f"{free}Gi") if name == "memory" else (size, size, free) for size, free in each
        ]
        for name, each in case["zones"].items()
    }
    return a_report("n1", zones, topologyManagerPolicy=case["policy"], topologyManagerScope=case["scope"], **attributes)


def checksum(cases: list[JsonObject]) -> int:
    return zlib.crc32(json.dumps(cases).encode())


def _a_case(chance: _Chance, *, always_memory: bool = False) -> JsonObject:
    count = chance.of(1, 2, 2, 2, 3, 4, 4)
    sizes = {"cpu": [chance.of(8, 16)] * count, GPU: [chance.of(2, 4, 4)] * count}
    if chance.of(True, False, False):
        sizes[_NIC] = [chance.between(zone == 0, 2) for zone in range(count)]
    zones = {name: [[it, chance.of(it, it, chance.between(0, it))] for it in each] for name, each in sizes.items()}
    zones["cpu"][0][1] = min(zones["cpu"][0][1], sizes["cpu"][0] - 1)  # the static policy needs a reserved CPU
    has_memory = chance.of(True, False, False) or always_memory
    if has_memory:
        zones["memory"] = [[64, chance.of(60, 60, chance.between(4, 60))] for _ in range(count)]
    is_guaranteed = chance.of(True, True, True, False)
    kinds = [
        *(chance.of("init", "sidecar") for _ in range(chance.of(0, 0, 0, 1, 2))),
        *["main"] * chance.of(1, 1, 2, 3),
    ]
    spec: JsonObject = {"initContainers": [], "containers": []}
    for number, kind in enumerate(kinds):
        width = chance.of(*[1] * len(kinds), 2)
        asked = {
            name: str(chance.between((width - 1) * each[0] + 1, width * each[0]) // chance.of(1, 1, len(kinds)))
            for name, each in sizes.items()
            if name == "cpu" or chance.of(True, name == GPU, False)
        }
        asked["cpu"] = chance.of(*[str(int(asked["cpu"]) or 1)] * 4, "1500m")
        # Memory that spans zones excludes other memory from them, which no report shows. So it spans only if alone.
        asked["memory"] = f"{chance.of(1, 2, 4) if len(kinds) > 1 else chance.between(1, 50) + 50 * (width - 1)}Gi"
        limits = {name: each for name, each in asked.items() if is_guaranteed or "/" in name}
        container = {"name": f"c{number}", "resources": {"requests": asked, "limits": limits}}
        container |= {"restartPolicy": "Always"} if kind == "sidecar" else {}
        spec["containers" if kind == "main" else "initContainers"].append(container)
    return {
        "policy": chance.of("single-numa-node", "restricted"),
        "scope": chance.of("pod", "container"),
        "zones": zones,
        "pod": {"metadata": {"name": "p", "namespace": "default", "uid": "p"}, "spec": spec},
    }
