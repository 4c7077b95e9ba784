import pytest
from testkit.builders.config import a_document
from testkit.worlds import a_workload

from berth.api.json_objects import replaced
from berth.simulated.worlds.snapshot import Snapshot
from berth.testing import an_object
from berth.testing.world_config import world_config
from berth.tools.simulate.scenario import Scenario
from berth.tools.simulate.sizing.attempts import Attempt
from berth.tools.simulate.sizing.new_cluster import USUAL_SIZE, NodeShape, without_nodes
from berth.tools.simulate.sizing.precreated_pods import Prepared
from berth.tools.simulate.sizing.spare_resources import SpareResources

HOST = "kubernetes.io/hostname"
ZONE = "topology.kubernetes.io/zone"
SHAPE = NodeShape({"cpu": 4000, "memory": 16 << 30, **USUAL_SIZE}, {}, {}, ["zone-a", "zone-b"])
OWN_PODS = {"labelSelector": {"matchLabels": {"app": "web"}}}
CLAIM = {"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}


def web(replicas=2, cpu="1", **pod):
    return a_workload("Deployment", "web", cpu=cpu, replicas=replicas, pod=pod)


def affinity(kind, key):
    return {kind: {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": key, **OWN_PODS}]}}


def attempt_of(objects, count=4, config=None):
    snapshot = without_nodes(Snapshot(list(objects)), [])
    effective = world_config((), {}, config and a_document(**config), None, {})
    return Attempt(Prepared(snapshot), effective, Scenario(order="created"), SHAPE, count, 0, lambda *_: None)


def proofs(attempt):
    """Return which of three facts are proven: the pods survive each node, each zone, and a zone in any placement."""

    def covers(*numbers):
        names = {f"node-{number}" for number in numbers}
        return attempt.spare_resources.cover(names, [pod for pod in attempt.placed if pod.pod.spec.node_name in names])

    proven = {
        "node": all(map(covers, range(1, 5))),
        "zone": covers(1, 3) and covers(2, 4),
        "any": attempt.spare_resources.cover_any_placement(6, "zone"),
    }
    return " ".join(name for name, is_proven in proven.items() if is_proven)


SPREAD = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule", **OWN_PODS}
CASES = {
    "plain pods": ([web()], "node zone any"),
    "pods that just fill the remaining zone": ([web(8)], "node zone any"),
    "one pod too many for the remaining zone": ([web(9)], "node any"),
    "pods that need more than three nodes": ([web(13)], ""),
    "a DaemonSet takes the spare CPUs": ([web(10), a_workload("DaemonSet", "agent")], ""),
    "a DaemonSet leaves enough": ([web(6), a_workload("DaemonSet", "agent")], "node zone any"),
    "a DaemonSet selects a later node": (
        [web(), a_workload("DaemonSet", "agent", pod={"nodeSelector": {HOST: "node-5"}})],
        "node zone",
    ),
    "a label of all nodes": ([web(nodeSelector={"kubernetes.io/os": "linux"})], "node zone any"),
    "a selected zone": ([web(nodeSelector={ZONE: "zone-a"})], "node"),
    "a selected node": ([web(nodeSelector={HOST: "node-1"})], ""),
    "anti-affinity with a spare node": ([web(3, affinity=affinity("podAntiAffinity", HOST))], "node"),
    "anti-affinity without a spare node": ([web(4, affinity=affinity("podAntiAffinity", HOST))], ""),
    "pod affinity": ([web(affinity=affinity("podAffinity", ZONE))], ""),
    "a required spread": ([web(topologySpreadConstraints=[SPREAD])], ""),
    "a preferred spread": (
        [web(topologySpreadConstraints=[SPREAD | {"whenUnsatisfiable": "ScheduleAnyway"}])],
        "node zone any",
    ),
    "a volume in a zone": (
        [a_workload("StatefulSet", "db", volumeClaimTemplates=[{"metadata": {"name": "data"}, **CLAIM}])],
        "node",
    ),
    "an ephemeral volume": ([web(volumes=[{"name": "data", "ephemeral": {"volumeClaimTemplate": CLAIM}}])], ""),
    "pods that stay on a lost node": ([web(tolerations=[{"operator": "Exists", "effect": "NoExecute"}])], ""),
    "pods that may return to a lost node": ([web(tolerations=[{"operator": "Exists", "effect": "NoSchedule"}])], ""),
    "a pending pod": ([web(), a_workload("Deployment", "huge", cpu="5")], ""),
    "pods that could preempt others": (
        [
            an_object("scheduling.k8s.io/v1", "PriorityClass", "high", value=10),
            web(priorityClassName="high"),
            a_workload("Deployment", "low"),
        ],
        "",
    ),
}


@pytest.mark.parametrize(("objects", "proven"), CASES.values(), ids=CASES)
def test_a_failure_is_covered_only_if_its_outcome_is_certain(objects, proven):
    assert proofs(attempt_of(objects)) == proven


def with_plugins(**plugins):
    return {"profiles": [{"plugins": plugins}]}


CONFIGS = {
    "quotas": with_plugins(multiPoint={"enabled": [{"name": "CapacityScheduling"}]}),
    "gangs": with_plugins(multiPoint={"enabled": [{"name": "VolcanoGangs"}]}),
    "no filter for taints": with_plugins(filter={"disabled": [{"name": "TaintToleration"}]}),
    "a sample of the nodes": {"percentageOfNodesToScore": 50},
}


@pytest.mark.parametrize("config", CONFIGS.values(), ids=CONFIGS)
def test_a_configuration_with_further_rules_is_left_to_the_simulation(config):
    group = an_object("scheduling.volcano.sh/v1beta1", "PodGroup", "web", namespace="default", spec={"minMember": 2})
    members = replaced(web(), ("spec", "template", "metadata", "annotations"), {"scheduling.k8s.io/group-name": "web"})
    attempt = attempt_of([group, members], config=config)
    assert len(attempt.placed) == 2
    assert proofs(attempt) == ""


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("objects", [objects for objects, _ in CASES.values()], ids=list(CASES))
def test_the_outcome_equals_that_of_simulating_every_failure(objects, monkeypatch):
    def outcomes():
        attempt = attempt_of(objects)
        return [attempt.after(failure, lambda _share: None) for failure in ("node", "zone")]

    with_proofs = outcomes()
    monkeypatch.setattr(SpareResources, "cover", lambda *_: False)
    assert with_proofs == outcomes()
