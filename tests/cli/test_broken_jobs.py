"""`berth jobs` and `kubectl why` on jobs that keep restarting, and on jobs whose pods cannot be created."""

import json
import time
from contextlib import nullcontext
from datetime import UTC, datetime

import pytest
from testkit.fakes.listing_api import ListingApi
from testkit.live.quotas import GPU, a_gpu_node
from testkit.worlds import a_workload

from berth.api.json_objects import merge_patch
from berth.cli.main import main
from berth.kube.errors import ForbiddenError
from berth.tools.sources.leader import NotInstalledError

VERSIONS = {
    "TrainJob": "trainer.kubeflow.org/v1alpha1",
    "JobSet": "jobset.x-k8s.io/v1alpha2",
    "RayJob": "ray.io/v1",
    "RayCluster": "ray.io/v1",
    "PyTorchJob": "kubeflow.org/v1",
    "SparkApplication": "sparkoperator.k8s.io/v1beta2",
    "Pod": "v1",
}
NODE = merge_patch(a_gpu_node("n", 8), {"metadata": {"uid": "n"}})
TENANT = {"refused": ("nodes", "persistentvolumes"), "local": ("pods", "events")}


def at(second):
    return f"2026-01-01T00:00:{second:02}Z"


def reference(obj):
    meta = obj["metadata"]
    return {"apiVersion": obj["apiVersion"], "kind": obj["kind"], "name": meta["name"], "uid": meta["uid"]}


def existing(kind, name="train", owner=None, namespace="default", **fields):
    metadata = {"name": name, "namespace": namespace, "uid": f"{kind}-{name}", "creationTimestamp": at(10)}
    if owner:
        metadata["ownerReferences"] = [reference(owner) | {"controller": True}]
    base = {"apiVersion": VERSIONS[kind], "kind": kind, "spec": {}} if kind in VERSIONS else a_workload(kind, name)
    return merge_patch(base, {"metadata": metadata, **fields})


def warning(obj, reason, message="the cause", second=20, **fields):
    metadata = {"name": f"{reason}.{second}", "namespace": "default"}
    event = {"apiVersion": "v1", "kind": "Event", "metadata": metadata, "type": "Warning", "lastTimestamp": at(second)}
    about = reference(obj) | {"namespace": "default"}
    return merge_patch(event | {"involvedObject": about, "reason": reason, "message": message}, fields)


def a_pod(name, owner=None, *, gpus=4, node="n", namespace="default", **status):
    amounts = {GPU: str(gpus)} if gpus else {"cpu": "1000" if node is None else "1"}
    containers = [{"name": "main", "image": "app", "resources": {"limits": amounts, "requests": amounts}}]
    spec = {"nodeName": node, "containers": containers}
    status = {"phase": "Running" if node else "Pending", **status}
    return existing("Pod", name, owner, namespace, spec=spec, status=status)


class Api(ListingApi):
    """Also refuses to get the objects of a refused kind."""

    async def request(self, method, path, **options):
        if any(f"/{plural}/" in path for plural in self._refused):
            raise ForbiddenError(403, "Forbidden", "cannot get")
        return await super().request(method, path, **options)


@pytest.fixture
def live(monkeypatch, capsys):
    """Runs a command against an API server that has the objects. Returns the output and the error."""

    async def no_leader(*_args):
        raise NotInstalledError("none")

    def run(line, *objects, **rights):
        api = Api([NODE, *objects], **rights)
        monkeypatch.setattr("berth.tools.sources.connection.Connection.session", lambda _: nullcontext(api))
        monkeypatch.setattr("berth.tools.sources.leader_choice.find_leader", no_leader)
        main([*line.split(), "-n", "default", *["--time=0"] * line.startswith("why")])
        return "".join(capsys.readouterr())

    return run


# -- restarts ---------------------------------------------------------------------------------------------------------

PYTORCH_JOB = existing("PyTorchJob")
FAILED = {"terminated": {"exitCode": 3}}
CRASHING = [
    {"name": "main", "restartCount": 9, "state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": FAILED}
]
WORKERS = a_pod("train-0", PYTORCH_JOB), a_pod("train-1", PYTORCH_JOB, containerStatuses=CRASHING)


