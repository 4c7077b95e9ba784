"""The scheduling loop: takes pods and gangs from the scheduling queue, and binds, preempts for, or requeues them.

This package corresponds to kube-scheduler's ``schedule_one.go`` and ``eventhandlers.go``. The choice of nodes is in
``core/search/``. An *entry* is an item of the scheduling queue: one pod, or the pending members of one pod group.

Read the modules in this order:

1. `core_state`: the cache, queue and profiles that all other modules share.
2. `event_handlers` and `wakeups`: how watch events update the cache and requeue pods.
3. `schedule_one`, `pod_cycle`, `binding_cycle` and `failures`: the path of one pod. `held_back` counts its waits.
4. `coroutine_runner`: the coroutines that take the place of goroutines.
5. `groups` for gangs, `evicting` for preemption, `waiting` for suspended attempts, and `multi_scheduler` for nodes that
   are shared with other schedulers.

The package does no I/O: it emits instructions, and receives their results as events. No event is handled during a
scheduling cycle, so a cycle needs neither a lock nor a snapshot.

Product code outside the core may import only `dry_run_verdicts`, `exports_for_tools`, `recording.journal` and
`recording.lines`. A contract in ``pyproject.toml`` enforces this.
"""
