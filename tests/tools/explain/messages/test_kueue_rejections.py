"""The answers about jobs and pods that Kueue does not admit. `make kueue` asks the same of Kueue's real manager."""

import json
from contextlib import nullcontext

import pytest
from testkit.fakes.listing_api import ListingApi
from testkit.live.kueue import (
    FLAVOR,
    a_cluster_queue,
    a_condition,
    a_kueue_workload,
    a_local_queue,
    a_queued_job,
    admission,
    admitted_pod,
    in_queue,
)
from testkit.live.quotas import GPU, a_gpu_node, a_team_pod

from berth.api.json_objects import merge_patch
from berth.cli.commands.explain import explain
from berth.kube.errors import ServerError
from berth.tools.sources.leader import NotInstalledError

START = "couldn't assign flavors to pod set main: "
FULL = f"{START}insufficient unused quota for {GPU} in flavor {FLAVOR}, 2 more needed"
TOO_LARGE = f"{START}insufficient quota for {GPU} in flavor {FLAVOR}, current podset request (9) > maximum capacity (8)"
RESERVED = [{"name": FLAVOR, "resources": [{"name": GPU, "total": "6"}]}]
QUEUE = a_cluster_queue("team", 8) | {"status": {"pendingWorkloads": 1, "flavorsReservation": RESERVED}}
LOCAL = a_local_queue("main", "team")
JOB = a_queued_job("train", "main", 4)
GATED = in_queue(a_team_pod("default", "p", schedulingGates=[{"name": "kueue.x-k8s.io/admission"}]), "main")
EVICTED = a_condition("Evicted", "True", "Preempted to accommodate a workload", "Preempted")
QUOTA = {"admission": admission({"main": 4})["admission"]}


def existing(obj):
    return merge_patch(obj, {"metadata": {"uid": f"{obj['kind']}-{obj['metadata']['name']}"}})


def workload_of(owner, *conditions, second=0, priority=0, active=True, **status):
    name = owner["metadata"]["name"]
    reference = {key: owner[key] for key in ("apiVersion", "kind")} | {"name": name, "uid": f"{owner['kind']}-{name}"}
    meta = {"ownerReferences": [reference | {"controller": True}], "creationTimestamp": f"2026-01-01T00:00:0{second}Z"}
    workload = a_kueue_workload(f"of-{name}", {"main": 4}, **{"conditions": list(conditions), **status})
    return merge_patch(workload, {"metadata": meta, "spec": {"priority": priority, "active": active}})


def refused(owner, message=FULL, *more, **fields):
    return workload_of(owner, a_condition("QuotaReserved", "False", message, "Pending"), *more, **fields)


def with_spec(obj, **spec):
    return merge_patch(obj, {"spec": spec})


@pytest.fixture
def why(monkeypatch, capsys):
    async def no_leader(*_args):
        raise NotInstalledError("none")

    def run(line, *objects, server=ListingApi, **rights):
        api = server([existing(each) for each in (a_gpu_node("n"), *objects)], **rights)
        monkeypatch.setattr("berth.tools.sources.connection.Connection.session", lambda _: nullcontext(api))
        monkeypatch.setattr("berth.tools.sources.leader_choice.find_leader", no_leader)
        code = explain([*line.split(), "-n", "default"])
        out, err = capsys.readouterr()
        return err if code else out

    return run


@pytest.mark.parametrize("version", ["v1beta2", "v1beta1"])
def test_a_job_without_quota_gets_kueues_words_the_use_and_its_place(why, version):
    objects = (each | {"apiVersion": f"kueue.x-k8s.io/{version}"} for each in (QUEUE, LOCAL, refused(JOB)))
    assert why("job/train", JOB, *objects).splitlines() == [
        'Job default/train is suspended until Kueue admits it from the queue "main".',
        "",
        "What to do",
        "  Wait for other Workloads to end, or have the quota raised.",
        "",
        "Evidence",
        f"  It gets no quota: '{FULL}'.",
        f'  The ClusterQueue "team" has reserved 6 of 8 {GPU} in the flavor any.',
        '  By priority and age, it has place 1 of 1 in the ClusterQueue "team".',
        "  Its Workload is of-train.",
    ]


