"""With the child Queues of docs/operate/quotas.md, a service neither borrows nor is reclaimed."""

import re

import yaml
from hack.pages.parts.markdown import DOCS
from testkit.gpu_teams import job, played, queue, running
from testkit.live.quotas import a_gpu_node
from testkit.worlds import a_workload

from berth.api.json_objects import merge_patch
from berth.testing import an_object

PAGE = (DOCS / "operate" / "quotas.md").read_text("utf-8")
SECTION = PAGE.partition("## Jobs that neither borrow nor are reclaimed")[2].partition("\n## ")[0]
QUEUES = (DOCS.parent / "examples" / "quotas" / "serving-queues.yaml").read_text("utf-8")
[ANNOTATION] = re.findall(r"the annotation `(.*?)`", SECTION)
URGENT = merge_patch(an_object("scheduling.k8s.io/v1", "PriorityClass", "urgent"), {"value": 100})


def of_vision(name, replicas, annotations=None, **pod):
    """Return a Deployment in the namespace of `vision`, with one GPU for each replica."""
    spec = job("vision", name, **pod)["spec"]["template"]["spec"] | {"restartPolicy": "Always"}
    made = a_workload("Deployment", name, pod=spec, replicas=replicas)
    template = {"metadata": {"annotations": annotations or {}}}
    return merge_patch(made, {"metadata": {"namespace": "vision"}, "spec": {"template": template}})


def service(replicas):
    return of_vision("serve", replicas, yaml.safe_load(ANNOTATION))


def cluster(*work):
    """Return 16 GPUs, of which the page's team and `speech` are guaranteed 8 each."""
    return played(a_gpu_node("n", 16), URGENT, *yaml.safe_load_all(QUEUES), queue("speech", deserved=8), *work)


def counts(world, *names):
    return [len(running(world, name)) for name in names]


def uids(world, name):
    return {pod["metadata"]["uid"] for pod in running(world, name)}


def test_the_service_stays_within_its_guarantee_while_the_other_jobs_borrow():
    world = cluster(service(5))
    assert counts(world, "serve") == [4]
    world.apply(of_vision("batch", 12))
    world.run(100)
    assert counts(world, "serve", "batch") == [4, 12]


def test_another_team_reclaims_only_from_the_other_jobs():
    # The service is the youngest and has the lowest priority, so in a shared queue it would be the first victim.
    world = cluster(of_vision("batch", 12, priorityClassName="urgent"), service(4))
    before = uids(world, "serve")
    world.apply(job("speech", "tune", 1, 8))
    world.run(300)
    assert counts(world, "serve", "batch", "tune") == [4, 4, 1]
    assert uids(world, "serve") == before


def test_a_job_of_higher_priority_in_the_sibling_queue_does_not_preempt_the_service():
    world = cluster(service(4), job("speech", "tune", 1, 8), of_vision("batch", 8, priorityClassName="urgent"))
    assert counts(world, "serve", "batch", "tune") == [4, 4, 1]


def test_a_new_service_reclaims_from_the_sibling_queue():
    world = cluster(job("speech", "tune", 1, 8), of_vision("batch", 8, priorityClassName="urgent"))
    assert counts(world, "batch") == [8]
    world.apply(service(4))
    world.run(300)
    assert counts(world, "serve", "batch", "tune") == [4, 4, 1]
