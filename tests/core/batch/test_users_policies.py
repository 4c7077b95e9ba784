"""Users' plugins and volumes beside gangs and quotas, with the configuration of the guide for GPUs."""

import runpy
from collections import Counter
from itertools import pairwise

import pytest
import yaml
from testkit.gpu_teams import CONFIG, job, queue
from testkit.worlds import ended

from berth.api.json_objects import merge_patch
from berth.testing import a_node, a_pod, a_world, an_object
from berth.v1 import Plugin, Watch

GPU = "nvidia.com/gpu"
SIZES = pytest.mark.parametrize("pods", [1, 2], ids=["pods", "gangs"])
EXAMPLES = CONFIG.parents[1] / "plugins"
GpusPerUser = runpy.run_path(EXAMPLES / "gpus_per_user" / "gpus_per_user.py")["GpusPerUser"]
Licences = runpy.run_path(EXAMPLES / "licences" / "licences.py")["Licences"]


class ByKey(Plugin):
    def sort_key(self, pod, queued_s):
        return int(pod.metadata.labels.get("key", 0)), queued_s


class Health(Plugin):
    looks_at = "node"
    sick = frozenset({"n1"})

    def filter(self, pod, node):
        if node.metadata.name in self.sick and "brave" not in pod.metadata.labels:
            return "node(s) were sick"
        return None


class Spares(Plugin):
    def protect(self, _pod, _priority_class_name):
        return None