def test_the_json_has_the_restarting_container_and_the_pod_still_runs(live):
    expected = [{"pod": "train-1", "container": "main", "restarts": 9, "exitCode": 3}]
    (job,) = json.loads(live("jobs -ojson", *WORKERS))["jobs"]
    assert (job["running"], job["restarting"], job.get("cause")) == (["train-0", "train-1"], expected, None)
    overview = json.loads(live("why pytorchjob/train -ojson", *WORKERS))
    assert (overview["causes"], overview["restarting"][0]["containers"]) == ([], expected)


def test_a_job_is_not_said_to_restart_as_a_whole_if_one_pod_does(live):
    assert "  1 pod keeps restarting\n" in live("jobs", *WORKERS)
    assert "fails repeatedly in 1 of 2 pods." in live("why pytorchjob/train", *WORKERS)


def test_the_cause_of_a_pending_member_follows_the_restarts(live):
    text = live("why pytorchjob/train", *WORKERS, a_pod("train-2", PYTORCH_JOB, node=None))
    assert text.startswith("PyTorchJob default/train keeps restarting")
    assert "\n\ntrain-2 waits: " in text
    assert "ask its owner" not in text


def test_an_init_container_between_two_failures_is_reported_once(live):
    state = {"running": {"startedAt": datetime.fromtimestamp(time.time(), UTC).isoformat()}}
    pod = a_pod("train-0", PYTORCH_JOB, phase="Pending", initContainerStatuses=[CRASHING[0] | {"state": state}])
    text = live("why pytorchjob/train", pod)
    assert text.startswith("train-0 is bound to n, but has not started: its init container main keeps failing.")
    assert text.count("--container=main --previous") == 1


def test_a_restarting_pod_whose_node_selector_has_no_effect_keeps_the_command_for_its_log(live):
    pod = merge_patch(a_pod("web", containerStatuses=CRASHING), {"spec": {"nodeSelector": {"disk": "ssd"}}})
    text = live("why web", pod)
    assert "disk" in text.splitlines()[0]
    assert text.count("--container=main --previous") == 1


ELSEWHERE = a_pod("other", gpus=8, namespace="b", containerStatuses=CRASHING)
OTHER_POOL = merge_patch(a_gpu_node("m", 8), {"metadata": {"uid": "m"}, "spec": {"unschedulable": True}})
BLOCKERS = {
    "it holds the GPUs": ([ELSEWHERE], True),
    "it holds no GPU": ([a_pod("healthy", gpus=8), a_pod("other", gpus=0, containerStatuses=CRASHING)], False),
    "it runs on a node that the pod cannot use": (
        [OTHER_POOL, a_pod("healthy", gpus=8), merge_patch(ELSEWHERE, {"spec": {"nodeName": "m"}})],
        False,
    ),
}


@pytest.mark.parametrize(("objects", "is_named"), BLOCKERS.values(), ids=BLOCKERS)
def test_a_waiting_pod_is_told_of_a_restarting_job(live, objects, is_named):
    text = live("why next", *objects, a_pod("next", node=None))
    assert ("keeps restarting" in text, "pod/other in the namespace b holds 8 GPUs" in text) == (is_named, is_named)


# -- no pods ----------------------------------------------------------------------------------------------------------

TRAIN_JOB = existing("TrainJob")
JOB_SET = existing("JobSet", owner=TRAIN_JOB)
JOB = existing("Job", "train-node-0", JOB_SET)
RAY_JOB = existing("RayJob", status={"rayClusterName": "train-x7k2p"})
RAY_CLUSTER = existing("RayCluster", "train-x7k2p", RAY_JOB)
SPARK = existing("SparkApplication", status={"applicationState": {"state": "FAILED"}})
REJECTED = warning(JOB_SET, "JobCreationFailed")
CHAINS = {
    "a JobSet cannot create its Job": ([TRAIN_JOB, JOB_SET], "JobCreationFailed"),
    "the Job of a JobSet cannot create pods": ([TRAIN_JOB, JOB_SET, JOB], "FailedCreate"),
    "a RayCluster cannot create its head": ([RAY_JOB, RAY_CLUSTER], "FailedToCreateHeadPod"),
    "a PyTorchJob cannot create pods": ([PYTORCH_JOB], "FailedCreatePod"),
    "Spark cannot submit": ([SPARK], "SparkApplicationSubmissionFailed"),
    "a Job cannot create pods": ([existing("Job")], "FailedCreate"),
    "a StatefulSet cannot create pods": ([existing("StatefulSet")], "FailedCreate"),
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("chain", "reason"), CHAINS.values(), ids=CHAINS)
def test_both_commands_quote_the_warning(live, chain, reason):
    name = f"{chain[0]['kind'].lower()}/train"
    objects = *chain, warning(chain[-1], reason)
    listed = json.loads(live("jobs -ojson", *objects))
    (job,) = listed["withoutPods"]
    assert (listed["jobs"], job["name"], job["warning"]["reason"]) == ([], name, reason)
    assert "'the cause'" in live(f"why {name}", *objects)


