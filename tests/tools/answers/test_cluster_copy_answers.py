"""Causes that the filters alone do not give: narrow rights, other schedulers, kubelets, controllers and autoscalers."""

import gc
import json
from contextlib import nullcontext

import pytest
from testkit.fakes.listing_api import ListingApi
from testkit.live.manifests import a_node, a_pod, a_taint
from testkit.live.quotas import GPU, a_gpu_node, a_team_pod
from testkit.live.remedy_cases import owned
from testkit.live.volume_claims import BOUND, a_claim, a_class, a_pod_with, a_volume
from testkit.worlds import a_workload

from berth.api.json_objects import replaced
from berth.cli.commands.explain import explain
from berth.cli.main import main
from berth.core.plugins.volume_binding.plugin import REASONS
from berth.testing import an_object
from berth.tools.explain.remedy import SearchSummary
from berth.tools.sources.files import joined
from berth.tools.sources.leader import NotInstalledError

NO_CPU = "0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are available: 1 No victims."
NODE = a_node("n", cpu="2")
ONE_NAMESPACE = {"refused": ("nodes", "persistentvolumes"), "local": ("pods",)}


def existing(obj, **status):
    obj = replaced(obj, ("metadata", "uid"), f"{obj['kind']}-{obj['metadata']['name']}")
    return obj | {"status": status} if status else obj


def rejected(pod, message):
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message}
    return existing(pod, phase="Pending", conditions=[condition])


def an_event(kind, name, reason, message, *, by="kubelet", second=0, **fields):
    about = {"kind": kind, "namespace": "default", "name": name, "uid": f"{kind}-{name}"}
    fields = {"type": "Warning", "involvedObject": about, "lastTimestamp": f"2026-01-01T00:00:{second:02}Z"} | fields
    event = an_object("v1", "Event", f"{name}.{reason}", namespace="default")
    return event | fields | {"reason": reason, "message": message, "source": {"component": by}}


def starting(state, field="containerStatuses"):
    return existing(a_pod("p", nodeName="n"), phase="Pending", **{field: [{"name": "main", "state": state}]})


@pytest.fixture
def live(monkeypatch, capsys):
    """Asks an API server that has the objects. Returns the output, or the error."""

    async def no_leader(*_args):
        raise NotInstalledError("none")

    def run(line, *objects, **rights):
        api = ListingApi([existing(each) for each in objects], **rights)
        monkeypatch.setattr("berth.tools.sources.connection.Connection.session", lambda _: nullcontext(api))
        monkeypatch.setattr("berth.tools.sources.leader_choice.find_leader", no_leader)
        code = explain([*line.split(), "-n", "default", *["--time=0"] * ("--time" not in line)])
        out, err = capsys.readouterr()
        return err if code else out

    return run


@pytest.fixture
def files(tmp_path, capsys):
    def run(line, *objects):
        (tmp_path / "c.json").write_text(json.dumps(objects))
        assert explain([*line.split(), str(tmp_path / "c.json"), "-n", "default"]) == 0
        out, err = capsys.readouterr()
        assert not err
        return out

    return run


@pytest.mark.slow
def test_each_pod_of_an_overview_has_its_own_cause_and_remedy(files):
    kept = replaced(a_node("g", cpu="8", taints=[a_taint("gpu")]), ("status", "allocatable", "a.b/gpu"), "1")
    train = a_pod("train", containers=[{"name": "c", "image": "c", "resources": {"limits": {"a.b/gpu": "1"}}}])
    objects = NODE, kept, a_pod("big", cpu="2100m"), train

    causes = json.loads(files("-A -o json", *objects))["causes"]

    assert [each["pods"] for each in causes] == [["default/big"], ["default/train"]]
    for name, cause in zip(("big", "train"), causes, strict=True):
        assert json.loads(files(f"{name} -o json", *objects))["summary"] == cause["example"]["summary"]
    assert "kubectl" not in files("-A", *objects)
    assert files("-A -o wide", *objects).count("kubectl") >= 2


BOUND_CLAIM = existing(
    replaced(replaced(a_claim("data", ""), ("spec", "volumeName"), "pv"), ("metadata", "annotations"), BOUND),
    phase="Bound",
)
BIG_DB = rejected(a_pod_with("db", "data", cpu="3"), NO_CPU)


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    "rights",
    [
        {"refused": ("persistentvolumes", "storageclasses", "csinodes")},
        {"refused": ("persistentvolumeclaims",)},
        {"local": ("persistentvolumeclaims",)},
    ],
)
def test_what_may_not_be_listed_is_not_called_absent(live, rights):
    text = live("db", NODE, a_volume("pv", "", "n"), BOUND_CLAIM, BIG_DB, **rights)

    assert text.startswith("db waits: it requests 3 CPU")
    assert "not exist" not in text
    assert ("Not checked" in text) == ("refused" in rights)


