"""Quotas with the objects that Spark, KubeRay and Volcano's controllers write."""

from itertools import count, permutations

import pytest
from testkit.drivers.group_simulation import GroupSimulation
from testkit.live.quotas import GPU, a_gpu_node, a_quota, a_team_pod, quantities, quota_profile

from berth.api import volcano
from berth.api.json_objects import merge_patch
from berth.core.batch.quotas.quotas import quotas_of
from berth.core.messages.instructions import DeletePod

ADMITTED = volcano.ADMITTED_ANNOTATION
CRITICAL = 2_000_000_000
ON_FIRST_NODE = {"kubernetes.io/hostname": "n0"}


def queue(name, deserved=None, limit=None, namespaces=None, **spec):
    annotations = {volcano.NAMESPACES_ANNOTATION: namespaces} if namespaces else {}
    amounts = {"deserved": deserved, "capability": limit}
    spec |= {field: quantities(each) for field, each in amounts.items() if each is not None}
    metadata = {"name": name, "annotations": annotations}
    return {"apiVersion": volcano.GROUP_VERSION, "kind": "Queue", "metadata": metadata, "spec": spec}


def group(name, team, min_member=1, **spec):
    metadata = {"name": name, "namespace": team}
    spec = {"minMember": min_member, "queue": team, **spec}
    return {"apiVersion": volcano.GROUP_VERSION, "kind": "PodGroup", "metadata": metadata, "spec": spec}


def member(name, team, asked=1, annotations=None, **fields):
    """A member of the group whose name is the part of *name* before the dash."""
    annotations = {volcano.GROUP_ANNOTATIONS[0]: name.partition("-")[0], **(annotations or {})}
    return merge_patch(a_team_pod(team, name, asked, **fields), {"metadata": {"annotations": annotations}})


def job(name, team, asked=1, size=1, spec=None, **fields):
    pods = [member(f"{name}-{number}", team, asked, **fields) for number in range(size)]
    return [group(name, team, size, **(spec or {})), *pods]


class Cluster(GroupSimulation):
    def __init__(self, *nodes, queues=(), config=None, profile=None):
        profile = profile or quota_profile("VolcanoGangs", queuesFrom="Volcano")
        super().__init__("1.37", config=config, **profile)
        self.put(*(a_gpu_node(f"n{number}", offered) for number, offered in enumerate(nodes)), *queues)

    def arrive(self, *objects):
        self.put(*objects)
        return self.settle(2)

    def end_victims(self):
        self.delete(*(pod for pod in self.listed("pods").values() if "deletionTimestamp" in pod["metadata"]))
        return self.settle(11)

    def reason(self, name):
        return self.listed("pods")[name]["status"]["conditions"][0]["reason"]


# -- ownership ----------------------------------------------------------------------------------------------------


def test_workers_within_the_guarantee_are_owned_although_their_head_has_no_gpu():
    cluster = Cluster({GPU: 1, "cpu": 2}, queues=[queue("a", 1), queue("b", 1)])
    cluster.arrive(group("ray", "a"), member("ray-head", "a", {"cpu": 1}))
    cluster.arrive(member("ray-worker", "a", {GPU: 1, "cpu": 1}))
    assert cluster.arrive(*job("b", "b", {GPU: 1, "cpu": 1})).evicted == []


def test_a_small_further_member_does_not_protect_a_minimum_beyond_the_guarantee():
    cluster = Cluster(4, queues=[queue("a", 1), queue("b", 3)])
    cluster.arrive(group("big", "a"), member("big-head", "a", 3)).arrive(member("big-more", "a", 1))
    assert sorted(cluster.arrive(*job("b", "b", 3)).evicted) == ["big-head", "big-more"]


