"""An operator follows the manual from page to page, and each command has the effect that its page promises."""

import json
import os
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from e2e import earlier, helm, pages
from e2e.scenarios.cluster import (
    Object,
    condition,
    get,
    is_ready,
    kubectl,
    load_image,
    name_of,
    node_of,
    only_on_created_cluster,
    until,
    workers,
)
from e2e.scenarios.gpus import GPU, TEAMS, apply, pytorch_job
from e2e.scenarios.installations import RELEASE, StaticPod
from e2e.scenarios.workloads import Workloads, container, only_on

from berth.api.quantity import parse_quantity
from berth.core.framework.preemption.eligibility import UNDELETABLE

pytestmark = [
    pytest.mark.repeated,
    pytest.mark.only_with("absent"),
    pytest.mark.usefixtures("berth"),
    only_on_created_cluster,
]

INSTALL = "operate/install.md"
EMERGENCY = "operate/emergency.md"
GUIDE = "start/gpus.md"
NAMESPACES = "operate/namespaces.md"
WAITING_PODS = "List Berth's waiting pods"
DEFAULT = "default-scheduler"
POLICY = "berth-stop-evictions"
NOWHERE: Object = {"nodeSelector": {"example.com/rack": "none"}}
BYSTANDERS = {"of-kube-scheduler": DEFAULT, "of-a-third-scheduler": "third"}
"""Pending pods that no command may list or delete, with their schedulers."""
CONFIG = """
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
clientConnection: {kubeconfig: /etc/kubernetes/scheduler.conf}
profiles: [{schedulerName: default-scheduler}, {schedulerName: packing}]
"""


class Shell:
    """An operator's shell in the repository's root. A block sees the variables and functions of earlier blocks."""

    def __init__(self, folder: Path) -> None:
        self._variables = folder / "variables"
        self._variables.touch()
        self._functions: list[str] = []

    def attempt(self, *blocks: str) -> subprocess.CompletedProcess[str]:
        self._functions += re.findall(r"^\w+\(\) \{$.*?^\}$", "\n".join(blocks), re.MULTILINE | re.DOTALL)
        script = "\n".join([f"set -a; . {self._variables}", *self._functions, *blocks, f"export -p >{self._variables}"])
        environment = os.environ | {"PATH": os.pathsep.join([str(helm.find().parent), os.environ["PATH"]])}
        return subprocess.run(
            ["sh", "-ec", script], cwd=pages.DOCS.parent, env=environment, capture_output=True, text=True, check=False
        )

    def run(self, *blocks: str) -> str:
        done = self.attempt(*blocks)
        print(*blocks, done.stdout, done.stderr, sep="\n")  # pytest shows the transcript of a failure
        assert done.returncode == 0, done.stderr
        return done.stdout


def commands(page: str, heading: str) -> list[str]:
    return pages.blocks(pages.section(page, heading))


@pytest.fixture
def shell(tmp_path: Path) -> Iterator[Shell]:
    shell = Shell(tmp_path)
    yield shell
    # After a failure, these objects would break the next scenario.
    shell.run(
        f"kubectl delete validatingadmissionpolicybinding,validatingadmissionpolicy {POLICY} --ignore-not-found",
        "helm uninstall berth --namespace kube-system --wait --cascade foreground --ignore-not-found",
        "kubectl delete customresourcedefinitions --selector app.kubernetes.io/instance=berth",
    )


@pytest.fixture
def work() -> Iterator[Workloads]:
    """The namespace of the team ``vision``. Replaces the shared fixture, which needs a Berth that keeps running."""
    yield Workloads("vision", DEFAULT)
    for team in TEAMS:
        Workloads(team, DEFAULT).delete()
    kubectl("delete", "namespaces", *TEAMS, "--ignore-not-found")


def pods_of(work: Workloads, app: str) -> list[Object]:
    label = "batch.kubernetes.io/job-name" if app == "train" else "app"
    return work.get("pods", f"--selector={label}={app}")


def uids(pods: list[Object]) -> set[str]:
    return {pod["metadata"]["uid"] for pod in pods if "deletionTimestamp" not in pod["metadata"]}


def pending_pod(work: Workloads, app: str) -> Object:
    return until(f"{app} has a pending pod", lambda: [pod for pod in pods_of(work, app) if not node_of(pod)])[0]


def until_it_says(work: Workloads, app: str, text: str) -> None:
    until(f"{app} says: {text}", lambda: text in work.waiting(name_of(pending_pod(work, app))))