@pytest.mark.parametrize("claims", [[], [BOUND_CLAIM]])
def test_what_files_leave_out_is_not_called_absent(files, claims):
    assert files("db --time=0", NODE, BIG_DB, *claims).startswith("db waits: it requests")


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(("reason", "cpu"), [(reason, cpu) for reason in REASONS.values() for cpu in "13"])
def test_the_real_reason_comes_first_if_its_filter_was_left_out(live, reason, cpu):
    message = f"0/1 nodes are available: 1 {reason}."
    text = live(
        "db", NODE, BOUND_CLAIM, rejected(a_pod_with("db", "data", cpu=cpu), message), refused=("persistentvolumes",)
    )
    assert text.startswith(f"db waits: its last attempt failed for a reason that is not checked here: '{message[:-1]}'")


@pytest.mark.parametrize(
    ("message", "start"),
    [
        ("0/1 nodes are available: 1 the node is too hot.", "p waits: a custom plugin or extender of its scheduler"),
        ('running Bind plugin "DefaultBinder": denied', "p waits: a node was chosen, but the binding failed: 'running"),
        (NO_CPU, "p fits"),
        ("no nodes available to schedule pods", "p fits"),
    ],
)
def test_a_pod_fits_only_if_the_copy_has_the_rule_that_rejected_it(live, message, start):
    assert live("p", NODE, rejected(a_pod("p"), message)).startswith(start)


def test_a_scheduler_that_reports_nothing_is_named(live):
    old = replaced(a_pod("p"), ("metadata", "creationTimestamp"), "2020-01-01T00:00:00Z")
    assert live("p", NODE, old).startswith('p fits, but the scheduler "default-scheduler" has reported no attempt in')


@pytest.mark.parametrize(
    ("name", "message", "start"),
    [
        ("gke.io/optimize-utilization-scheduler", "whatever it says", "p waits: it requests"),
        ("packer", NO_CPU, "p waits: it requests"),
        ("packer", "0/1 nodes are available: 1 too hot.", 'p waits: the scheduler "packer" has found no node'),
    ],
)
def test_another_scheduler_gets_the_default_rules_if_it_has_them(live, name, message, start):
    text = live("p", NODE, rejected(a_pod("p", cpu="3", schedulerName=name), message))
    assert text.startswith(start)
    assert ("get the default rules" in text) == ("it requests" in start)


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("line", "rights", "start"),
    [
        ("db", ONE_NAMESPACE, "db waits: no node has 3 CPU free."),
        ("db", {"refused": ("pods",)}, "db waits: no node has 3 CPU free."),
        ("gated", ONE_NAMESPACE, "gated waits: it is held back on purpose"),
        ("dbb", ONE_NAMESPACE, 'Error: no pod "dbb" in the namespace "default"; try db'),
        ("dbb", {"refused": ("pods",)}, 'Error: no pod "dbb" in the namespace "default"'),
        ("-A", ONE_NAMESPACE, "You may not list all nodes and pods, so"),
        ("", {"refused": ("pods",)}, 'Error: you may not read the pods of the namespace "default"'),
    ],
)
def test_a_user_of_one_namespace_gets_what_it_shows(live, line, rights, start):
    text = live(line, NODE, BOUND_CLAIM, BIG_DB, a_pod("gated", schedulingGates=[{"name": "a"}]), **rights)
    assert text.startswith(start)
    assert "not exist" not in text
    assert text.startswith("Error") or "the nodes were not checked" in text


def test_a_version_that_is_not_served_gets_a_note(live, monkeypatch):
    monkeypatch.setattr(ListingApi, "minor", "33")
    assert "version 1.33 is older than the versions served here" in live("", NODE)


