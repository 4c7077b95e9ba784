"""Berth in place of Volcano's scheduler, with Volcano's real controller manager: `make volcano`.

The first run builds the manager with Go. Kubernetes' own controllers run too; the suite plays the kubelets. Guarantees
are parts of the whole cluster, so each case has the cluster to itself, and its objects are deleted afterwards.
"""

import argparse
import contextlib
import sys
import time
from functools import partial

from e2e.controlplane import build
from e2e.volcano.manager import VolcanoManager
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import GPU, a_gpu_node, quota_profile
from testkit.live.volcano import a_queue_command, a_task, a_volcano_job, an_annotated_workload
from testkit.servers.client import ApiError, object_path
from testkit.servers.controlplane import ControlPlane
from testkit.servers.scheduler import SchedulerProcess

PATIENCE_S = 40.0
POLL_S = 0.3
QUIET_S = 5.0  # a wrong binding or eviction shows within about a second
HOLD_AFTER_S = 2
FORM = VolcanoGroups()
PODS = "/api/v1/namespaces/default/pods"
QUEUES = f"/apis/{FORM.api_version}/queues"
URGENT = "urgent"  # a PriorityClass
CONTROLLERS = "deployment,replicaset,statefulset,job,garbagecollector,resourcequota"


class Operator(contextlib.ExitStack):
    """The process of `berth operator`, which a case can restart with additional flags."""

    def __init__(self, folder, flags):
        super().__init__()
        self._folder = folder
        self._flags = flags
        self._starts = 0

    def restart(self, *extra_flags):
        self.close()
        self._starts += 1
        process = SchedulerProcess(self._folder, *self._flags, *extra_flags, name=f"operator-{self._starts}")
        self.enter_context(process).wait_synced()


class Cluster:
    """The objects of one case. The name of a pod begins with that of its job, and goes on with that of its task."""

    def __init__(self, plane, manager, operator):
        self.api = plane.client()
        self.manager = manager
        self.operator = operator
        self._paths = []

    def create(self, obj):
        self._paths.append(object_path(self.api.create(obj)))

    def node(self, gpus):
        self.create(a_gpu_node(f"node-{len(self._paths)}", gpus))

    def queue(self, name, **gpus):
        self.create(FORM.queue(name, **{field: {GPU: count} for field, count in gpus.items()}))

    def job(self, name, queue, *tasks, **spec):
        self.create(a_volcano_job(name, queue, *tasks, **spec))

    def queue_status(self, name):
        return self.api.get(f"{QUEUES}/{name}").get("status", {})

    def job_phase(self, name):
        job = self.api.get(object_path(a_volcano_job(name, "")))
        return job.get("status", {}).get("state", {}).get("phase")

    def pods(self, prefix=""):
        """The pods that have not ended."""
        found = self.api.items(PODS, {"fieldSelector": "status.phase!=Succeeded"})
        return [each for each in found if each["metadata"]["name"].startswith(prefix)]

    def bound(self, prefix=""):
        """The names of the bound pods by their uids. A pod's replacement has the same name."""
        found = (each for each in self.pods(prefix) if each["spec"].get("nodeName"))
        return {each["metadata"]["uid"]: each["metadata"]["name"] for each in found}

    def set_phase(self, name, phase, **status):
        self.api.patch(f"{PODS}/{name}/status", {"status": {"phase": phase, **status}})

    def until(self, condition, what):
        """Wait for *condition*, and start the bound pods meanwhile."""
        end_s = time.monotonic() + PATIENCE_S
        while not condition():
            if time.monotonic() > end_s:
                raise TimeoutError(f"waited {PATIENCE_S:g} s for {what}")
            self.play_kubelets()

    def play_kubelets(self):
        for pod in self.api.items(PODS, {"fieldSelector": "status.phase=Pending,spec.nodeName!="}):
            with unless_gone():
                self.set_phase(pod["metadata"]["name"], "Running", startTime=time.strftime("%FT%TZ", time.gmtime()))
        time.sleep(POLL_S)

    def runs(self, prefix, count):
        """Wait until exactly *count* pods run, and return them as `bound` does."""

        def running():
            return sum(each["status"]["phase"] == "Running" for each in self.pods(prefix))

        self.until(lambda: running() == len(self.bound(prefix)) == count, f"{count} running pods of {prefix}")
        return self.bound(prefix)

    def waits(self, prefix, count, text):
        """Wait until *count* pods exist, and one is refused with *text*. None may be bound."""

        def is_refused():
            pods = self.pods(prefix)
            assert not any(each["spec"].get("nodeName") for each in pods), f"{prefix} has started"
            return len(pods) == count and any(text in message_of(each) for each in pods)

        self.until(is_refused, f"{count} pods of {prefix} that wait with {text!r}")

    def stays(self, bound):
        """Check that these pods, and no others, remain bound for a while."""
        end_s = time.monotonic() + QUIET_S
        while time.monotonic() < end_s:
            now = self.bound()
            lost = sorted(bound[uid] for uid in bound.keys() - now.keys())
            new = sorted(now[uid] for uid in now.keys() - bound.keys())
            assert now == bound, f"evicted: {lost}; started: {new}"
            self.play_kubelets()

    def summary(self):
        pods = self.pods()
        return "\n".join(f"    {it['metadata']['name']}: {it['spec'].get('nodeName') or message_of(it)}" for it in pods)

    def clear(self):
        self.manager.start()
        for path in reversed(self._paths):
            with unless_gone():  # the manager deletes a Command that it has carried out
                self.api.delete(path, params={"propagationPolicy": "Background"})
        self.until(lambda: not self.api.items(PODS) and not self.api.items(FORM.path), "an empty cluster")


