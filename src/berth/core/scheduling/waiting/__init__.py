"""Keeps slow scheduling attempts from blocking other pods.

All scheduling cycles run on one thread, so a slow extender or a long search would stall every tenant. Such an attempt
is suspended and resumed later. Its pods stay in flight in the scheduling queue meanwhile.

Read `namespace_cpu_budgets` first: it accounts for the scheduler time that each namespace has used. `waiting_attempts`
stores the suspended attempts, and chooses which one resumes next. `held_pods` and `wait_report` tell a pod about a long
wait for a watch or for another scheduler.

kube-scheduler has no equivalent: its ``ScheduleOne`` finishes each scheduling cycle before it starts the next.
"""
