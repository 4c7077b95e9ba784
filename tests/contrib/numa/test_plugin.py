import json
import random
from pathlib import Path

import pytest
from testkit.fakes.numa_kubelet import GPU, PLUGIN, Kubelet, a_report
from testkit.live.pod_groups import CustomGroups
from testkit.live.quotas import a_gpu_node, a_quota, a_team_pod, in_namespace
from testkit.simulations import printed

from berth.api.json_objects import merge_patch
from berth.cli.commands.dump import dump
from berth.cli.commands.explain import explain
from berth.testing import a_pod, a_world

EXAMPLE = Path(__file__).parents[3] / "examples" / "numa"


def config_with(*others, **args):
    enabled = [{"name": PLUGIN}, *({"name": each} if isinstance(each, str) else each for each in others)]
    disabled = [{"name": "PrioritySort"}] * ("Coscheduling" in others)
    profile = {
        "plugins": {"multiPoint": {"enabled": enabled, "disabled": disabled}},
        "pluginConfig": [{"name": PLUGIN, "args": args}],
    }
    return {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", "profiles": [profile]}


class Site:
    """The scheduler, and kubelets that admit new pods in a random order, and report only when they are told to."""

    def __init__(self, count=1, *others, seed=0, has_fingerprint=True):
        self.kubelets = [Kubelet(f"n{number}", has_fingerprint=has_fingerprint) for number in range(count)]
        self.world = a_world(*(a_gpu_node(each.name) for each in self.kubelets), config=config_with(*others))
        self.pods = {}
        self.refused = []
        self._chance = random.Random(seed)
        self.report()

    def add(self, *, team="default", group="", priority=0, on="", **gpus):
        spec = {"priority": priority} | ({"nodeName": on} if on else {})
        pods = {name: a_team_pod(team, name, count, **spec) for name, count in gpus.items()}
        if group:
            pods = {name: CustomGroups().join(pod, group) for name, pod in pods.items()}
            self.world.update(in_namespace(team, CustomGroups().group(group, len(pods))))
        self.pods |= pods
        self.world.update(*pods.values())
        return self.run()

    def end(self, *names):
        self.world.delete(*map(self.pods.pop, names))
        return self.run()

    def report(self, *kubelets):
        self.world.update(*(each.report() for each in kubelets or self.kubelets))
        return self.run()

    def run(self):
        self.world.advance(11)
        pods = [self.world.get(pod) for name, pod in self.pods.items() if name not in self.world.evicted]
        self._chance.shuffle(pods)
        refused = [pod["metadata"]["name"] for each in self.kubelets for pod in each.sync(pods)]
        self.refused += refused
        self.waiting = {pod["metadata"]["name"] for pod in pods if "nodeName" not in pod["spec"]}
        assert self.world.faults == []
        return self.end(*refused) if refused else self

    def one_by_one(self, **gpus):
        for name, count in gpus.items():
            self.add(**{name: count}).report()
        return self


def refusal(zones, *, guaranteed=True, policy="single-numa-node", args=None, **requests):
    requests = {name.replace("gpu", GPU): str(each) for name, each in ({"cpu": 1, "memory": "1Gi"} | requests).items()}
    report = a_report("n1", zones, topologyManagerPolicy=policy)
    world = a_world(a_gpu_node("n1"), report, config=config_with(**args or {}))
    limits = {name: each for name, each in requests.items() if guaranteed or name == GPU}
    outcome = world.place(a_pod(requests=requests, limits=limits))
    assert world.faults == []
    return outcome.message


IDLE = {GPU: [(4, 4, 4)] * 2, "cpu": [(16, 16, 16)] * 2}
SPLIT = {GPU: [(4, 4, 2)] * 2, "cpu": [(16, 16, 2)] * 2}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("zones", "fields", "text"),
    [
        (SPLIT, {"gpu": 2}, ""),
        (SPLIT, {"gpu": 3, "guaranteed": False}, "1 cannot align container. preemption: 0/1 nodes are available: 1 No"),
        (SPLIT, {"gpu": 3, "policy": "best-effort"}, ""),
        (SPLIT, {"cpu": 3}, "cannot align"),
        (SPLIT, {"cpu": 3, "guaranteed": False}, ""),
        (SPLIT, {"cpu": "2500m"}, ""),
        (SPLIT, {"cpu": 3, "args": {"ignoredResources": ["cpu"]}}, ""),
        (IDLE, {"gpu": 6, "cpu": 24}, "Preemption is not helpful"),
        (IDLE, {"gpu": 6, "cpu": 24, "policy": "restricted"}, ""),
        (IDLE, {"gpu": 6, "cpu": 10, "policy": "restricted"}, "Preemption is not helpful"),
    ],
)
def test_a_pod_is_refused_as_the_kubelet_would(zones, fields, text):
    message = refusal(zones, **fields)
    assert text in message
    assert bool(message) == bool(text)


