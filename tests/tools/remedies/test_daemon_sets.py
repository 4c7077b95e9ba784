"""The cause and the remedies of DaemonSets, as `berth explain` prints them."""

import io
import json
from contextlib import redirect_stdout

import pytest
from testkit.worlds import a_workload, ended

from berth.api.json_objects import replaced
from berth.api.node import Taint
from berth.cli.commands.explain import explain
from berth.testing import a_node, a_pod
from berth.testing.world_api import manifest_of

PAGES = "hugepages-1Gi"


def node(name, cpu="4", **more):
    return a_node(name, cpu=cpu, memory="8Gi", **more)


def daemon_set(name="agent", *, cpu="1", port=0, limits=None, **spec):
    container = {"name": "main", "image": name, "resources": {"requests": {"cpu": cpu}, "limits": limits or {}}}
    container["ports"] = [{"containerPort": port, "hostPort": port}] if port else []
    return a_workload("DaemonSet", name, pod={"containers": [container], **spec})


def existing(*objects):
    world = ended(*objects)
    return [obj for kind in ("Node", "DaemonSet", "Pod") for obj in world.all(kind)]


@pytest.fixture
def asked(tmp_path):
    def asked(objects, *arguments):
        (tmp_path / "cluster.json").write_text(json.dumps(list(map(manifest_of, objects))))
        with redirect_stdout(io.StringIO()) as output:
            explain([*arguments, str(tmp_path / "cluster.json"), "--namespace=default", "--time=100s"])
        return output.getvalue()

    return asked


EDGE = {"role": "edge"}
CASES = {
    "no node has huge pages": (
        lambda: [node("a"), node("b"), daemon_set(limits={PAGES: "2Gi"})],
        f"It asks for 2Gi {PAGES}, and its node has none.",
        [f"reserve 2Gi of {PAGES} on a and b, and restart the kubelet there"],
    ),
    "two nodes have too few": (
        lambda: [
            *(node(name, resources={PAGES: size}) for name, size in {"a": "1Gi", "b": "1Gi", "c": "2Gi"}.items()),
            daemon_set(limits={PAGES: "2Gi"}),
        ],
        f"It asks for 2Gi {PAGES}, and its node is too small for that.",
        [f"reserve 1Gi of {PAGES} on a and b, and restart the kubelet there"],
    ),
    "a rival holds the port on some nodes": (
        lambda: [
            *existing(
                node("a", labels=EDGE), node("b", labels=EDGE), node("c"), daemon_set("old", port=80, nodeSelector=EDGE)
            ),
            daemon_set(port=80),
        ],
        "Host port 80 is taken on its node, by pods of old.",
        [
            "do without this DaemonSet on a and b: keep it off by node affinity",
            "take the DaemonSet old, which holds port 80, off a and b, if this one replaces it there",
        ],
    ),
    "a rival holds it everywhere": (
        lambda: [*existing(node("a"), node("b"), daemon_set("old", port=80)), daemon_set(port=80)],
        "Host port 80 is taken on its node, by pods of old.",
        ["take the DaemonSet old, which holds port 80, off a and b, if this one replaces it there"],
    ),
    "a critical rival holds it everywhere": (
        lambda: [
            *existing(node("a"), node("b"), daemon_set("old", port=80, priorityClassName="system-cluster-critical")),
            daemon_set(port=80),
        ],
        "Host port 80 is taken on its node, by pods of old.",
        ["change the host port from 80 to 81"],
    ),
    "nodes of two sizes are too small": (
        lambda: [node("a", "200m"), node("b", "300m"), node("c"), daemon_set()],
        "It asks for 1 CPU, and its node is too small for that.",
        ["do without this DaemonSet on a and b: keep it off by node affinity"],
    ),
    "nodes are full to different degrees": (
        lambda: [
            *map(node, "abc"),
            *(a_pod(f"on-{name}", on=name, cpu=cpu) for name, cpu in {"a": "3100m", "b": "3200m"}.items()),
            daemon_set(),
        ],
        "Its node does not have 1 CPU free.",
        ["lower the CPU request from 1 to 0.8"],
    ),
}


@pytest.mark.sampled
@pytest.mark.parametrize(("objects", "cause", "first"), CASES.values(), ids=CASES)
def test_a_daemon_set_has_one_cause_and_remedies_for_all_its_nodes(objects, cause, first, asked):
    causes = json.loads(asked(objects(), "ds/agent", "-o", "json"))["causes"]
    (example,) = (each["example"] for each in causes if each["example"]["state"] == "waiting")
    remedies = example["repairs"][: len(first)]

    assert example["cause"] == f"{cause} That holds for the DaemonSet's pods on a and b."
    assert [each["text"].partition(";")[0] for each in remedies] == first
    assert all(each["places"] == each["of"] for each in remedies)
    assert all("node" not in each["kind"].split("+") for each in example["repairs"])
    assert "None of" not in example["searched"]


@pytest.mark.slow
def test_huge_pages_are_not_taken_from_memory_that_is_in_use(asked):
    objects = [node("a"), a_pod("db", on="a", memory="7Gi"), daemon_set(limits={PAGES: "2Gi"})]
    assert "reserve 2Gi" not in asked(objects, "ds/agent")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("labels", "added"),
    [
        ({"kubernetes.io/hostname": "h"}, ',{"key":"kubernetes.io/hostname","operator":"NotIn","values":["h"]}'),
        ({}, '],"matchFields":[{"key":"metadata.name","operator":"NotIn","values":["a"]}'),
    ],
    ids=["by its label", "by its name"],
)
def test_keeping_off_preserves_the_terms_of_the_node_affinity(labels, added, asked):
    rule = {"key": "role", "operator": "Exists"}
    path = ("nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution", "nodeSelectorTerms")
    agent = daemon_set(affinity=replaced({}, path, [{"matchExpressions": [rule]}]))
    text = asked([node("a", "200m", labels=EDGE | labels), node("b", labels=EDGE), agent], "ds/agent", "-o", "wide")
    assert f'[{{"matchExpressions":[{{"key":"role","operator":"Exists"}}{added}]}}]' in text


@pytest.mark.slow
def test_cloud_names_are_short_except_in_wide_answers(asked):
    name = "ip-10-0-0-1.eu-west-1.compute.internal"
    objects = [node(name), node("b", resources={PAGES: "2Gi"}), daemon_set(limits={PAGES: "2Gi"})]
    text = asked(objects, "ds/agent")
    assert "Its node is ip-10-0-0-1." in text
    assert ".internal" not in text
    assert f"kubectl patch node/{name} " in asked(objects, "ds/agent", "-o", "wide")


@pytest.mark.slow
def test_a_taint_on_one_node_does_not_hide_the_cordon_of_another(asked):
    closed = node("b", unschedulable=True), node("c", taints=[Taint(key="dedicated", effect="NoSchedule")])
    text = asked([node("a", "1"), *closed, a_workload("Job", "big", cpu="2")], "job/big")
    assert "Node b has enough free resources, but is cordoned" in text
    assert "node c has enough free resources, but has the taint dedicated" in text