def test_a_member_of_a_job_that_borrows_as_a_whole_reclaims_nothing():
    cluster = Cluster({GPU: 1, "cpu": 8}, queues=[queue("a", {GPU: 1, "cpu": 1}), queue("b", {GPU: 0})])
    cluster.arrive(*job("b", "b"), group("big", "a"), member("big-head", "a", {"cpu": 3}))
    assert cluster.arrive(member("big-worker", "a", 1)).evicted == []


@pytest.mark.parametrize("size", [1, 2])
def test_an_owned_job_goes_in_place_of_an_equal_borrowed_one_to_free_a_node(size):
    cluster = Cluster(2 * size, 2 * size, queues=[queue("a", 2 * size), queue("b", 2 * size)])
    for number in range(4):
        cluster.arrive(*job(f"a{number}", "a", size=size, nodeName=f"n{number % 2}"))
    cluster.arrive(*job("b", "b", 2 * size))
    assert len(cluster.evicted) == 2 * size
    assert cluster.end_victims().bound("b")


# -- victims ------------------------------------------------------------------------------------------------------


def spark():
    cluster = Cluster({"cpu": 2}, {"cpu": 2}, queues=[queue("a", {"cpu": 0}), queue("b", {"cpu": 4})])
    cluster.arrive(group("spark", "a"), member("spark-driver", "a", {"cpu": 2}, nodeSelector=ON_FIRST_NODE))
    return cluster.arrive(*(member(f"spark-exec{number}", "a", {"cpu": 1}) for number in (1, 2)))


def test_executors_go_before_their_driver():
    assert sorted(spark().arrive(*job("b", "b", {"cpu": 2})).evicted) == ["spark-exec1", "spark-exec2"]


def test_a_driver_that_must_go_takes_its_executors_along():
    cluster = spark().arrive(*job("b", "b", {"cpu": 2}, nodeSelector=ON_FIRST_NODE))
    assert len(cluster.evicted) == 3


def test_the_only_master_stays_although_it_is_the_youngest():
    cluster = Cluster(4, queues=[queue("a", 0), queue("b", 4)])
    workers = [member(f"train-{number}", "a", annotations={volcano.TASK_KEY: "worker"}) for number in range(3)]
    master = member("train-master", "a", annotations={volcano.TASK_KEY: "master"}, nodeName="n0")
    tasks = {"master": 1, "worker": 1}
    cluster.arrive(group("train", "a", 2, minTaskMember=tasks), *workers).arrive(master)
    cluster.arrive(*job("b", "b", 2))
    assert len(cluster.evicted) == 2
    assert "train-master" not in cluster.evicted


def test_a_head_that_was_created_again_goes_after_the_workers():
    cluster = Cluster({"cpu": 4}, queues=[queue("a", {"cpu": 0}), queue("b", {"cpu": 4})])
    cluster.arrive(group("ray", "a"), *(member(f"ray-{number}", "a", {"cpu": 1}) for number in range(2)))
    cluster.arrive(member("ray-head", "a", {"cpu": 2}))
    assert cluster.arrive(*job("b", "b", {"cpu": 1})).evicted == ["ray-1"]


def test_a_gang_that_waits_for_a_lost_member_goes_whole():
    cluster = Cluster(3, queues=[queue("a", 0), queue("b", 3)]).arrive(*job("big", "a", size=3))
    cluster.delete(cluster.listed("pods")["big-0"])
    assert sorted(cluster.arrive(*job("b", "b", 2)).evicted) == ["big-1", "big-2"]


@pytest.mark.parametrize("guarantee", [0, 1])
def test_a_pod_that_asks_not_to_be_evicted_goes_last(guarantee):
    cluster = Cluster(2, queues=[queue("a", guarantee), queue("b", 2 - guarantee)]).arrive(*job("old", "a"))
    cluster.arrive(*job("kept", "a", annotations={volcano.PREEMPTABLE_KEY: "false"}))
    assert cluster.arrive(*job("b", "b")).evicted == ["old-0"]
    assert cluster.end_victims().arrive(*job("c", "b")).evicted == ["old-0", "kept-0"][: 2 - guarantee]