CREATING = {"waiting": {"reason": "ContainerCreating"}}
NOT_STARTED = {
    "its container main is in ImagePullBackOff, 'no such image'": [
        starting({"waiting": {"reason": "ImagePullBackOff", "message": "no such\nimage"}})
    ],
    "its init container main has not finished": [starting({"running": {}}, "initContainerStatuses")],
    "kubelet reports FailedMount, 'no secret'": [starting(CREATING), an_event("Pod", "p", "FailedMount", "no secret")],
    "its kubelet is still creating its containers": [
        starting(CREATING),
        replaced(an_event("Pod", "p", "FailedMount", "of an earlier pod"), ("involvedObject", "uid"), "other"),
        an_event("Pod", "p", "Odd", ["no text"]),
    ],
    "its node gone does not exist": [replaced(starting({}), ("spec", "nodeName"), "gone")],
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("clause", NOT_STARTED)
def test_a_pod_that_cannot_start_waits_too(live, clause):
    assert f"but has not started: {clause}.\n\nWhat to do" in live("p", NODE, *NOT_STARTED[clause])
    assert live("-A", NODE, *NOT_STARTED[clause]).startswith(
        f"1 pod waits.\n\n    1  It is bound, but has not started: {clause}."
    )


QUOTA = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate", "message": "exceeded quota: team"}
REFUSED = {
    "deploy/w": [existing(a_workload("Deployment", "w"), conditions=[QUOTA])],
    **{
        f"{kind.lower()}/w": [existing(a_workload(kind, "w")), an_event(kind, "w", "FailedCreate", QUOTA["message"])]
        for kind in ("StatefulSet", "DaemonSet", "Job")
    },
}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("name", REFUSED)
def test_a_refusal_to_create_pods_is_quoted(live, name):
    for line in (name, ""):
        text = live(line, NODE, *REFUSED[name])
        assert "/w cannot create pods: they would exceed the ResourceQuota team." in text
        assert "'exceeded quota: team'" in text


def test_an_old_refusal_is_not_quoted(live):
    created = an_event("StatefulSet", "w", "SuccessfulCreate", "created", second=1)
    assert live("", NODE, *REFUSED["statefulset/w"], created).startswith("No pod waits.")


@pytest.mark.parametrize(
    ("kind", "spec", "text"),
    [
        ("Job", {"suspend": True}, "is suspended"),
        ("Deployment", {"replicas": 0}, "wants no pods"),
        ("Deployment", {"paused": True}, "is paused"),
        ("DaemonSet", {"pod": {"nodeSelector": {"a": "b"}}}, "has no pods: no node matches its node selector a=b"),
    ],
)
def test_a_workload_without_pods_gets_the_reason(live, kind, spec, text):
    workload = existing(a_workload(kind, "w", **spec), observedGeneration=1, startTime="2026-01-01T00:00:00Z")
    assert live(f"{kind}/w", NODE, workload).startswith(f"{kind} default/w {text}")


@pytest.mark.parametrize("has_pod", [False, True])
def test_a_job_is_not_in_backoff_if_only_its_status_lacks_the_new_pod(live, has_pod):
    job = existing(a_workload("Job", "w"), startTime="2026-01-01T00:00:00Z", failed=1)
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": "w", "uid": "Job-w", "controller": True}
    pod = replaced(existing(a_pod("w-1", nodeName="n"), phase="Running"), ("metadata", "ownerReferences"), [owner])
    for line in ("job/w", ""):
        text = live(line, NODE, job, *[pod] * has_pod)
        assert text.startswith("No pod waits." if has_pod else "Job default/w lacks 1 pod: the Job controller waits")


ANNOUNCED = an_event("Pod", "p", "TriggeredScaleUp", "pool 1->2", by="cluster-autoscaler", second=5)


@pytest.mark.parametrize(
    ("second", "quote"),
    [(1, "cluster-autoscaler has announced a node for p: 'pool 1->2'."), (9, "karpenter adds no node for p: 'limit'.")],
)
def test_the_last_word_of_an_autoscaler_is_quoted(live, files, second, quote):
    refusal = an_event("Pod", "p", "FailedScheduling", "limit", by="karpenter", second=second)
    objects = NODE, rejected(a_pod("p", cpu="3"), NO_CPU), ANNOUNCED, refusal
    for text in (live("p", *objects), files("p --time=0", *objects)):
        assert f"\n  {quote}\n" in text
        assert ("wait for the node" in text.lower()) == ("announced" in quote)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("reason", "message", "created", "has_come"),
    [
        pytest.param("Nominated", "Pod should schedule on: nodeclaim/a, node/n", "2000", True, id="Karpenter's exists"),
        pytest.param("Nominated", "Pod should schedule on: nodeclaim/a", "2000", False, id="Karpenter's starts"),
        pytest.param("TriggeredScaleUp", "pool 0->1", "2999", True, id="the new node is ready"),
        pytest.param("TriggeredScaleUp", "pool 0->2", "2999", False, id="one of two is ready"),
    ],
)
def test_nobody_is_told_to_wait_for_a_node_that_has_come(files, reason, message, created, has_come):
    node = replaced(NODE, ("metadata", "creationTimestamp"), f"{created}-01-01T00:00:00Z")
    node = replaced(node, ("status", "conditions"), [{"type": "Ready", "status": "True"}])
    text = files("p", node, rejected(a_pod("p", cpu="3"), NO_CPU), an_event("Pod", "p", reason, message, by="it"))
    assert ("wait for the node" in text.lower(), "will add no other" in text) == (not has_come, has_come)


