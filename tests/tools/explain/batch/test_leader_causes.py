"""All views give a waiting job the same cause: the leader's, a copy's, a dump's and a tenant's."""

import random

import pytest
from testkit.gpu_teams import CONFIG, job, played, queue
from testkit.live.manifests import a_node, a_pod
from testkit.live.quotas import a_gpu_node
from testkit.views import Views, lines_of_dump
from testkit.worlds import ended

from berth.api.json_objects import merge_patch
from berth.api.volcano import ELSEWHERE_ANNOTATION
from berth.core.messages.metrics_observer import Observer
from berth.simulated.worlds.simulated_cluster import Timing
from berth.testing import an_object
from berth.tools.explain.batch.leader_causes import MAY_BE_OLD, LeaderCauses
from berth.tools.explain.explanation import explain
from berth.tools.explain.formatting import Viewer
from berth.tools.explain.messages.events import Events
from berth.tools.explain.messages.last_attempt import last_message
from berth.tools.records.hidden_names import HiddenDump
from berth.tools.simulate.world_jobs import jobs_in_copy
from berth.tools.ui.node_rows import set_aside

NODES = a_gpu_node("n1", 8), a_gpu_node("n2", 8)
TEAMS = queue("a", deserved=8, capability=32), queue("b", deserved=0)
HELD = *NODES, *TEAMS, job("a", "tune", 1, 2), job("a", "train", 2, 8)


def pods_of(world, name):
    return [pod for pod in world.waiting() if pod.metadata.name.startswith(f"{name}-")]


def clauses(world, name):
    """Return the first clause that each view gives to each pod of a job."""
    views = Views(world)
    return {found.finding.clause for pod in pods_of(world, name) for found in views.about(pod).values()}


def brief(answers, name):
    return {each.name: each.cause for each in jobs_in_copy(answers.world, answers.now_s).jobs}[f"job/{name}"]


def without_gang(manifest):
    return merge_patch(manifest, {"metadata": {"annotations": None}})


@pytest.mark.slow
@pytest.mark.parametrize("small", [job("a", "small", 2), without_gang(job("a", "small"))], ids=["gang", "pod"])
def test_a_starvation_reservation_is_the_cause_in_each_view(small):
    world = played(*HELD, small)
    assert clauses(world, "small") == {"resources are reserved for the waiting job/train"}
    views = Views(world)
    lists = views.copy, views.dump, views.tenant("a")
    assert {brief(each, "small") for each in lists} == {"resources are reserved for job/train"}
    found = views.about(pods_of(world, "small")[0])
    assert [name for name, each in found.items() if MAY_BE_OLD in each.finding.evidence] == ["copy", "dump", "tenant"]
    assert all("activeDeadlineSeconds" in each.remedy for each in found.values())


@pytest.mark.slow
def test_a_pod_group_is_named_after_the_job_that_owns_its_pods():
    meta = {"namespace": "a"}
    group = an_object(
        "scheduling.volcano.sh/v1beta1", "PodGroup", "train", metadata=meta, spec={"minMember": 2, "queue": "a"}
    )
    template = {"metadata": {"annotations": {"scheduling.k8s.io/group-name": "train"}}}
    train = merge_patch(without_gang(job("a", "train", 2, 8)), {"spec": {"template": template}})
    world = played(*NODES, *TEAMS, job("a", "tune", 1, 2), group, train, job("a", "small", 2))
    found = Views(world).about(pods_of(world, "small")[0]).values()
    assert {each.because.subject for each in found} == {"podgroup/train"}
    assert clauses(world, "small") == {"resources are reserved for the waiting job/train"}


def a_driver(name):
    """Return a PodGroup of 4 CPUs, and its driver of one."""
    pod = a_pod(name, cpu="1", schedulerName="volcano", nodeSelector={"pool": "cpu"})
    pod["metadata"]["annotations"] = {"scheduling.k8s.io/group-name": name}
    spec = {"minMember": 1, "minResources": {"cpu": "4"}}
    return an_object("scheduling.volcano.sh/v1beta1", "PodGroup", name, namespace="default", spec=spec), pod


@pytest.mark.slow
def test_a_throttled_driver_is_told_of_the_annotation_in_each_view():
    pool = a_node("small", cpu="4", labels={"pool": "cpu"})
    first_group, first = a_driver("first")
    second_group, second = a_driver("second")
    world = played(*NODES, pool, first_group, second_group, first, second)
    (waiting,) = world.waiting()
    found = Views(world).about(waiting)
    assert [name for name, each in found.items() if ELSEWHERE_ANNOTATION not in each.finding.advice] == []


@pytest.mark.slow
def test_a_job_with_a_reservation_is_told_of_its_reservation_first():
    assert {each.partition(";")[0] for each in clauses(played(*HELD), "train")} == {
        "nodes are reserved for it, but other pods still run on them"
    }