@pytest.mark.parametrize(
    ("policy", "requests", "is_rejected"),
    [
        pytest.param("allow", {GPU: "1"}, False, id="allow lets a pod with a device pass"),
        pytest.param("reject", {GPU: "1"}, True, id="reject applies to a pod with only a device"),
        pytest.param("reject", {"cpu": "100m"}, True, id="reject applies to a pod without aligned requests"),
        pytest.param("reject", {}, False, id="reject spares a BestEffort pod without devices"),
    ],
)
def test_the_policy_decides_about_a_node_without_a_report(policy, requests, is_rejected):
    world = a_world(a_gpu_node("n1"), config=config_with(missingTopologyDataPolicy=policy))
    message = world.place(a_pod(requests=requests, limits={GPU: "1"} if GPU in requests else {})).message
    assert ("1 node has no topology data" in message, bool(message), world.faults) == (is_rejected, is_rejected, [])


@pytest.mark.parametrize("kubelet_policy", ["none", "single-numa-node"])
def test_a_pod_that_needs_a_report_starts_with_the_first_valid_one(kubelet_policy):
    pod = a_team_pod("default", "p", 1)
    report = a_report("n1", IDLE, topologyManagerPolicy=kubelet_policy)
    world = a_world(a_gpu_node("n1"), config=config_with(missingTopologyDataPolicy="reject"))
    nodes = []
    for change in (pod, report | {"zones": []}, report):
        world.update(change)
        world.advance(11)
        nodes.append(world.get(pod)["spec"].get("nodeName"))
    assert nodes == [None, None, "n1"]


def test_the_older_field_names_the_policy_unless_an_attribute_does():
    def message(**attributes):
        report = a_report("n1", SPLIT, **attributes) | {"topologyPolicies": ["SingleNUMANodePodLevel"]}
        return a_world(a_gpu_node("n1"), report, config=config_with()).place(a_team_pod("default", "p", 3)).message

    assert "cannot align pod" in message()
    assert message(topologyManagerPolicy="none") == ""


@pytest.mark.parametrize(
    ("damage", "text"),
    [
        ({"zones": None}, "zones"),
        ({"zones": []}, "it has 0 zones"),
        (a_report("n1", {GPU: [(4, 4, "many")]}), "many"),
        ({"attributes": [{"name": "topologyManagerPolicy", "value": "strict"}]}, "'strict': want one of none, "),
    ],
)
def test_a_malformed_report_counts_as_none_with_one_warning(damage, text, caplog):
    good = a_report("n1", SPLIT, topologyManagerPolicy="single-numa-node")
    world = a_world(a_gpu_node("n1"), good, config=config_with())
    for name in "ab":
        world.update(merge_patch(good | damage, {"metadata": {"labels": {"at": name}}}))
        assert world.place(a_team_pod("default", name, 3)).node == "n1"
    (warning,) = (each for each in caplog.messages if "NodeResourceTopology n1 is ignored" in each)
    assert text in warning


def test_the_strategy_chooses_the_node():
    def node(strategy):
        reports = [
            a_report(name, {"cpu": [(16, 16, free)] * 2}, topologyManagerPolicy="single-numa-node")
            for name, free in (("full", 4), ("idle", 16))
        ]
        config = config_with(
            scoringStrategy={"type": strategy}, cacheResyncPeriodSeconds=5, cache={"resyncMethod": "All"}
        )
        world = a_world(a_gpu_node("full"), a_gpu_node("idle"), *reports, config=config)
        asked = {"cpu": "2", "memory": "1Gi"}
        return world.place(a_pod(requests=asked, limits=asked)).node

    assert (node("MostAllocated"), node("LeastAllocated")) == ("full", "idle")


@pytest.mark.parametrize("has_fingerprint", [True, False])
def test_a_burst_is_bound_before_the_first_new_report(has_fingerprint):
    site = Site(8, has_fingerprint=has_fingerprint).add(**{f"p{number}": 4 for number in range(16)})
    assert (site.waiting, site.refused) == (set(), [])