def test_a_pod_whose_volume_does_not_come_does_not_fit(live):
    claim = replaced(a_claim("data", "late"), ("metadata", "annotations"), {"volume.kubernetes.io/selected-node": "n"})
    event = an_event("PersistentVolumeClaim", "data", "ProvisioningFailed", "no rights")
    waiting = live("p", NODE, a_class("late"), claim, a_pod_with("p", "data"))
    refused = live("p", NODE, a_class("late"), claim, event, a_pod_with("p", "data"))

    assert waiting.startswith('p waits: its claim "data" is not bound: a node was chosen, but the provisioner disks.')
    assert refused.startswith("p waits: the provisioner rejects its claim \"data\": 'no rights'.")


def test_a_block_disk_that_is_to_be_shared_gets_the_access_mode_that_works(live):
    claim = replaced(a_claim("data", "late"), ("metadata", "annotations"), {"volume.kubernetes.io/selected-node": "n"})
    claim = replaced(claim, ("spec", "accessModes"), ["ReadWriteMany"])
    event = an_event("PersistentVolumeClaim", "data", "ProvisioningFailed", "Volume capabilities not supported")
    text = live("p", NODE, a_class("late"), claim, event, a_pod_with("p", "data"))
    assert "a StorageClass that shares files, or for a single pod with ReadWriteOnce" in text


def test_an_event_of_any_uid_counts_for_a_pod_that_is_written_without_one(files):
    event = replaced(ANNOUNCED, ("involvedObject", "uid"), "other")
    assert "has announced a node" in files("p --time=0", NODE, a_pod("p", cpu="3"), event)


def test_a_pod_without_its_nodes_gets_the_words_of_its_scheduler(files):
    assert files("db", BIG_DB).startswith("db waits: no node is known here, and its scheduler reports: '0/1 nodes")


@pytest.mark.slow
def test_a_name_with_a_slash_ends_no_search(files):
    odd = existing(a_pod("a/b", cpu="2", nodeName="n"))
    assert "worked in a simulation" in files("p", NODE, odd, a_pod("p", cpu="1"))


def test_a_terminal_gets_the_cause_before_the_search(tmp_path, monkeypatch, capsys):
    shown = []

    def search(*_args):
        shown.append(capsys.readouterr())
        return (), SearchSummary()

    monkeypatch.setattr("berth.tools.answers.procedure.find_remedies", search)
    monkeypatch.setattr("sys.stderr.isatty", lambda: True)
    monkeypatch.setattr("berth.cli.terminal.status_line._QUIET_S", 0)
    monkeypatch.setenv("TERM", "xterm")
    (tmp_path / "c.json").write_text(json.dumps([NODE, a_pod("p", cpu="3")]))

    assert explain(["p", str(tmp_path / "c.json"), "-n", "default"]) == 0

    ((out, err),) = shown
    assert not out
    assert "p: It requests" in err
    assert "Trying what would help" in err
    assert "p waits: it requests" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize("claims", [[], ["data"]])
def test_a_pod_whose_volume_is_unknown_is_not_displaced(files, claims):
    placed = {
        "phase": "Running",
        "conditions": [{"type": each, "status": "True"} for each in ("PodScheduled", "Ready")],
    }
    pods = [existing(owned(a_pod_with(f"db-{it}", *claims, cpu="1", nodeName=it)), **placed) for it in "ab"]
    found = json.loads(files("p -o json --all", a_node("a", cpu="2"), a_node("b", cpu="2"), *pods, a_pod("p", cpu="2")))
    assert any("displaced" in each for each in found["repairs"]) == (not claims)


def test_a_missing_class_is_not_noted_under_other_pods(files):
    objects = NODE, a_claim("data", "gp2"), a_pod_with("db", "data"), a_pod("big", cpu="3")
    assert ["No source has" in files(f"{name} --time=0", *objects) for name in ("db", "big")] == [True, False]


