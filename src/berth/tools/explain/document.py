"""`Explanation`: the versioned document about one pod. Text, YAML and the web page are views of it.

Pods are named ``namespace/name``. Amounts are milli-cores for CPU and whole units otherwise. Times are RFC 3339. Texts
come from the cluster, so each view must escape them. If a field is removed or changes its meaning, raise `VERSION`.
"""

from collections.abc import Callable
from typing import Final

import msgspec

from berth.tools.explain.kinds import CauseKind, Culprit, PreemptionRefusal, State
from berth.tools.explain.remedy import Remedy

TRIED_ALONE: Final = "Each pod or gang is tried alone. To see if all fit together, use berth simulate."
VERSION: Final = 1
HELD_ROOM: Final = "held-room"
TURN: Final = "turn"
KEPT_ROOM: Final = "kept-room"


class Part(msgspec.Struct, frozen=True, omit_defaults=True, rename="camel"):
    """Base class of the output documents. Their JSON uses camelCase, and omits fields that have the default value."""


class Because(Part, frozen=True):
    """The main cause in machine-readable form.

    *subject* names the taint, label, port, claim, gate, plugin, group or queue involved. If nodes lack a *resource*,
    *asked* is the request, *largest* is the most that one node can offer, and *free* is the total that is free. For
    quota-limit, *largest* is the limit. *exceeds_nodes* is true if the pod exceeds the nodes' own capacity or limits,
    so that neither removing other pods nor adding an equal node helps.

    *kind* is the pod's state, or one of these values. Later releases may add more.

    - pieces, full: the free resources are fragmented across nodes, or are insufficient even in total.
    - too-large: the pod would not fit even on an empty node.
    - combination: no single node satisfies all requests at once.
    - pod-limit: the nodes have reached their maximum number of pods.
    - taint, cordon, label, pinned, no-nodes: node constraints exclude the pod, or no node exists.
    - spread, affinity, anti-affinity, port: other pods are the cause.
    - claim, volume, storage, devices: a claim is unusable, its volume is elsewhere, or no volume or device is free.
    - gate, no-scheduler, other-scheduler: the pod is gated, or names a missing or different scheduler.
    - preemption: the pod needs a preemption, or waits for its victims to terminate.
    - kept-room: a placeholder pod reserves the node for one of Berth's pods.
    - held-room: the scheduler has reserved node resources or quota for a job.
    - crash-loop: the pod's gang keeps crashing, so it may not preempt or reclaim.
    - turn: another job is scheduled first.
    - refused: a node is temporarily excluded, because its kubelet has rejected similar pods.
    - placeholder: the pod is a placeholder. It needs no node, so its state is ended.
    - group-*: the pod's group is the cause.
    - quota-limit, quota-access: the tenant queue is at its limit, or does not accept the pod.
    - not-tried, last-attempt, not-asked: no dry run has found the cause, for example because it would take too long.
    - not-started: the pod has a node, but cannot start there.
    - unsuitable-node: the pod has a node, but keeps failing because of that node's platform or software.
    - ineffective-rule: the pod has a node that a rule of its spec was meant to avoid. *subject* is the rule's field.
    - evicted: a scheduler has preempted the pod.
    - dead-node: the pod cannot terminate, because its node is unreachable.
    - suspended, scaled-down, not-created, no-controller: a workload lacks pods.
    - plugin, error: another rejection, or a failure.
    """

    kind: CauseKind
    resource: str = ""
    asked: int | None = None
    largest: int | None = None
    free: int | None = None
    subject: str = ""
    exceeds_nodes: bool = False

    def is_any(self, *kinds: CauseKind) -> bool:
        """Return True if the cause has one of *kinds*. Unlike with the operator ``in``, mypy checks each of them."""
        return self.kind in kinds


