import msgspec
import pytest
from testkit.live.manifests import a_node, a_pod, a_taint
from testkit.views import explain_with
from testkit.worlds import world_of

from berth.tools.explain.diagnosis import diagnosis_in
from berth.tools.explain.document import Explanation
from berth.tools.remedies.in_leader_search import own_remedies
from berth.tools.remedies.leader_remedies import for_own_workload

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
PEERS = {"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": "db"}}}
SSD = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "ssd", "operator": "Exists"}]}]}
SPREAD = {**PEERS, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
PORT = {"containers": [{"name": "main", "image": "app", "ports": [{"containerPort": 80, "hostPort": 80}]}]}
LARGE = {"containers": [{"name": "main", "image": "app", "resources": {"requests": {"memory": "900Gi"}}}]}


def answer_of_leader(world):
    dry_runs = world.scheduler.dry_runs()
    pod = world.waiting()[0]
    steps = own_remedies(dry_runs, pod)
    try:
        while True:
            next(steps)
    except StopIteration as end:
        found = explain_with(dry_runs, pod, remedies=end.value[0])
    return diagnosis_in(msgspec.json.decode(msgspec.json.encode(found), type=Explanation))


def patch_in(command):
    return msgspec.json.decode(command[command.index("[") :].removesuffix("'"))


def a_deployment(spec):
    labels = {"app": "web"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": "app"}], **spec}}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"selector": {"matchLabels": labels}, "template": template},
    }


@pytest.mark.parametrize(
    ("spec", "taints"),
    [
        pytest.param(LARGE, [], id="a memory request keeps its margin"),
        pytest.param(
            {"tolerations": [{"key": "other", "operator": "Exists"}]}, [a_taint("dedicated")], id="a taint is tolerated"
        ),
        pytest.param({"nodeSelector": {"disk": "ssd"}}, [], id="a node selector is dropped"),
        pytest.param({"affinity": {"nodeAffinity": {REQUIRED: SSD}}}, [], id="a node affinity is dropped"),
        pytest.param({"affinity": {"podAffinity": {REQUIRED: [PEERS]}}}, [], id="a pod affinity becomes preferred"),
        pytest.param({"topologySpreadConstraints": [SPREAD]}, [], id="a spread constraint becomes soft"),
        pytest.param(PORT, [], id="a host port is dropped"),
    ],
)
def test_the_deployment_gets_the_patch_that_the_leader_has_tested(spec, taints):
    world = world_of(a_node("a", taints=taints), a_pod("holder", nodeName="a", **PORT), a_deployment(spec))
    world.reconcile()
    reported = answer_of_leader(world)
    *comments, for_pod = reported.remedies[0].commands

    (remedy,) = for_own_workload(world, world.waiting()[0], reported).remedies

    assert remedy.commands[:-1] == tuple(comments)
    assert remedy.commands[-1].startswith("kubectl patch deployment/web ")
    assert patch_in(remedy.commands[-1]) == patch_in(for_pod.replace('"/spec/', '"/spec/template/spec/'))


def test_an_unknown_change_of_a_newer_leader_keeps_its_commands():
    world = world_of(a_node("a"), a_deployment({"nodeSelector": {"disk": "ssd"}}))
    world.reconcile()
    reported = answer_of_leader(world)
    remedies = (msgspec.structs.replace(reported.remedies[0], changes=({"rule": "new"},)),)

    found = for_own_workload(world, world.waiting()[0], msgspec.structs.replace(reported, remedies=remedies))

    assert found.remedies == remedies
