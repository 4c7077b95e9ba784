"""Formats the free and the requested resources at the end of a simulation, for `berth simulate -o wide`."""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from berth.api.requests import CPU, MEMORY, PODS, quantity_text
from berth.tools.explain.formatting import counted, quantity_like, resource_text
from berth.tools.reports.terminal import table
from berth.tools.simulate.results import ClusterUse, FreeResource, NodeUse, RoomForPods, RunResult

_MAX_AMOUNTS: Final = 4  # that are listed with their nodes; more do not fit on a line


def cell_text(resource: str, amount: int) -> str:
    """Format an *amount* of a resource for a table. CPU is converted from millicores, so 500 becomes ``0.5``."""
    return f"{amount / 1000:.15g}" if resource == CPU else quantity_text(resource, amount)


def in_demand(*uses: ClusterUse) -> list[str]:
    """Return the names of the resources worth showing: CPU, and any other node resource that some pod requests."""
    wanted = {CPU, *(name for use in uses for each in use.room for name in each.requests)}
    resources = (each for use in uses for each in use.resources if each.resource != PODS)
    return list(
        dict.fromkeys(item.resource for item in resources if item.free < item.allocatable or item.resource in wanted)
    )


def totals_of(use: ClusterUse, resource: str) -> FreeResource:
    """Return the totals of a resource. Reserved devices do not count as free."""
    totals = next((each for each in use.resources if each.resource == resource), FreeResource(resource, 0, 0, 0))
    if not totals.reserved:
        return totals
    largest = max(_unreserved(each, resource) for each in use.nodes if not each.cordoned)
    return replace(totals, free=totals.free - totals.reserved, largest=largest)


def free_text(node: NodeUse, resource: str) -> str:
    if resource not in node.free:
        return "-"
    reserved = node.reserved.get(resource)
    return cell_text(resource, _unreserved(node, resource)) + (f" (+{reserved} reserved)" if reserved else "")


def _unreserved(node: NodeUse, resource: str) -> int:
    return node.free.get(resource, 0) - node.reserved.get(resource, 0)


def _headroom_of_waiting(run: RunResult) -> RoomForPods | None:
    """Return how many more pods fit that are like the first waiting pod with requests."""
    waiting = {each.workload for each in run.waiting}
    return next((each for each in run.after.room if each.like in waiting and each.requests), None)


def free_table(run: RunResult) -> list[str]:
    names = in_demand(run.after)
    headroom = _headroom_of_waiting(run)
    rows = [["", "free in total", "most on one node"]]
    if headroom:
        rows[0].append(f"a pod of {headroom.like.removeprefix('default/')} requests")
    for name in names:
        totals = totals_of(run.after, name)
        requested = headroom.requests.get(name, 0) if headroom else 0  # so that the units match the printed cause
        amounts = (totals.free, totals.largest, requested) if requested else (totals.free, totals.largest)
        rows.append([resource_text(name), *(quantity_like(name, each, requested) for each in amounts)])
    if run.waiting and any(each.free[PODS] <= 0 for each in run.after.nodes if not each.cordoned):
        totals = totals_of(run.after, PODS)
        rows.append([PODS, str(totals.free), str(totals.largest), "1" if headroom else ""])
    return [f"  {line}" for line in table(rows, range(1, 4))] if names else []


def resource_facts(run: RunResult) -> Iterator[tuple[str, str]]:
    """Yield labelled rows on how the free resources are spread over the nodes, and on the total requests."""
    for name in in_demand(run.after):
        yield f"Free {resource_text(name)}", _per_node(run.after, name)
        if reserved := totals_of(run.after, name).reserved:
            yield f"Reserved {resource_text(name)}", f"{reserved} idle, which only the jobs with a reservation may use"
    headroom = _headroom_of_waiting(run)
    if headroom and not headroom.fit and (in_one_piece := min(headroom.in_one_piece.values(), default=0)):
        pods = f"{counted(in_one_piece, 'more pod')} of {headroom.like.removeprefix('default/')}"
        yield "Fragmentation", f"{pods} would fit if the free resources were all on one node"
    yield from _requests(run)


def _requests(run: RunResult) -> Iterator[tuple[str, str]]:
    sums = Counter[str]()
    for node in run.after.nodes:
        for pod in node.pods:
            sums.update(pod.requests)
    for waiting in run.waiting:
        sums.update(waiting.requests)
    pods = "running and waiting pods" if run.waiting else "pods"
    for name in sorted(sums.keys() - {PODS}, key=lambda each: (each not in (CPU, MEMORY), each)):
        if sums[name]:
            allocatable = cell_text(name, totals_of(run.after, name).allocatable)
            text = f"the {pods} request {cell_text(name, sums[name])}, and the schedulable nodes have {allocatable}"
            yield f"Total {resource_text(name)}", text


def _per_node(use: ClusterUse, resource: str) -> str:
    counts = Counter(_unreserved(each, resource) for each in use.nodes if not each.cordoned and resource in each.free)
    if len(counts) > _MAX_AMOUNTS:
        ordered = sorted(counts.elements())
        least, median, most = (cell_text(resource, ordered[at]) for at in (0, len(ordered) // 2, -1))
        return f"a node has from {least} to {most} free, median {median}"
    return ", ".join(
        f"1 node has {cell_text(resource, amount)} free"
        if nodes == 1
        else f"{nodes} nodes have {cell_text(resource, amount)} free each"
        for amount, nodes in sorted(counts.items())
    )
