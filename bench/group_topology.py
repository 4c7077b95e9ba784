"""Measures the CPU time of the attempts of groups with topology constraints. Needs no server.

python -m bench group_topology --nodes 5000 [--network-topology]
"""

import argparse
from collections.abc import Iterator, Sequence
from typing import Any

from bench.group_decisions import attempt_ms
from testkit.builders.config import decoded, with_profile
from testkit.builders.groups import a_composite, a_group, members_of
from testkit.builders.racks import GATES
from testkit.drivers.group_search import GangSearch

from berth.api.groups import CompositePodGroup, PodGroup
from berth.core.cluster.group_kinds import COMPOSITE_POD_GROUP, POD_GROUP
from berth.testing.builders import a_node


def within(key: str) -> dict[str, Any]:
    return {"schedulingConstraints": {"topology": [{"key": key}]}}


def gangs(count: int, size: int, key: str, parent: str | None = None) -> Iterator[Any]:
    for name in map("g{}".format, range(count)):
        yield a_group(name, size, parent=parent, **within(key))
        yield from members_of(name, size, cpu="1")


def cases() -> Iterator[tuple[str, list[Any]]]:
    yield "first group (imports)", [*gangs(1, 4, "row")]
    for key in ("row", "rack", "host"):
        yield f"8 gangs of 4, by {key}", [*gangs(8, 4, key)]
    yield "1000 members, by row", [*gangs(1, 1000, "row")]
    yield "1000 members, no rack fits", [*gangs(1, 1000, "rack")]
    yield "50 gangs of 20, in one zone", [a_composite("top", 50, **within("zone")), *gangs(50, 20, "rack", "top")]
    yield "10 gangs of 100, no rack fits", [a_composite("top", 10, **within("zone")), *gangs(10, 100, "rack", "top")]


def main(arguments: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(
        prog="python -m bench group_topology", description="The cost of choosing a domain."
    )
    parser.add_argument("--nodes", type=int, default=5000, help="%(default)s if absent")
    parser.add_argument("--network-topology", action="store_true", help="let that plugin choose the domains")
    options = parser.parse_args(arguments)
    sizes = {"host": 1, "rack": 5, "row": 100, "zone": 1000}
    nodes = [
        a_node(f"n{i}", cpu="16", labels={key: str(i // size) for key, size in sizes.items()})
        for i in range(options.nodes)
    ]
    plugin = {"name": "NetworkTopology"}
    profile = {
        "plugins": {"multiPoint": {"enabled": [plugin]}},
        "pluginConfig": [plugin | {"args": {"levels": [*reversed(sizes)]}}],
    }
    config = decoded(with_profile(**profile), gates=GATES) if options.network_topology else None
    print(f"nodes per domain: {sizes}\n{'':32}{'ms of CPU':>10}{'bindings':>10}")
    for name, objects in cases():
        world = GangSearch(nodes, GATES, config=config)
        for each in objects:
            if isinstance(each, PodGroup):
                world.put(COMPOSITE_POD_GROUP if isinstance(each, CompositePodGroup) else POD_GROUP, each)
            else:
                world.add(each)
        print(f"{name:32}{attempt_ms(world):10.1f}{len(world.bindings):10}", flush=True)


if __name__ == "__main__":
    main()