@pytest.mark.parametrize("deleted", [1, 3])
@pytest.mark.parametrize("grace_is_over", [False, True])
def test_a_new_leader_finishes_the_eviction_of_a_gang(deleted, grace_is_over):
    cluster = Cluster(2, 2, 2, queues=[queue("a", 0), queue("b", 6)]).arrive(*job("big", "a", size=6))
    cluster.holds = lambda request: isinstance(request, DeletePod) and len(cluster.evicted) >= deleted
    cluster.arrive(*job("b", "b"))
    if grace_is_over:
        cluster.delete(*(cluster.listed("pods")[name] for name in cluster.evicted))
    cluster.holds = lambda _request: False
    cluster.restart()
    assert sorted(cluster.settle(2).evicted) == [f"big-{number}" for number in range(6)]


# -- limits -------------------------------------------------------------------------------------------------------


def plain(name, team, asked=1, **fields):
    annotations = {volcano.QUEUE_ANNOTATION: team}
    return [merge_patch(a_team_pod(team, f"{name}-0", asked, **fields), {"metadata": {"annotations": annotations}})]


each_form = pytest.mark.parametrize("make", [job, plain])
each_cluster = pytest.mark.parametrize("nodes", [(2, 2), (2, 2, 8)], ids=["full", "roomy"])


@each_form
@each_cluster
def test_a_child_reclaims_from_its_sibling_under_the_limit_of_their_parent(make, nodes):
    queues = [queue("dept", 4, 4), queue("a", 2, parent="dept"), queue("b", 2, parent="dept")]
    cluster = Cluster(*nodes, queues=queues)
    for number in range(4):
        cluster.arrive(*make(f"a{number}", "a", nodeName=f"n{number % 2}"))
    assert len(cluster.arrive(*make("b", "b", 2)).evicted) == 2
    cluster.arrive(*make("again", "a")).end_victims()
    assert (len(cluster.evicted), list(cluster.bound("b")), cluster.bound("again")) == (2, ["b-0"], {})


def test_a_sibling_leaves_the_reserve_of_a_child_within_the_limit_of_their_parent():
    reserve = {"resource": quantities(1)}
    queues = [queue("dept", 3, 3), queue("a", parent="dept"), queue("b", parent="dept", guarantee=reserve)]
    cluster = Cluster(8, queues=queues).arrive(*job("a0", "a"), *job("a1", "a"), *job("a2", "a"))
    assert len(cluster.bound("a")) == 2
    assert cluster.arrive(*job("b", "b")).bound("b")


