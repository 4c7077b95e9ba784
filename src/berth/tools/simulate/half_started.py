"""Finds the gangs that hold nodes, but lack their minimum."""

from collections import defaultdict

from berth.api.json_objects import JsonObject
from berth.api.pod import Pod
from berth.simulated.controllers.pods import is_active, phase
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.gangs import Gang, gang_of
from berth.simulated.worlds.simulated_api_server import key_in_store
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.simulate.owners import Owners
from berth.tools.simulate.results import HalfStarted


def half_started(world: SimulatedCluster, *, is_cut: bool) -> list[HalfStarted]:
    """A gang of the sources counts only if a member waits. Its other members may have succeeded, and be gone."""
    idle = {event.pod for event in world.history if event.what == "idle"}
    if not (idle or world.waiting()):
        return []
    by_gang = defaultdict[Gang, list[JsonObject]](list)
    for pod in world.all("Pod"):
        if gang := gang_of(pod, world.get):
            by_gang[gang].append(pod)
    found = []
    for gang, pods in by_gang.items():
        active = list(filter(is_active, pods))
        placed = [pod for pod in active if pod["spec"].get("nodeName")]
        members = len(placed) + sum(phase(pod) == "Succeeded" for pod in pods)
        waits = len(placed) < len(active)
        if placed and members < gang.minimum and (waits or "/".join(key_in_store(placed[0])) in idle):
            name = Owners(world).of_gang([decoded(pod, Pod) for pod in active], "/".join(gang.source[1:]))
            found.append(HalfStarted(name, members, gang.minimum, waits_for_good=waits and not is_cut))
    return found
