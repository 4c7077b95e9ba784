"""`Simulation`: the result of `berth simulate`. `-o json` prints it, and the other outputs are views of it.

Amounts are milli-cores for CPU and whole units otherwise. Pods and workloads are named `namespace/name`. Times are
seconds since the start. A field changes its meaning only together with `Simulation.version`.
"""

from typing import Final

import msgspec

from berth.tools.explain.queues import TeamQueue


class _Result(msgspec.Struct, frozen=True, rename="camel"):
    pass


class PodUse(_Result, frozen=True):
    """A pod on its node. *workload* is the name of its topmost controller, or else its own name."""

    pod: str
    workload: str
    requests: dict[str, int]


class NodeUse(_Result, frozen=True):
    """A node and its pods. The number of pods is the resource `pods`."""

    name: str
    cordoned: bool
    allocatable: dict[str, int]
    free: dict[str, int]
    pods: list[PodUse]


class FreeResource(_Result, frozen=True):
    """The totals of one resource over all uncordoned nodes. *largest* is the most that is free on a single node."""

    resource: str
    allocatable: int
    free: int
    largest: int


class RoomForPods(_Result, frozen=True):
    """How many more pods of one spec would fit into the cluster.

    Attributes:
        like: its workload.
        shape: equal for pods with equal specs.
        fit: the most that fit, by resources, taints, node affinity and host ports. Other rules may allow fewer.
        by_resource: the most that fit if only this resource and the limit of pods count, on the nodes that it may use.
        in_one_piece: the same, if all that is free on these nodes were on one.
    """

    like: str
    shape: int
    requests: dict[str, int]
    fit: int
    by_resource: dict[str, int]
    in_one_piece: dict[str, int]


class ClusterUse(_Result, frozen=True):
    """The cluster at one moment."""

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
    """A pod was bound to a node, evicted from it, or dropped without one."""

    at_s: float
    pod: str
    node: str


class NodeLoss(_Result, frozen=True):
    """The most pods that a workload *loses* if one node fails, out of its placed *pods*."""

    workload: str
    loses: int
    pods: int


class DrainedNode(_Result, frozen=True):
    """The number of pods that a drain evicted, and the pods that disruption budgets kept on the node."""

    node: str
    evicted: int
    kept: list[str]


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
    """The cluster from *at_s* on. The devices of claims have their driver's name, and a share of one is a fraction.

    Free devices are *stranded* while a pod that asks for them waits, or was dropped since the last one was freed.
    """

    at_s: float
    waiting: int
    capacity: dict[str, float]
    used: dict[str, float]
    stranded: dict[str, float]


class MeanUse(_Result, frozen=True):
    """One resource over the whole run. The *capacity* is a mean too. Only devices have the last four fields.

    Evictions have destroyed the hours that their victims had run. The rest of the use is *useful*, unless members of a
    gang wait for their peers. *mean_kept* also leaves out the victims' grace periods, and it is what the text and the
    report show as useful.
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
    """The gangs, Jobs and single pods that ask for up to *amount*. The waits are of those that have started.

    Only total waits include the other jobs; see `OverTime`.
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
    """The same as `WaitsOfSize`, for the jobs of all sizes together."""

    jobs: int
    started: int
    dropped: int
    median_wait_s: float | None
    p95_wait_s: float | None
    longest_wait_s: float | None


class JobEnds(_Result, frozen=True):
    """The times from the submission of jobs to their end. A job that has not ended counts until the period ends.

    *lost_s* adds up the time in which each job has waited, or has run a pod that was evicted later.
    *never_started* counts the dropped jobs, and without `--until` also those that have not started at the end.
    A Job that has *failed* for good has not ended, waits no more, and has lost all its time until then.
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
    """A pod got no node, while so much was in use."""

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
    """One team's results. A team is a queue, or without quotas a namespace. *waits* include those of late members.

    `OverTime` describes the last three fields.
    """

    team: str
    devices: list[TeamDevices]
    evicted_pods: int
    waits: AllWaits
    sizes: list[WaitsOfSize]
    total_waits: AllWaits = _NO_WAITS
    total_waits_by_size: list[WaitsOfSize] = []
    ends: JobEnds = _NO_ENDS


class OverTime(_Result, frozen=True):
    """The results of a run with arrivals, run times or limits of waits.

    *waits* and *sizes* end when a job's first pods are placed. The two fields with late members add the time in which
    it waits for the pods that it creates later, such as Spark's executors.

    The total waits are all the time in which any pod of a job has no node, also after evictions. They count each job
    with its wait so far, even if it has not started. A job that runs at the start counts only if it waits later.
    """

    resources: list[MeanUse]
    samples: list[Sample]
    sizes: list[WaitsOfSize]
    first_refusal: Refusal | None
    waits: AllWaits | None = None
    waits_with_late_members: AllWaits | None = None
    sizes_with_late_members: list[WaitsOfSize] = []
    teams: list[TeamResult] = []
    total_waits: AllWaits = _NO_WAITS
    total_waits_by_size: list[WaitsOfSize] = []
    ends: JobEnds = _NO_ENDS
    period_s: float = 0


class GangRacks(_Result, frozen=True):
    """The start of a gang: the *racks* that it took, and the *fewest* that had room for it within its hard limit.

    If some *members* have devices, only these count. *fewest* is None if it is unknown; see `rack_use`.
    *level* is the name of the level of racks. *workload* is that of all members, or else the same as *gang*.
    """

    gang: str
    at_s: float
    members: int
    level: str
    racks: int
    fewest: int | None
    workload: str = ""


class FailedJob(_Result, frozen=True):
    """A Job has failed for good, with the *reason* of its condition."""

    at_s: float
    job: str
    reason: str


class HalfStarted(_Result, frozen=True):
    """A gang that has *members* on nodes at the end, but not its *minimum*.

    It *waits_for_good* if another member lacks a node, and the run has ended because nothing happens any more.
    """

    workload: str
    members: int
    minimum: int
    waits_for_good: bool


class RunResult(_Result, frozen=True, kw_only=True):
    """The run with one configuration. *before* shows the sources as they were read, and *queues* are as at the end.

    With several configurations, *compared* is *over_time* for the period of the longest run. A workload without a queue
    then belongs to the queue that another run has given it. Its samples are left out, since they are the same.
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


class NodeChoice(_Result, frozen=True):
    """One scheduling decision: the node or None, its score, the number of nodes with that score, and the next score.

    *at_s* is its time, in a run over time or if it is late. The *pod* may have another generated name in each run.
    """

    pod: str
    node: str | None
    score: int | None = None
    equal: int = 0
    next_score: int | None = None
    at_s: float | None = None


class Simulation(_Result, frozen=True, kw_only=True):
    """The whole result of `berth simulate`.

    *first_difference* has one choice for each run, or none. *notes* name the limits of the answer, and *not_played*
    names the workloads of the sources whose pods are in no run. *begins_at* is the date of the start, if a
    history or a table has dates.
    """

    version: int = 1
    kubernetes: str
    seed: int
    runs: list[RunResult]
    first_difference: list[NodeChoice]
    notes: list[str]
    not_played: list[str] = []
    begins_at: str | None = None
