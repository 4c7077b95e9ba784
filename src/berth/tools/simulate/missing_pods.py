"""Finds the workloads whose pods were never created, and which therefore show no waiting pod."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from berth.api.json_objects import JsonObject, section
from berth.simulated.controllers.pods import is_active, is_terminating
from berth.simulated.controllers.state import Id, controller_of, id_of
from berth.simulated.worlds.simulated_api_server import key_in_store
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import title_of
from berth.simulated.worlds.workloads import has_template
from berth.tools.explain.formatting import counted, listed, quoted
from berth.tools.explain.messages.events import Events
from berth.tools.explain.workloads.missing_pods import refusal_of, true_condition
from berth.tools.simulate.owners import Owners

_KINDS: Final = ("Deployment", "ReplicaSet", "ReplicationController", "StatefulSet", "DaemonSet", "Job")


def missing_pods(world: SimulatedCluster) -> dict[Id, str]:
    """Return a message for each workload whose pods the API server rejects, or that has no pod in the inputs."""
    events = Events(world.source.events)
    owners = Owners(world)
    pods = defaultdict[Id, list[JsonObject]](list)
    for pod in world.all("Pod"):
        for owner in owners.above(pod):
            pods[owner].append(pod)
    found = {}
    for kind in _KINDS:
        for workload in world.all(kind):
            key = id_of(kind, workload)
            has_known_owner = kind == "ReplicaSet" and (above := owners.above(workload)) and world.get(*above[0])
            if not has_known_owner and (text := _sentence(workload, pods[key], events)):
                found[key] = text
    return found


def daemon_sets_without_nodes(world: SimulatedCluster, manifests: Sequence[JsonObject]) -> Iterator[str]:
    """Yield a warning that lists the new DaemonSets in *manifests* that match no node of the simulated cluster.

    This is not an error, because they may be meant for nodes that are not simulated.
    """
    new = (each for each in manifests if each["kind"] == "DaemonSet" and not each["metadata"].get("uid"))
    stored = filter(None, (world.get("DaemonSet", *key_in_store(each)) for each in new))
    if titles := dict.fromkeys(title_of(each) for each in stored if not _wanted(each)):
        yield f"No node matches the nodeSelector, affinity and tolerations of {listed(titles)}."


def suspended_jobs(world: SimulatedCluster) -> Iterator[str]:
    """Yield a note that lists the suspended Jobs, which create no pods until they are resumed."""
    if titles := [title_of(each) for each in world.all("Job") if each["spec"].get("suspend")]:
        yield f"These are suspended, so their pods are not counted: {listed(titles)}."


def _sentence(workload: JsonObject, pods: list[JsonObject], events: Events) -> str:
    wanted = 0 if is_terminating(workload) else _wanted(workload)
    lacking = wanted - sum(map(is_active, pods))
    if (rejection := refusal_of(workload, events)) and (lacking > 0 or _is_rolling(workload)):
        detail = quoted(rejection.quote) if rejection.quote else rejection.clause
        return f"{title_of(workload)} {rejection.lead}: {detail}."
    lacks_all_pods = lacking > 0 and not pods
    if not lacks_all_pods:
        return ""
    if has_template(workload) and controller_of(workload) is None:
        return f"{title_of(workload)} wants {counted(wanted, 'pod')}, but no source has one."
    return ""


def _wanted(workload: JsonObject) -> int:
    spec = section(workload, "spec")
    status = section(workload, "status")
    if workload["kind"] == "DaemonSet":
        return int(status.get("desiredNumberScheduled", 0))
    if workload["kind"] != "Job":
        return int(spec.get("replicas", 0))
    if spec.get("suspend") or true_condition(workload, "Complete", "Failed"):
        return 0
    parallelism = spec.get("parallelism", 1)
    return int(min(parallelism, spec.get("completions", parallelism) - status.get("succeeded", 0)))


def _is_rolling(workload: JsonObject) -> bool:
    """Return True if a Deployment has fewer updated pods than it wants, however many old ones run."""
    return workload["kind"] == "Deployment" and int(workload["status"].get("updatedReplicas", 0)) < _wanted(workload)