def test_a_workload_is_not_told_the_refusal_of_another(tmp_path, capsys):
    refused = replaced(a_workload("Deployment", "d"), ("spec", "template", "spec", "priorityClassName"), "absent")
    file = tmp_path / "cluster.json"
    items = [NODE, a_workload("Job", "j", suspend=True), refused]
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    assert main(["explain", "job/j", str(file), "-n", "default"]) == 0
    assert capsys.readouterr().out.startswith("Job default/j is suspended")
    assert main(["explain", "deploy/d", str(file), "-n", "default"]) == 1
    assert "no PriorityClass with name absent" in capsys.readouterr().err


@pytest.mark.parametrize("file", ["p", "missing"])
def test_the_collector_rests_only_until_the_copy_is_loaded(tmp_path, monkeypatch, file):
    seen = []
    monkeypatch.setattr(
        "berth.tools.answers.procedure.find_remedies", lambda *_: seen.append(gc.isenabled()) or ((), SearchSummary())
    )
    monkeypatch.setattr(
        "berth.tools.answers.question.joined",
        lambda *it, **named: seen.append(gc.isenabled()) or joined(*it, **named),
    )
    (tmp_path / "p.json").write_text(json.dumps([NODE, a_pod("p", cpu="3")]))

    explain(["p", str(tmp_path / f"{file}.json"), "-n", "default"])

    assert seen == ([False, True] if file == "p" else [])
    assert gc.isenabled()


def test_of_the_resources_that_lack_everywhere_devices_are_named_first(files):
    node = a_gpu_node("n", {GPU: 8, "cpu": 96})
    pods = (
        a_team_pod("default", "small", {GPU: 2, "cpu": 20}, nodeName="n"),
        a_team_pod("default", "p", {GPU: 8, "cpu": 80}),
    )
    text = files("p --time=0", node, *pods)
    assert text.startswith(f"p waits: no node has 8 {GPU} free.")
    assert "No node has 80 CPU free either." in text


@pytest.mark.parametrize("start", ["", "0/1 nodes are available: "])
def test_a_pod_whose_device_is_allocated_twice_is_told_to_stay(live, start):
    message = f"{start}resource claim default/gpu has a device that is allocated twice, and waits"
    text = live("db", NODE, BOUND_CLAIM, rejected(a_pod_with("db", "data"), message))

    assert "What to do\n  Delete neither the pod nor its claim" in text


def test_a_pod_that_waits_for_another_scheduler_is_told_so(live):
    pod = rejected(a_pod_with("db", "data"), "waiting for another scheduler")
    pod["status"]["conditions"][0]["reason"] = "WaitingForOtherScheduler"
    text = live("db", NODE, BOUND_CLAIM, pod)

    assert "waiting for another scheduler" in text.splitlines()[0]
    assert "What to do\n  Wait;" in text


def test_a_pod_that_waits_for_a_watch_is_told_so(live):
    pod = rejected(a_pod_with("db", "data"), "the scheduler's view of CSINode objects may be outdated")
    pod["status"]["conditions"][0]["reason"] = "WaitingForWatch"
    text = live("db", NODE, BOUND_CLAIM, pod)

    assert "view of CSINode objects" in text.splitlines()[0]
    assert "why that watch fails" in text


RAY_JOB = "ray.io/v1", "RayJob"
RAY_CLUSTER = "ray.io/v1", "RayCluster"
JOB = "batch/v1", "Job"
STATEFUL_SET = "apps/v1", "StatefulSet"
LEADER_WORKER_SET = "leaderworkerset.x-k8s.io/v1", "LeaderWorkerSet"
VOLCANO_JOB = "batch.volcano.sh/v1alpha1", "Job"
TAINTED = a_node("n", cpu="2", taints=[a_taint("team")])
RECLAIMED = "Preempted by pod 1 on node n: a reclaimed 1 GPU that b borrowed"


def below(obj, version, kind, name):
    owner = {"apiVersion": version, "kind": kind, "name": name, "uid": f"{kind}-{name}", "controller": True}
    return replaced(obj, ("metadata", "ownerReferences"), [owner])