def test_a_late_pod_of_another_scheduler_counts():
    site = Site().one_by_one(a=3).add(on="n0", foreign=3).add(b=2)
    assert (site.waiting, site.refused) == ({"b"}, [])


def test_a_pod_that_could_overtake_another_and_take_its_zone_waits_for_the_report():
    site = Site().one_by_one(a=3, b=2).end("a").report().add(large=4).add(small=2)
    assert site.waiting == {"small"}
    assert (site.report().waiting, site.refused) == (set(), [])


def test_an_older_report_does_not_hide_a_pod_behind_one_that_has_left():
    site = Site().one_by_one(a=3)
    site.add(b=3).end("a")
    stale = Kubelet("n0")
    stale.pods = {("default", "a"): (0, 3)}
    site.report(stale).add(c=4, d=1)
    assert (site.waiting, site.refused) == ({"d"}, [])
    assert site.report().waiting == set()


@pytest.mark.slow
@pytest.mark.parametrize("has_fingerprint", [True, False])
def test_with_departures_and_late_reports_no_pod_is_refused_and_none_waits_in_vain(has_fingerprint):
    chance = random.Random(1)
    site = Site(3, has_fingerprint=has_fingerprint)
    for number in range(70):
        site.add(**{f"p{number}": chance.choice((1, 2, 3, 4))})
        if len(site.pods) > 9:
            site.end(chance.choice(list(site.pods)))
        if number % 2:
            site.report(chance.choice(site.kubelets))
    site.report().report()
    assert site.refused == []
    asked = [int(site.pods[name]["spec"]["containers"][0]["resources"]["requests"][GPU]) for name in site.waiting]
    assert min(asked, default=5) > max(free for each in site.kubelets for free in each.free)


def test_a_pod_that_came_and_went_may_have_pushed_a_late_one_to_another_zone():
    site = Site().one_by_one(a=1).add(passing=3).add(late=2).end("passing").add(large=4)
    assert (site.waiting, site.refused) == ({"large"}, [])


def test_a_late_pod_may_have_come_between_two_departures():
    site = Site().one_by_one(a=2, b=2, c=4).end("c").add(late=2).end("b").add(large=4)
    assert (site.waiting, site.refused) == ({"large"}, [])


def test_a_gang_fills_a_node_with_small_members():
    site = Site(1, "Coscheduling").add(group="job", **{f"p{number}": 1 for number in range(8)})
    assert (site.waiting, site.refused) == (set(), [])


@pytest.mark.slow
def test_the_members_of_a_gang_see_each_others_zones():
    assert Site(1, "Coscheduling").add(group="job", a=3, b=3, c=2).waiting == {"a", "b", "c"}


def test_preemption_frees_one_zone_and_evicts_no_more_while_the_report_is_late():
    site = Site().one_by_one(a=2, b=2, c=2, d=2).add(priority=9, urgent=4)
    assert sorted(site.world.evicted) in (["a", "b"], ["c", "d"])
    assert (site.waiting, site.refused) == (set(), [])


@pytest.mark.parametrize(("sizes", "evicted"), [((4, 4), 1), ((2, 2, 2, 2), 3)])
def test_victims_in_unknown_zones_must_free_one_wherever_they_are(sizes, evicted):
    site = Site().add(**{f"p{number}": size for number, size in enumerate(sizes)}).report().add(priority=9, urgent=4)
    assert (len(site.world.evicted), site.waiting, site.refused) == (evicted, set(), [])


def test_no_pod_is_evicted_if_that_frees_no_zone():
    site = Site().add(priority=9, a=1).report().add(b=3).report().add(priority=9, c=1).report().add(d=3).report()
    assert (site.add(priority=5, urgent=4).waiting, site.world.evicted) == ({"urgent"}, [])


def test_a_gang_preempts_for_whole_zones():
    site = Site(2, "Coscheduling").one_by_one(**{f"p{number}": 2 for number in range(8)})
    site.add(group="job", priority=9, a=4, b=4)
    assert (len(site.world.evicted), site.waiting, site.refused) == (4, set(), [])


def test_a_team_reclaims_a_whole_zone():
    site = Site(1, "CapacityScheduling")
    site.world.update(a_quota("default", 4), a_quota("owner", 4))
    site.one_by_one(a=2, b=2, c=2, d=2).add(team="owner", train=4)
    assert sorted(site.world.evicted) in (["a", "b"], ["c", "d"])
    assert (site.waiting, site.refused) == (set(), [])