def create_bystanders(work: Workloads) -> set[str]:
    until("the namespace has its account", lambda: work.get("serviceaccount", "default"))
    for name, scheduler in BYSTANDERS.items():
        work.pod(name, "bystander", schedulerName=scheduler, **NOWHERE)
    return uids(pods_of(work, "bystander"))


def listed(output: str) -> set[str]:
    """The pods in the tables that ``kubectl get pods --all-namespaces`` has printed."""
    return set(re.findall(r"^\S+ +(\S+) +\d+/\d+ ", output, re.MULTILINE))


def waiting_for_berth() -> set[str]:
    """The unbound pods of the profiles that the scenario gives Berth."""
    pods = get("pods", "--all-namespaces", "--field-selector=spec.nodeName=")
    ours = [pod for pod in pods if pod["spec"]["schedulerName"] not in BYSTANDERS.values()]
    assert {pod["spec"]["schedulerName"] for pod in ours} == {"berth", "packing", "volcano"}
    return set(map(name_of, ours))


def admission(shell: Shell, scheduler: str = DEFAULT, gpus: int = 0) -> str:
    """The scheduler of a new pod of ``vision`` that names *scheduler*, or "rejected"."""
    spec = {"schedulerName": scheduler, "containers": [container(resources={"limits": {GPU: gpus}})]}
    flags = f"--overrides='{json.dumps({'spec': spec})}' --output=jsonpath={{.spec.schedulerName}}"
    done = shell.attempt(f"kubectl run probe --namespace=vision --image=probe --dry-run=server {flags}")
    assert done.returncode == 0 or "Berth must schedule" in done.stderr, done.stderr
    return done.stdout or "rejected"


def until_gpus_are_protected(shell: Shell) -> None:
    wanted = ["berth", "rejected"]
    until("the queue protects vision", lambda: [admission(shell, name, 1) for name in (DEFAULT, "third")] == wanted)


def until_enforced(shell: Shell) -> None:
    until("the quotas are enforced", lambda: (admission(shell), admission(shell, "third")) == ("berth", "rejected"))


def until_protected(shell: Shell, pod: str, user: str) -> None:
    command = f"kubectl delete pod {pod} --namespace=vision --dry-run=server --as={user}"
    until("the policy is in force", lambda: POLICY in shell.attempt(command).stderr)


def objects_of_berth() -> list[str]:
    """The objects of any kind whose name or labels mention Berth."""
    kinds = kubectl("api-resources", "--verbs=list,delete", "--output=name").split()
    found = get(",".join(kind for kind in kinds if not kind.startswith("events")), "--all-namespaces")
    texts = [f"{item['kind']} {name_of(item)} {item['metadata'].get('labels')}" for item in found]
    return [text for text in texts if "berth" in text and RELEASE not in text]  # the scenarios' own labels have it