@pytest.mark.slow
def test_jobs_that_select_a_full_pool_are_told_of_their_reservation_and_position_first():
    in_pool = [merge_patch(each, {"metadata": {"labels": {"pool": "b"}}}) for each in NODES]
    sizes = {"tune": (1, 2), "train": (2, 8), "next": (2, 8)}
    jobs = (job("a", name, *size, nodeSelector={"pool": "b"}) for name, size in sizes.items())
    world = played(*in_pool, a_gpu_node("other", 8), *TEAMS, *jobs)
    assert {each.partition(";")[0] for each in clauses(world, "train")} == {
        "nodes are reserved for it, but other pods still run on them"
    }
    assert all(each.startswith("it waits behind the older job/train") for each in clauses(world, "next"))


@pytest.mark.slow
def test_a_tenant_gets_one_answer_for_all_members():
    world = played(*HELD, job("a", "small", 2))
    tenant = Views(world).tenant("a")
    assert len({tenant.explained(tenant.world.pod(pod.key)).cause for pod in pods_of(world, "small")}) == 1


@pytest.mark.slow
def test_a_job_with_a_reservation_that_would_fit_into_the_reservation_of_another_is_told_of_that():
    world = played(a_gpu_node("n3", 8), *TEAMS, job("b", "busy", 8), *HELD, job("b", "small", 2))
    assert len(world.scheduler.dry_runs().starvation_reservations) == 2
    assert all(each.startswith("resources are reserved for the waiting") for each in clauses(world, "small"))


@pytest.mark.slow
def test_a_tenant_does_not_learn_the_name_of_another_teams_job():
    world = played(*HELD, job("b", "small", 2))
    found = Views(world).about(pods_of(world, "small")[0])
    assert found["copy"].finding.clause == "resources are reserved for the waiting job/train in a"
    assert "of another namespace" in found["tenant"].cause
    assert "train" not in found["tenant"].cause + last_message(pods_of(world, "small")[0])


@pytest.mark.slow
def test_a_parked_job_is_led_to_the_cause_of_the_first_in_its_queue():
    world = played(*HELD, *(job("a", name, 2) for name in ("first", "second", "third")))
    assert "job/second" in last_message(pods_of(world, "third")[0])
    behind = "it waits behind the older job/first, which is no larger"
    assert clauses(world, "third") == {f"{behind}; resources are reserved for the waiting job/train"}


@pytest.mark.slow
def test_a_quota_reservation_is_the_cause_in_each_view():
    limited = queue("a", deserved=8, capability=8)
    world = played(*NODES, limited, job("a", "tune", 1, 2), job("a", "train", 2, 4), job("a", "small", 2))
    assert clauses(world, "small") == {"quota is reserved for the waiting job/train"}


class Attempts(Observer):
    count = 0

    def group_attempt_finished(self, *_):
        self.count += 1


@pytest.mark.slow
def test_a_parked_job_is_told_of_a_reservation_and_of_its_end_without_an_attempt():
    attempts = Attempts()
    world = ended(*NODES, *TEAMS, job("a", "train", 4, 4), config=CONFIG, observer=attempts)
    world.apply(job("a", "small", 2, 2))
    world.run(5)
    before = attempts.count
    world.put(merge_patch(world.get("Job", "a", "train"), {"spec": {"template": {"spec": {"schedulerName": "slow"}}}}))
    lost = next(pod for pod in world.all("Pod") if pod["spec"].get("nodeName"))
    world.delete(lost)
    world.run(35)
    assert clauses(world, "small") == {"resources are reserved for the lost members of job/train"}
    assert attempts.count == before
    replacement = next(pod for pod in world.all("Pod") if pod["spec"]["schedulerName"] == "slow")
    world.put(merge_patch(replacement, {"spec": {"nodeName": lost["spec"]["nodeName"]}}))
    group = world.all("PodGroup.scheduling.volcano.sh")[0]
    world.put(merge_patch(group, {"metadata": {"annotations": {"berth.dev/elastic": "false"}}}))
    world.run(5)
    assert {"kept" in last_message(pod) for pod in pods_of(world, "small")} == {False}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("manifest", "advice"),
    [
        (job("a", "x", 1, 12), "lower the request"),
        (without_gang(job("a", "x", 1, 12)), "lower the request"),
        (job("a", "x", 3, 8), "lower the request"),
        (job("a", "x", 5, 8), "lower the request, or ask a cluster admin to raise the limit"),
        (without_gang(job("nowhere", "x")), "name another queue"),
    ],
    ids=["gang beyond a node", "pod beyond a node", "gang beyond the cluster", "beyond the limit", "no queue"],
)
def test_a_job_that_can_never_start_is_not_told_to_wait(manifest, advice):
    world = played(*NODES, *TEAMS, manifest)
    found = Views(world).about(pods_of(world, "x")[-1])
    assert found["tenant"].finding.advice.startswith(advice)
    assert not any(each.finding.advice.startswith("wait") for each in found.values())