class Finding(Part, frozen=True):
    """A cause and its advice, as lowercase fragments from which `summary`, `cause` and `remedy` are generated.

    Attributes:
        clause: the cause, such as ``no node has 4 CPU free``.
        lead: the words between the pod's name and *clause*, such as ``waits``.
        evidence: supporting details, each shown as a sentence.
        quote: the message of another component from which the cause was derived.
        is_tried: *advice* is a remedy that a simulation has verified.
        command: a shell command that carries out unverified advice.
        node: the one node that the evidence is about.
        is_secondary: the pod probably waits for another pod.
        is_lasting: the cause is a mistake in the job's spec, which would still block the job once a temporary cause,
            such as full nodes, is gone.
        is_settled: after following *advice*, the user only has to wait. So *advice* stays the recommendation, even
            if there is a remedy that changes the job.
        wait_until: the time at which the obstacle ends, if that is soon. *advice* then says to wait, and no remedy
            replaces it.
        blames: ``old-pods`` if the pod would fit without the old pods of its own rollout, and ``other-anti-affinity``
            if the anti-affinity of another workload, which the user may see, rejects it.
    """

    clause: str
    advice: str
    lead: str = "waits"
    evidence: tuple[str, ...] = ()
    quote: str = ""
    is_tried: bool = False
    command: str = ""
    node: str = ""
    is_secondary: bool = False
    is_lasting: bool = False
    is_settled: bool = False
    wait_until: str = ""
    blames: Culprit = ""


class UsualFix(Part, frozen=True):
    """A common fix that no simulation has verified. If *is_first* is set, it is shown before the verified remedies."""

    text: str
    is_first: bool = False
    command: str = ""


class Verdict(Part, frozen=True):
    """One plugin's rejection of a node. *reasons* are kube-scheduler's messages, and *detail* is Berth's addition.

    *whole_pod* is true if PreFilter has rejected the pod for all nodes. The FailedScheduling event then gives the
    reasons without a node count. *lacks_resource* is true if the nodes have none of a requested resource, whether free
    or in use.
    """

    plugin: str
    code: str
    reasons: tuple[str, ...]
    detail: str = ""
    whole_pod: bool = False
    lacks_resource: bool = False


class NodeKind(Part, frozen=True):
    """A group of nodes that have the same Filter results for the pod.

    Attributes:
        names: the node that comes closest to fitting is first. Empty if the user may not list nodes.
        no: all rejections, or empty if the pod fits. The FailedScheduling event counts only the first.
        free: for each resource that some node lacks, the free amounts in the order of *names*.
    """

    count: int
    names: tuple[str, ...]
    no: tuple[Verdict, ...]
    free: dict[str, tuple[int, ...]] = {}


class NodeScores(Part, frozen=True):
    """A group of feasible nodes with equal scores. *raw* and *weighted* are by plugin; *weighted* sums to *total*."""

    count: int
    names: tuple[str, ...]
    total: int
    weighted: dict[str, int]
    raw: dict[str, int]
    note: str = ""


class QueuePlace(Part, frozen=True):
    """The state of the pod or its group in the scheduling queue.

    *place* names the sub-queue or state, such as backoff or gated. *wakes* are the cluster events that requeue the pod,
    and *latest* is the time by which it is retried even without an event.
    """

    place: str
    since: str = ""
    attempts: int = 0
    wakes: tuple[str, ...] = ()
    latest: str = ""


class QuotaPlace(Part, frozen=True):
    """The quota usage of a pending pod's tenant queue, and the pod's position in that queue.

    Attributes:
        is_due: the pod and the gang members that must start with it are within a guarantee.
        use: describes the usage of the queue, and of each ancestor with a relevant guarantee or limit.
        faults: describes each invalid value in the objects of the queue and its ancestors.
        place: the 1-based position of the pod or its group in the queue. 0 if it is blocked, or the order is unknown.
        turn: the queue's position in the fair-share order. The queue with 1 gets the next free resources.
        order: *place* and *turn* as text.
        served_first: the part of *order* that names the other queues and namespaces that are served first.
    """

    queue: str
    is_due: bool
    use: tuple[str, ...]
    faults: tuple[str, ...] = ()
    place: int = 0
    turn: int = 0
    order: str = ""
    served_first: str = ""


class Preemption(Part, frozen=True):
    """The preemption that PostFilter would make for the pod, or the reason why it would make none.

    *refusal* is that reason in machine-readable form, if it is a known one. *is_moot* is true if no eviction can help,
    or if neither the pod nor its possible victims have a priority.
    """

    text: str
    node: str = ""
    victims: tuple[str, ...] = ()
    refusal: PreemptionRefusal = ""
    is_moot: bool = False


class Fact(Part, frozen=True):
    """The state, as text, of a pod's scheduling gate, volume or device claim, pod group or nominated node."""

    name: str
    text: str
    is_bound: bool = False