@contextlib.contextmanager
def unless_gone():
    try:
        yield
    except ApiError as error:
        if error.status != 404:
            raise


def message_of(pod):
    return " ".join(each.get("message", "") for each in pod["status"].get("conditions", ()))


def job_on_a_fresh_cluster(cluster):
    """No user has created a Queue. The gang starts whole, and its Job completes."""
    cluster.node(3)
    cluster.job("job", "default", a_task("master", 1), a_task("worker", 3))
    cluster.waits("job", 4, "")
    cluster.stays({})
    cluster.node(1)
    running = cluster.runs("job", 4)
    cluster.until(lambda: cluster.job_phase("job") == "Running", "a running Job")
    cluster.until(lambda: cluster.queue_status("default").get("allocated", {}).get("pods") == "4", "4 allocated pods")
    assert cluster.queue_status("root")["state"] == "Open"
    for name in running.values():
        cluster.set_phase(name, "Succeeded")
    cluster.until(lambda: cluster.job_phase("job") == "Completed", "a completed Job")
    cluster.until(lambda: "pods" not in cluster.queue_status("default").get("allocated", {}), "no allocated pods")


def annotated_workload(kind, cluster):
    cluster.node(2)
    cluster.create(an_annotated_workload(kind, "app", 4))
    cluster.waits("app", 4, f"Insufficient {GPU}")
    cluster.node(2)
    cluster.runs("app", 4)
    groups = [each["metadata"]["name"] for each in cluster.api.items(FORM.path)]
    assert len(groups) == 1, f"its PodGroups are {groups}"


def manager_is_down(cluster):
    """Pods say what they wait for, and a Queue of that time can be closed and opened later."""
    cluster.manager.stop()
    cluster.node(2)
    cluster.queue("late")
    cluster.create(an_annotated_workload("Deployment", "app", 2))
    cluster.waits("app", 2, "waiting for Volcano's controller manager")
    cluster.create(FORM.group("counted", 1, queue="late"))
    cluster.until(lambda: cluster.queue_status("late").get("inqueue") == 1, "the operator's status")
    cluster.manager.start()
    cluster.runs("app", 2)
    cluster.create(a_queue_command("late", "CloseQueue"))
    cluster.until(lambda: cluster.queue_status("late").get("state") == "Closing", "a closing Queue")
    cluster.create(a_queue_command("late", "OpenQueue"))
    cluster.until(lambda: cluster.queue_status("late").get("state") == "Open", "an open Queue")


def borrow_and_give_back(cluster):
    """The borrowing gang goes whole, and comes back when the owner has finished."""
    cluster.node(8)
    for name in "ab":
        cluster.queue(name, deserved=4)
    cluster.job("owned", "a", a_task("worker", 4))
    owned = cluster.runs("owned", 4)
    cluster.job("borrowed", "a", a_task("worker", 4))
    cluster.runs("borrowed", 4)
    cluster.job("back", "b", a_task("worker", 2))
    back = cluster.runs("back", 2)
    cluster.runs("borrowed", 0)
    cluster.stays(owned | back)
    for name in back.values():
        cluster.set_phase(name, "Succeeded")
    cluster.runs("borrowed", 4)