class GpuCluster:
    """The steps of the first scenario. Each step starts from the state that the previous one leaves."""

    def __init__(self, shell: Shell, vision: Workloads) -> None:
        self.shell = shell
        self.vision = vision
        self.speech = Workloads("speech", DEFAULT)
        self.bystanders: set[str] = set()

    def install(self, *, is_upgrade: bool) -> None:
        # The chart would leave the CRDs of an earlier scenario alone, and so would the removal.
        kubectl("delete", "customresourcedefinitions", f"--selector=app.kubernetes.io/instance={RELEASE}")
        build_and_install, _ = commands(INSTALL, "Install beside kube-scheduler")
        install = build_and_install[build_and_install.index("helm install") :]
        repository, _, tag = os.environ["IMAGE"].rpartition(":")
        image = f"--set-string image.repository={repository},image.tag={tag}"
        steps = [install.replace("--set image.registry=registry.example.com", image)]
        steps += [*commands(INSTALL, "Add profiles, such as bin packing"), *commands(GUIDE, "Turn it on")]
        if is_upgrade:
            load_image(Path(os.environ["EARLIER_ARCHIVE"]))
            old_image = f"--set-string image.tag={earlier.COMMIT}"
            steps = [each.replace("charts/berth", str(earlier.CHART)).replace(image, old_image) for each in steps]
        self.shell.run(*steps, *commands(GUIDE, "Give each team a queue"))
        self.bystanders = create_bystanders(self.vision)
        if is_upgrade:
            self.shell.run(f"helm upgrade berth charts/berth -n kube-system --reset-then-reuse-values --wait {image}")

    def protect(self) -> None:
        (probe,) = commands(GUIDE, "What the queues protect")
        until_gpus_are_protected(self.shell)
        assert admission(self.shell) == DEFAULT
        assert "Forbidden" in self.shell.attempt(probe).stderr
        warn, count_warnings, end_stage = commands(NAMESPACES, "Warn first")
        self.shell.run(warn)
        until("the policies only warn", lambda: admission(self.shell, gpus=1) == DEFAULT)
        assert "Berth must schedule" in self.shell.attempt(probe).stderr
        assert "protect-namespaces" in self.shell.run(count_warnings)
        self.shell.run(end_stage)
        until_gpus_are_protected(self.shell)

    def enforce(self) -> None:
        list_rejected, enforce = (each.replace("team-a", "vision") for each in commands(NAMESPACES, "Enforce quotas"))
        assert "of-a-third-scheduler" in self.shell.run(list_rejected)
        self.shell.run(enforce)
        until_enforced(self.shell)
        for profile in ("berth", "packing"):
            for team in (self.vision, self.speech):
                team.pod(f"of-{profile}-in-{team.namespace}", "unplaceable", schedulerName=profile, **NOWHERE)
        apply("vision", pytorch_job())

    def claim_guarantee(self) -> None:
        self.speech.controller("Deployment", "tune", 1, containers=[container(resources={"limits": {GPU: 8}})])

    def until_borrowed(self) -> list[Object]:
        def running() -> list[Object] | None:
            pods = [pod for pod in pods_of(self.vision, "train") if is_ready(pod)]
            return pods if len(pods) == 2 else None

        return until("vision runs on all GPUs", running)

    def until_reclaimed(self) -> None:
        self.speech.running("tune")
        until("the evicted job waits whole", lambda: list(map(node_of, pods_of(self.vision, "train"))) == ["", ""])

    def stop_reclaim(self) -> None:
        stop, undo = (each.replace("QUEUE", "vision") for each in commands(EMERGENCY, "Stop reclaim for one queue"))
        borrowers = self.until_borrowed()
        self.shell.run(stop)
        self.claim_guarantee()
        until_it_says(self.speech, "tune", "reclaimable: false")
        assert uids(pods_of(self.vision, "train")) == uids(borrowers)
        self.shell.run(undo)
        self.until_reclaimed()
        self.speech.kubectl("delete", "deployment", "tune", "--cascade=foreground")

    def stop_evictions(self) -> None:
        stop, undo = commands(EMERGENCY, "Stop all evictions")
        borrowers = self.until_borrowed()
        self.shell.run(stop)
        until_protected(self.shell, name_of(borrowers[0]), "system:serviceaccount:kube-system:berth")
        self.claim_guarantee()
        until_it_says(self.speech, "tune", UNDELETABLE)
        self.vision.pod("small")
        self.vision.running("small")
        assert uids(pods_of(self.vision, "train")) == uids(borrowers)
        self.shell.run(undo)
        self.until_reclaimed()

    def send_pods_to_kube_scheduler(self) -> None:
        lift, undo = commands(EMERGENCY, "Send new pods to kube-scheduler")
        self.shell.run(lift)
        until("the policies are lifted", lambda: admission(self.shell) == admission(self.shell, gpus=1) == DEFAULT)
        self.vision.pod("unguarded")
        assert self.vision.running("unguarded")[0]["spec"]["schedulerName"] == DEFAULT
        assert listed(self.shell.run(*commands(EMERGENCY, WAITING_PODS))) == waiting_for_berth()
        self.shell.run(undo)
        until_enforced(self.shell)

    def stop_berth(self) -> None:
        stop, undo = commands(EMERGENCY, "Stop Berth")
        self.shell.run(stop)
        self.vision.controller("Deployment", "early", 1)
        assert get("pods", "--selector=app.kubernetes.io/name=berth") == []
        assert get("pods", namespace="berth-placeholders") == []
        assert pending_pod(self.vision, "early")["spec"]["schedulerName"] == "berth"
        self.shell.run(undo)
        self.vision.running("early")

    def roll_back(self) -> None:
        """Return ``vision`` to kube-scheduler while Berth is stopped, as after an emergency."""
        self.shell.run(commands(EMERGENCY, "Stop all evictions")[0], commands(EMERGENCY, "Stop Berth")[0])
        self.vision.controller("Deployment", "late", 1)
        waiting = uids([pending_pod(self.vision, "late"), *pods_of(self.vision, "unplaceable")])
        others = uids([*self.vision.get("pods", "--field-selector=spec.nodeName!="), *self.speech.get("pods")])
        block = commands("operate/rollout.md", "Run a second scheduler for one namespace")[-1]
        self.shell.run(*commands(EMERGENCY, WAITING_PODS), block.replace("team-a", "vision"))
        assert admission(self.shell, gpus=1) == DEFAULT
        left = uids(get("pods", "--all-namespaces"))
        assert not waiting & left, "pods still wait for Berth"
        assert others | self.bystanders <= left
        assert self.vision.running("late")[0]["spec"]["schedulerName"] == DEFAULT

    def remove(self) -> None:
        # The Job's template names Berth, so its new pods wait again.
        until("the Job has new pods", lambda: len(uids(pods_of(self.vision, "train"))) == 2)
        pods = uids([*self.vision.get("pods"), *self.speech.get("pods")])
        assert listed(self.shell.run(*commands(INSTALL, "Remove"))) == waiting_for_berth()
        assert uids([*self.vision.get("pods"), *self.speech.get("pods")]) == pods >= self.bystanders
        assert objects_of_berth() == []
        self.speech.pod("afterwards")
        assert self.speech.running("afterwards")[0]["spec"]["schedulerName"] == DEFAULT


