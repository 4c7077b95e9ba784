"""Suggests waiting for a node that an autoscaler has announced. This is the only remedy that is not simulated."""

from collections.abc import Iterator

from berth.api.pod import Pod
from berth.simulated.worlds.core_link import decoded
from berth.tools.explain.messages.events import Events
from berth.tools.explain.remedy import Remedy
from berth.tools.remedies.commands import wait_command
from berth.tools.remedies.disruption_prices import Prices
from berth.tools.remedies.workload import Workload


def waits_for_node(workload: Workload, events: Events, prices: Prices) -> Iterator[Remedy]:
    """Yield the remedy "wait" if a node autoscaler has announced a new node in an Event about the pending pod.

    The remedy also reports how many of the workload's pending pods it helps. Only pods with such an Event count,
    because the autoscaler may not have seen the others yet.
    """
    own = events.autoscaler(decoded(workload.members[0], Pod))
    if own is None or not own.is_coming:
        return
    waiting = (*workload.members, *workload.replicas)
    served = [each for each in waiting if (answer := events.autoscaler(decoded(each, Pod))) and answer.is_coming]
    yield Remedy(
        kind="wait",
        price=float(prices["wait"]),
        text=f"wait for the node that {own.reporter} has announced (not tried)",
        who=own.reporter,
        changes=({"announcement": own.message},),
        commands=(wait_command(served),),
        places=len(served),
        of=workload.lacking,
    )