def limit(cluster):
    cluster.node(8)
    cluster.queue("a", capability=5)
    cluster.job("first", "a", a_task("worker", 3))
    first = cluster.runs("first", 3)
    cluster.job("second", "a", a_task("worker", 3))
    cluster.waits("second", 3, "Queue a would exceed its limit")
    cluster.stays(first)
    cluster.api.patch(f"{QUEUES}/a", {"spec": {"capability": {GPU: 6}}})
    cluster.runs("second", 3)


def head_without_a_gpu(cluster):
    """Two teams are within their guarantees, but only one finds GPUs. Neither evicts the other."""
    cluster.node(2)
    tasks = a_task("head", 1, 0), a_task("worker", 2, minimum=0)
    for name in "ab":
        cluster.queue(name, deserved=2)
    cluster.job("first", "a", *tasks)
    first = cluster.runs("first", 3)
    cluster.job("second", "b", *tasks)
    cluster.stays(first | cluster.runs("second-head", 1))


def with_large_minimum(name, **spec):
    """A Job whose `minResources` has 3 GPUs, for the master and one worker. Its two smallest pods need only 2."""
    return a_volcano_job(name, "a", a_task("master", 1, 2), a_task("worker", 2), minAvailable=2, **spec)


def min_resources_preempt(cluster):
    cluster.node(3)
    cluster.queue("a")
    cluster.job("low", "a", a_task("worker", 3))
    cluster.runs("low", 3)
    cluster.create(with_large_minimum("high", priorityClassName=URGENT))
    cluster.runs("high", 2)


def min_resources_get_a_reservation(cluster):
    """Small jobs end one by one, and there is always a next one that would take the free GPU."""
    cluster.node(3)
    cluster.queue("a")
    for number in range(3):
        cluster.job(f"old-{number}", "a", a_task("worker", 1))
    old = cluster.runs("old", 3)
    cluster.create(with_large_minimum("large"))
    cluster.waits("large", 3, GPU)
    time.sleep(HOLD_AFTER_S)
    cluster.stays(old)
    for number in range(3):
        cluster.job(f"new-{number}", "a", a_task("worker", 1))
    cluster.waits("new", 3, "")
    while len(old) > 1:
        cluster.set_phase(old.popitem()[1], "Succeeded")
        cluster.stays(old)
    cluster.set_phase(old.popitem()[1], "Succeeded")
    cluster.runs("large", 2)


def spare_workers_go_first(cluster):
    """The master is the youngest pod, because it was replaced."""
    cluster.node(4)
    cluster.queue("a")
    cluster.queue("b", deserved=2)
    cluster.job("guest", "a", a_task("master", 1), a_task("worker", 3, minimum=1))
    cluster.runs("guest", 4)
    time.sleep(1)  # ages are in whole seconds
    cluster.api.delete(f"{PODS}/guest-master-0")
    master = cluster.runs("guest-master", 1)
    cluster.job("owner", "b", a_task("worker", 2))
    cluster.runs("owner", 2)
    assert cluster.bound("guest-master") == master, "the master was evicted"
    cluster.runs("guest-worker", 1)


def unmarked_pods_go_first(cluster):
    cluster.node(2)
    cluster.queue("a")
    cluster.queue("b", deserved=1)
    cluster.job("plain", "a", a_task("worker", 1))
    cluster.runs("plain", 1)
    time.sleep(1)
    cluster.job("marked", "a", a_task("worker", 1, annotations={"volcano.sh/preemptable": "false"}))
    marked = cluster.runs("marked", 1)
    cluster.job("owner", "b", a_task("worker", 1))
    cluster.runs("owner", 1)
    assert cluster.bound("marked") == marked, "the marked pod was evicted"