@pytest.mark.timeout(1800)  # seven upgrades, and a Job whose backoff doubles with each eviction
@pytest.mark.usefixtures("gpu_nodes")
@pytest.mark.parametrize("is_upgrade", [False, True], ids=["a new installation", "after an upgrade"])
def test_from_the_gpu_guide_through_each_emergency_stop_to_the_removal(
    work: Workloads, shell: Shell, *, is_upgrade: bool
) -> None:
    if is_upgrade and "EARLIER_ARCHIVE" not in os.environ:
        pytest.skip(f"needs the commit {earlier.COMMIT} in git's history")
    if "mutatingadmissionpolicies" not in kubectl("api-resources", "--output=name"):
        pytest.skip("needs the API MutatingAdmissionPolicy")
    cluster = GpuCluster(shell, work)
    cluster.install(is_upgrade=is_upgrade)
    cluster.protect()
    cluster.enforce()
    cluster.stop_reclaim()
    cluster.stop_evictions()
    cluster.send_pods_to_kube_scheduler()
    cluster.stop_berth()
    cluster.roll_back()
    cluster.remove()


def test_kube_scheduler_preempts_after_the_rollback_of_a_stopped_static_pod(
    work: Workloads, shell: Shell, tmp_path: Path
) -> None:
    kubectl("create", "namespace", work.namespace)
    bystanders = create_bystanders(work)
    node = workers()[0]
    size = int(parse_quantity(node["status"]["allocatable"]["ephemeral-storage"])) * 3 // 5
    large: Object = only_on(node) | {"containers": [container(resources={"requests": {"ephemeral-storage": size}})]}
    work.create("scheduling.k8s.io/v1", "PriorityClass", work.namespace, value=-1000)

    stop = commands(EMERGENCY, "Stop all evictions")[0]
    (accounts,) = re.findall(r"`(accounts=.*?)`", pages.section(EMERGENCY, "Stop all evictions"))
    (lookup,) = re.findall(r"`(config=\$\(cat .*?)`", pages.section(EMERGENCY, WAITING_PODS))
    _, definition = commands(EMERGENCY, WAITING_PODS)[0].split("\n", 1)
    rollback = pages.section("operate/replace.md", "Roll back")
    _, steps, _, afterwards = re.split(r"\n1\. Restore|\*\*With the Deployment|\*\*After either", rollback)
    (tmp_path / "config").write_text(CONFIG, "utf-8")

    berth = StaticPod(CONFIG)
    berth.install()
    try:
        berth.leader()
        work.pod("victim", priorityClassName=work.namespace, schedulerName="packing", **large)
        work.running("victim")
        shell.run(accounts, stop[stop.index("kubectl apply") :])
        until_protected(shell, "victim", "system:kube-scheduler")
        work.pod("important", **large)
        work.pod("of-packing", schedulerName="packing", **NOWHERE)
        until_it_says(work, "important", UNDELETABLE)
        (victim,) = work.get("pod", "victim")
        assert (is_ready(victim), condition(victim, "DisruptionTarget")["status"]) == (True, "False")
        shell.run(lookup.replace("scheduler.yaml", f"{tmp_path}/config"), definition)
    finally:
        berth.remove()
    shell.run(*pages.blocks(steps))

    work.running("important")
    assert work.event("victim", "Preempted")["reportingComponent"] == DEFAULT
    assert listed(shell.run(*pages.blocks(afterwards))) == {"of-packing"}
    assert uids(pods_of(work, "bystander")) == bystanders
