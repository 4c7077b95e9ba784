"""Faults of one line each, which the tested stories must catch. `python -m hack.suites.stories_planted` checks that."""

from pathlib import Path
from typing import Final, NamedTuple


class PlantedBug(NamedTuple):
    """The replacement of the text *old* by *new*, in a *file* below `berth/core/`."""

    name: str
    file: str
    old: str
    new: str

    def planted_in(self, package: Path) -> str:
        """Return the faulty text of its file in the *package* `berth`.

        Raises:
            LookupError: the code has changed, and the fault must follow it.
        """
        text = (package / "core" / self.file).read_text(encoding="utf-8")
        if (count := text.count(self.old)) != 1:
            raise LookupError(f"{self.name}: {self.file} has {self.old!r} {count} times, and not once")
        return text.replace(self.old, self.new)


_POLICY: Final = "batch/reclaim/policy.py"
_LIMITS: Final = "batch/quotas/limit_checks.py"
_VICTIMS: Final = "batch/quotas/victim_scope.py"
_HELD_QUOTA: Final = "batch/reservations/starvation/quota_reservations.py"
_ACCESS: Final = "batch/reservations/access.py"
_FAIR_ORDER: Final = "batch/order/fair_share_order.py"
_READERS: Final = "batch/quotas/queue_readers.py"
_REST: Final = "search/gangs/chunk_interleaving.py"
_SUBMISSION: Final = "cluster/jobs/submission_time.py"
_PICK_NODE: Final = "framework/preemption/pick_node.py"