class PodFacts(Part, frozen=True, kw_only=True):
    """The fields that a `Diagnosis` collects, and that its `Explanation` takes over unchanged, except for *finding*.

    Attributes:
        message: the text of the ``FailedScheduling`` event if the pod were tried now.
        node: the node that the pod has or would get.
        remedies: the remedies that a simulation has verified. The JSON field is ``repairs``.
        searched: a sentence on the changes that were simulated. Empty if no search for remedies has run.
        search_caveats: the part of *searched* that reports more than a search of the usual extent.
        nodes: the nodes, grouped by Filter results. The group that comes closest to fitting is first.
        scores: the pod's node first, then the other feasible nodes by descending score.
        limits: caveats, for example that extenders were not called.
        routine_limits: the entries of *limits* that apply to most pods in this situation.
        is_untried: the leader has made no dry run, because the pod's spec is too large.
        source: where the cluster's state was read from.
        notable_source: a short form of *source*, if that says why an expected leader was not used.
        quotes: sentences that quote autoscalers, provisioners and kubelets.
        finding: None if nothing blocks the pod.
    """

    message: str = ""
    node: str = ""
    remedies: tuple[Remedy, ...] = msgspec.field(default=(), name="repairs")
    searched: str = ""
    search_caveats: str = ""
    nodes: tuple[NodeKind, ...] = ()
    weights: dict[str, int] = {}
    scores: tuple[NodeScores, ...] = ()
    preemption: Preemption | None = None
    queue: QueuePlace | None = None
    gates: tuple[Fact, ...] = ()
    claims: tuple[Fact, ...] = ()
    group: Fact | None = None
    nomination: Fact | None = None
    limits: tuple[str, ...] = ()
    routine_limits: tuple[str, ...] = ()
    is_untried: bool = False
    source: str = ""
    notable_source: str = ""
    quotes: tuple[str, ...] = ()
    quota: QuotaPlace | None = None
    finding: Finding | None = None
    usual_fix: UsualFix | None = None


class Explanation(PodFacts, frozen=True):
    """The result of `kubectl why` for one pod: its scheduling state, the cause, and what would help.

    Only `cause_sentences.explanation_of` creates one, as the last step of an answer.

    Attributes:
        summary: the first line of the output: the pod's name, *cause* and *remedy*.
        cause: full sentences without the pod's name, so that identical pods have equal causes.
        remedy: a full sentence. Empty if the pod needs no remedy.
    """

    version: int
    pod: str
    state: State
    summary: str
    cause: str
    because: Because
    remedy: str = ""


class SharedCause(Part, frozen=True):
    """Pods with the same cause and the same remedy. *example* explains the first of them."""

    pods: tuple[str, ...]
    example: Explanation


class MissingPods(Part, frozen=True):
    """The reason why a *workload*, such as ``Job default/train``, lacks pods. *cause* and *remedy* are sentences."""

    workload: str
    cause: str
    because: Because
    remedy: str = ""
    finding: Finding | None = None


class CreationWarning(Part, frozen=True):
    """A Warning event that says why a job has no pods. *kind* and *name* are those of the job, or of a part of it."""

    kind: str
    name: str
    reason: str
    message: str
    time: str = ""


class RestartingContainer(Part, frozen=True):
    """A container that its kubelet keeps restarting in the same pod, as in CrashLoopBackOff.

    Attributes:
        pod: the pod's name, without its namespace.
        exit_code: the exit code of the last run, if the pod's status has it.
        reason: the kubelet's reason for the end of the last run, such as OOMKilled.
    """

    pod: str
    container: str
    restarts: int
    is_init: bool = False
    exit_code: int | None = None
    reason: str = ""


class RestartingJob(Part, frozen=True):
    """A *workload*, such as ``Job default/train``, that keeps restarting. *containers* has one for each such pod."""

    workload: str
    containers: tuple[RestartingContainer, ...]
    finding: Finding


class Overview(Part, frozen=True):
    """The result of `kubectl why` for several pods, grouped by cause.

    The most common cause comes first, but pods that probably wait for other pods come last.

    Attributes:
        limits: caveats about the result.
        missing: the workloads that lack pods.
        summary: a caveat from *limits* that must be read before the causes, if any.
        restarting: the workloads that the command names, if their containers keep restarting.
        notable_source: as in `PodFacts`.
    """

    version: int
    causes: tuple[SharedCause, ...]
    source: str = ""
    limits: tuple[str, ...] = ()
    missing: tuple[MissingPods, ...] = ()
    summary: str = ""
    restarting: tuple[RestartingJob, ...] = ()
    notable_source: str = ""


type ShowCause = Callable[[Explanation | Overview], None]
"""Shows an answer to the user before its search for remedies begins."""