def a_chain(*kinds, role="small"):
    """Owners from the top down, and their waiting pod. A custom one has two equal templates, and a malformed one."""
    pod = replaced(a_pod("p", cpu="1"), ("metadata", "labels"), {"role": role})
    roles = [{"name": name, "template": {"spec": pod["spec"]}} for name in ("large", "small")]
    objects = []
    for level, (version, kind) in enumerate((*kinds, ("v1", "Pod"))):
        name = "tune" + "-x" * level
        spec = {"roles": [*roles, {"containers": [1]}]} if "." in version else {"template": {"spec": pod["spec"]}}
        obj = an_object(version, kind, name, namespace="default") | {"spec": spec}
        if kind == "Pod":
            obj = replaced(pod if level == len(kinds) else a_pod("p", nodeName="n"), ("metadata", "name"), name)
        objects.append(existing(below(obj, *kinds[level - 1], name[:-2]) if level else obj))
    return objects


def tolerating(answer):
    remedies = json.loads(answer)["causes"][0]["example"]["repairs"]
    return next(text for each in remedies if "tolerations" in (text := "\n".join(each["commands"])))


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("word", "kinds", "command"),
    [
        ("rayjob", (RAY_JOB, RAY_CLUSTER), "kubectl patch rayjob.ray.io/tune "),
        ("rayjobs.ray.io", (RAY_JOB, RAY_CLUSTER), "kubectl patch raycluster.ray.io/tune-x "),
        ("jobset", (("jobset.x-k8s.io/v1alpha2", "JobSet"), JOB), '# create "JobSet tune" again with'),
        ("lws", (LEADER_WORKER_SET, STATEFUL_SET, ("v1", "Pod"), STATEFUL_SET), "kubectl patch leaderworkerset."),
        ("cj", (("batch/v1", "CronJob"), JOB), "kubectl patch cronjob/tune "),
        ("vcjob", (VOLCANO_JOB,), '# create "Job tune" again with'),
        ("job", (VOLCANO_JOB,), '# create "Job tune" again with'),
        ("Thing", (("example.com/v1", "Thing"),), '"path":"/spec/roles/1/template/spec/tolerations"'),
    ],
)
def test_any_owner_is_asked_about_and_changed(live, files, word, kinds, command):
    for ask in (live, files):
        commands = tolerating(ask(f"{word}/tune -o json --time=60", TAINTED, *a_chain(*kinds)))
        assert command in commands
        assert "patch pod/" not in commands


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    "word", ["sts", "sts.apps.kruise.io", "sts.v1beta1.apps.kruise.io", "statefulsets.apps.kruise.io"]
)
def test_a_custom_namesake_has_the_short_name_of_the_built_in_kind(files, word):
    pod = a_chain(("apps.kruise.io/v1beta1", "StatefulSet"))[-1]
    assert "tune-x" in files(f"{word}/tune --time=1ms", TAINTED, pod)


def test_an_owner_whose_template_is_unread_or_in_doubt_is_only_named(live):
    for objects in (a_chain(RAY_JOB, RAY_CLUSTER)[1:], a_chain(RAY_JOB, RAY_CLUSTER, role="other")):
        commands = tolerating(live("rayjob/tune -o json --time=60", TAINTED, *objects))
        assert commands.startswith('# change "RayJob tune"')
        assert "delete" not in commands
    assert "try raycluster/tune-x" in live("rayjob/tune", TAINTED, a_chain(RAY_JOB, RAY_CLUSTER)[-1])


def test_owners_are_followed_in_one_namespace_and_around_a_circle(live):
    job, *others = a_chain(RAY_JOB, RAY_CLUSTER)
    assert "tune-x-x" in live("rayjob/tune", below(job, *RAY_CLUSTER, "tune-x"), *others, **ONE_NAMESPACE)


@pytest.mark.sampled
@pytest.mark.parametrize("name", ["tune-abcde", "job/tune"])
@pytest.mark.parametrize(("message", "advice"), [(RECLAIMED, "guarantee"), ("Preempted by pod 1", "PriorityClass")])
def test_an_evicted_pod_is_explained_while_it_terminates_and_when_it_is_gone(live, files, name, message, advice):
    condition = {"type": "DisruptionTarget", "status": "True", "reason": "PreemptionByScheduler", "message": message}
    pod = existing(below(a_pod("tune-abcde", nodeName="n"), *JOB, "tune"), phase="Running", conditions=[condition])
    pod["metadata"]["deletionTimestamp"] = "2099-01-01T00:00:00Z"
    for trace in (pod, an_event("Pod", "tune-abcde", "Preempted", message, by="default-scheduler")):
        for answer in (live(name, NODE, trace), live(name, trace, **ONE_NAMESPACE), files(name, NODE, trace)):
            assert all(each in answer for each in ("was evicted", message, advice)), answer