FAULTS: Final = (
    PlantedBug(
        "half a gang is bound",
        "scheduling/groups/group_cycle.py",
        "group.scheduled + needed)",
        "group.scheduled + (needed + 1) // 2)",
    ),
    PlantedBug(
        "a pod leaves the model that it counts for",
        "batch/plugins/gpu_models.py",
        "frozenset([tried]), False",
        "frozenset(), True",
    ),
    PlantedBug(
        "only the first model is tried", "batch/gpu_model_cycles.py", "models or list(units)[:1]", "list(units)[:1]"
    ),
    PlantedBug("part of a gang is evicted", "batch/reclaim/gang_victims.py", "return bool(short)", "return False"),
    PlantedBug(
        "the end of a pod wakes nobody",
        "scheduling/event_handlers.py",
        "wake_pods(self._core, ASSIGNED_POD_DELETE, pod, None, spent_s=self._now() - start_s)",
        "pass",
    ),
    PlantedBug(
        "promises do not count across queues", _POLICY, "eligibility = self._eligibility(against)", "return False"
    ),
    PlantedBug(
        "owned pods are reclaimed",
        _VICTIMS,
        "units = self._queues.borrowed(branch)",
        "units = list(self._queues.placed_units(branch))",
    ),
    PlantedBug("the limit is one too high", _LIMITS, "+ asked > limit[name]:", "+ asked > limit[name] + 1:"),
    PlantedBug("the fair order is inverted", _FAIR_ORDER, "borrows = not self._quotas", "borrows = self._quotas"),
    PlantedBug(
        "the hard rack limit is ignored",
        "plugins/network_topology.py",
        "return narrowest_of((tree.narrowest(limits_of(group, members)), tree.named(group.spec.topology_key)))",
        "return None",
    ),
    PlantedBug(
        "the limit of a parent is ignored",
        _LIMITS,
        "if queue.spec.limit and (excess",
        "if not queue.children and (excess",
    ),
    PlantedBug(
        "a new leader finishes no eviction",
        "scheduling/evicting/evictions.py",
        "finish_evictions(self._core, self.refused)",
        "pass",
    ),
    PlantedBug("budgets are ignored", "framework/preemption/dry_run.py", "if len(covered):", "if False:"),
    PlantedBug(
        "a hold keeps no room",
        "batch/reservations/starvation/reservations.py",
        "for member in reservation.members\n",
        "for member in ()\n",
    ),
    PlantedBug(
        "reclaim takes the highest priority first",
        "batch/reclaim/victim_order.py",
        "priorities = np.concatenate(",
        "priorities = -np.concatenate(",
    ),
    PlantedBug(
        "budgets do not count in the choice of a node",
        _PICK_NODE,
        "return violations, highest,",
        "return 0 * violations, highest,",
    ),
    PlantedBug(
        "a gang ignores budgets",
        "framework/preemption/group_victims.py",
        "unit.budgets += budgets.get(index, ())",
        "pass",
    ),
    PlantedBug(
        "the choice of victims ignores budgets",
        "framework/preemption/victim_choice.py",
        "if self._budgets.is_spent_by(budget, pod))",
        "if False)",
    ),
    PlantedBug(
        "the node with the most important victim is chosen",
        _PICK_NODE,
        "highest[at] = ranks[firsts]",
        "highest[at] = -ranks[firsts]",
    ),
    PlantedBug(
        "a hold keeps room for one member",
        "batch/reservations/starvation/reservations.py",
        "for member in reservation.members\n",
        "for member in reservation.members[:1]\n",
    ),
    PlantedBug(
        "held room is lent to every pod",
        "cluster/reservations/backfill.py",
        "and nominated.backfill_window_s is not None\n        and longest_run_s(pod) <= nominated.backfill_window_s",
        "and nominated.purpose.name != 'LOST_MEMBER'",
    ),
    PlantedBug(
        "held room yields to an equal priority",
        _POLICY,
        "against.priority > nominated.priority",
        "against.priority >= nominated.priority",
    ),
    PlantedBug(
        "held room never yields to a guarantee",
        _POLICY,
        "eligibility = self._eligibility(against)",
        "eligibility = ReclaimEligibility((), False, False)",
    ),
    PlantedBug(
        "a hold keeps no quota",
        _HELD_QUOTA,
        "if reservation is None or self._request_bypass(unit, reservation, now_s):",
        "if True:",
    ),
    PlantedBug(
        "held quota never yields to a guarantee", _ACCESS, "unit.queue.name != reservation.leaf and", "False and"
    ),
    PlantedBug(
        "quota is held for one member",
        _HELD_QUOTA,
        "self.unnominated_demand(reservation.pods)",
        "self.unnominated_demand(reservation.pods[:1])",
    ),
    PlantedBug(
        "room that was given up stays held",
        "batch/reservations/starvation/node_planner.py",
        "self._starvation.release(entry.key)",
        "pass",
    ),
    PlantedBug(
        "a failure costs a gang its age",
        "batch/order/namespace_order.py",
        "return entry.since_s",
        "return entry.timestamp_s",
    ),
    PlantedBug("a gang in parts loses its quota", _REST, " or _takes_quota(cluster, rest, pods, others)", ""),
    PlantedBug("a gang in parts loses its room", _REST, "_takes_resources(cluster.table, rest, own, others) or ", ""),
    PlantedBug("a sleeper is never woken", "batch/waiting/parked_jobs.py", "self.woken.append(parked_job)", "pass"),
    PlantedBug(
        "a smaller job sleeps too",
        "batch/waiting/parked_jobs.py",
        "if all(map(le, size, job.size, strict=False))",
        "if size",
    ),
    PlantedBug(
        "held room causes evictions",
        _ACCESS,
        "if not (reclaims or quotas.victims.reclaim_levels(unit)):",
        "if unit:",
    ),
    PlantedBug(
        "all drivers start at once",
        "batch/reservations/late_members/driver_throttle.py",
        "if leaves_resources_for(competing):",
        "if True:",
    ),
    PlantedBug(
        "Ray's workers start without their head",
        "cluster/jobs/operator_members.py",
        "if not written.task_minimums:",
        "if False:",
    ),
    PlantedBug(
        "too much is kept for late members",
        "batch/reservations/late_members/expected_members.py",
        "left = late.num_pieces",
        "left = 9",
    ),
    PlantedBug(
        "younger pods take the guarantee",
        "batch/quotas/reserved_guarantee.py",
        "if self._is_ahead(job, pods)",
        "if False",
    ),
    PlantedBug(
        "a job beyond its guarantee reclaims",
        "batch/quotas/guarantee_checks.py",
        "if self.is_within_guarantee(unit, level, without, older))",
        "if level)",
    ),
    PlantedBug(
        "a driver reclaims without its minResources",
        "cluster/jobs/min_resources.py",
        "return beyond_members(group, asked()) if needs_min_resources(group, members) else {}",
        "return {}",
    ),
    PlantedBug(
        "a pod that is gone tells the queue of its family",
        "framework/preemption/pods_by_priority.py",
        "ask(self._pods[cell // width][cell % width]) for cell in asked.tolist()",
        "ask(pod) for pod in samples",
    ),
    PlantedBug(
        "members beyond minResources open held room",
        "cluster/jobs/min_resources.py",
        "if asked and all(asked[name] <= left[name] for name in asked):",
        "if asked:",
    ),
    PlantedBug("reserves are lent", _LIMITS, "self._over_reserves(unit, gone) if self._reserves else None", "None"),
    PlantedBug(
        "the room of a lost member is not kept",
        "batch/reservations/recovery/lost_members.py",
        "pod = lost.info.pod",
        "return False",
    ),
    PlantedBug(
        "nothing is ever held",
        "batch/reservations/starvation/lifecycle.py",
        "else for_pods).seconds or math.inf",
        "else for_pods).seconds + math.inf",
    ),
    PlantedBug(
        "a guarantee of a Queue comes back late", _READERS, "min_run_s=_min_run_s(", "min_run_s=60 + _min_run_s("
    ),
    PlantedBug(
        "a guarantee of an ElasticQuota comes back late",
        "batch/quotas/queue_spec.py",
        "min_run_s: float = 0.0",
        "min_run_s: float = 60.0",
    ),
    PlantedBug(
        "executors pass a hold that does not wait for their driver",
        _ACCESS,
        "any(pod.uid in drivers for pod in reservation.blocking_pods)",
        "True",
    ),
    PlantedBug(
        "freed room serves no job that passes a hold",
        "scheduling/groups/requeue_precheck.py",
        "opened = {virtual_pod.uid for each in bypassable for virtual_pod in each.virtual_pods}",
        "opened = set()",
    ),
    PlantedBug(
        "a job that may evict sleeps through freed room",
        "scheduling/groups/requeue_precheck.py",
        "        if self.may_evict():",
        "        if False:",
    ),
    PlantedBug(
        "a woken job forgets the room that came free before its turn",
        "queueing/batch_retries/requeue_on_release.py",
        "return self._log[index:]",
        "return self._log[index : index + 1]",
    ),
    PlantedBug(
        "a job sleeps behind a larger one",
        "batch/waiting/parked_jobs.py",
        "all(map(le, size, job.size, strict=False))",
        "True",
    ),
    PlantedBug("weights are ignored", _READERS, "weight=max(1, spec.weight)", "weight=1"),
    PlantedBug(
        "a deleted job wakes no sleeper",
        "batch/batch.py",
        "self._parked_jobs.leave(uid)",
        "count = len(self._parked_jobs.woken); self._parked_jobs.leave(uid); del self._parked_jobs.woken[count:]",
    ),
    PlantedBug(
        "a hold keeps only three nodes",
        "batch/reservations/starvation/reservations.py",
        "for member in reservation.members\n",
        "for member in reservation.members"
        " if member.pod.spec.node_name in sorted({it.pod.spec.node_name for it in reservation.members})[:3]\n",
    ),
    PlantedBug(
        "requeue: an evicted Job loses its position",
        _SUBMISSION,
        "return seconds_of(job.status.start_time, math.inf)",
        "return math.inf",
    ),
    PlantedBug("requeue: a failed one-pod Job keeps its position", _SUBMISSION, " or failures >= failure_limit", ""),
    PlantedBug("requeue: an array keeps its position", _SUBMISSION, "if is_array or ", "if "),
    PlantedBug(
        "requeue: a Job waits for the reservation of a later Job",
        _ACCESS,
        " or policy.is_earlier_in_queue(entry, since_s)",
        "",
    ),
    PlantedBug(
        "requeue: a gang in a crash loop preempts",
        "cluster/jobs/gang_failures.py",
        "now_s < self.crash_loops.get(group.job_key, now_s)",
        "False",
    ),
    PlantedBug(
        "requeue: a gang in a crash loop keeps its position",
        _SUBMISSION,
        "if group and group.job_key in groups.failures.crash_loops:",
        "if False:",
    ),
    PlantedBug(
        "requeue: a gang is in a crash loop at its first crash",
        "batch/reservations/recovery/crash_loops.py",
        "is_loop=history.is_persistent",
        "is_loop=True",
    ),
    PlantedBug(
        "requeue: an interrupted gang evicts a job of its own size",
        "batch/quotas/interrupted_gang_victims.py",
        "total // _GANG_TO_VICTIM_RATIO",
        "total",
    ),
    PlantedBug(
        "requeue: an interrupted gang evicts an earlier Job",
        _VICTIMS,
        "running.pods[0].pod) >= interruption.first_start_s",
        "running.pods[0].pod) >= 0",
    ),
    PlantedBug(
        "hierarchy: a sibling's borrowed pods count against the parent's guarantee",
        _VICTIMS,
        "if not reclaimed:",
        "if True:",
    ),
)
