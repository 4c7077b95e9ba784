"""Each pod of a random cluster gets an answer in time, with one cause in all views. `CAUSE_SEEDS=100` tries more."""

import asyncio
import os
import random
from itertools import count
from types import SimpleNamespace

import pytest
from testkit.fakes.listing_api import ListingApi
from testkit.live.manifests import a_node, a_pod, a_taint, keep_apart_from
from testkit.live.pending_causes import HOST, ZONE
from testkit.live.pod_groups import BuiltInGroups, members
from testkit.live.volume_claims import a_claim, a_class
from testkit.worlds import a_workload, world_of

from berth.api.json_objects import replaced
from berth.cli.flags.copy_options import rules_of
from berth.cli.flags.parsers.explain import explain_parser
from berth.cli.flags.remedy_options import search_options
from berth.tools.answers import cluster_copy_answers
from berth.tools.answers.copy_loading import answers_on
from berth.tools.answers.pod_names import Named
from berth.tools.explain.overview import limited_overview
from berth.tools.reports.explanation_text import explanation_text, overview_text
from berth.tools.sources.live import read_live, read_namespace

TIME_S = 2
LOOK_S = 0.25  # each look at the clock takes this long
VOLUMES = ("persistentvolumes", "storageclasses", "csinodes")
RIGHTS = {
    "all rights": {},
    "the role view, and nodes": {"refused": VOLUMES},
    "claims and groups of one namespace": {"local": ("persistentvolumeclaims", "podgroups")},
    "no claims and no groups": {"refused": ("persistentvolumeclaims", "podgroups")},
    "one namespace": {"refused": ("nodes", *VOLUMES), "local": ("pods",)},
}


def some_rules(chance, app):
    selector = {"matchLabels": {"app": app}}
    spread = {"maxSkew": 1, "topologyKey": chance.choice((HOST, ZONE)), "whenUnsatisfiable": "DoNotSchedule"}
    rules = [
        {"affinity": keep_apart_from(app, HOST)},
        {"topologySpreadConstraints": [spread | {"labelSelector": selector}]},
        {"containers": a_pod("", cpu="500m", host_port=80)["spec"]["containers"]},
        {"nodeSelector": {ZONE: chance.choice("abc")}},
        {"tolerations": [{"key": "gpu", "operator": "Exists"}]},
    ]
    return {name: value for rule in chance.sample(rules, chance.randint(0, 2)) for name, value in rule.items()}


def a_cluster(chance):
    """Draw the objects of a cluster in the middle of a rollout.

    Every claim, class and group that a pod names exists.
    """
    taints = ([], [], [a_taint("gpu")], [a_taint("node.kubernetes.io/not-ready")])
    nodes = [
        a_node(f"n{i}", cpu=chance.choice("24"), labels={ZONE: chance.choice("ab")}, taints=chance.choice(taints))
        for i in range(chance.randint(2, 4))
    ]
    claims = [{"metadata": {"name": "data"}, "spec": a_claim("", "disks")["spec"]}]
    kinds = {"web": "Deployment", "api": "Deployment", "db": "StatefulSet"}
    workloads = [
        a_workload(
            kind,
            name,
            cpu=chance.choice(("500m", "1", "3")),
            pod=some_rules(chance, name),
            replicas=chance.randint(1, 4),
            **({"volumeClaimTemplates": claims} if kind == "StatefulSet" else {}),
        )
        for name, kind in kinds.items()
    ]
    groups = BuiltInGroups()
    storage = a_class("disks", mode=chance.choice(("Immediate", "WaitForFirstConsumer")))
    gang = [groups.group("job", 3), *members(groups, "job", chance.randint(2, 4), cpu=chance.choice("12"))]
    world = world_of(*nodes, storage, *workloads, *gang, a_pod("big", cpu="2100m"), gates={"GenericWorkload": True})
    world.run(60)
    world.apply(replaced(workloads[0], ("spec", "template", "metadata", "annotations"), {"version": "2"}))
    world.run(chance.choice((1, 120)))
    return world.snapshot().objects


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(int(os.environ.get("CAUSE_SEEDS", "2"))))
def test_each_pod_has_one_cause(seed, monkeypatch):
    clock = count(0, LOOK_S)
    monkeypatch.setattr(cluster_copy_answers, "time", SimpleNamespace(monotonic=lambda: next(clock)))
    name, rights = list(RIGHTS.items())[seed % len(RIGHTS)]
    api = ListingApi(a_cluster(random.Random(seed)), **rights)
    snapshot = asyncio.run(read_namespace(api, "default") if name == "one namespace" else read_live(api))
    args = explain_parser().parse_args([f"--time={TIME_S}"])
    answers = answers_on(rules_of(args), snapshot, search_options(args))
    waiting = answers.world.waiting()
    listed = limited_overview(answers.world.scheduler.dry_runs(), waiting)  # as the page and berth simulate have it

    together = answers.about_namespace("", lambda _: True)

    assert "does not exist" not in overview_text(together, wide=True)
    assert sorted(key for each in together.causes for key in each.pods) == sorted(each.key for each in waiting)
    views = [together] if "groups" in name or name == "one namespace" else [together, listed]
    for pod in answers.world.all("Pod"):
        start_s = next(clock)
        alone = answers.about_one(Named("Pod", "default", pod["metadata"]["name"]))
        assert next(clock) - start_s < 3 * TIME_S
        assert "does not exist" not in explanation_text(alone, wide=True)
        for example in (each.example for view in views for each in view.causes if alone.pod in each.pods):
            assert example.state == alone.state
            assert example.cause == alone.cause or alone.state == "fits"