INACTIVE = {"status": {"conditions": [a_condition("Active", "False", "references missing ResourceFlavor(s): any")]}}
STRICT = merge_patch(QUEUE, {"spec": {"queueingStrategy": "StrictFIFO"}, "status": {"pendingWorkloads": 5}})
CHECKS = [{"name": "ok", "state": "Ready"}, {"name": "nodes", "state": "Pending", "message": "no capacity"}]
REJECTED = [{"name": "nodes", "state": "Rejected", "message": "no such machine"}]
LATER = {"requeueAt": "2999-01-01T00:00:00Z"}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("objects", "cause", "advice"),
    [
        ([QUEUE, LOCAL, refused(JOB, TOO_LARGE)], "maximum capacity (8)", "waiting cannot help"),
        ([QUEUE, workload_of(JOB)], 'has no LocalQueue "main"', "create it"),
        ([QUEUE], 'has no LocalQueue "main"', "create it"),
        ([LOCAL, workload_of(JOB)], 'ClusterQueue "team", which does not exist', "have that ClusterQueue created"),
        ([with_spec(QUEUE, stopPolicy="Hold"), LOCAL, refused(JOB)], '"team" is stopped (Hold)', "stopPolicy"),
        ([QUEUE, with_spec(LOCAL, stopPolicy="Hold"), refused(JOB)], '"main" is stopped (Hold)', "stopPolicy"),
        ([QUEUE | INACTIVE, LOCAL, refused(JOB)], "is inactive: 'references missing", "have that corrected"),
        ([STRICT, LOCAL, workload_of(JOB)], '(StrictFIFO). The ClusterQueue "team" has 5 waiting', "higher priority"),
        ([QUEUE, LOCAL, workload_of(JOB)], "Kueue has not tried it yet", "manager runs"),
        ([QUEUE, LOCAL], "Kueue has made no Workload for it", "manager runs"),
        ([QUEUE, LOCAL, workload_of(JOB, admissionChecks=CHECKS, **QUOTA)], """"nodes" is Pending ('no c""", "check"),
        ([QUEUE, LOCAL, workload_of(JOB, **QUOTA)], "has not let it go yet", "manager runs"),
        ([QUEUE, LOCAL, workload_of(JOB, clusterName="east", **QUOTA)], 'the cluster "east"', "ask in that cluster"),
        ([QUEUE, LOCAL, workload_of(JOB, EVICTED, **QUOTA)], "being evicted: 'Preempted", "back in its queue"),
        ([QUEUE, LOCAL, refused(JOB, FULL, EVICTED)], "It was evicted: 'Preempted", "wait for other"),
        ([QUEUE, LOCAL, refused(JOB, requeueState=LATER)], "backs off until 2999", "cause of its eviction"),
        ([workload_of(JOB, active=False, admissionChecks=REJECTED)], "deactivated: 'no such machine'", "spec.active"),
        ([], "does not serve kueue.x-k8s.io", "install Kueue"),
        ([with_spec(refused(JOB), priority="high")], "cannot be read: Expected `int`", "read the conditions"),
    ],
)
def test_each_rejection_has_its_cause_and_next_step(why, objects, cause, advice):
    (missing,) = json.loads(why("job/train -o json", JOB, *objects))["missing"]
    assert cause in missing["cause"]
    assert advice in missing["remedy"]
    assert missing["because"] == {"kind": "suspended", "subject": "main"}


