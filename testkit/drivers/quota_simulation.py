"""Plays a story of teams on the whole core in virtual time, and judges each binding and eviction by the twin."""

from __future__ import annotations

from collections import Counter
from datetime import UTC, datetime
from typing import Any, Final, Self

from testkit.drivers.group_simulation import GroupSimulation
from testkit.generators.team_clusters import NO_QUEUE, End, Job, Queue, Rest, Restart, Step, Story, Wait
from testkit.live.quotas import a_gpu_node, a_quota, a_team_pod, in_namespace, quantities, quota_profile
from testkit.twins.quota_twin import QuotaTwin

from berth.api import volcano
from berth.api.json_objects import JsonObject, merge_patch, rfc3339
from berth.core.scheduling.core_events import Answered, CoreEvent, ScheduleOne
from berth.core.scheduling.instructions import BindPod, DeletePod, Write
from berth.testing.world_api import key_of

_STEP_S: Final = 0.5  # of the kubelets and the controllers
_QUIET_S: Final = 12.0  # longer than a backoff, and than the room of a lost member is kept
_REST_WITHIN_S: Final = 120.0  # less than the time after which the queue retries pods without an event


class QuotaSimulation(GroupSimulation):
    """A `GroupSimulation` with kubelets that end victims after their grace period, and controllers that replace them.

    Attributes:
        violations: the broken rules, in words.
        attempts: the name of the job of each attempt.
        evictions: the taker and the victim of each evicted pod.
    """

    def __init__(self, story: Story, profile: JsonObject | None = None) -> None:
        self.story = story
        self.queues: dict[str, Queue] = {}
        self.jobs: dict[str, Job] = {}
        self.violations: list[str] = []
        self.attempts: list[str] = []
        self.evictions: list[tuple[Job, Job]] = []
        self._pods: dict[str, list[JsonObject]] = {}  # by job, without the terminating ones
        self._terminating: list[tuple[float, Job, JsonObject]] = []
        self._made = Counter[str]()
        self._before_attempt: QuotaTwin | None = None
        self._moved_s = 0.0
        args = {"queuesFrom": "Volcano"} if story.is_tree else {}
        super().__init__("1.37", **(quota_profile(halfLife="0s", **args) if profile is None else profile))
        self.put(*(a_gpu_node(f"n{number}", node) for number, node in enumerate(story.nodes)))
        self.take(*story.queues)

    def play(self) -> Self:
        return self.take(*self.story.steps)

    def take(self, *steps: Step) -> Self:
        for step in steps:
            match step:
                case Queue():
                    self._set_queue(step)
                case Job():
                    self._create(step)
                case End():
                    self._end(step.job)
                case Wait():
                    self._wait(step.seconds)
                case Rest():
                    self._rest()
                case Restart():
                    self.restart()
        return self

    # -- the state, as an observer of the API sees it -------------------------------------------------------------

    def twin(self) -> QuotaTwin:
        placements: dict[str, list[int]] = {}
        pods = self.listed("pods").values()
        running = [pod for pod in pods if "nodeName" in pod["spec"] and "deletionTimestamp" not in pod["metadata"]]
        for pod in sorted(running, key=_age):
            placements.setdefault(_job_of(pod["metadata"]["name"]), []).append(int(pod["spec"]["nodeName"][1:]))
        return QuotaTwin(self.story.nodes, dict(self.queues), [self.jobs[name] for name in placements], placements)

    def waiting(self) -> list[Job]:
        """The jobs without a running pod, in the order of their newest pods."""
        running = self.twin().running
        return [job for job in self.jobs.values() if job not in running]

    # -- users, controllers and kubelets --------------------------------------------------------------------------

    def _set_queue(self, queue: Queue) -> None:
        self.queues[queue.name] = queue
        if self.story.is_tree:
            amounts = {"deserved": quantities(queue.guarantee), "capability": quantities(queue.limit)}
            spec = {"parent": queue.parent, "weight": queue.weight, **amounts}
            obj = {"apiVersion": volcano.GROUP_VERSION, "kind": "Queue", "metadata": {"name": queue.name}, "spec": spec}
        else:
            obj = a_quota(queue.name, queue.guarantee, queue.limit)
        self._store.put(key_of(obj), obj)  # `put` would merge, and keep a limit that is gone

    def _create(self, job: Job) -> None:
        self.jobs[job.name] = job
        self._pods[job.name] = []
        if job.size > 1:
            self.put(self._group_of(job))
        for _ in range(job.size):
            self._add_pod(job)

    def _group_of(self, job: Job) -> JsonObject:
        return in_namespace(job.team, self.built_in.group(job.name, job.size, priority=job.priority))

    def _add_pod(self, job: Job) -> None:
        name = f"{job.name}-{self._made[job.name]}"
        self._made[job.name] += 1
        pod = a_team_pod(job.team, name, job.asked, priority=job.priority, terminationGracePeriodSeconds=job.grace_s)
        metadata: dict[str, Any] = {"creationTimestamp": _time(self.now_s)}
        if self.story.is_tree and job.team != NO_QUEUE:
            metadata["annotations"] = {volcano.QUEUE_ANNOTATION: job.team}
        pod = merge_patch(self.built_in.join(pod, job.name) if job.size > 1 else pod, {"metadata": metadata})
        self._pods[job.name].append(pod)
        self.put(pod)

    def _end(self, name: str) -> None:
        job = self.jobs.pop(name)
        self.delete(*self._pods.pop(name), self._group_of(job))

    def _wait(self, seconds: float) -> None:
        end_s = self.now_s + seconds
        self.run()
        while self.now_s < end_s:
            self.run(min(_STEP_S, end_s - self.now_s))
            for each in [each for each in self._terminating if each[0] <= self.now_s]:
                self._terminating.remove(each)
                _, job, pod = each
                self.delete(pod)
                self._moved_s = self.now_s
                if self.jobs.pop(job.name, None):
                    self.jobs[job.name] = job
                    self._add_pod(job)
            self.run()

    def _rest(self) -> None:
        start_s = self._moved_s = self.now_s
        most = len(self.evictions) + 2 * sum(job.size for job in self.jobs.values())
        while self._terminating or self.now_s < self._moved_s + _QUIET_S:
            if self.now_s > start_s + _REST_WITHIN_S or len(self.evictions) > most:
                self._note(f"Q5: evictions do not end: {[(a.name, b.name) for a, b in self.evictions[-4:]]}")
                return
            self._wait(_STEP_S)
        self._judge_rest()

    # -- the scheduler --------------------------------------------------------------------------------------------

    def send(self, event: CoreEvent) -> None:
        if not isinstance(event, ScheduleOne):
            super().send(event)
            return
        self._before_attempt = self.twin()
        entries = [*self.queue.entries()]
        counts = [entry.attempts for entry in entries]
        super().send(event)
        tried = {
            _job_of(it.pod.metadata.name) for it, count in zip(entries, counts, strict=True) if it.attempts > count
        }
        self.attempts += tried

    def apply(self, write: Write) -> Answered:
        request = write.request
        if isinstance(request, BindPod) and request.pod.metadata.name in self.listed("pods"):
            self._judge_binding(self.jobs[_job_of(request.pod.metadata.name)])
        if isinstance(request, DeletePod):
            return self._evict(write.id, request.pod.metadata.name)
        return super().apply(write)

    def _evict(self, write_id: int, name: str) -> Answered:
        job = _job_of(name)
        for pod in [pod for pod in self._pods.get(job, ()) if pod["metadata"]["name"] == name]:
            victim = self.jobs[job]
            self._judge_eviction(self.jobs[self.attempts[-1]], victim)
            self._pods[job].remove(pod)
            self._terminating.append((self.now_s + victim.grace_s, victim, pod))
            self.put(merge_patch(pod, {"metadata": {"deletionTimestamp": _time(self.now_s + victim.grace_s)}}))
        return Answered(write_id)

    # -- the rules ------------------------------------------------------------------------------------------------

    def _judge_binding(self, job: Job) -> None:
        self._moved_s = self.now_s
        for queue in self.twin().exceeded(job, job.asked):
            self._note(f"Q1: {job.name} takes {queue} over its limit")

    def _judge_eviction(self, taker: Job, victim: Job) -> None:
        self._moved_s = self.now_s
        self.evictions.append((taker, victim))
        twin = self._before_attempt
        assert twin is not None
        if taker.team == victim.team:
            if taker.priority <= victim.priority:
                self._note(f"Q5: {taker.name} evicts {victim.name} of its own team, which is not less important")
            return
        # An owned pod may go in place of a borrowed one that equals it, since its team keeps as much as it owned.
        equals = [job for job in twin.running if job == victim or twin.are_equal(job, victim)]
        gone = {job.name for job in equals if job == victim or len(self._pods.get(job.name, ())) < job.size}
        if len(gone) > sum(twin.may_reclaim(taker, job) for job in equals):
            self._note(f"Q2: {taker.name} evicts {victim.name}, but is not due, or the victim is owned")

    def _judge_rest(self) -> None:
        twin = self.twin()
        for job in self.waiting():
            if twin.exceeded(job, job.demand):
                continue
            not_on = self._held_against(job, twin)
            borrowed = [each for each in twin.running if twin.may_reclaim(job, each)]
            if twin.has_room(job, not_on=not_on):
                self._note(f"Q4: {job.name} waits, and fits")
            elif twin.has_room(job, without=borrowed, not_on=not_on):
                self._note(f"Q3: {job.name} is due, and waits for the room of {[each.name for each in borrowed]}")
        for job in twin.running:
            if len(twin.placements[job.name]) < job.size and job.team in self.queues:
                self._note(f"gang: {job.name} runs below its minimum")
        for queue in self.queues.values():
            self._judge_use(queue, twin)
        self.violations += [f"audit: {each}" for each in self.audit()]

    def _held_against(self, job: Job, twin: QuotaTwin) -> list[int]:
        """The nodes with room that is set aside for other jobs. A due job may use that of another team's borrower."""
        held = []
        for node in self.cluster.nominations.nodes():
            for pod in self.cluster.nominations.pods_on(node):
                owner = self.jobs.get(_job_of(pod.pod.metadata.name))
                if owner != job and (owner is None or not twin.may_pass(job, owner)):
                    held.append(int(node[1:]))
        return held

    def _judge_use(self, queue: Queue, twin: QuotaTwin) -> None:
        kept = self.cluster.quotas.get(queue.name)
        assert kept is not None
        amounts = {each: amount for each, amount in kept.placed.amounts.items() if amount and each != "pods"}
        summed = {each: amount * (1000 if each == "cpu" else 1) for each, amount in twin.use(queue).items()}
        if amounts != summed:
            self._note(f"Q8: {queue.name} counts {amounts}, but its pods have {summed}")

    def _note(self, violation: str) -> None:
        self.violations.append(f"{violation} (at {self.now_s:.1f} s)")


def shortened(story: Story) -> Story:
    """Return a story without the steps that are not needed to break its first broken rule."""
    rule = _first_broken(story)
    for _ in range(2):
        for index in reversed(range(len(story.steps) - 1)):
            step = story.steps[index]
            steps = [each for at, each in enumerate(story.steps) if at != index]
            shorter = story._replace(steps=tuple(it for it in steps if not (isinstance(step, Job) and _ends(it, step))))
            if _first_broken(shorter) == rule:
                story = shorter
    return story


def _ends(step: Step, job: Job) -> bool:
    return isinstance(step, End) and step.job == job.name


def _first_broken(story: Story) -> str:
    return next((each.partition(":")[0] for each in QuotaSimulation(story).play().violations), "")


def _age(pod: JsonObject) -> tuple[str, ...]:
    (scheduled,) = (each for each in pod["status"]["conditions"] if each["type"] == "PodScheduled")
    meta = pod["metadata"]
    return scheduled["lastTransitionTime"], meta["creationTimestamp"], meta["namespace"], meta["name"]


def _job_of(pod_name: str) -> str:
    return pod_name.rpartition("-")[0]


def _time(time_s: float) -> str:
    return rfc3339(datetime.fromtimestamp(time_s, UTC))