def priority_in_a_full_queue(pods, cluster):
    # Volcano's controller can drop a new Job from its cache if the previous case has just deleted one of that name.
    low, high = f"low-{pods}", f"high-{pods}"
    cluster.node(8)
    cluster.queue("a", capability=3)
    cluster.job(low, "a", a_task("worker", 1, 2))
    cluster.runs(low, 1)
    cluster.job(high, "a", a_task("worker", pods, 2 // pods), priorityClassName=URGENT)
    cluster.stays(cluster.runs(high, pods))


def gangs_in_a_resource_quota(cluster, *, restarts=False):
    """Four Jobs of 8 GPUs are submitted at once into a ResourceQuota of 8 GPUs. They run one after another."""
    flag = "--wait-for-resource-quotas"
    quota = {
        "apiVersion": "v1",
        "kind": "ResourceQuota",
        "metadata": {"name": "team", "namespace": "default"},
        "spec": {"hard": {f"requests.{GPU}": "8"}},
    }
    names = [f"train-{number}" for number in range(4)]
    cluster.node(8)
    cluster.queue("team", capability=8)
    cluster.create(quota)
    cluster.until(lambda: cluster.api.get(object_path(quota)).get("status", {}).get("used"), "the quota's status")
    cluster.operator.restart(flag)

    def admitted_count():
        phases = [group.get("status", {}).get("phase") for group in cluster.api.items(FORM.path)]
        return phases.count("Inqueue") + phases.count("Running")

    try:
        for name in names:
            cluster.job(name, "team", a_task("worker", 8))
        for _ in names:
            cluster.until(admitted_count, "an admitted PodGroup")
            if restarts:
                cluster.operator.restart(flag)
            running = cluster.runs("train", 8)
            assert admitted_count() == 1, "several PodGroups are admitted"
            for name in running.values():
                cluster.set_phase(name, "Succeeded")
        cluster.until(lambda: all(cluster.job_phase(name) == "Completed" for name in names), "four completed Jobs")
        events = cluster.api.items("/api/v1/events", {"fieldSelector": "reason=WaitingForResourceQuota"})
        assert events, "no event explains the wait"
    finally:
        cluster.operator.restart()


CASES = {
    **{
        each.__name__.replace("_", "-"): each
        for each in (
            *(job_on_a_fresh_cluster, manager_is_down, borrow_and_give_back, limit, head_without_a_gpu),
            *(min_resources_preempt, min_resources_get_a_reservation, spare_workers_go_first, unmarked_pods_go_first),
        )
    },
    **{f"annotated-{kind.lower()}": partial(annotated_workload, kind) for kind in ("Deployment", "StatefulSet", "Job")},
    "urgent-pod-in-a-full-queue": partial(priority_in_a_full_queue, 1),
    "urgent-gang-in-a-full-queue": partial(priority_in_a_full_queue, 2),
    "resource-quota": gangs_in_a_resource_quota,
    "resource-quota-with-restarts": partial(gangs_in_a_resource_quota, restarts=True),
}


def run_cases(plane, manager, operator, berth, names):
    """Return the names of the cases that fail."""
    failed = []
    for name in names:
        print(name, flush=True)
        cluster = Cluster(plane, manager, operator)
        try:
            CASES[name](cluster)
        except (AssertionError, TimeoutError) as error:
            logs = berth.log_tail(), manager.process.log_tail() if manager.process else ""
            print(f"    FAILED: {error}", cluster.summary(), *logs, sep="\n", flush=True)
            failed.append(name)
        cluster.clear()
    return failed


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR)
    parser.add_argument("--case", action="append", choices=list(CASES), help="all if absent")
    parser.add_argument("--groups-for-owners", action="store_true", help="the annotated cases, with that setting")
    options = parser.parse_args()
    with ControlPlane(build.ensure(options.kubernetes)) as plane, contextlib.ExitStack() as stack:
        manager = VolcanoManager(plane)
        manager.install_definitions()
        stack.callback(manager.stop)
        manager.start()
        plane.start_controller_manager(f"--controllers={CONTROLLERS}")
        head = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
        plane.client().create({**head, "metadata": {"name": URGENT}, "value": 9})
        flags = "operator", "--api=volcano", f"--kubeconfig={plane.admin_kubeconfig}"
        flags += ("--groups-for-owners",) * options.groups_for_owners
        operator = stack.enter_context(Operator(plane.folder, flags))
        operator.restart()
        config = {
            "profiles": [{"schedulerName": "volcano", **quota_profile("VolcanoGangs", queuesFrom="Volcano")}],
            "clientConnection": {"kubeconfig": str(plane.admin_kubeconfig)},
            "heldRoom": {"forGangsAfter": f"{HOLD_AFTER_S}s"},
            "groupsForOwners": options.groups_for_owners,
        }
        berth = SchedulerProcess(plane.folder, "--secure-port=0", "--leader-elect=false", config=config)
        stack.enter_context(berth).wait_synced()
        names = [each for each in CASES if each.startswith("annotated") or not options.groups_for_owners]
        failed = run_cases(plane, manager, operator, berth, options.case or names)
    print(f"failed: {', '.join(failed)}" if failed else "all cases have passed")
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
