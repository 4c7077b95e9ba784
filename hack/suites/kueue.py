"""Berth beside Kueue's real manager and the real Job controller: `make kueue`. The first run builds Kueue with Go.

Each case has its own namespace, ClusterQueue and nodes. It checks the answers of `kubectl why`, or the bindings.
The case `racks` compares NetworkTopology with Kueue's topology-aware scheduling.
"""

import argparse
import contextlib
import io
import sys
import time

from e2e.controlplane import build
from e2e.kueue.manager import running_kueue
from hack.suites.kueue_racks import racks
from testkit.live import kueue
from testkit.live.quotas import GPU, a_gpu_node, a_team_pod, in_namespace
from testkit.servers.client import object_path
from testkit.servers.controlplane import ControlPlane
from testkit.servers.scheduler import SchedulerProcess

from berth.api.json_objects import merge_patch
from berth.cli.commands.explain import explain

PATIENCE_S = 90.0
POLL_S = 0.5
LOCAL_QUEUE = "main"
NARROW_USER = "berth"  # has only the rights that a case grants


class Team:
    """The objects of one case, which all have its *name*."""

    def __init__(self, plane, name):
        self.plane = plane
        self.api = plane.client()
        self.name = name
        self.pod_spec = {"nodeSelector": {"team": name}, "terminationGracePeriodSeconds": 0}  # no kubelet ends them
        self.api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})

    def queue(self, gpus, **spec):
        self.api.create(kueue.a_local_queue(LOCAL_QUEUE, self.name, self.name))
        return self.api.create(kueue.a_cluster_queue(self.name, gpus, **spec))

    def node(self, gpus):
        self.api.create(a_gpu_node(f"{self.name}-{gpus}", gpus, labels={"team": self.name}))

    def job(self, name, pods, *, annotations=None, priority_class=None, **spec):
        job = kueue.a_queued_job(name, LOCAL_QUEUE, pods, self.name, **spec)
        template = {"spec": {**self.pod_spec, "priorityClassName": priority_class}}
        self.api.create(merge_patch(job, {"metadata": {"annotations": annotations}, "spec": {"template": template}}))
        until(lambda: self.workload(name), f"a Workload for {name}")

    def pod(self, name, group="", size=1):
        self.api.create(kueue.in_queue(a_team_pod(self.name, name, **self.pod_spec), LOCAL_QUEUE, group, size))

    def workload(self, job):
        found = self.api.items(f"/apis/{kueue.API_VERSION}/namespaces/{self.name}/workloads")
        return next((each for each in found if each["metadata"]["ownerReferences"][0]["name"] == job), None)

    def pods(self, prefix):
        """The pods that have not ended."""
        found = self.api.items(f"/api/v1/namespaces/{self.name}/pods", {"fieldSelector": "status.phase=Pending"})
        alive = (each for each in found if "deletionTimestamp" not in each["metadata"])
        return [each for each in alive if each["metadata"]["name"].startswith(prefix)]

    def end(self, pod, phase):
        self.api.patch(
            f"{object_path({'apiVersion': 'v1', 'kind': 'Pod', **pod})}/status", {"status": {"phase": phase}}
        )

    def bound(self, prefix, count):
        """Wait until exactly *count* pods are bound, and return them."""

        def found():
            return [each for each in self.pods(prefix) if each["spec"].get("nodeName")]

        until(lambda: len(found()) == count, f"{count} bound pods of {prefix}")
        return found()

    def refused(self, prefix, count):
        """Wait until Berth has found no room for the gang of *count* pods, and check that none is bound."""

        def is_refused(pod):
            return any(f"Insufficient {GPU}" in it.get("message", "") for it in pod["status"].get("conditions", ()))

        until(lambda: len(self.pods(prefix)) == count and any(map(is_refused, self.pods(prefix))), "a refusal")
        assert not any(each["spec"].get("nodeName") for each in self.pods(prefix)), f"{prefix} has started in part"

    def why(self, name, *wanted, user="admin"):
        """Wait until the answer about *name* has all *wanted* texts, and print its beginning."""
        answers = []

        def is_told():
            flags = [f"--kubeconfig={self.plane.kubeconfig_for(user)}", f"--config={self.plane.folder / 'berth.yaml'}"]
            with contextlib.redirect_stdout(io.StringIO()) as output:
                assert explain([name, "-n", self.name, *flags]) == 0
            answers.append(output.getvalue())
            return all(text.lower() in answers[-1].lower() for text in wanted)

        try:
            until(is_told, f"{wanted} in the answer")
        finally:
            print(
                *(f"    {each.strip()}" for each in "".join(answers[-1:]).partition("\n\n")[0].splitlines()), sep="\n"
            )
        return answers[-1]


