"""`Simulation`: the result of `berth simulate`. `-o json` prints it, and the other outputs are views of it.

Amounts are milli-cores for CPU and whole units otherwise. Pods and workloads are named `namespace/name`. Times are
seconds since the start. A field is removed, or changes its meaning, only together with `Simulation.version`.
"""

from typing import Final

import msgspec

from berth.tools.explain.batch.queues import TeamQueue

DIGITS: Final = 3  # decimal places of reported times and device fractions


class _Result(msgspec.Struct, frozen=True, rename="camel"):
    pass


class PodUse(_Result, frozen=True):
    """A pod on its node. *workload* is the name of its topmost controller, or else its own name."""

    pod: str
    workload: str
    requests: dict[str, int]


class NodeUse(_Result, frozen=True):
    """A node and its pods. The number of pods is the resource `pods`.

    *reserved* are the devices among *free* that are reserved for a job, or for a nominated pod.
    """

    name: str
    cordoned: bool
    allocatable: dict[str, int]
    free: dict[str, int]
    pods: list[PodUse]
    reserved: dict[str, int] = {}


class FreeResource(_Result, frozen=True):
    """The totals of one resource over all uncordoned nodes. *largest* is the most that is free on a single node.

    *reserved* is the part of *free* that is reserved for a job, or for a nominated pod.
    """

    resource: str
    allocatable: int
    free: int
    largest: int
    reserved: int = 0


class RoomForPods(_Result, frozen=True):
    """How many more pods of one spec would fit into the cluster.

    Attributes:
        like: the workload of the sample pod.
        shape: a hash that is equal for pods with equal specs.
        fit: the most that fit, by resources, taints, node affinity and host ports. Other rules may allow fewer.
        by_resource: for each resource, the most that fit on the matching nodes if only it and the pod limit count.
        in_one_piece: like *by_resource*, but as if the free resources of these nodes were on a single node.
    """

    like: str
    shape: int
    requests: dict[str, int]
    fit: int
    by_resource: dict[str, int]
    in_one_piece: dict[str, int]


class ClusterUse(_Result, frozen=True):
    """The cluster's utilization at one moment. *room* says how many more pods of the most frequent specs fit."""

    nodes: list[NodeUse]
    resources: list[FreeResource]
    room: list[RoomForPods]


class WaitingPods(_Result, frozen=True):
    """Pods of one workload that wait at the end, with their cause, the scheduler's message, and all their requests."""

    workload: str
    pods: list[str]
    sentence: str
    message: str
    requests: dict[str, int] = {}


class Moment(_Result, frozen=True):
    """A point of the timeline: the number of waiting pods from *at_s* on."""

    at_s: float
    waiting: int


class PodStep(_Result, frozen=True):
    """The time and node of a pod's binding or eviction. *node* is empty for a pod that timed out while pending."""

    at_s: float
    pod: str
    node: str


class NodeLoss(_Result, frozen=True):
    """The most pods that a workload *loses* if one node fails, out of its placed *pods*."""

    workload: str
    loses: int
    pods: int


class DrainedNode(_Result, frozen=True):
    """The number of pods that a drain evicted, their *workloads*, and the pods that disruption budgets *kept*."""

    node: str
    evicted: int
    kept: list[str]
    workloads: list[str] = []


class Repeats(_Result, frozen=True):
    """The result of `--runs`: for each workload, the seeds with which one of its pods waits at the end."""

    runs: int
    waits: dict[str, list[int]]


class Filling(_Result, frozen=True):
    """The result of `--until-full`: how many more pods *fit*, and on which nodes.

    *sentence* says why the next pod does not fit, and *reasons* counts the nodes for each reason. *is_full* is false if
    the limit of pods was reached first. *together* is the size of a gang.
    """

    like: str
    fit: int
    by_node: dict[str, int]
    reasons: dict[str, int]
    is_full: bool
    sentence: str
    together: int


class Sample(_Result, frozen=True):
    """The pending pods and resource usage from *at_s* until the next sample.

    DRA devices are keyed by driver, and a share of a device is a fraction. Free devices are *stranded* while a pod that
    requests them is pending, or has timed out since their usage last fell.
    """

    at_s: float
    waiting: int
    capacity: dict[str, float]
    used: dict[str, float]
    stranded: dict[str, float]


class MeanUse(_Result, frozen=True):
    """One resource's usage over the whole run. Only devices have the last four fields.

    Attributes:
        capacity: the mean capacity.
        mean_stranded: the mean number of devices that were free while a pod waited for such devices.
        mean_useful: *mean_used*, without the destroyed time, and gang members that waited for their peers.
        destroyed_hours: the device-hours that evicted pods had used since their binding or their last checkpoint.
        mean_kept: *mean_useful*, without the victims' grace periods. The text and the report show this as useful.
    """

    resource: str
    capacity: float
    mean_used: float
    peak_used: float
    mean_stranded: float | None
    mean_useful: float | None = None
    destroyed_hours: float | None = None
    mean_kept: float | None = None


class WaitsOfSize(_Result, frozen=True):
    """Wait statistics for the gangs, Jobs and single pods in the size bucket that ends at *amount* of *resource*.

    *dropped* jobs timed out while pending. The percentiles cover all jobs, also those that have not started.
    """

    resource: str
    amount: float
    jobs: int
    started: int
    dropped: int
    median_wait_s: float | None
    p95_wait_s: float | None
    longest_wait_s: float | None


class AllWaits(_Result, frozen=True):
    """Wait statistics for the jobs of all sizes together. *dropped* jobs timed out while pending."""

    jobs: int
    started: int
    dropped: int
    median_wait_s: float | None
    p95_wait_s: float | None
    longest_wait_s: float | None


