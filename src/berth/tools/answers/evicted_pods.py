"""Finds the evicted pods that a command line names. Events are the only record of a deleted pod."""

from collections.abc import Collection

from berth.api.meta import PodUid
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.answers.pod_arguments import known_owners
from berth.tools.answers.pod_names import Named
from berth.tools.explain.cause_sentences import IDS
from berth.tools.explain.diagnosis import Diagnosis
from berth.tools.explain.messages.events import Events
from berth.tools.explain.messages.evicted import PREEMPTED, being_evicted, evicted


def past_evictions(world: SimulatedCluster, namespace: str) -> dict[str, Diagnosis]:
    """Explain the evictions that events report in a namespace, by the pod's name, the newest first."""
    stored = [each for each in world.source.events if each.get("reason") == PREEMPTED]
    events = Events(stored)
    subjects = (each.get("involvedObject") or each.get("regarding") for each in stored)
    names = {str(each.get("name")) for each in subjects if isinstance(each, dict)}
    last = [
        (event, name)
        for name in names
        for event in events.about({"kind": "Pod", "metadata": {"namespace": namespace, "name": name}})[:1]
    ]

    def with_names(message: str) -> str:
        return IDS.sub(lambda uid: pod.info.key if (pod := world.cluster.placed(PodUid(uid[0]))) else uid[0], message)

    return {
        name: evicted(f"{namespace}/{name}", with_names(event.message), event.time and f"at {event.time}", event)
        for event, name in sorted(last, reverse=True)
    }


def terminating_victims(world: SimulatedCluster, keys: Collection[str], events: Events) -> list[Diagnosis]:
    pods = (each.info.pod for each in world.cluster.placed_pods() if each.info.key in keys)
    return list(filter(None, (being_evicted(pod, events) for pod in pods)))


def past_victims(world: SimulatedCluster, named: Named) -> list[Diagnosis]:
    """Explain a workload's past evictions.

    Events name no owner, so a pod is attributed to the workload whose name is the longest prefix of the pod's name.
    """
    past = past_evictions(world, named.namespace)
    owners = known_owners(world, named.namespace) if past else {}
    is_own = {named.name: True} | {each.name: False for each in owners}
    is_own |= {each.name: True for each, above in owners.items() if named in above}

    def belongs(name: str) -> bool:
        while name := name.rpartition("-")[0]:
            if name in is_own:
                return is_own[name]
        return False

    return [found for name, found in past.items() if belongs(name)]
