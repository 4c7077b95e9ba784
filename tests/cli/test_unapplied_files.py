"""`berth why --filename`: the printed edits are made in the file, which is then applied to a fresh cluster."""

import json
from pathlib import Path

import pytest
from testkit.live.manifests import a_node
from testkit.printed_edits import printed_remedies, with_printed_edits

from berth.cli.commands.explain import explain
from berth.cli.flags.copy_options import rules_of
from berth.cli.flags.parsers.explain import explain_parser
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.tools.copies.copy_configs import config_of_copy
from berth.tools.sources.files import read_files

NODES = [a_node(name, cpu="2") for name in "ab"]
GANG = {"scheduling.x-k8s.io/pod-group": "gang"}
CONFIG = {
    "apiVersion": "kubescheduler.config.k8s.io/v1",
    "kind": "KubeSchedulerConfiguration",
    "profiles": [
        {"plugins": {"multiPoint": {"enabled": [{"name": "Coscheduling"}], "disabled": [{"name": "PrioritySort"}]}}}
    ],
}
FLAGS = "-ndefault", "--config=config.json", "--time=5m"
GROUP = {"apiVersion": "scheduling.x-k8s.io/v1alpha1", "kind": "PodGroup", "metadata": {"name": "gang"}}


def pod(name, cpu, labels=None, **spec):
    containers = [{"name": "main", "image": "x:1", "resources": {"requests": {"cpu": cpu}}}]
    metadata = {"name": name, "labels": {"app": name, **(labels or {})}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": containers, **spec}}


def workload(kind, cpu, count=4, name="web", labels=None, **spec):
    like = pod(name, cpu, labels, **spec)
    template = {"metadata": {"labels": like["metadata"]["labels"]}, "spec": like["spec"]}
    head = {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}}
    if kind == "Job":
        template["spec"]["restartPolicy"] = "Never"
        return head | {"apiVersion": "batch/v1", "spec": {"parallelism": count, "template": template}}
    replicas = {} if kind == "DaemonSet" else {"replicas": count}
    return head | {"spec": {**replicas, "selector": {"matchLabels": {"app": name}}, "template": template}}


def gang(least):
    return GROUP | {"spec": {"minMember": least}}


def settled(*files):
    snapshot = read_files(files)
    world = SimulatedCluster(snapshot, config_of_copy(rules_of(explain_parser().parse_args(FLAGS)), snapshot))
    world.run()
    return world


def write(name, objects):
    Path(name).write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    return name


@pytest.fixture
def why(tmp_path, monkeypatch, capsys):
    """Returns the answer for the manifests, on a cluster in which the pods of the *existing* objects run."""
    monkeypatch.chdir(tmp_path)
    Path("config.json").write_text(json.dumps(CONFIG))

    def run(manifests, existing=(), *flags, name="app.json"):
        write("cluster.json", settled(write("existing.json", [*NODES, *existing])).snapshot().objects)
        assert explain(["-f", write(name, manifests), "cluster.json", *FLAGS, *flags]) == 0
        return capsys.readouterr().out

    return run


def waiting_after(manifests, remedy):
    return len(settled("cluster.json", write("edited.json", with_printed_edits(manifests, remedy))).waiting())


# The file, the objects that exist, the largest request in milli-cores with which all pods fit, and the restarts.
CASES = {
    "a Deployment": ([workload("Deployment", "1500m")], [], 1000, 0),
    "a StatefulSet": ([workload("StatefulSet", "1500m")], [], 1000, 0),
    "a Job": ([workload("Job", "1500m")], [], 1000, 0),
    "a DaemonSet": ([workload("DaemonSet", "1500m")], [pod("other", "800m", nodeName="a")], 1200, 0),
    "a bare pod": ([pod("web", "2500m")], [], 2000, 0),
    "a gang of a Job": ([gang(4), workload("Job", "1500m", labels=GANG)], [], 1000, 0),
    "a gang whose minimum fits": ([gang(2), workload("Job", "1500m", labels=GANG)], [], 1000, 0),
    "a gang of bare pods": ([gang(4), *(pod(f"web-{i}", "1500m", GANG) for i in range(4))], [], 1000, 0),
    "a workload after another": (
        [workload("DaemonSet", "200m", name="agent"), workload("Deployment", "1500m")], [], 900, 0,
    ),
    "a workload before another": (
        [workload("Deployment", "1500m"), workload("DaemonSet", "200m", name="agent")], [], 900, 0,
    ),
    "a larger request of a running Deployment": (
        [workload("Deployment", "1500m")], [workload("Deployment", "500m")], 1000, 4,
    ),
    "more replicas of a running StatefulSet": (
        [workload("StatefulSet", "1200m")], [workload("StatefulSet", "500m", 2)], 1000, 2,
    ),
}  # fmt: skip


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize(("manifests", "existing", "most", "restarts"), CASES.values(), ids=CASES)
def test_the_printed_edit_places_all_pods_and_one_unit_more_does_not(why, manifests, existing, most, restarts):
    output = why(manifests, existing, "--all", "-owide")
    remedies = printed_remedies(output)
    lowering = next(each for each in remedies if each[0].startswith("lower the CPU request"))
    assert (f"; {restarts} running pods restart" in lowering[0]) if restarts else ("restart" not in output)
    assert waiting_after(manifests, lowering) == 0, output
    printed = lowering[-1].rpartition(" to ")[2]
    assert printed == f"{most}m"
    assert waiting_after(manifests, [each.replace(f" to {printed}", f" to {most + 1}m") for each in lowering]) > 0
    assert not any(f"/{name}" in line for each in remedies for line in each if "$" in line for name in ("web", "agent"))
    assert restarts or "maxUnavailable" not in output


@pytest.mark.slow
def test_a_remedy_for_the_cluster_keeps_its_commands(why):
    output = why([workload("Deployment", "1500m", 2)], [pod("other", "800m", nodeName="a")], "--all", "-owide")
    assert "$ kubectl patch pod/other -n default --subresource resize" in output


@pytest.mark.slow
def test_a_move_names_the_workload_because_the_name_of_its_pod_is_not_known_yet(why):
    small = [workload("Deployment", "500m", 2, name="small")]
    assert "--make-room=deployment/web" in why([workload("Deployment", "1800m", 1)], small, "-owide")


@pytest.mark.slow
def test_a_daemon_set_is_kept_off_a_node_in_the_file(why):
    manifests = [workload("DaemonSet", "1500m")]
    remedies = printed_remedies(why(manifests, [pod("other", "800m", nodeName="a")], "--all", "-owide"))
    assert waiting_after(manifests, next(each for each in remedies if each[0].startswith("do without"))) == 0


def test_json_has_the_edits_and_the_commands(why):
    first = json.loads(why([pod("web", "2500m")], [], "-ojson"))["repairs"][0]
    (edit,) = first["fileEdits"]
    assert edit["path"] == ["spec", "containers", 0, "resources", "requests", "cpu"]
    assert (edit["object"], edit["from"], edit["to"]) == ("Pod default/web", "2500m", "2000m")
    assert first["commands"][0].startswith("kubectl get pod/web")


def test_an_existing_job_must_be_recreated_because_its_template_is_immutable(why):
    job = workload("Job", "2500m", 1)
    assert "kubectl replace --force" in why([job], [job], "-owide")


def test_control_characters_in_a_file_name_are_escaped(why):
    output = why([pod("web", "1", nodeSelector={"example.com/disk": "x"})], [], "-owide", name="\x1b[2J.json")
    assert 'remove spec.nodeSelector["example.com/disk"]' in output
    assert "\x1b" not in output