class JobEnds(_Result, frozen=True):
    """Turnaround times, from a job's submission until it finishes. An unfinished job counts until the period ends.

    Attributes:
        lost_s: the total time in which jobs waited, or did work that an eviction destroyed.
        never_started: the jobs that timed out while pending, and without `--until` also those that are yet to start.
        failed: the Jobs that failed permanently. They count as unfinished, stop waiting, and have lost all their time
            until the failure.
    """

    ended: int
    never_started: int
    median_s: float | None
    p95_s: float | None
    longest_s: float | None
    lost_s: float
    failed: int = 0


_NO_WAITS: Final = AllWaits(0, 0, 0, None, None, None)  # for the results of releases that lack these fields
_NO_ENDS: Final = JobEnds(0, 0, None, None, None, 0)


class Refusal(_Result, frozen=True):
    """A pod that was unschedulable or timed out, with the cluster's usage and capacity at that time."""

    at_s: float
    pod: str
    used: dict[str, float]
    capacity: dict[str, float]


class TeamDevices(_Result, frozen=True):
    """A team's use of one kind of device. A pod counts from its binding until it ends or is evicted.

    *guaranteed* is its queue's guarantee at the end. *steps* has each time at which the use changes, with the new use.
    """

    resource: str
    used_hours: float
    destroyed_hours: float
    guaranteed: int | None
    guaranteed_hours: float | None
    steps: list[tuple[float, float]]


class TeamResult(_Result, frozen=True):
    """One team's results. A pod's team is its tenant queue, or else its queue annotation, or else its namespace.

    The total waits are counted as in `OverTime`. *ends* has the jobs' turnaround times.
    """

    team: str
    devices: list[TeamDevices]
    evicted_pods: int
    total_waits: AllWaits = _NO_WAITS
    total_waits_by_size: list[WaitsOfSize] = []
    ends: JobEnds = _NO_ENDS


class OverTime(_Result, frozen=True):
    """The utilization and job statistics of a run in which pods arrive, finish or time out.

    The total waits are all the time in which any pod of a job has no node, also after evictions, and also for pods that
    the job creates later, such as Spark's executors. They include the wait so far of jobs that have not started. A job
    that runs at the start counts only if it waits or fails later.
    """

    resources: list[MeanUse]
    samples: list[Sample]
    first_refusal: Refusal | None
    teams: list[TeamResult] = []
    total_waits: AllWaits = _NO_WAITS
    total_waits_by_size: list[WaitsOfSize] = []
    ends: JobEnds = _NO_ENDS
    period_s: float = 0


class GangRacks(_Result, frozen=True):
    """The number of *racks* that a gang started on, and the *fewest* that could fit it within its required topology.

    If some *members* have devices, only these count. *fewest* is None if it is unknown; see `rack_use`. *level* is the
    topology level that represents racks. *workload* owns all members, or else equals *gang*.
    """

    gang: str
    at_s: float
    members: int
    level: str
    racks: int
    fewest: int | None
    workload: str = ""


class FailedJob(_Result, frozen=True):
    """A Job that failed permanently, with the *reason* of its Failed condition."""

    at_s: float
    job: str
    reason: str


class HalfStarted(_Result, frozen=True):
    """A partially bound gang: at the end of the run, it has fewer bound or succeeded *members* than its *minimum*.

    *waits_for_good* is true if another member is pending, and the run was not limited by `--until`.
    """

    workload: str
    members: int
    minimum: int
    waits_for_good: bool


class RunResult(_Result, frozen=True, kw_only=True):
    """The result for one scheduler configuration. *before* is the initial state, and *queues* are as at the end.

    With several configurations, *compared* is *over_time* recomputed for the period of the longest run, without the
    samples, which are the same. There, a workload without a tenant queue is charged to its queue in another run.
    *is_regrouped* is true if that changes the teams' figures.

    *waiting_before_drain* has the pods that had neither a node nor a nominated node when `--drain` began.
    """

    config: str
    elapsed_s: float
    before: ClusterUse
    after: ClusterUse
    waiting: list[WaitingPods]
    not_created: list[str]
    timeline: list[Moment]
    bound: list[PodStep]
    preempted: list[PodStep]
    drained: list[DrainedNode]
    losses: list[NodeLoss]
    repeats: Repeats | None = None
    filling: Filling | None = None
    queues: tuple[TeamQueue, ...] = ()
    dropped: list[PodStep] = []
    over_time: OverTime | None = None
    gangs: list[GangRacks] = []
    compared: OverTime | None = None
    failed: list[FailedJob] = []
    half_started: list[HalfStarted] = []
    is_regrouped: bool = False
    waiting_before_drain: list[str] = []


class NodeChoice(_Result, frozen=True):
    """One scheduling decision: the node or None, its score, the number of tied nodes, and the next lower score.

    *at_s* is the time of the binding. It is set if the run has `OverTime` results, or if the binding came at least a
    minute after the start. The *pod* may have a different generated name in each run.
    """

    pod: str
    node: str | None
    score: int | None = None
    equal: int = 0
    next_score: int | None = None
    at_s: float | None = None


class Simulation(_Result, frozen=True, kw_only=True):
    """The whole result of `berth simulate`.

    Attributes:
        first_difference: each run's decision for the first pod on which the runs disagree. Empty if they agree.
        notes: caveats about the result.
        not_played: the input workloads whose pods were not simulated.
        begins_at: the date of the start, if `--history` or a CSV file of jobs has dates.
    """

    version: int = 2
    kubernetes: str
    seed: int
    runs: list[RunResult]
    first_difference: list[NodeChoice]
    notes: list[str]
    not_played: list[str] = []
    begins_at: str | None = None