def until(condition, what):
    end_s = time.monotonic() + PATIENCE_S
    while not condition():
        if time.monotonic() > end_s:
            raise TimeoutError(f"waited {PATIENCE_S:g} s for {what}")
        time.sleep(POLL_S)


def no_quota(team):
    team.queue(4)
    team.node(4)
    team.job("first", 3)
    team.bound("first", 3)
    team.job("second", 2)
    time.sleep(1)  # Kueue orders by whole seconds
    team.job("huge", 9)
    team.why("job/second", "insufficient unused quota", f"reserved 3 of 4 {GPU}", "place 1 of 2", "wait for other")
    team.why(f"workload/{team.workload('huge')['metadata']['name']}", "place 2 of 2", "waiting cannot help")


def missing_and_stopped_queues(team):
    team.job("job", 1)
    team.why("job/job", f'no LocalQueue "{LOCAL_QUEUE}"')
    team.api.create(kueue.a_local_queue(LOCAL_QUEUE, team.name, team.name))
    team.why("job/job", "which does not exist")
    queue = team.api.create(kueue.a_cluster_queue(team.name, 1, stopPolicy="Hold"))
    team.why("job/job", "is stopped (Hold)")
    checks = {"admissionChecks": [{"name": "absent"}]}
    team.api.patch(object_path(queue), {"spec": {"stopPolicy": "None", "admissionChecksStrategy": checks}})
    team.why("job/job", "is inactive", "absent")


def strict_order(team):
    team.queue(1, queueingStrategy="StrictFIFO")
    team.job("large", 2)
    time.sleep(1)
    team.job("small", 1)
    team.why("job/small", "(StrictFIFO)", "place 2 of 2")


def admission_check(team):
    head = {"apiVersion": kueue.API_VERSION, "kind": "AdmissionCheck", "metadata": {"name": "budget"}}
    check = team.api.create(head | {"spec": {"controllerName": "example.com/budget"}})
    active = kueue.a_condition("Active", "True") | {"lastTransitionTime": check["metadata"]["creationTimestamp"]}
    team.api.patch(f"{object_path(check)}/status", {"status": {"conditions": [active]}})
    team.queue(1, admissionChecksStrategy={"admissionChecks": [{"name": "budget"}]})
    team.job("job", 1)
    team.why("job/job", 'the admission check "budget" is Pending')
    (state,) = team.workload("job")["status"]["admissionChecks"]
    rejected = state | {"state": "Rejected", "message": "the budget is spent"}
    team.api.patch(f"{object_path(team.workload('job'))}/status", {"status": {"admissionChecks": [rejected]}})
    team.why("job/job", "is deactivated", "spec.active")


def eviction_and_return(team):
    team.api.create(
        {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 9}
    )
    team.queue(2, preemption={"withinClusterQueue": "LowerPriority"})
    team.node(2)
    team.job("low", 2)
    team.bound("low", 2)
    team.job("high", 2, priority_class="high")
    running = team.bound("high", 2)
    team.why("job/low", "It was evicted: 'Preempted")
    blocker = team.api.create(a_team_pod(team.name, "blocker", nodeName=running[0]["spec"]["nodeName"]))
    for pod in running:
        team.end(pod, "Succeeded")
    team.refused("low", 2)
    team.api.delete(object_path(blocker))
    team.bound("low", 2)