@pytest.mark.sampled
@pytest.mark.parametrize("name", ["tune-abcde", "job/tune"])
@pytest.mark.parametrize("is_gone", [True, False])
def test_the_scheduler_that_preempted_a_pod_is_named(live, files, name, is_gone):
    event = an_event("Pod", "tune-abcde", "Preempted", "Preempted by pod 1", by="default-scheduler")
    event["metadata"]["managedFields"] = [{"manager": "kube-scheduler"}]
    condition = {"type": "DisruptionTarget", "status": "True", "reason": "PreemptionByScheduler", "message": "m"}
    pod = existing(below(a_pod("tune-abcde", nodeName="n"), *JOB, "tune"), phase="Running", conditions=[condition])
    pod["metadata"]["deletionTimestamp"] = "2099-01-01T00:00:00Z"
    traces = [event] if is_gone else [event, pod]
    for answer in (live(name, NODE, *traces), live(name, *traces, **ONE_NAMESPACE), files(name, NODE, *traces)):
        assert "The scheduler default-scheduler preempted it, which is kube-scheduler and not Berth." in answer


def test_a_past_eviction_is_a_note_for_its_own_workload(live):
    event = an_event("Pod", "tune-big-abcde", "Preempted", RECLAIMED)
    pods = [below(a_pod(f"{name}-fghij", cpu="3"), *JOB, name) for name in ("tune", "tune-big")]
    assert RECLAIMED not in live("job/tune", NODE, event, *pods)
    answer = live("job/tune-big", NODE, event, *pods)
    assert answer.startswith("tune-big-fghij")
    assert RECLAIMED in answer


