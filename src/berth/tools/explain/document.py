"""`Explanation`: the versioned document about one pod. Text, YAML and the web page are views of it.

Pods are named ``namespace/name``. Amounts are milli-cores for CPU and whole units otherwise. Times are RFC 3339. Texts
come from the cluster, so each view must escape them. If a field is removed or changes its meaning, raise `VERSION`.
"""

from typing import Final, Literal

import msgspec

from berth.tools.explain.repair import Repair

NOT_TRIED: Final = "The leader judges no nodes for a pod of this size. A copy of the cluster does: use --no-leader."
VERSION: Final = 1
HELD_ROOM: Final = "held-room"
TURN: Final = "turn"

State = Literal["waiting", "fits", "binding", "bound", "ended"]


class Part(msgspec.Struct, frozen=True, omit_defaults=True, rename="camel"):
    """The base of all parts of the document. Their JSON has the fields in camel case, and leaves out empty ones."""


class Because(Part, frozen=True):
    """The main cause, for programs. *subject* is the taint, label, port, claim, gate, plugin, group or queue.

    These are the values of *kind*, besides the states of a pod. Later releases may add more.

    - pieces, full, too-large, combination, pod-limit: the room is scattered, used up, too small even on empty nodes, or
      on different nodes; or the nodes have too many pods.
    - taint, cordon, label, pinned, no-nodes: the nodes are the cause.
    - spread, affinity, anti-affinity, port: other pods are the cause.
    - claim, volume, storage, devices: a claim is unusable, its volume is elsewhere, or no volume or device is free.
    - gate, no-scheduler, other-scheduler, preemption: the pod is not tried here, or waits for its victims.
    - kept-room, held-room: a placeholder keeps the room, or the leader has set room or quota aside for a job.
    - crash-loop: the pod's gang keeps crashing, so it may not preempt or reclaim.
    - turn: another job goes first.
    - refused: a node with room is closed, because its kubelet has refused such pods.
    - placeholder: the pod is a placeholder. It needs no node, so its state is ended.
    - group-*: its group is the cause.
    - quota-limit, quota-access: its team's queue is full, or does not take it.
    - not-tried, last-attempt, not-asked: Berth did not judge the pod itself, as when it is too large for the leader.
    - not-started: the pod has a node, but cannot start there.
    - evicted: a scheduler has evicted the pod.
    - dead-node: the pod cannot end, because its node does not answer.
    - plugin, error: another rejection, or a failure.
    """

    kind: str
    resource: str = ""
    asked: int | None = None
    largest: int | None = None
    free: int | None = None
    subject: str = ""


class Finding(Part, frozen=True):
    """The parts from which `summary`, `cause` and `remedy` are worded. Clauses are in lower case.

    Attributes:
        lead: the words between the name and the *clause*.
        evidence: further clauses.
        quote: the message of another program from which the clause follows.
        is_tried: the *advice* is the first repair.
        command: carries out advice that is no repair.
        node: the one node that the evidence is about.
        is_secondary: the pod probably waits for another one.
        is_lasting: the cause is a mistake of the job, behind one that would pass.
        is_settled: after the *advice*, the job only has to wait. So no change of the job replaces that.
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


class UsualFix(Part, frozen=True):
    """The usual fix for a cause. Berth has not tried it. With *is_first*, the answer shows it before the repairs."""

    text: str
    is_first: bool = False
    command: str = ""


class Verdict(Part, frozen=True):
    """One plugin's rejection of a node. *reasons* are kube-scheduler's texts, and *detail* is Berth's addition.

    If PreFilter has rejected the *whole_pod*, the event quotes the reasons without a number of nodes.
    """

    plugin: str
    code: str
    reasons: tuple[str, ...]
    detail: str = ""
    whole_pod: bool = False


class NodeKind(Part, frozen=True):
    """A set of nodes that the filters have judged alike.

    Attributes:
        names: the nearest node first. Empty if the caller may not list nodes.
        no: all rejections; none if the pod fits. The event counts only the first.
        free: for each resource that some node lacks, the free amounts in the order of *names*.
    """

    count: int
    names: tuple[str, ...]
    no: tuple[Verdict, ...]
    free: dict[str, tuple[int, ...]] = {}


class NodeScores(Part, frozen=True):
    """Feasible nodes with equal scores, by plugin. *weighted* adds up to *total*."""

    count: int
    names: tuple[str, ...]
    total: int
    weighted: dict[str, int]
    raw: dict[str, int]
    note: str = ""


class QueuePlace(Part, frozen=True):
    """The place of the pod or its group in the queue.

    *wakes* are the cluster events that cause a retry, and *latest* is the time by which it is retried anyway.
    """

    place: str
    since: str = ""
    attempts: int = 0
    wakes: tuple[str, ...] = ()
    latest: str = ""


class QuotaPlace(Part, frozen=True):
    """The *queue* of the pod's team. *is_due* is true if a guarantee covers the pod, with the gang that it needs.

    Attributes:
        use: a clause on its queue, and one on each queue above that bounds it.
        faults: a clause on each bad value in the objects of these queues.
        place: of the pod or its group in that queue, from 1. 0 if it is held back, or the order is unknown.
        turn: 1 if its queue gets the next free room.
        order: *place* and *turn* in words.
    """

    queue: str
    is_due: bool
    use: tuple[str, ...]
    faults: tuple[str, ...] = ()
    place: int = 0
    turn: int = 0
    order: str = ""


class Preemption(Part, frozen=True):
    """The preemption that PostFilter would make for the pod, or the reason why it would make none."""

    text: str
    node: str = ""
    victims: tuple[str, ...] = ()


class Fact(Part, frozen=True):
    """The state of a gate, a claim, a group or a nominated node."""

    name: str
    text: str


class Explanation(Part, frozen=True):
    """The answer about one pod.

    Attributes:
        summary: the first line: the pod's name, *cause* and *remedy*.
        cause: whole sentences without the pod's name, so that equal pods have equal causes.
        remedy: a whole sentence. Empty if the pod needs none.
        message: the text of the ``FailedScheduling`` event if the pod were tried now.
        node: the node that the pod has or would get.
        searched: a sentence on the changes that were tried. Empty without a search.
        nodes: the nearest kind first.
        scores: the pod's node first, then the best.
        limits: sentences on all that the answer leaves out, such as extenders.
        source: the origin of the facts.
        quotes: sentences with the words of autoscalers, provisioners and kubelets.
        finding: None if nothing is in the pod's way, or if an older leader has answered.
    """

    version: int
    pod: str
    state: State
    summary: str
    cause: str
    because: Because
    remedy: str = ""
    message: str = ""
    node: str = ""
    repairs: tuple[Repair, ...] = ()
    searched: str = ""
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
    source: str = ""
    quotes: tuple[str, ...] = ()
    quota: QuotaPlace | None = None
    finding: Finding | None = None
    usual_fix: UsualFix | None = None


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


class Overview(Part, frozen=True):
    """The answer about several pods. The cause with the most pods comes first.

    Attributes:
        summary: one of the *limits*, if it must be read before the causes.
    """

    version: int
    causes: tuple[SharedCause, ...]
    source: str = ""
    limits: tuple[str, ...] = ()
    missing: tuple[MissingPods, ...] = ()
    summary: str = ""