def gated_pods(team):
    team.queue(2)
    team.node(1)
    team.pod("member-0", "group", 2)
    team.why("member-0", 'its pod group "group" has 1 of 2 pods')
    team.pod("member-1", "group", 2)
    team.refused("member", 2)
    team.pod("single")
    assert "remove the gate" not in team.why("single", "waits for Kueue: it gets no quota")
    team.node(2)
    team.bound("member", 2)


def narrow_rights(team):
    team.queue(1)
    team.job("job", 2)
    head = {"apiVersion": "rbac.authorization.k8s.io/v1", "metadata": {"name": "reader"}}
    rule = {"apiGroups": ["", "batch", "kueue.x-k8s.io"], "resources": ["pods", "jobs"], "verbs": ["get", "list"]}
    role = team.api.create(in_namespace(team.name, head | {"kind": "Role", "rules": [rule]}))
    binding = {"roleRef": {"kind": "Role", "name": "reader"}, "subjects": [{"kind": "User", "name": NARROW_USER}]}
    team.api.create(in_namespace(team.name, head | {"kind": "RoleBinding", **binding}))
    team.why("job/job", "you may not list workloads.kueue.x-k8s.io", user=NARROW_USER)
    team.api.patch(object_path(role), {"rules": [rule, rule | {"resources": ["workloads", "localqueues"]}]})
    team.why("job/job", "insufficient quota", "you may not list clusterqueues", user=NARROW_USER)


def gang_and_replacement(team):
    team.queue(4)
    team.node(3)
    team.job("job", 4)
    team.refused("job", 4)
    team.why("job/job", "its gang job-job-")
    team.node(1)
    first, *_ = team.bound("job", 4)
    team.end(first, "Failed")
    assert first["metadata"]["name"] not in [each["metadata"]["name"] for each in team.bound("job", 4)]


def partial_admission(team):
    team.queue(3)
    team.node(2)
    team.job("job", 6, annotations={"kueue.x-k8s.io/job-min-parallelism": "2"})
    team.refused("job", 3)
    team.node(1)
    team.bound("job", 3)


def last_pods_of_a_job(team):
    team.queue(3)
    team.node(3)
    team.job("job", 3, completions=5)
    for pod in team.bound("job", 3):
        team.end(pod, "Succeeded")
    team.bound("job", 2)
    until(lambda: team.workload("job")["status"].get("reclaimablePods"), "reclaimable pods")


CASES = {
    each.__name__.replace("_", "-"): each
    for each in (
        *(no_quota, missing_and_stopped_queues, strict_order, admission_check, narrow_rights),
        *(eviction_and_return, gated_pods, gang_and_replacement, partial_admission, last_pods_of_a_job),
        racks,
    )
}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR)
    parser.add_argument("--case", action="append", choices=list(CASES), help="all if absent")
    options = parser.parse_args()
    failed = []
    with ControlPlane(build.ensure(options.kubernetes)) as plane, running_kueue(plane) as manager:
        plane.start_controller_manager("--controllers=job")
        connection = {"kubeconfig": str(plane.admin_kubeconfig)}
        config = {"profiles": [kueue.KUEUE_PROFILE], "clientConnection": connection}
        with SchedulerProcess(plane.folder, "--secure-port=0", "--leader-elect=false", config=config) as berth:
            berth.wait_synced()
            for name in options.case or CASES:
                print(name, flush=True)
                try:
                    CASES[name](Team(plane, name))
                except (AssertionError, TimeoutError) as error:
                    print(f"    FAILED: {error}\n{berth.log_tail()}\n{manager.log_tail()}", flush=True)
                    failed.append(name)
    print(f"failed: {', '.join(failed)}" if failed else "all cases have passed")
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
