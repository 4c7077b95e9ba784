"""The web page names a pod group after its Job, and the JSON documents keep the group's name."""

from testkit.gpu_teams import job, played, queue
from testkit.live.quotas import a_gpu_node

from berth.api.json_objects import merge_patch
from berth.testing import an_object
from berth.tools.explain.batch.queues import describe_queues
from berth.tools.simulate.world_jobs import jobs_in_copy
from berth.tools.ui.leader_jobs import jobs_in_leader, names_in_leader


def a_gang(name):
    spec = {"minMember": 2, "queue": "a"}
    group = an_object("scheduling.volcano.sh/v1beta1", "PodGroup", f"{name}-group", namespace="a", spec=spec)
    template = {"metadata": {"annotations": {"scheduling.k8s.io/group-name": f"{name}-group"}}}
    return group, merge_patch(job("a", name, 2, 8), {"metadata": {"annotations": None}, "spec": {"template": template}})


def test_only_the_page_names_a_group_after_its_job():
    nodes = a_gpu_node("n1", 8), a_gpu_node("n2", 8)
    world = played(*nodes, queue("a", deserved=16), job("a", "tune", 1, 2), *a_gang("train"), *a_gang("embed"))
    dry_runs = world.scheduler.dry_runs()
    order = dry_runs.ranked_queues()

    def texts(jobs, queues):
        return " ".join((*(each.cause for each in jobs.jobs), *queues.queues[0].notes, queues.queues[0].next_job))

    of_json = texts(jobs_in_copy(world, world.now_s), describe_queues(dry_runs, order))
    of_page = texts(jobs_in_leader(dry_runs, world.now_s), describe_queues(dry_runs, order, names_in_leader(dry_runs)))
    assert "podgroup/train-group" in of_json
    assert "group a/train-group" in of_json
    assert "group" not in of_page
    assert of_page.count("job/train") == 3