@pytest.mark.slow
@pytest.mark.parametrize(
    "closed",
    [
        {"unschedulable": True},
        {"taints": [{"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}]},
        {"taints": [{"key": "karpenter.sh/rebooting", "effect": "NoSchedule"}]},
    ],
)
def test_a_gang_that_needs_a_node_out_of_service_is_not_too_large(closed):
    world = played(NODES[0], merge_patch(NODES[1], {"spec": closed}), *TEAMS, job("a", "x", 2, 8))
    assert not any("too few" in clause or "even when empty" in clause for clause in clauses(world, "x"))


@pytest.mark.slow
def test_a_copy_drops_the_cause_whose_reserving_job_is_gone():
    copy = Views(played(*HELD, job("a", "small", 2))).copy
    for pod in pods_of(copy.world, "train"):
        copy.world.remove(copy.world.get("Pod", "a", pod.metadata.name))
    assert copy.explained(pods_of(copy.world, "small")[0]).state == "fits"


def test_a_rejected_pod_never_plainly_fits():
    world = played(*NODES, *TEAMS, job("a", "busy", 2, 8), without_gang(job("a", "small")))
    copy = Views(world).copy
    copy.world.add_node(copy.world.get("Node", "", "n1"), "n3")
    found = copy.explained(pods_of(copy.world, "small")[0])
    assert (found.state, "its scheduler has rejected it" in found.summary) == ("fits", True)


@pytest.mark.slow
def test_a_dump_shows_the_reservation_and_hides_the_names_in_causes():
    world = played(*HELD, job("a", "small", 2))
    dump = Views(world).dump.world
    rooms = set_aside(map(dump.cluster.info, dump.source.virtual_pods))
    assert {each.node: each.job for each in rooms if each.is_held} == {"n1": "job/train", "n2": "job/train"}
    hidden = HiddenDump(lines_of_dump(world))
    assert b"train" not in hidden.data
    assert f"resources are reserved for the waiting job/{hidden.rename('train')}".encode() in hidden.data


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
def test_in_samples_of_a_busy_day_no_view_says_fits(seed):
    rng = random.Random(seed)
    nodes = [a_gpu_node(f"n{number}", 8) for number in range(4)]
    teams = [queue(name, deserved=16, capability=24) for name in "ab"]
    world = ended(*nodes, *teams, config=CONFIG, timing=Timing(job_takes_s=3000.0))
    agreeing = []
    for number in range(24):
        size = rng.choice([(1, 1), (1, 2), (2, 1), (1, 4), (2, 8)])
        world.apply(job(rng.choice("ab"), f"j{number}", *size))
        world.run(rng.uniform(100, 400))
        views = Views(world) if number % 3 == 2 else None
        for pod in views.first_pods() if views else ():
            found = views.about(pod)
            assert "fits" not in {each.state for each in found.values()}
            if found["leader"].because.kind == "held-room":
                agreeing += [each.because.kind in ("held-room", "turn") for each in found.values()]
    assert agreeing
    assert sum(agreeing) >= 0.9 * len(agreeing)


def test_the_leader_does_not_tell_a_tenant_the_name_of_another_teams_job():
    world = played(*HELD, job("b", "small", 2))
    tenant = Viewer(lambda namespace: namespace == "b", sees_nodes=False)
    found = explain(world.scheduler.dry_runs(), pods_of(world, "small")[0], viewer=tenant)
    assert "reserv" in found.finding.clause
    assert "train" not in repr(found)


@pytest.mark.slow
def test_a_tenants_list_does_not_blame_resources_for_a_gang_that_lacks_members():
    world = played(*NODES, *TEAMS, job("a", "half", 2, minimum=4))
    assert brief(Views(world).tenant("a"), "half").startswith("lacks ")


@pytest.mark.slow
def test_a_gang_that_lacks_members_is_not_told_to_wait_for_a_starvation_reservation():
    world = played(*HELD, job("a", "half", 2, minimum=4))
    for pod in pods_of(world, "half"):
        about = {"kind": "Pod", "namespace": "a", "name": pod.metadata.name, "uid": pod.uid}
        note = "It may be waiting because resources are reserved for the waiting job/train, until that starts"
        event = an_object("v1", "Event", "e", namespace="a", reason="RoomKept", message=note, involvedObject=about)
        assert LeaderCauses(world.scheduler.dry_runs(), events=Events([event], [])).read(pod) is None
