"""The number of `berth size` holds all pods in `berth simulate`, and one fewer does not. `SIZE_SEEDS` tries more."""

import io
import json
import os
import random
from contextlib import redirect_stdout

import pytest
from testkit.worlds import a_workload

from berth.cli.commands.simulate import simulate
from berth.cli.commands.size import size
from berth.testing import an_object
from berth.tools.simulate.sizing.new_cluster import USUAL_SIZE, NodeShape

pytestmark = pytest.mark.slow

ZONE = "topology.kubernetes.io/zone"
HOST = "kubernetes.io/hostname"
SHAPE = NodeShape({"cpu": 4000, "memory": 16 << 30, **USUAL_SIZE}, {}, {}, ["zone-a", "zone-b", "zone-c"])


def random_rule(draw, name):
    selector = {"matchLabels": {"app": name}}
    spread = {"maxSkew": 1, "topologyKey": draw.choice([ZONE, HOST]), "whenUnsatisfiable": "DoNotSchedule"}
    apart = {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": HOST, "labelSelector": selector}]}
    return draw.choice(
        [
            {},
            {"topologySpreadConstraints": [{**spread, "labelSelector": selector}]},
            {"affinity": {"podAntiAffinity": apart}},
            {"nodeSelector": {ZONE: draw.choice(SHAPE.zones)}},
            {"priorityClassName": "high"},
        ]
    )


def random_objects(draw):
    yield an_object("scheduling.k8s.io/v1", "PriorityClass", "high", value=10)
    if draw.random() < 0.5:
        yield a_workload("DaemonSet", "agent", cpu=draw.choice(["100m", "1"]))
    for name in "abc"[: draw.randint(1, 3)]:
        kind = draw.choice(["Deployment", "Deployment", "StatefulSet", "Job"])
        count = {"parallelism" if kind == "Job" else "replicas": draw.randint(1, 3)}
        yield a_workload(
            kind, name, cpu=draw.choice(["300m", "1", "1500m", "2500m"]), pod=random_rule(draw, name), **count
        )
        if kind != "Job" and draw.random() < 0.3:
            spec = {"scaleTargetRef": {"kind": kind, "name": name}, "minReplicas": draw.randint(1, 4)}
            yield an_object("autoscaling/v2", "HorizontalPodAutoscaler", name, spec=spec)


def answer(command, file, objects, *flags):
    file.write_text(json.dumps(objects), encoding="utf-8")
    with redirect_stdout(io.StringIO()) as output:
        assert command([str(file), "--namespace=default", "-o", "json", *flags]) == 0
    return json.loads(output.getvalue())


@pytest.mark.parametrize("seed", range(int(os.environ.get("SIZE_SEEDS", "1"))))
def test_the_number_holds_all_pods_and_one_fewer_does_not(seed, tmp_path):
    objects = list(random_objects(random.Random(seed)))
    file = tmp_path / "objects.json"
    found = answer(size, file, objects, "--node", "cpu=4,memory=16Gi")

    def holds(count, order):
        flags = "--order", order, "--runs", str(found["runs"])
        (run,) = answer(simulate, file, [*SHAPE.nodes(count), *objects], *flags)["runs"]
        return not run["repeats"]["waits"]

    in_order = found["nodesInOrder"]
    assert holds(in_order, "created")
    assert in_order == 1 or not holds(in_order - 1, "created")
    if found["nodes"] < in_order:
        assert holds(found["nodes"], "largest-first")
    assert found["nodes"] == 1 or not holds(found["nodes"] - 1, "largest-first")
    assert in_order <= found["nodeLoss"]["nodes"] <= found["zoneLoss"]["nodes"]