def on_volume(key, value):
    term = {"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]}
    volume = a_volume("pv", "disks", "", nodeAffinity={"required": {"nodeSelectorTerms": [term]}})
    return a_class("disks"), volume, BOUND_CLAIM, a_pod_with("db", "data")


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("key", ["topology.topolvm.io/node", "openebs.io/nodename", "kubernetes.io/hostname"])
def test_no_new_node_has_the_data_of_a_lost_one(files, key):
    text = files("db", replaced(NODE, ("metadata", "labels", key), "n"), *on_volume(key, "lost"))
    assert "bring the node lost back" in text
    assert "more node" not in text


def test_a_missing_label_of_a_driver_leads_to_that_driver(files):
    node = replaced(NODE, ("metadata", "labels", "topology.kubernetes.io/zone"), "a")
    text = files("db", node, *on_volume("topology.disks.example.com/zone", "a"))
    assert "Check that the driver disks.example.com runs there." in text
    assert "more node" not in text


def test_a_class_without_a_provisioner_does_not_hide_a_released_volume(files):
    manual = a_class("manual", mode="Immediate", provisioner="kubernetes.io/no-provisioner")
    volume = a_volume("pv", "manual", "n", claimRef={"namespace": "default", "name": "data", "uid": "old"})
    event = an_event("PersistentVolumeClaim", "data", "ProvisioningFailed", "no volume plugin matched")
    storage = manual, existing(volume, phase="Released"), existing(a_claim("data", "manual"), phase="Pending"), event
    assert "the volume pv is Released" in files("p", NODE, *storage, a_pod_with("p", "data")).splitlines()[0]


def test_a_claim_that_names_a_volume_is_told_its_class(live):
    claim = existing(replaced(a_claim("data", "disks"), ("spec", "volumeName"), "pv"), phase="Pending")
    text = live(
        "p",
        NODE,
        a_class("disks"),
        existing(a_volume("pv", "", "n"), phase="Available"),
        claim,
        a_pod_with("p", "data"),
    )
    assert 'Recreate the claim with storageClassName: "".' in text


@pytest.mark.slow
def test_claims_without_a_class_have_one_cause_and_are_offered_a_default(files):
    objects = [NODE, a_class("disks")]
    for name in ("db-0", "db-1"):
        claim = existing(a_claim(f"data-{name}", ""), phase="Pending")
        del claim["spec"]["storageClassName"]
        objects += claim, a_pod_with(name, f"data-{name}")
    (cause,) = json.loads(files("-A -o json", *objects))["causes"]
    assert cause["example"]["remedy"] == "Next step: make disks the default StorageClass."


def test_too_little_storage_is_given_in_sizes(files):
    driver = an_object("storage.k8s.io/v1", "CSIDriver", "disks.example.com", spec={"storageCapacity": True})
    capacity = an_object("storage.k8s.io/v1", "CSIStorageCapacity", "c", namespace="default")
    capacity |= {"storageClassName": "lvm", "capacity": "7Gi", "nodeTopology": {}}
    storage = driver, capacity, a_class("lvm"), a_claim("data", "lvm", size="20Gi")
    assert "asks for 20Gi, and at most 7Gi are free" in files("p --time=0", NODE, *storage, a_pod_with("p", "data"))


def renamed(pod, name):
    return existing(replaced(pod, ("metadata", "name"), name))


@pytest.mark.parametrize("fault", ["failed to assign an IP address", "an unknown fault"])
def test_messages_that_differ_in_ids_are_one_cause(files, fault):
    pods = [renamed(starting(CREATING), name) for name in "ab"]
    events = [an_event("Pod", name, "FailedCreatePodSandBox", f'sandbox "{name * 64}": {fault}') for name in "ab"]
    text = files("-A", NODE, *pods, *events)
    assert text.count(fault) == 1
    assert ("knows no usual fix" in text) == ("unknown" in fault)


def test_a_missing_image_goes_before_the_pods_that_wait_for_it(files):
    clients = [renamed(starting({"running": {}}, "initContainerStatuses"), name) for name in "ab"]
    message = 'failed to pull image "db:9": failed to resolve reference "db:9": db:9: not found'
    text = files("-A", NODE, *clients, starting({"waiting": {"reason": "ErrImagePull", "message": message}}))
    assert text.index("the image db:9 does not exist") < text.index("has not finished")


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("line", ["p", "-A"])
@pytest.mark.parametrize("ready", ["Unknown", "True"])
def test_a_terminating_pod_is_stuck_only_on_a_silent_node(live, line, ready):
    node = replaced(NODE, ("status", "conditions"), [{"type": "Ready", "status": ready}])
    pod = replaced(a_pod("p", nodeName="n"), ("metadata", "deletionTimestamp"), "2026-01-01T00:00:00Z")
    text = live(line, node, existing(pod, phase="Running"))
    assert ("stuck in Terminating: its node n does not answer" in text) == (ready == "Unknown")


@pytest.mark.parametrize(("replicas", "cpu", "helps"), [(2, 1, True), (2, 2, False), (1, 1, False)])
def test_a_rollout_is_told_to_stop_an_old_pod_only_if_that_helps_without_an_outage(live, replicas, cpu, helps):
    refusal = QUOTA | {"message": f"exceeded quota: team, requested: cpu={cpu}, used: cpu=2, limited: cpu=2"}
    workload = existing(a_workload("Deployment", "w", replicas=replicas), conditions=[refusal], replicas=replicas)
    assert ('{"maxUnavailable":1}' in live("deploy/w", NODE, workload)) == helps


def test_different_images_and_claims_stay_different_causes(files):
    pods = [a_pod_with(name, f"{name}-data") for name in ("web", "db")]
    for name in ("redis", "nginx"):
        waiting = {"reason": "ImagePullBackOff", "message": f'Back-off pulling image "corp/{name}:1"'}
        pods.append(renamed(starting({"waiting": waiting}), name))
    assert len(json.loads(files("-A -o json --time=0", NODE, *pods))["causes"]) == 4


@pytest.mark.parametrize("image", ["corp/authorization:1", "x509-exporter:1"])
def test_the_name_of_an_image_is_no_cause(files, image):
    waiting = {"reason": "ErrImagePull", "message": f'failed to pull image "{image}": {image}: not found'}
    assert f"the image {image} does not exist" in files("p", NODE, starting({"waiting": waiting}))


def test_no_new_node_is_offered_while_all_nodes_lack_a_network(files):
    not_ready = [{"type": "Ready", "status": "False", "message": "cni plugin not initialized"}]
    node = replaced(a_node("n", taints=[a_taint("node.kubernetes.io/not-ready")]), ("status", "conditions"), not_ready)
    text = files("p", node, a_pod("p"))
    assert "Install a network plugin" in text
    assert "more node" not in text


def test_a_gang_that_exceeds_all_free_resources_is_not_said_to_wait_for_pieces(files):
    nodes = [a_node(name, cpu="4") for name in "ab"]
    busy = [a_pod(f"on-{name}", cpu="2", nodeName=name) for name in "ab"]
    spec = {"schedulingPolicy": {"gang": {"minCount": 2}}}
    group = an_object("scheduling.k8s.io/v1beta1", "PodGroup", "g", namespace="default", spec=spec)
    members = [a_pod(name, cpu="4", schedulingGroup={"podGroupName": "g"}) for name in "pq"]
    assert "its gang g needs 8 CPU, and 4 are free" in files("p --time=0", *nodes, *busy, group, *members)