def test_the_newest_warning_that_can_block_pods_is_quoted(live):
    others = (
        warning(TRAIN_JOB, "TrainJobResourcesCreationFailed", "older", second=15),
        warning(JOB_SET, "FailedDeleteService", "a cleanup", second=30),
        warning(JOB_SET, "Resumed", "no warning", second=30, type="Normal"),
    )
    assert "JobCreationFailed: 'the cause'" in live("why trainjob/train", TRAIN_JOB, JOB_SET, REJECTED, *others)


def earlier(event):
    return merge_patch(event, {"involvedObject": {"uid": "earlier"}})


DONE = {"status": {"conditions": [{"type": "Complete", "status": "True"}]}}
ORPHAN = existing("JobSet", owner=merge_patch(TRAIN_JOB, {"metadata": {"uid": "earlier"}}))
OBSOLETE = {
    "it is about an earlier JobSet": [TRAIN_JOB, JOB_SET, earlier(REJECTED)],
    "it is about an earlier Job": [TRAIN_JOB, JOB_SET, JOB, earlier(warning(JOB, "FailedCreate"))],
    "it is older than the job, whose JobSet is unknown": [TRAIN_JOB, warning(JOB_SET, "JobCreationFailed", second=5)],
    "the job has pods": [TRAIN_JOB, JOB_SET, JOB, REJECTED, a_pod("train-node-0-0", JOB)],
    "the job is suspended": [merge_patch(TRAIN_JOB, {"spec": {"suspend": True}}), JOB_SET, REJECTED],
    "the job has succeeded": [merge_patch(TRAIN_JOB, DONE), JOB_SET, REJECTED],
}


@pytest.mark.parametrize("objects", OBSOLETE.values(), ids=OBSOLETE)
def test_an_obsolete_warning_is_not_quoted(live, objects):
    assert "the cause" not in live("jobs", *objects) + live("why trainjob/train", *objects)


def test_the_job_set_of_an_earlier_job_is_no_part_of_the_new_one(live):
    assert "the cause" not in live("why trainjob/train", TRAIN_JOB, ORPHAN, REJECTED)


def test_a_tenant_needs_no_permission_for_job_sets(live):
    rights = TENANT | {"refused": (*TENANT["refused"], "jobsets")}
    objects = TRAIN_JOB, JOB_SET, REJECTED
    assert "trainjob/train: the JobSet" in live("jobs", *objects, **rights)
    assert "'the cause'" in live("why trainjob/train", *objects, **rights)
    objects += JOB, a_pod("train-node-0-0", JOB, containerStatuses=CRASHING)
    assert "the cause" not in live("jobs", *objects, **rights)
    assert live("why trainjob/train", *objects, **rights).startswith("TrainJob default/train keeps restarting")


@pytest.mark.parametrize("line", ["jobs", "why trainjob/train"])
def test_a_user_who_may_not_list_events_is_told_so(live, line):
    assert "ou may not list events" in live(line, TRAIN_JOB, JOB_SET, REJECTED, refused=("events",))


@pytest.mark.parametrize("line", ["jobs", "why trainjob/train"])
def test_a_warning_cannot_control_the_terminal_or_add_lines(live, line):
    text = live(line, TRAIN_JOB, JOB_SET, warning(JOB_SET, "Odd\x1b[2J\nforged", "red \x1b[31m{0}\nforged"))
    assert "red \\x1b[31m{0} forged" in text
    assert "\x1b" not in text
    assert "\nforged" not in text
