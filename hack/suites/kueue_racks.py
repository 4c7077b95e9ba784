"""The case of `hack.suites.kueue` in which Kueue's topology-aware scheduling and NetworkTopology place the same jobs.

Kueue gets Workloads on the real API server, and its admissions name the nodes. Berth's core gets the pods in virtual
time. Both see each start and end in the same order, and no job ever waits.
"""

import time

from testkit.drivers.rack_cluster import RackCluster
from testkit.generators.rack_jobs import GPUS_PER_NODE, LEVELS, TREES, Tally, in_turn, nodes_of, seeded_jobs
from testkit.live import kueue
from testkit.live.quotas import a_team_pod
from testkit.servers.client import NODES, object_path

from berth.api.json_objects import merge_patch, section

JOBS = 300  # about 80 fill the cluster
SEED = 1
PATIENCE_S = 90.0
POLL_S = 0.05  # each job waits for the one before it
READY = {"type": "Ready", "status": "True"}
HOST = "kubernetes.io/hostname"


def racks(team):
    """Berth uses no more racks than Kueue does, on either tree."""
    head = {"apiVersion": kueue.API_VERSION, "metadata": {"name": team.name}}
    team.api.create(head | {"kind": "Topology", "spec": {"levels": [{"nodeLabel": it} for it in (*LEVELS, HOST)]}})
    flavor = {"nodeLabels": {"team": team.name}, "topologyName": team.name}
    team.api.create(head | {"kind": "ResourceFlavor", "spec": flavor})
    queue = kueue.a_cluster_queue(team.name, 10**6)
    queue["spec"]["resourceGroups"][0]["flavors"][0]["name"] = team.name
    team.api.create(queue)
    team.api.create(kueue.a_local_queue(team.name, team.name, team.name))
    worse = []
    for name, make in TREES.items():
        tree = make()
        turns = list(in_turn(seeded_jobs(JOBS, len(tree), SEED), len(tree)))
        berth = RackCluster(tree)
        berth.follow(turns)
        _print(f"{name}, Berth", berth.tally)
        ready = {"metadata": {"labels": {"team": team.name}}, "status": {"conditions": [READY]}}
        for node in nodes_of(tree):
            team.api.create(merge_patch(node, ready))
        tally = _placed_by_kueue(team, tree, turns)
        _print(f"{name}, Kueue", tally)
        worse += [name] if berth.tally.used > tally.used else []
        team.api.delete(NODES, params={"labelSelector": f"team={team.name}"})
    assert not worse, f"Berth uses more racks than Kueue on {worse[0]}"


def _placed_by_kueue(team, tree, turns):
    """Each job prefers one rack, so that single pods are packed too. At the end, no Workload is left."""
    tally = Tally(tree)
    paths = {}
    whole = _submit(team, "all-nodes", len(tree), {"unconstrained": True})  # it is admitted once Kueue knows them all
    _admitted_nodes(team, whole)
    team.api.delete(whole)
    for job, starts in turns:
        if starts:
            paths[job.name] = _submit(team, job.name, job.size, {"preferred": LEVELS[-1]})
            tally.start(job, _admitted_nodes(team, paths[job.name]))
        else:
            team.api.delete(paths.pop(job.name))  # one watch tells Kueue of this and of the next Workload, in order
            tally.end(job)
    for path in paths.values():
        team.api.delete(path)
    return tally


def _submit(team, name, size, request):
    template = {"spec": a_team_pod(team.name, name, GPUS_PER_NODE, restartPolicy="Never")["spec"]}
    pod_set = {"name": "main", "count": size, "template": template, "topologyRequest": request}
    head = {"apiVersion": kueue.API_VERSION, "kind": "Workload", "metadata": {"name": name, "namespace": team.name}}
    return object_path(team.api.create(head | {"spec": {"queueName": team.name, "podSets": [pod_set]}}))


def _admitted_nodes(team, path):
    (pod_set,) = _admission(team, path)["podSetAssignments"]
    nodes = []
    for part in pod_set["topologyAssignment"]["slices"]:
        hosts = part["valuesPerLevel"][-1]
        names = hosts.get("individual") or {"roots": [hosts["universal"]]}
        nodes += [f"{names.get('prefix', '')}{root}{names.get('suffix', '')}" for root in names["roots"]]
    return nodes


def _admission(team, path):
    end_s = time.monotonic() + PATIENCE_S
    while "admission" not in (status := section(team.api.get(path), "status")):
        if time.monotonic() > end_s:
            raise TimeoutError(f"waited {PATIENCE_S:g} s for the admission of {path}, whose status is {status}")
        time.sleep(POLL_S)
    return status["admission"]


def _print(title, it):
    print(
        f"    {title}: {it.gangs} gangs use {it.used} racks, {it.used / it.needed:.3f} times those needed;"
        f" {it.tightest / it.gangs:.1%} take the fewest possible",
        flush=True,
    )