def test_device_packing_fills_a_node_only_as_far_as_its_zones_allow():
    site = Site(2, {"name": "DevicePacking", "weight": 100}).add(on="n0", a=3, b=3).report().add(c=2, d=1)
    assert [sum(each.free) for each in site.kubelets] == [1, 6]
    assert (site.waiting, site.refused) == (set(), [])


def test_the_default_profile_of_the_chart_of_scheduler_plugins_starts_without_reports():
    config = config_with("Coscheduling", "CapacityScheduling", "NodeResourcesAllocatable")
    assert a_world(a_gpu_node("n1"), config=config).place(a_team_pod("default", "p", 8)).node == "n1"


def test_a_profile_may_name_the_points_of_the_original():
    config = config_with()
    points = ("filter", "score", "reserve", "postBind")
    config["profiles"][0]["plugins"] = {point: {"enabled": [{"name": PLUGIN}]} for point in points}
    assert a_world(a_gpu_node("n1"), config=config).place(a_team_pod("default", "p", 8)).node == "n1"


def test_simulate_reads_the_reports_of_the_example():
    text = printed(f'--config="{EXAMPLE}/scheduler.yaml" "{EXAMPLE}/cluster.yaml"')
    assert "too little is known to be free within the NUMA zones" in text
    assert "Skipped" not in text


@pytest.mark.parametrize(
    ("gpus", "text"), [("4", "so the kubelet might reject it"), ("5", "the kubelet would reject it even when idle")]
)
def test_the_example_is_explained(gpus, text, tmp_path, capsys):
    cluster = (EXAMPLE / "cluster.yaml").read_text("utf-8")
    (tmp_path / "cluster.yaml").write_text(cluster.replace('gpu: "4"}', f'gpu: "{gpus}"}}'), "utf-8")
    explain(["train", str(tmp_path / "cluster.yaml"), "--namespace=default", f"--config={EXAMPLE}/scheduler.yaml"])
    answer = " ".join(capsys.readouterr().out.split())
    assert text in answer
    assert ("one more node like gpu-1" in answer) == (gpus == "4")


@pytest.mark.slow
@pytest.mark.parametrize("flags", [[], ["--hide-names"]])
def test_a_dump_has_the_reports(flags, tmp_path):
    file = tmp_path / "now.jsonl.zst"
    assert dump([f"{EXAMPLE}/cluster.yaml", f"--config={EXAMPLE}/scheduler.yaml", f"--output={file}", *flags]) == 0
    assert "NUMA zones" in printed(str(file))


def explained(tmp_path, capsys, policy, zones, gpus):
    """Explain a Guaranteed pod with 16 CPUs. Each of the *zones* is given by its CPUs and GPUs."""
    amounts = [{"cpu": str(cpus), GPU: str(count)} for cpus, count in zones]
    fields = ("capacity", "allocatable", "available")
    resources = [[{"name": name, **dict.fromkeys(fields, it[name])} for name in it] for it in amounts]
    report = {"apiVersion": "topology.node.k8s.io/v1alpha2", "kind": "NodeResourceTopology", "metadata": {"name": "n"}}
    report["attributes"] = [{"name": "topologyManagerPolicy", "value": policy}]
    report["zones"] = [{"name": f"node-{n}", "type": "Node", "resources": it} for n, it in enumerate(resources)]
    pod = a_team_pod("default", "p", {GPU: gpus, "cpu": 16, "memory": "1Gi"})
    own = pod["spec"]["containers"][0]["resources"]
    own["limits"] = own["requests"]
    (tmp_path / "c.json").write_text(json.dumps([a_gpu_node("n"), report, pod]))
    explain(["p", str(tmp_path / "c.json"), f"--config={EXAMPLE / 'scheduler.yaml'}"])
    return capsys.readouterr().out


def test_under_restricted_the_answer_names_the_requests_that_disagree(tmp_path, capsys):
    text = explained(tmp_path, capsys, "restricted", [(32, 4)] * 2, 8)
    assert f"its cpu needs 1 zone and its {GPU} needs 2 zones.\n\nWhat to do\n  Raise the cpu request" in text


def test_dozens_of_empty_zones_do_not_void_a_report(tmp_path, capsys):
    text = explained(tmp_path, capsys, "single-numa-node", [(32, 4)] * 2 + [(0, 0)] * 32, 6)
    assert "do not fit the NUMA zones" in text
