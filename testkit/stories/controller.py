"""`JobController`: creates and replaces the pods of one job, and plays their kubelets."""

import math
import random
from collections import Counter
from contextlib import nullcontext
from typing import Final

from testkit.stories.leader import Leader
from testkit.stories.manifests import group_name_of, owners_group_of, timestamp, with_operator_labels
from testkit.stories.shapes import Plan, Role, plan_of
from testkit.stories.story import CPU, GPU, EditGroups, Job

from berth.api import volcano
from berth.api.json_objects import JsonObject, items, merge_patch, section

_INFLATED: Final = {CPU: "1000", GPU: "1000"}


class JobController:
    """The objects of a job. They are created at once.

    Attributes:
        is_over: True once all of them are deleted.
    """

    def __init__(self, job: Job, api: Leader) -> None:
        self.job = job
        self.is_over = False
        self._api = api
        self._plan = plan_of(job)
        self._made = Counter[str]()
        self._roles: dict[str, Role] = {}  # by the name of each pod that exists
        self._ranks: dict[str, int] = {}  # of the same pods
        self._owned: dict[str, list[JsonObject]] = {}  # the objects that go with a pod; with the job under ""
        self._gone_at_s: dict[str, float] = {}  # of the terminating pods
        self._on_failed_nodes: set[str] = set()
        self._end_s = math.inf
        self._done_at_s: dict[str, float] = {}  # of the running pods of a stream
        self._replace_at_s = math.inf  # no pod is created while it is finite
        self._submitted_s = api.now_s
        self._failed_pods = 0
        self._allowed = 0  # by the status of the budget
        self._late_at_s = math.inf  # finite while the minimum runs
        self._group = group_name_of(job) if self._plan.min_member and job.scheduler == "first" else ""
        if self._group and api.features.by_owner and self._plan.min_member > 1 and not self._plan.operator:
            self._group = owners_group_of(job)
            self._plan = self._plan._replace(roles=tuple(it._replace(owner="StatefulSet") for it in self._plan.roles))
        groups = [api.manifests.group(job, self._group, self._plan)] if self._group else []
        claims = api.manifests.claims(job, self._plan.roles[0], job.name)
        owners = api.manifests.owners(job, self._plan)
        if api.manifests.has_batch_job(job):
            owners.append(api.manifests.batch_job(job, self._submitted_s))
        api.put(*(each for each in api.manifests.volume(job) if not api.exists(each)))
        self._create("", *owners, *groups, *claims, *([api.manifests.budget(job)] if job.has_budget else []))
        self._add_pods()

    @property
    def wake_at_s(self) -> float:
        late_at_s = self._late_at_s if self._late_at_s > self._api.now_s else math.inf
        return min([self._end_s, self._replace_at_s, late_at_s, *self._gone_at_s.values(), *self._done_at_s.values()])

    def pods(self) -> list[JsonObject]:
        return [self._api.pod(self.job.team, name) for name in self._roles]

    def running(self) -> list[JsonObject]:
        return [pod for pod in self.pods() if "nodeName" in pod["spec"] and "deletionTimestamp" not in pod["metadata"]]

    def work(self) -> bool:
        """Do all that is due now. Returns True if an object has changed."""
        now_s = self._api.now_s
        if now_s >= self._end_s:
            self.end()
            return True
        has_changed = False
        for pod in self.pods():
            name = pod["metadata"]["name"]
            if name not in self._roles:  # the job has restarted
                break
            if now_s >= self._done_at_s.get(name, math.inf):
                self._remove(name)
                has_changed = True
            elif "deletionTimestamp" in pod["metadata"]:
                if now_s >= self._gone_at_s.setdefault(name, now_s + self.job.grace_s):
                    self._end_grace(pod)
                    has_changed = True
            elif "nodeName" in pod["spec"] and "startTime" not in pod.get("status", {}):
                self._start(pod)
                has_changed = True
            if self.is_over:
                return True
        self.update_budget()
        if now_s >= self._replace_at_s:
            self._replace_at_s = math.inf
        return (self._replace_at_s == math.inf and self._add_pods()) or has_changed

    def _start(self, pod: JsonObject) -> None:
        now_s = self._api.now_s
        name = pod["metadata"]["name"]
        ready = {"type": "Ready", "status": "True", "lastTransitionTime": timestamp(now_s)}
        conditions = [*items(section(pod, "status"), "conditions"), ready]
        status = {"phase": "Running", "startTime": timestamp(now_s), "conditions": conditions}
        self._api.put(merge_patch(pod, {"status": status}))
        self._end_s = min(self._end_s, now_s + (self.job.run_s or math.inf))
        if longest_s := self.job.pod_run_s:  # pods that end together would leave room for a large job
            self._done_at_s[name] = now_s + random.Random(name).uniform(longest_s / 2, longest_s)

    def update_budget(self) -> None:
        job = self.job
        if job.has_budget and job.disruptions:
            missing = sum(role.count for role in self._plan.roles) - len(self.running())
            if (allowed := max(0, job.disruptions - missing)) != self._allowed:
                self._allowed = allowed
                self._api.put(self._api.manifests.budget(job, allowed))

    def evict(self, pod: JsonObject, dead_s: int) -> None:
        """The pod's node is drained, or has died."""
        name = pod["metadata"]["name"]
        reason = "DeletionByTaintManager" if dead_s else "EvictionByEvictionAPI"
        mark = {"type": "DisruptionTarget", "status": "True", "reason": reason}
        others = [each for each in items(section(pod, "status"), "conditions") if each["type"] != mark["type"]]
        metadata = {"deletionTimestamp": timestamp(self._api.now_s + self.job.grace_s)}
        self._api.put(merge_patch(pod, {"metadata": metadata, "status": {"conditions": [*others, mark]}}))
        self._gone_at_s[name] = self._api.now_s + (dead_s or self.job.grace_s)
        self._on_failed_nodes.add(name)
        self.update_budget()

    def _end_grace(self, pod: JsonObject) -> None:
        with self._api.judge.outside_change() if pod["metadata"]["name"] in self._on_failed_nodes else nullcontext():
            self.lose(pod)

    def lose(self, pod: JsonObject) -> None:
        name = pod["metadata"]["name"]
        if name not in self._roles:
            return
        if self._remove(name).ends_job:
            self.end()
            return
        self._count_failure(pod)
        for other in list(self._roles) if self.job.restarts else ():
            self._remove(other)
        if self.job.replaces_after_s:
            self._replace_at_s = self._api.now_s + self.job.replaces_after_s
        self.update_budget()

    def _count_failure(self, pod: JsonObject) -> None:
        manifests = self._api.manifests
        is_ignored = "deletionTimestamp" in pod["metadata"] and not self.job.counts_evictions
        if manifests.has_batch_job(self.job) and not is_ignored:
            self._failed_pods += 1
            self._api.put(manifests.batch_job(self.job, self._submitted_s, self._failed_pods))

    def end(self) -> None:
        if self._group:
            self._api.judge.group_ends(f"{self.job.team}/{self._group}")
        for name in list(self._roles):
            self._remove(name)
        self._api.delete(*self._owned.pop("", ()))
        self._end_s = math.inf
        self.is_over = True

    def edit_groups(self, step: EditGroups) -> None:
        groups = [each for owned in self._owned.values() for each in owned if each["kind"] == "PodGroup"]
        for group in groups if self.running() else ():
            if step.edit == "delete":
                self._api.delete(group)
            elif group["apiVersion"] == volcano.GROUP_VERSION and self._api.exists(group):
                spec = {"queue": step.queue} if step.edit == "queue" else {"minResources": _INFLATED}
                self._api.put({**group, "spec": spec})

    def edit_pods(self, queue: str) -> None:
        annotations = dict.fromkeys(volcano.GROUP_ANNOTATIONS) | {volcano.QUEUE_ANNOTATION: queue}
        patch = {"metadata": {"annotations": annotations | {"berth.dev/queue": queue}}}
        for pod in self.running():
            self._api.replace(merge_patch(pod, patch))

    def _add_pods(self) -> bool:
        """Create the missing pods. Returns True if there were any."""
        present = Counter(self._roles[name].name for name in self._present())
        missing = [role for role in self._plan.roles for _ in range(role.count - present[role.name])]
        if any(role.is_late for role in missing):
            running = Counter(self._roles[pod["metadata"]["name"]].name for pod in self.running())
            is_short = any(running[role.name] < role.needed for role in self._plan.roles)
            self._late_at_s = math.inf if is_short else min(self._late_at_s, self._api.now_s + self.job.late_after_s)
            if self._api.now_s < self._late_at_s:
                missing = [role for role in missing if not role.is_late]
        for role in missing:
            self._add_pod(role)
        return bool(missing)

    def _add_pod(self, role: Role) -> None:
        job = self.job
        manifests = self._api.manifests
        name = "-".join(filter(None, (job.name, role.name, str(self._made[role.name]))))
        self._made[role.name] += 1
        self._ranks[name] = self._free_rank(role)
        self._roles[name] = role
        group = self._group
        owned = manifests.claims(job, role, name)
        if not group and self._api.features.groups_for_all and job.scheduler == "first":
            group = f"podgroup-{name}"
            owned.append(manifests.group(job, group, Plan((Role("", role.asked, needed=1, reserved=1),))))
        pod = manifests.pod(job, role, name, group, self._api.now_s)
        pod = with_operator_labels(pod, job, self._plan, role, self._ranks[name])
        self._create(name, *owned, manifests.racks.pod(pod, job, role, self._ranks[name]))

    def _free_rank(self, role: Role) -> int:
        """A replacement has the rank of the pod that it replaces."""
        taken = {self._ranks[name] for name in self._present() if self._roles[name] is role}
        return min(set(range(role.count)) - taken)

    def _present(self) -> list[str]:
        """The names of the pods that need no replacement."""
        return [name for name in self._roles if not (self._plan.replaces_early and name in self._gone_at_s)]

    def _create(self, owner: str, *objects: JsonObject) -> None:
        self._owned[owner] = list(objects)
        self._api.put(*objects)

    def _remove(self, name: str) -> Role:
        self._gone_at_s.pop(name, None)
        self._done_at_s.pop(name, None)
        del self._ranks[name]
        self._api.delete(*reversed(self._owned.pop(name)))
        if self.job.shares_claim:
            self._leave_claim(name)
        return self._roles.pop(name)

    def _leave_claim(self, pod: str) -> None:
        """Kubernetes frees the devices of a claim with its last user."""
        claim = self._api.listed("resourceclaims").get(self.job.name, {})
        users = items(section(claim, "status"), "reservedFor")
        others = [user for user in users if user["name"] != pod]
        if len(others) < len(users):
            self._api.put({**claim, "status": {"reservedFor": others} | ({} if others else {"allocation": None})})