@pytest.mark.parametrize("size", [1, 2])
@each_cluster
def test_an_urgent_job_preempts_on_any_nodes_to_get_below_its_limit(size, nodes):
    cluster = Cluster(*nodes, queues=[queue("a", limit=3)])
    cluster.arrive(*job("low0", "a", nodeName="n0"), *job("low1", "a", nodeName="n1"))
    cluster.arrive(*job("high", "a", nodeName="n0", priority=5))
    cluster.arrive(*job("urgent", "a", 2 // size, size, priority=5))
    assert sorted(cluster.evicted) == ["low0-0", "low1-0"]
    cluster.arrive(*job("again", "a")).settle(20).end_victims()
    assert (len(cluster.evicted), len(cluster.bound("urgent")), cluster.bound("again")) == (2, size, {})


def test_a_gang_preempts_a_lower_priority_one_that_was_only_nominated_at_its_first_attempt():
    cluster = Cluster(8, queues=[queue("a", limit=2)]).arrive(*job("low", "a", size=2))
    cluster.arrive(*job("middle", "a", size=2, priority=5)).arrive(*job("urgent", "a", size=2, priority=9))
    assert len(cluster.end_victims().end_victims().bound("urgent")) == 2


def test_a_pod_starts_once_its_sibling_uses_the_reserve_that_kept_it_out():
    reserve = {"resource": quantities(2)}
    queues = [queue("dept", 6, 6), queue("a", 2, parent="dept"), queue("b", 4, parent="dept", guarantee=reserve)]
    cluster = Cluster(8, queues=queues).arrive(*job("old", "a", 4)).arrive(*job("new", "a", 2))
    assert cluster.arrive(*job("b", "b", 2, size=2)).end_victims().bound("new")


@each_form
def test_a_pod_over_its_limit_preempts_once_another_queue_has_freed_a_node(make):
    cluster = Cluster(4, queues=[queue("a", limit=4), queue("b", 2)])
    cluster.arrive(*make("low", "a", 2), *make("other", "b", 2)).arrive(*make("urgent", "a", 4, priority=5))
    cluster.delete(cluster.listed("pods")["other-0"])
    assert cluster.settle(11).evicted == ["low-0"]


def test_no_pod_is_evicted_if_the_limit_stays_out_of_reach():
    cluster = Cluster(8, queues=[queue("a", limit=3)]).arrive(*job("low", "a"), *job("high", "a", 2, priority=5))
    assert cluster.arrive(*job("urgent", "a", 2, priority=5)).evicted == []
    assert cluster.reason("urgent-0") == "WaitingForQuota"


@each_form
def test_a_pod_that_only_an_idle_reserve_keeps_out_is_unschedulable_because_a_node_helps(make):
    cluster = Cluster(4, queues=[queue("a"), queue("b", guarantee={"resource": quantities(1)})])
    assert cluster.arrive(*make("old", "a", 3)).arrive(*make("new", "a", 2)).reason("new-0") == "Unschedulable"
    assert cluster.arrive(a_gpu_node("more", 4)).settle(10).bound("new")


@each_form
def test_an_urgent_pod_preempts_once_if_an_idle_reserve_keeps_it_out(make):
    cluster = Cluster(4, queues=[queue("a"), queue("b", guarantee={"resource": quantities(2)})])
    cluster.arrive(*make("low0", "a"), *make("low1", "a")).arrive(*make("urgent", "a", priority=5))
    cluster.arrive(*make("again", "a")).settle(20).end_victims()
    assert (len(cluster.evicted), list(cluster.bound("urgent")), cluster.bound("again")) == (1, ["urgent-0"], {})


def test_a_gang_gets_quota_reserved_whatever_the_order_of_the_plugins():
    plugins = {"multiPoint": {"enabled": [{"name": "Coscheduling"}, {"name": "CapacityScheduling"}]}}
    plugins["multiPoint"]["disabled"] = [{"name": "PrioritySort"}]
    cluster = Cluster(4, queues=[a_quota("a", None, 3)], profile={"plugins": plugins})
    spec = {"minMember": 3, "minResources": quantities(3)}
    metadata = {"name": "large", "namespace": "a"}
    gang = {"apiVersion": "scheduling.x-k8s.io/v1alpha1", "kind": "PodGroup", "metadata": metadata, "spec": spec}
    label = {"metadata": {"labels": {"scheduling.x-k8s.io/pod-group": "large"}}}
    pods = [merge_patch(a_team_pod("a", f"large-{number}"), label) for number in range(3)]
    assert starts_among_small_jobs(cluster, [gang, *pods], lambda name: [of_job(a_team_pod("a", name))])


# -- minResources -------------------------------------------------------------------------------------------------


def of_job(pod):
    name = pod["metadata"]["name"]
    return merge_patch(pod, {"metadata": {"ownerReferences": [{"kind": "Job", "uid": name, "controller": True}]}})


def starts_among_small_jobs(cluster, large, small):
    """Keep small jobs waiting, and end the oldest every ten seconds."""
    names = (f"small{number:03}" for number in count())
    cluster.arrive(*(each for _ in range(8) for each in small(next(names)))).arrive(*large)
    for _ in range(20):
        if cluster.bound("large"):
            return True
        cluster.delete(*(cluster.listed("pods")[name] for name in sorted(cluster.bound("small"))[:1]))
        cluster.arrive(*small(next(names))).settle(8)
    return False


@pytest.mark.parametrize(("nodes", "limit"), [((2, 2), None), ((8,), 4)], ids=["room", "quota"])
def test_all_min_resources_are_reserved_for_a_driver(nodes, limit):
    cluster = Cluster(*nodes, queues=[queue("a", limit=limit)])
    large = job("large", "a", spec={"minResources": quantities(4)})
    assert starts_among_small_jobs(cluster, large, lambda name: [group(name, "a"), of_job(member(f"{name}-0", "a"))])


@pytest.mark.parametrize(("nodes", "limit"), [((2, 2), None), ((8,), 4)], ids=["room", "quota"])
def test_an_urgent_job_preempts_once_for_all_its_min_resources(nodes, limit):
    cluster = Cluster(*nodes, queues=[queue("a", limit=limit)])
    cluster.arrive(*(each for number in range(4) for each in job(f"low{number}", "a")))
    assert len(cluster.arrive(*job("ray", "a", spec={"minResources": quantities(3)}, priority=5)).evicted) == 3
    cluster.arrive(*job("again0", "a"), *job("again1", "a")).end_victims()
    assert (len(cluster.evicted), list(cluster.bound("ray"))) == (3, ["ray-0"])


@pytest.mark.parametrize(("is_reclaimable", "drivers"), [(True, 2), (False, 1)])
def test_drivers_start_within_the_guarantee_only_if_their_executors_can_get_resources(is_reclaimable, drivers):
    cluster = Cluster(8, queues=[queue("a", 4, reclaimable=is_reclaimable), queue("b", 4)])
    cluster.arrive(*(each for number in range(6) for each in job(f"a{number}", "a")))
    for name in ("spark0", "spark1"):
        cluster.arrive(*job(name, "b", spec={"minResources": quantities(2)}))
    assert (len(cluster.bound("spark")), cluster.evicted) == (drivers, [])


def test_nothing_is_evicted_for_min_resources_that_the_cluster_lacks():
    cluster = Cluster(2, queues=[queue("a")]).arrive(*job("low", "a", 2))
    assert cluster.arrive(*job("ray", "a", spec={"minResources": quantities(3)}, priority=5)).evicted == []


# -- tenants ------------------------------------------------------------------------------------------------------

EDITS = {
    "deletes its PodGroups": lambda cluster, name: cluster.delete(group(name, "a")),
    "names a missing queue": lambda cluster, name: cluster.put(group(name, "a", queue="missing")),
    "names a forbidden queue": lambda cluster, name: cluster.put(group(name, "a", queue="b")),
    "names an open queue": lambda cluster, name: cluster.put(group(name, "a", queue="open")),
}


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("edit", EDITS.values(), ids=EDITS)
def test_running_pods_stay_in_their_queue_if_a_tenant(edit, restarts):
    cluster = Cluster(3, queues=[queue("a", 0, 2), queue("b", 3, namespaces="b"), queue("open", 3)])
    cluster.arrive(*job("one", "a"), *job("two", "a"))
    for name in ("one", "two"):
        edit(cluster, name)
    if restarts:
        cluster.restart()
    assert cluster.arrive(*job("three", "a")).bound("three") == {}
    assert len(cluster.arrive(*job("b", "b", 3)).evicted) == 2
    assert cluster.audit() == []


@pytest.mark.parametrize(("team", "evicted"), [("a", ["old-1"]), ("open", [])])
@pytest.mark.parametrize("edit", EDITS.values(), ids=EDITS)
def test_only_its_own_queue_preempts_the_last_member_of_a_job_if_a_tenant(edit, team, evicted):
    cluster = Cluster(2, queues=[queue("a"), queue("b", namespaces="b"), queue("open")])
    cluster.arrive(group("old", "a"), member("old-0", "a"), member("old-1", "a"))
    cluster.arrive(*job("large", "a", 3, priority=5)).delete(*job("large", "a"))  # its search looks at both members
    edit(cluster, "old")
    cluster.delete(member("old-0", "a"))
    assert cluster.arrive(*job("urgent", team, 2, priority=5)).evicted == evicted


DUE = {
    "a pod": [merge_patch(a_team_pod("b", "due", 3), {"metadata": {"annotations": {volcano.QUEUE_ANNOTATION: "b"}}})],
    "a job of one pod": job("due", "b", 3),
    "a gang": job("due", "b", size=3),
}


@pytest.mark.parametrize("due", DUE.values(), ids=DUE)
@pytest.mark.parametrize("lost", [[], [member("old-0", "a")]], ids=["it is spare", "it is a replacement"])
@pytest.mark.parametrize("other", ["open", "b"])
def test_an_owned_member_in_another_queue_shields_no_borrowed_gang(other, lost, due):
    cluster = Cluster(5, queues=[queue("a", 0), queue("b", 4), queue("open", 1)]).arrive(*job("old", "a", size=4))
    cluster.arrive(group("old", "a", 4, queue=other)).delete(*lost)
    cluster.arrive(member("old-new", "a")).arrive(*due).end_victims()
    assert cluster.bound("due")
    assert list(cluster.bound("old")) == ["old-new"]


def test_a_member_in_another_queue_stands_in_for_a_reclaimed_one():
    cluster = Cluster(3, queues=[queue("a", 0), queue("b", 1), queue("open", 1)]).arrive(*job("old", "a", size=2))
    cluster.arrive(group("old", "a", 2, queue="open")).arrive(member("old-new", "a"))
    assert len(cluster.arrive(*job("due", "b")).evicted) == 1


def test_a_gang_that_has_its_minimum_in_two_queues_does_not_count_as_idle():
    cluster = Cluster(5, queues=[queue("a", 0), queue("b", 1), queue("open", 1)]).arrive(*job("old", "a", size=4))
    cluster.arrive(group("old", "a", 4, queue="open")).delete(member("old-0", "a"))
    cluster.arrive(member("old-new", "a")).arrive(*job("small", "a"))
    assert cluster.arrive(*job("due", "b")).evicted == ["small-0"]


@pytest.mark.parametrize("size", [1, 2])
@pytest.mark.parametrize("gone", [0, 1])
def test_a_job_at_the_limit_starts_when_its_own_victim_is_gone(gone, size):
    cluster = Cluster(2, 2, queues=[queue("a", 4, limit=4)]).arrive(*job("low0", "a", 2), *job("low1", "a", 2))
    for number in (0, 1):
        cluster.arrive(*job(f"urgent{number}", "a", 2 // size, size, priority=5))
    cluster.delete(cluster.listed("pods")[cluster.evicted[gone]])
    assert sorted(cluster.settle(2).bound("urgent")) == [f"urgent{gone}-{number}" for number in range(size)]


def test_a_nominated_job_leaves_a_higher_priority_one_the_quota_of_its_first_victim():
    cluster = Cluster(8, queues=[queue("a", 3, limit=3)])
    cluster.arrive(*(each for number in range(3) for each in job(f"low{number}", "a")))
    cluster.arrive(*job("urgent", "a", 2, priority=9)).arrive(*job("lesser", "a", priority=5))
    first, second, _ = cluster.evicted
    for victim, started in ((first, []), (second, ["urgent-0"])):
        cluster.delete(cluster.listed("pods")[victim])
        assert [*cluster.settle(2).bound("urgent"), *cluster.bound("lesser")] == started


def test_a_member_over_the_limit_keeps_out_no_segment_that_fits():
    def worker(number):
        return member(f"train-{number}", "a", labels={"role": "worker", "part": str(number // 2)})

    policy = {"name": "w", "labelSelector": {"matchLabels": {"role": "worker"}}, "matchLabelKeys": ["part"]}
    train = group("train", "a", 2, subGroupPolicy=[{**policy, "subGroupSize": 2}])
    cluster = Cluster(8, queues=[queue("a", limit=4)]).arrive(train, worker(0), worker(1))
    cluster.arrive(member("train-eval", "a", 4)).settle(20)
    assert len(cluster.arrive(worker(2), worker(3)).settle(20).bound()) == 4
    assert cluster.reason("train-eval") == "WaitingForQuota"


def test_a_pod_cannot_name_the_queue_that_has_admitted_it():
    cluster = Cluster(4, queues=[queue("a", limit=1), queue("b")])
    forged = {ADMITTED: "b"}
    cluster.arrive(*job("one", "a", annotations=forged)).arrive(member("one-0", "a", annotations=forged))
    assert list(cluster.arrive(*job("two", "a", annotations=forged)).bound()) == ["one-0"]


def restored_pod(namespace, queue_name):
    return merge_patch(a_team_pod(namespace, "restored"), {"metadata": {"annotations": {ADMITTED: queue_name}}})


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(("namespace", "charged"), [("a", "a"), ("without-queue", "")])
def test_a_restored_pod_is_not_charged_to_the_queue_of_its_annotation(namespace, charged, restarts):
    cluster = Cluster(4, queues=[queue("a", namespaces="a"), queue("b", limit=1)])
    cluster.arrive(restored_pod(namespace, "b"))
    if restarts:
        cluster.restart()
    assert sorted(cluster.arrive(*job("other", "b")).bound()) == ["other-0", "restored"]
    assert cluster.listed("pods")["restored"]["metadata"]["annotations"][ADMITTED] == charged


def charges(cluster):
    """The GPUs that each queue uses, if any. The stored totals must equal a recount."""
    quotas = quotas_of(cluster.cluster)
    assert quotas.differences() == []
    return {each.name: used for each in quotas if (used := each.use.amounts.get(GPU))}


@pytest.mark.parametrize("annotation", [ADMITTED, volcano.QUEUE_ANNOTATION])
@pytest.mark.parametrize(
    ("namespace", "named", "charged"),
    [
        ("a", "parent", {"a": 1}),
        ("a", "b", {"a": 1}),
        ("a", "default", {"a": 1}),
        ("without-queue", "parent", {}),
        ("without-queue", "default", {"default": 1}),
    ],
)
def test_a_bound_pod_counts_only_where_its_namespace_may_submit(annotation, namespace, named, charged):
    pod = a_team_pod(namespace, "foreign", schedulerName="other", nodeName="n0")
    annotations = {volcano.QUEUE_ANNOTATION: named, annotation: named}
    pod = merge_patch(pod, {"metadata": {"annotations": annotations}})
    objects = pod, queue("a", namespaces="a"), queue("parent"), queue("b", namespaces="b", parent="parent")
    for order in permutations(objects):
        cluster = Cluster(4, queues=[queue("default")])
        assert charges(cluster.arrive(*order)) == charged


def test_a_running_pod_leaves_a_queue_that_gets_a_child_and_may_return():
    cluster = Cluster(4, queues=[queue("a")]).arrive(*job("old", "a"))
    child = queue("child", namespaces="b", parent="a")
    assert charges(cluster.arrive(child)) == {}
    cluster.delete(child)
    assert charges(cluster.settle(1)) == {"a": 1}


HEIRS = {
    "an open child": ([queue("z", parent="a")], {"a": 1, "z": 1}),
    "an open grandchild": (
        [queue("y", namespaces="b", parent="a"), queue("z", parent="a"), queue("zz", parent="z")],
        {"a": 1, "z": 1, "zz": 1},
    ),
    "a child before the namespace's other queue": (
        [queue("drivers", namespaces="a"), queue("z", namespaces="a", parent="a")],
        {"a": 1, "z": 1},
    ),
}


@pytest.mark.parametrize(("queues", "charged"), HEIRS.values(), ids=HEIRS)
def test_a_running_pod_moves_to_a_new_child_that_it_may_use(queues, charged):
    cluster = Cluster(4, queues=[queue("a")]).arrive(*job("old", "a"))
    assert charges(cluster.arrive(*queues)) == charged
    cluster.restart()
    assert charges(cluster.settle(1)) == charged


@pytest.mark.parametrize("is_launcher_first", [False, True])
def test_a_member_that_another_scheduler_has_bound_counts_toward_the_minimum(is_launcher_first):
    launcher = member("train-launcher", "a", {"cpu": 0}, schedulerName="other")
    bound_launcher = merge_patch(launcher, {"spec": {"nodeName": "n0"}})
    cluster = Cluster(4, queues=[queue("a")]).arrive(group("train", "a", 3), launcher)
    if is_launcher_first:
        cluster.arrive(bound_launcher)
    assert cluster.arrive(member("train-w0", "a")).bound("train-w") == {}
    assert len(cluster.arrive(member("train-w1", "a")).bound("train-w")) == 2 * is_launcher_first
    assert len(cluster.arrive(bound_launcher).settle(10).bound("train-w")) == 2


def test_a_binding_without_quotas_leaves_no_queue_for_quotas_that_are_enabled_later():
    cluster = Cluster(4, profile={"schedulerName": "default-scheduler"}).arrive(restored_pod("a", "b"))
    assert cluster.listed("pods")["restored"]["metadata"]["annotations"][ADMITTED] == ""


def test_a_pod_without_a_queue_joins_the_queue_that_lists_its_namespace():
    cluster = Cluster(4).arrive(a_team_pod("a", "old"), a_team_pod("free", "free"))
    cluster.arrive(queue("team", limit=2, namespaces="a")).arrive(a_team_pod("a", "new0"), a_team_pod("a", "new1"))
    assert (len(cluster.bound("new")), cluster.audit()) == (1, [])
    assert len(cluster.arrive(queue("team", limit=2, namespaces="other")).settle(2).bound("new")) == 2


def test_the_default_queue_is_no_way_around_the_limit_of_a_listed_namespace():
    cluster = Cluster(4, queues=[queue("default"), queue("team", limit=1, namespaces="a")])
    cluster.arrive(*job("one", "a", spec={"queue": "default"}), *job("two", "a", spec={"queue": "default"}))
    assert len(cluster.bound()) == 1


def test_a_limit_holds_in_a_profile_without_the_plugin():
    profiles = [{"schedulerName": "first", **quota_profile()}, {"schedulerName": "second"}]
    cluster = Cluster(4, queues=[a_quota("a", None, 1)], config={"profiles": profiles})
    pods = [a_team_pod("a", f"pod{number}", schedulerName="second") for number in range(2)]
    assert len(cluster.arrive(*pods).bound()) == 1


@pytest.mark.parametrize("wanted", [7, 1000])
def test_raised_min_resources_of_a_running_job_count_only_up_to_its_limit(wanted):
    cluster = Cluster(8, queues=[queue("a", limit=1), queue("b")])
    cluster.arrive(*job("old", "a", spec={"minResources": quantities(1)}))
    cluster.arrive(group("old", "a", minResources=quantities(wanted)))
    assert cluster.arrive(*job("spark", "b", spec={"minResources": quantities(4)})).bound("spark")


def test_a_system_critical_pod_of_a_queue_takes_no_owned_pod_and_gives_back_what_it_borrows():
    cluster = Cluster(2, queues=[queue("a", 0), queue("b", 2)]).arrive(*job("owned", "b"))
    assert cluster.arrive(*job("one", "a", priority=CRITICAL), *job("two", "a", priority=CRITICAL)).evicted == []
    assert cluster.arrive(*job("back", "b")).evicted == ["one-0"]
