"""Measures the CPU time of the search for one large gang. Needs no server.

python -m bench.group_decisions --nodes 5000 --members 1000
"""

import argparse
import time
from collections.abc import Iterator, Sequence

from testkit.builders.groups import a_member, members_of
from testkit.drivers.group_search import SearchWorld, apart, nodes_with

from berth.api.pod import Pod
from berth.testing.builders import a_node


def gangs(size: int) -> Iterator[tuple[str, list[Pod]]]:
    """The last node has one GPU less than the gang has members."""
    yield "equal members", members_of("g", size, cpu="1")
    yield "labelled by index", [a_member(f"p{i}", cpu="1", labels={"index": str(i)}) for i in range(size)]
    yield "four sizes in turn", [a_member(f"p{i}", cpu=str(1 + i % 4)) for i in range(size)]
    yield "one per node", members_of("g", size, cpu="1", labels={"role": "w"}, spec=apart("w", "host"))
    yield "all different", [a_member(f"p{i}", cpu=f"{1 + i}m") for i in range(size)]
    yield "one GPU is missing", members_of("g", size, requests={"example.com/gpu": "1"})
    yield "the last is too large", [*members_of("g", size - 1, cpu="1"), a_member("last", cpu="999")]


def main(arguments: Sequence[str] | None = None) -> None:
    parser = argparse.ArgumentParser(prog="bench.group_decisions", description="The cost of deciding one gang.")
    parser.add_argument("--nodes", type=int, default=5000, help="%(default)s if absent")
    parser.add_argument("--members", type=int, default=1000, help="%(default)s if absent")
    options = parser.parse_args(arguments)
    last = a_node("gpu", pods=str(options.members), resources={"example.com/gpu": str(options.members - 1)})
    world = SearchWorld([*nodes_with(*[16] * (options.nodes - 1)), last])
    print(f"{'':24}{'ms of CPU':>10}{'steps':>8}  result")
    for name, members in gangs(options.members):
        with world.search(leaf := world.leaf(members)) as search:
            start_s = time.process_time()
            decision = search.place(leaf)
            spent_ms = (time.process_time() - start_s) * 1000
        print(f"{name:24}{spent_ms:10.1f}{search.greedy.steps:8}  {decision.status.code.label} by {decision.method}")


if __name__ == "__main__":
    main()