@pytest.mark.parametrize(
    ("others", "place"),
    [
        ([{"second": 1}, {"second": 3}], "place 2 of 3"),
        ([{"second": 3, "priority": 5}, {"second": 1}], "place 3 of 3"),
        ([{"second": 2}, {"second": 3}], "place 1 to 2 of 3"),
        ([{"second": 1}, {"second": 1, "active": False}, {"second": 1, **QUOTA}, {"second": 3}], "place 2 of 3"),
        ([{"second": 1}], "has 3 waiting Workloads"),
    ],
)
def test_the_queue_position_is_given_only_if_all_waiting_workloads_are_seen(why, others, place):
    workloads = [refused(a_queued_job(f"j{i}", "main"), **fields) for i, fields in enumerate(others)]
    queue = merge_patch(QUEUE, {"status": {"pendingWorkloads": 3}})
    assert place in why("job/train", JOB, queue, LOCAL, refused(JOB, second=2), *workloads)


@pytest.mark.parametrize("pods", [(), ("pods",)], ids=["sees the cluster", "sees one namespace"])
def test_narrow_permissions_are_named_and_never_taken_for_a_missing_object(why, pods):
    objects = JOB, QUEUE, LOCAL, refused(JOB)
    text = why("job/train", *objects, refused=["clusterqueues"], local=["workloads", "localqueues", *pods])
    assert f"'{FULL}'.\n  Its place in line is not known, since you may not list clusterqueues.kueue.x-k8s.io." in text
    text = why("job/train", *objects, refused=["workloads"], local=pods)
    assert "The reason is not known, since you may not list workloads.kueue.x-k8s.io." in text


def test_a_failing_list_is_quoted_and_hides_no_other_cause(why):
    class Failing(ListingApi):
        async def request(self, method, path, **options):
            if "/clusterqueues" in path:
                raise ServerError(500, "InternalError", "conversion webhook failed")
            return await super().request(method, path, **options)

    text = why("--time=0", JOB, QUEUE, a_team_pod("default", "large", 9), server=Failing)
    assert "Kueue's objects cannot be listed: 'conversion webhook failed'" in text
    assert "1 pod waits" in text


def test_a_gated_pod_gets_the_cause_and_is_never_told_to_remove_the_gate(why):
    found = json.loads(why("p -o json", GATED, QUEUE, LOCAL, refused(GATED)))
    assert found["summary"].startswith(f"p waits for Kueue: it gets no quota: '{FULL}'; next step: wait for other")
    assert found["quotes"][-1] == "Its Workload is of-p."
    assert found["because"]["kind"] == "gate"
    assert "repairs" not in found


def test_a_pod_group_that_is_not_complete_has_no_workload_yet(why):
    assert 'its pod group "g" has 1 of 3 pods' in why("p", in_queue(GATED, "main", "g", 3), QUEUE, LOCAL)


def test_a_custom_job_is_explained_by_its_workload(why):
    ray = {"apiVersion": "ray.io/v1", "kind": "RayJob", "metadata": {"name": "tune"}}
    objects = QUEUE, LOCAL, refused(ray), JOB, refused(JOB)
    assert why("wl/of-tune", *objects).startswith('RayJob default/tune waits until Kueue admits it from the queue "ma')
    overview = why("", *objects)
    assert overview.count("RayJob default/tune") == overview.count("Job default/train") == 1


def test_an_admitted_workload_stands_for_its_pods(why):
    pod = admitted_pod(a_team_pod("default", "large", 9), "of-train")
    assert why("workload of-train --time=0", workload_of(JOB, **admission({"main": 1})), pod).startswith("large waits")


def test_an_unknown_workload_is_an_error_with_the_reason(why):
    assert why("wl/x").endswith(
        'found no Workload of Kueue "x" in the namespace "default": this cluster has no Kueue\n'
    )


def test_files_are_read_as_a_cluster_is(why, tmp_path):
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps({"kind": "List", "items": list(map(existing, (a_gpu_node("n"), JOB, refused(JOB))))}))
    assert f"'{FULL}'.\n  Its place in line is not known, since no source has its LocalQueue." in why(
        f"job/train {file}"
    )
