"""`berth release-holds` on the embedded API server. `tests/integration/test_placeholder_chart.py` has a real one."""

import pytest
from testkit.live.manifests import a_node, a_pod, a_taint
from testkit.servers.client import NODES
from testkit.servers.clusters import EmbeddedCluster

from berth.api.move_taints import MOVE_TAINT_KEY
from berth.api.placeholders import FOR_POD, FOR_SCHEDULER, PLACEHOLDER
from berth.cli.main import main
from berth.kube.errors import ForbiddenError
from berth.kube.session import ApiSession
from berth.tools.mover.move_requests import HOLDER

OTHER_SCHEDULER = "second"
FOREIGN = {"key": "example.com/draining", "effect": "NoExecute", "timeAdded": "2030-01-01T00:00:00Z"}
GATES = [{"name": PLACEHOLDER}]
PLACEHOLDERS = {"default/one", "kube-public/two"}
MOVES = {"a=web", "b=web", "b=berth-packing", "a is annotated", "b is annotated"}
OTHERS = {"default/only-labelled", "default/only-gated", "a="}


def a_placeholder(namespace, name, scheduler_name):
    pod = a_pod(name, labels={PLACEHOLDER: "true"}, schedulingGates=GATES)
    pod["metadata"] |= {"namespace": namespace, "annotations": {FOR_POD: "team/web", FOR_SCHEDULER: scheduler_name}}
    return pod


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setattr("berth.tools.doctor.paged_lists._PAGE", 1)
    taints = {
        "a": [FOREIGN, a_taint(MOVE_TAINT_KEY, "web")],
        "b": [
            {**a_taint(MOVE_TAINT_KEY, "web"), "effect": "PreferNoSchedule"},
            a_taint(MOVE_TAINT_KEY, "berth-packing"),
        ],
    }
    with EmbeddedCluster(tmp_path) as started:
        api = started.api
        for name, each in taints.items():
            api.create(a_node(name))
            api.patch(f"{NODES}/{name}", {"metadata": {"annotations": {HOLDER: "run"}}, "spec": {"taints": each}})
        api.create(a_placeholder("default", "one", "berth"))
        api.create(a_placeholder("kube-public", "two", OTHER_SCHEDULER))
        api.create(a_pod("only-labelled", labels={PLACEHOLDER: "true"}))
        api.create(a_pod("only-gated", schedulingGates=GATES))
        api.patch("/api/v1/namespaces/default/pods/one/status", {"status": {"nominatedNodeName": "a"}})
        yield started


def release(cluster, *words):
    return main(["release-holds", *words, f"--kubeconfig={cluster.kubeconfig}"])


def removed(cluster):
    left = {"{namespace}/{name}".format(**pod["metadata"]) for pod in cluster.api.items("/api/v1/pods")}
    for node in cluster.api.items(NODES):
        name = node["metadata"]["name"]
        left |= {f"{name}={taint.get('value', '')}" for taint in node["spec"].get("taints") or ()}
        left |= {f"{name} is annotated" for key in node["metadata"].get("annotations", ()) if key == HOLDER}
    return (PLACEHOLDERS | MOVES | OTHERS) - left


CHOICES = {
    "all by default": ([], PLACEHOLDERS | MOVES),
    "only placeholders": (["--only=placeholders"], PLACEHOLDERS),
    "two kinds": (["--only=moves", "--only=placeholders"], MOVES | PLACEHOLDERS),
    "those of one scheduler": (["berth"], {"default/one"}),
    "one move, whose annotation stays with another taint": (["web"], {"a=web", "b=web", "a is annotated"}),
    "those of an unknown name": (["another"], set()),
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("words", "wanted"), CHOICES.values(), ids=CHOICES)
def test_exactly_the_chosen_holds_are_removed(words, wanted, cluster):
    assert release(cluster, *words) == 0
    assert removed(cluster) == wanted
    assert FOREIGN in cluster.api.get(f"{NODES}/a")["spec"]["taints"]


def test_each_removal_has_a_line(cluster, capsys):
    for words in (["berth"], ["berth"], ["berth", "--only=placeholders"]):
        release(cluster, *words)
    assert capsys.readouterr().out.splitlines() == [
        "the placeholder default/one for team/web on a is deleted",
        "No node is held.",
        "There is no placeholder to remove.",
    ]


REFUSED = {
    "to list pods": ("GET /api/v1/pods", MOVES, "placeholders"),
    "to delete in one namespace": (
        "DELETE /api/v1/namespaces/default",
        {"kube-public/two"} | MOVES,
        "placeholders",
    ),
    "to patch nodes": (f"PATCH {NODES}", PLACEHOLDERS, "moves"),
    "to read anything": ("GET /api/v1", set(), "moves"),
}


def refuse(monkeypatch, refused):
    request = ApiSession.request

    async def refusing(session, method, path, *more, **options):
        if f"{method} {path}".startswith(refused):
            raise ForbiddenError(403, "Forbidden", "not yours")
        return await request(session, method, path, *more, **options)

    monkeypatch.setattr(ApiSession, "request", refusing)


@pytest.mark.parametrize(("refused", "wanted", "kind"), REFUSED.values(), ids=REFUSED)
def test_a_missing_right_is_reported_and_stops_nothing_else(refused, wanted, kind, cluster, capsys, monkeypatch):
    refuse(monkeypatch, refused)
    assert release(cluster) == 1
    assert removed(cluster) == wanted
    printed = capsys.readouterr()
    assert f"Error: {kind}: 403 Forbidden: not yours\n" in printed.err
    assert "No node is held." not in printed.out


def test_an_unknown_kind_is_rejected_before_anything_is_removed(cluster, capsys):
    with pytest.raises(SystemExit) as stopped:
        release(cluster, "--only=moves", "--only=taints")
    assert stopped.value.code == 2
    assert "--only: invalid choice: 'taints'" in capsys.readouterr().err
    assert removed(cluster) == set()


def test_what_changes_before_its_removal_is_checked_again(cluster, monkeypatch):
    def replace_placeholder():
        cluster.api.delete("/api/v1/namespaces/default/pods/one")
        cluster.api.create(a_pod("one"))

    changes = {
        "DELETE /api/v1/namespaces/default/pods/one": replace_placeholder,
        f"PATCH {NODES}/a": lambda: cluster.api.patch(f"{NODES}/a", {"spec": {"taints": [a_taint("late", "1")]}}),
        f"PATCH {NODES}/b": lambda: cluster.api.delete(f"{NODES}/b"),
    }
    request = ApiSession.request

    async def late(session, method, path, *more, **options):
        changes.pop(f"{method} {path}", lambda: None)()
        return await request(session, method, path, *more, **options)

    monkeypatch.setattr(ApiSession, "request", late)
    assert release(cluster) == 0
    assert changes == {}
    assert "default/one" not in removed(cluster)
    assert [node["spec"]["taints"] for node in cluster.api.items(NODES)] == [[a_taint("late", "1")]]