class Cluster:
    def __init__(self, plugin=None, nodes=1, weight=1, **limits):
        config = yaml.safe_load(CONFIG.read_text())
        points = config["profiles"][0]["plugins"]["multiPoint"]
        points["enabled"] += [{"name": plugin.__name__, "weight": weight}] if plugin else []
        replaced = {"sort_key": "PrioritySort", "protect": "DefaultPreemption"}
        points["disabled"] = [{"name": name} for method, name in replaced.items() if hasattr(plugin, method)]
        labels = ({"example.com/rack": "r", "zone": f"z{number}"} for number in range(nodes))
        made = (a_node(f"n{number}", resources={GPU: "8"}, labels=each) for number, each in enumerate(labels))
        plugins = [plugin] if plugin else []
        self.world = ended(*made, queue("a", **limits), queue("b"), config=config, plugins=plugins)
        self.queue = self.world.scheduler.dry_runs().queue
        self.jobs = {}

    def submit(self, name, pods=1, gpus=8, labels=None, team="a", then_s=2, **spec):
        made = job(team, name, pods, gpus // pods, **spec)
        if pods == 1:
            del made["metadata"]["annotations"]
        self.jobs[name] = merge_patch(made, {"spec": {"template": {"metadata": {"labels": labels or {}}}}})
        self.world.apply(self.jobs[name])
        return self.run(then_s)

    def end(self, name):
        self.world.delete(self.jobs.pop(name))
        return self.run(40)

    def run(self, seconds):
        self.world.run(seconds)
        return self

    def plugin(self, cls):
        return self.world.scheduler.profiles["volcano"].plugins[cls.__name__].plugin

    def running(self):
        placed = self.world.cluster.placed_pods()
        return {each.info.pod.metadata.labels["app"]: each.node_name for each in placed}

    def attempts(self):
        return Counter({entry.pod.metadata.labels["app"]: entry.attempts for entry in self.queue})

    def parked_behind(self):
        return {entry.pod.metadata.labels["app"] for entry in self.queue if self.queue.is_parked(entry)}


LIMITS = pytest.mark.parametrize("limits", [{}, {"deserved": 8}, {"capability": 8}], ids=["room", "guarantee", "limit"])


@pytest.mark.sampled(all_in_ci=True)
@SIZES
@LIMITS
def test_the_lowest_key_goes_first_also_despite_a_reservation(pods, limits):
    cluster = Cluster(ByKey, **limits).submit("busy")
    for key in "3912":
        cluster.submit(f"j{key}", pods, labels={"key": key}, then_s=100)
    for ending, starting in (("busy", "j1"), ("j1", "j2"), ("j2", "j3"), ("j3", "j9")):
        assert set(cluster.end(ending).running()) == {starting}


@pytest.mark.slow
@LIMITS
def test_endless_jobs_with_lower_keys_delay_a_gang_for_half_an_hour(limits):
    cluster = Cluster(ByKey, **limits).submit("s0", 2, 4).submit("s1", 2, 4).submit("large", 2, labels={"key": "9"})
    ends = 0
    while "large" not in cluster.running() and ends < 12:
        cluster.submit(f"s{ends + 2}", 2, 4, then_s=380).end(f"s{ends}")
        ends += 1
    assert ends == 7  # five ends in 30 minutes, and those of the two jobs that run then


@pytest.mark.sampled(all_in_ci=True)
@SIZES
@LIMITS
def test_a_backlog_with_lower_keys_delays_an_equal_job_for_half_an_hour(pods, limits):
    cluster = Cluster(ByKey, **limits).submit("s0", pods).submit("oldest", pods, labels={"key": "9"}).submit("s1", pods)
    ends = 0
    while "oldest" not in cluster.running() and ends < 12:
        cluster.submit(f"s{ends + 2}", pods, then_s=640).run(20).end(f"s{ends}")
        ends += 1
    assert ends == 4  # three jobs bypass the reservation within 30 minutes


@SIZES
def test_a_key_that_follows_outside_data_keeps_no_job_asleep(pods):
    class ByUser(Plugin):
        first = "x"
        maps = Watch("v1", "configmaps")

        def sort_key(self, pod, queued_s):
            return int(pod.metadata.labels.get("user") != self.first), queued_s

    cluster = Cluster(ByUser).submit("busy")
    for name in ("x1", "y1", "y2"):
        cluster.submit(name, pods, labels={"user": name[0]})
    assert cluster.parked_behind() == {"y1", "y2"}
    cluster.plugin(ByUser).first = "y"
    assert set(cluster.end("busy").running()) == {"y1"}


@pytest.mark.sampled(all_in_ci=True)
@SIZES
@pytest.mark.parametrize("limits", [{}, {"deserved": 8}], ids=["room", "guarantee"])
def test_jobs_are_parked_although_each_has_its_own_key_from_a_watch(pods, limits):
    class Ranks(Plugin):
        maps = Watch("v1", "configmaps")

        def sort_key(self, pod, _queued_s):
            name = pod.metadata.labels["app"]
            return int(self.maps.get(name, "a") is None), name

    cluster = Cluster(Ranks, **limits).submit("busy")
    for number in range(5):
        cluster.submit(f"j{number}", pods)
    assert cluster.parked_behind() == {"j1", "j2", "j3", "j4"}
    for name in ("j2", "j4"):
        cluster.world.apply(an_object("v1", "ConfigMap", name, namespace="a"))
    for ending, starting in pairwise(("busy", "j2", "j4", "j0", "j1", "j3")):
        assert set(cluster.end(ending).running()) == {starting}


def test_without_quotas_the_key_decides_between_equal_pods_that_have_waited():
    class ByAnnotation(Plugin):
        def sort_key(self, pod, _queued_s):
            return pod.metadata.annotations["key"]

    world = a_world(a_node(pods="1"), plugins=[ByAnnotation])
    pods = [a_pod(f"p{key}", annotations={"key": key}) for key in "132"]
    for pod in pods:
        world.place(pod)
        world.advance(15)
    world.delete(pods[0])
    assert [bool(world.outcome(pod).node) for pod in pods[1:]] == [False, True]


@SIZES
def test_new_data_costs_an_attempt_only_if_it_opens_a_node(pods):
    cluster = Cluster(Health, nodes=2).submit("busy", gpus=7).submit("small", gpus=1)
    before = cluster.submit("j0", pods).submit("j1", pods).attempts()
    health = cluster.plugin(Health)
    health.changed()
    assert cluster.end("small").attempts() == before
    assert cluster.parked_behind() == {"j1"}
    health.sick = ()
    health.changed()
    cluster.submit("j2")  # the core takes the notice with its next event
    assert cluster.running() == {"busy": "n0", "j0": "n1"}


@SIZES
def test_a_job_that_a_filter_treats_otherwise_starts_behind_a_rejected_one(pods):
    cluster = Cluster(Health, nodes=2).submit("busy").submit("other", labels={"brave": ""})
    cluster.submit("j0", pods).submit("j1", pods, labels={"brave": ""})
    assert cluster.end("other").running() == {"busy": "n0", "j1": "n1"}


@SIZES
def test_a_plugin_that_spares_nothing_costs_no_attempt(pods):
    cluster = Cluster(Spares).submit("busy", gpus=7).submit("small", gpus=1).submit("j0", pods).submit("j1", pods)
    before = cluster.attempts()
    assert (cluster.end("small").attempts(), cluster.parked_behind()) == (before, {"j1"})


@SIZES
def test_jobs_with_volumes_are_parked_behind_those_whose_volumes_reach_the_same_nodes(pods):
    cluster = Cluster(nodes=2).submit("busy", nodeSelector={"zone": "z0"}).submit("other")
    for name, zone in {"j0": "z0", "j1": "z0", "j2": "z1", "j3": "z1"}.items():
        terms = [{"matchExpressions": [{"key": "zone", "operator": "In", "values": [zone]}]}]
        bound = {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
        size = {"storage": "1Gi"}
        shared = {"accessModes": ["ReadWriteMany"]}
        spec = {**shared, "volumeName": name, "resources": {"requests": size}}
        volume = {**shared, "capacity": size, "local": {"path": "/data"}}
        volume |= {"nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}
        cluster.world.apply(an_object("v1", "PersistentVolume", name, spec=volume))
        claim = an_object("v1", "PersistentVolumeClaim", name, namespace="a", metadata=bound, spec=spec)
        cluster.world.apply(claim)
        cluster.submit(name, pods, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": name}}])
    assert cluster.parked_behind() == {"j1", "j3"}
    assert cluster.end("other").running() == {"busy": "n0", "j2": "n1"}
    moved = merge_patch(cluster.world.get("PersistentVolume", "", "j1"), {"spec": volume})
    cluster.end("j3").end("j2")
    cluster.world.scheduler._core.queue.activate(cluster.world.waiting())  # so that both meet the closed node
    cluster.run(3).world.put(moved)
    assert cluster.run(3).running() == {"busy": "n0", "j1": "n1"}


def test_a_reservation_ends_when_its_nodes_are_free_and_a_plugin_rejects_the_job():
    class Bans(Plugin):
        banned = ""

        def pre_filter(self, pod):
            return "it is banned" if pod.metadata.labels["app"] == self.banned else None

    cluster = Cluster(Bans).submit("busy").submit("gang", 2, then_s=1500).submit("plain", 2, 4)
    cluster.plugin(Bans).banned = "gang"
    assert set(cluster.end("busy").running()) == {"plain"}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("zone", ["z0", "z1"], ids=["on the held node", "elsewhere"])
@pytest.mark.parametrize("order", [("cpu", "gang"), ("gang", "cpu")], ids=["before the hold", "after it"])
def test_no_gpu_idles_until_a_pod_without_gpus_returns_a_licence(zone, order):
    cluster = Cluster(Licences, nodes=2).submit("busy", nodeSelector={"zone": "z0"}).submit("other")
    cluster.world.apply(an_object("example.com/v1", "Licence", "solver", spec={"seats": 2}))
    for name in order:
        pods, gpus, own_zone = (1, 0, zone) if name == "cpu" else (2, 8, "z0")
        cluster.submit(name, pods, gpus, {"example.com/licence": "solver"}, then_s=100, nodeSelector={"zone": own_zone})
    assert set(cluster.submit("plain", 2).end("busy").running()) == {"other", "cpu", "plain"}
    assert set(cluster.end("cpu").end("plain").running()) == {"other", "gang"}


def test_nodes_are_reserved_if_the_blocking_pods_also_free_the_limit():
    user = {"example.com/user": "u"}
    cluster = Cluster(GpusPerUser).submit("s0", 1, 4, user).submit("s1", 1, 4, user).submit("large", 2, 8, user)
    assert set(cluster.run(100).submit("s2", 1, 4, user).end("s0").end("s1").running()) == {"large"}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("plugin", "pods"), [(GpusPerUser, 1), (GpusPerUser, 2), (Licences, 1)])
def test_a_limit_lets_a_sweep_reclaim_only_for_the_job_that_may_start(plugin, pods):
    cluster = Cluster(plugin, nodes=3, deserved=24)
    cluster.world.apply(an_object("example.com/v1", "Licence", "solver", spec={"seats": 1}))
    for number in range(3):
        cluster.submit(f"borrower{number}", 2, team="b")
    before = {each.info.uid for each in cluster.world.cluster.placed_pods()}
    for number in range(3):
        cluster.submit(f"j{number}", pods, labels={"example.com/user": "u", "example.com/licence": "solver"})
    assert [name for name in cluster.run(100).running() if name.startswith("j")] == ["j0"]
    assert len(list(filter(cluster.world.cluster.placed, before))) == 4


@pytest.mark.parametrize("order", ["xy", "yx"])
def test_no_quota_idles_for_a_job_that_is_at_its_users_limit(order):
    cluster = Cluster(GpusPerUser, nodes=2, capability=16)
    for name in (*order, "x2", "z"):
        cluster.submit(name, 2, labels={"example.com/user": name[0]}, then_s=400)
    assert set(cluster.end("y").running()) == {"x", "z"}
    assert set(cluster.end("x").running()) == {"x2", "z"}


@pytest.mark.parametrize(("weight", "node", "pods"), [(10, "n0", 2), (100, "n1", 2), (100, "n1", 1)])
def test_a_score_of_high_weight_beats_the_tightest_node(weight, node, pods):
    class Avoids(Plugin):
        def score(self, _pod, node):
            return 100 * (node.metadata.name != "n0")

    cluster = Cluster(Avoids, nodes=2, weight=weight).submit("half", gpus=4, nodeSelector={"zone": "z0"})
    assert cluster.submit("job", pods, 4).running()["job"] == node


def test_a_watch_of_queues_breaks_no_hint(caplog):
    class Watches(Spares):
        queues = Watch("scheduling.volcano.sh/v1beta1", "queues")

    cluster = Cluster(Watches).submit("busy").submit("gang", 2)
    cluster.world.apply(queue("b", weight=2))
    assert cluster.run(2).plugin(Watches).queues.get("b").spec["weight"] == 2
    assert "hint" not in caplog.text


def test_an_own_attribute_named_nominated_keeps_working():
    class Mixin:
        nominated = "of a mixin"

    class Inherits(Health, Mixin):
        pass

    class Sets(Health):
        def __init__(self):
            self.nominated = "its own"

    world = a_world(plugins=[Inherits, Sets, Health])
    assert [world.plugin(each).nominated for each in (Inherits, Sets)] == ["of a mixin", "its own"]
