"""Commands give the same results whether the running pods of their sources are decoded lazily or eagerly."""

import json
import re
from pathlib import Path

import msgspec
import pytest
import zstandard
from hack.bench.commands.__main__ import write_files
from hack.bench.commands.cluster import GeneratedCluster
from testkit.live.manifests import a_node
from testkit.worlds import a_budget, a_workload, ended

from berth.api.json_objects import merge_patch, replaced, without
from berth.cli.main import main
from berth.simulated.worlds.running_pods import split
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError, Snapshot, with_all_manifests
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.records.input_budget import InputBudget
from berth.tools.remedies.search import SearchOptions
from berth.tools.sources.files import joined, read_files, read_source
from berth.tools.sources.responses import PodPages


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("KUBECONFIG", "none")


@pytest.fixture(scope="module")
def web():
    """Six running pods on three nodes, with a budget."""
    nodes = [a_node(f"n{number}", cpu="4") for number in range(3)]
    return ended(*nodes, a_workload("Deployment", "web", cpu="1", replicas=6), a_budget("web", maxUnavailable=1))


def exported(objects, name="cluster.json"):
    Path(name).write_text(json.dumps({"apiVersion": "v1", "items": objects, "kind": "List"}), "utf-8")
    return name


def lazily(*names):
    sources = [read_source(name, "default", "", InputBudget(), lazy_running_pods=True) for name in names]
    return joined(sources, lazy_running_pods=True)


def with_last_pod(world, change):
    last = world.all("Pod")[-1]
    return [change(each) if each is last else each for each in world.snapshot().objects]


@pytest.mark.slow
def test_the_cause_the_remedies_and_the_budget_are_the_same(web):
    world = SimulatedCluster(web.snapshot(), web.effective)
    world.apply(a_workload("Deployment", "big", cpu="3"))
    world.run()
    whole = world.snapshot()
    pages = PodPages()
    pages.decoded(msgspec.json.encode({"kind": "PodList", "metadata": {}, "items": world.all("Pod")}))
    objects, running = split([*world.all_but_pods(), *pages.pods])

    def answer(snapshot):
        copy = SimulatedCluster(snapshot, world.effective)
        found = CopyAnswers(copy, "test", SearchOptions(time_s=600)).about_many(copy.waiting()).causes[0].example
        return found, copy.all("PodDisruptionBudget")[0]["status"], copy.all("Pod")[-1]["metadata"]["name"]

    apart = answer(Snapshot(objects, whole.now_s, running=running))
    assert len(running) == 5
    assert apart[0].remedies[0].kind == "move"
    assert apart == answer(whole)


@pytest.mark.slow
@pytest.mark.parametrize("source", ["cluster.json", "cluster.yaml", "cluster.dump"])
def test_the_commands_print_the_same(source, monkeypatch, capsys):
    write_files(Path(), GeneratedCluster(10, 100, seed=3).objects, 10, 3, with_yaml=True)
    assert main(["dump", "cluster.json", "--config=scheduler.yaml", "-o", "cluster.dump"]) == 0

    def outputs():
        for command in ("jobs -A -o json", "queues -o json", "dump -o again.dump"):
            assert main([*command.split(), source, "--config=scheduler.yaml"]) == 0
        # The digest of annotations has a random key. A lazy pod keeps its version, since nothing stores it.
        varying = rb'"(berth.dev/other-annotations|resourceVersion)":"\w*",?|"generation":1,'
        return capsys.readouterr().out, re.sub(varying, b"", zstandard.decompress(Path("again.dump").read_bytes()))

    assert len(lazily(source).running) > 50
    lazy = outputs()
    for module in ("sources.pod_items", "records.point_in_time"):
        monkeypatch.setattr(f"berth.tools.{module}.can_load_lazily", lambda _: False)
    assert not lazily(source).running
    assert outputs() == lazy


def test_the_lazy_pods_return_to_their_places(web):
    file = exported(with_last_pod(web, lambda pod: replaced(pod, ("spec", "priority"), 5)))
    assert len(lazily(file).running) == 4
    assert with_all_manifests(lazily(file)).objects == read_files([file]).objects


@pytest.mark.parametrize(
    "change",
    [
        {"spec": {"nodeName": "missing"}},
        {"spec": {"priorityClassName": "high"}},
        {"spec": {"schedulerName": "other"}},
        {"metadata": {"namespace": "other"}},
        {"metadata": {"ownerReferences": [{"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "a", "uid": "a"}]}},
    ],
)
def test_the_first_pod_that_refers_to_something_new_is_among_the_objects(web, change):
    snapshot = lazily(exported(with_last_pod(web, lambda pod: merge_patch(pod, change))))
    assert snapshot.objects.count(merge_patch(web.all("Pod")[-1], change)) == 1


def test_a_budget_without_a_status_counts_the_lazy_pods(web):
    objects = [without(it, "status") if it["kind"] == "PodDisruptionBudget" else it for it in web.snapshot().objects]
    snapshot = lazily(exported(objects))
    assert len(snapshot.running) == 5
    (budget,) = SimulatedCluster(snapshot, web.effective).all("PodDisruptionBudget")
    assert (budget["status"]["currentHealthy"], budget["status"]["disruptionsAllowed"]) == (6, 1)


def test_no_pod_stays_lazy_if_another_source_may_change_it(web):
    file = exported(web.snapshot().objects)
    assert not lazily(file, exported(web.all("Pod")[-1:], "again.json")).running
    assert not lazily(file, exported([a_workload("Deployment", "web", replicas=2)], "new.json")).running


@pytest.mark.parametrize("cpu", ["lots", ["1"]])
def test_an_invalid_running_pod_is_named(web, cpu):
    containers = [{"name": "main", "resources": {"requests": {"cpu": cpu}}}]
    file = exported(with_last_pod(web, lambda pod: replaced(pod, ("spec", "containers"), containers)))
    with pytest.raises(InputError, match=r"cluster\.json:1: Pod default/web-\S+: .*requests\.cpu: quantities must"):
        SimulatedCluster(lazily(file), web.effective)


def test_a_number_beyond_all_floats_is_reported(web):
    file = Path(exported(with_last_pod(web, lambda pod: {**pod, "odd": "ODD"})))
    file.write_text(file.read_text("utf-8").replace('"ODD"', "1e999"), "utf-8")
    with pytest.raises(InputError, match=r"cluster\.json: an item of the list is not valid JSON: Number out of range"):
        read_files([file])
