"""The JSON that the page draws. Only the page of the same release reads it, so it has no version."""

from collections.abc import Mapping, Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from berth.api.pod import Pod
from berth.api.quantity import QuantityError
from berth.core.cluster.cluster_view import ClusterView
from berth.core.gpu_count import GpuCount
from berth.simulated.worlds.snapshot import PastDecision
from berth.tools.explain.batch.jobs import Jobs
from berth.tools.explain.batch.queues import Queues
from berth.tools.explain.document import TRIED_ALONE, Explanation, MissingPods
from berth.tools.explain.formatting import workload_of
from berth.tools.reports.explanation_text import labelled_facts
from berth.tools.simulate.results import Moment, NodeUse, PodUse

MOST_BARS: Final = 200  # nodes that are drawn with their pods; more become a map, to keep the page fast


class _Document(msgspec.Struct, frozen=True, rename="camel"):
    pass


class PageNode(NodeUse, frozen=True, kw_only=True):
    """A node with its *zone*, *pool* and *rack*, and with its *taints* as kubectl writes them."""

    zone: str
    pool: str
    taints: list[str]
    rack: str


class SetAside(_Document, frozen=True):
    """The resources that the scheduler reserves for one *job* on one *node*. *pod* names one pod of that job.

    *is_held* is true for a starvation reservation, which protects a job that has been pending for a long time.
    """

    node: str
    job: str
    pod: str
    is_held: bool
    requests: dict[str, int]


class WaitingWorkload(_Document, frozen=True):
    """The waiting pods of one workload: their *count*, and the first *pod*."""

    name: str
    count: int
    pod: str


class WaitingCause(_Document, frozen=True):
    """The pending pods that share one cause. *pods* may be truncated, and *since* is the oldest pod's creation time."""

    kind: str
    text: str
    count: int
    pods: Sequence[str]
    since: str
    workloads: Sequence[WaitingWorkload] = ()


class PageState(_Document, frozen=True, kw_only=True):
    """The cluster state that the web page renders: the response to ``state?since=FRAME``.

    Attributes:
        cluster: the name of the kubeconfig context, if the source is a live cluster.
        age_s: for a live source, the age of the data when the server sent it. The browser's clock may be wrong.
        renewed_at_age_s: the age at which a healthy server has newer data.
        frame: a version number that increases with each refresh.
        is_whole: if false, *rows* has only the nodes that changed after the frame in the request.
        is_map: the cluster is large, so the nodes are drawn as a compact map.
        has_pods: if false, *rows* omits the pods, and the page fetches them from ``node?name=``.
        knows_nodes: false if the user may not list nodes.
        rows: an encoded `PageNode` for each index in the node table, or null for a deleted node.
        waiting: the number of pods without a node. *causes* may cover fewer.
        missing: the workloads that cannot create their pods.
        decisions: the most recent scheduling decisions, the oldest first.
        decided: the total number of decisions so far.
        set_aside: the scheduler's reservations on nodes.
        simulate_command: if files have pods that fit but have no node, the command that shows them scheduled.
    """

    source: str
    cluster: str = ""
    now_s: float
    age_s: float = 0.0
    renewed_at_age_s: float = 0.0
    frame: int = 0
    is_live: bool = False
    is_whole: bool = True
    is_map: bool
    has_pods: bool = True
    knows_nodes: bool = True
    rows: Mapping[int, msgspec.Raw]
    waiting: int
    causes: Sequence[WaitingCause]
    missing: Sequence[MissingPods] = ()
    decisions: Sequence[PastDecision]
    decided: int = 0
    notes: Sequence[str] = ()
    queues: Queues | None = None
    jobs: Jobs | None = None
    gpus: GpuCount | None = None
    set_aside: Sequence[SetAside] = ()
    simulate_command: str = ""


class PodAnswer(_Document, frozen=True):
    """The details that the web page shows for one pod: the response to ``pod?key=`` and ``repairs?key=``.

    *use* has the pod's workload and requests, unless the pod is gone. *facts* are `(label, text)` lines of evidence, as
    `kubectl why` prints them. *replacement* is the newest pod that has taken the place of an evicted one.

    For a pod that is gone without a known eviction, the response is null.
    """

    explanation: Explanation
    use: PodUse | None
    facts: list[tuple[str, str]]
    replacement: str = ""


class DeviceHistory(_Document, frozen=True):
    """The use of one kind of device in a simulation. *teams* has each time at which a team's use changes, and that use.

    *capacity* is the most that the cluster had at any time.
    """

    resource: str
    capacity: float
    elapsed_s: float
    teams: Mapping[str, Sequence[tuple[float, float]]]


class ResultTable(_Document, frozen=True):
    """A table of a simulation's results. *head* is empty if the columns need no headings."""

    title: str
    head: Sequence[str]
    rows: Sequence[Sequence[str]]
    is_folded: bool = False


class SimulationSummary(_Document, frozen=True):
    """The results of all runs of a simulation."""

    sentences: Sequence[str]
    tables: Sequence[ResultTable]
    notes: Sequence[str]


class SavedRun(_Document, frozen=True):
    """One cluster state in an HTML export, with the explanations of its pods (*answers*).

    For a simulation, *name* identifies the run, *before* has the nodes at its start, and *timeline* and *devices*
    its history.
    """

    state: PageState
    answers: Mapping[str, PodAnswer | None]
    name: str = ""
    before: Sequence[NodeUse] = ()
    timeline: Sequence[Moment] = ()
    devices: DeviceHistory | None = None


class SavedPage(_Document, frozen=True):
    """The data that ``-o html`` embeds in a self-contained web page.

    *runs* has one cluster state, or one per simulated configuration. *opened* is the pod to show initially. A
    simulation has *results*, and its text report as *summary*. The page of one pod has no *runs*: *opened* is the pod's
    name, and *summary* is the text of its answer.
    """

    runs: Sequence[SavedRun]
    opened: str = ""
    summary: str = ""
    results: SimulationSummary | None = None


def workload_key(pod: Pod) -> str:
    """Return ``namespace/name`` of the pod's workload, derived from the pod alone."""
    return f"{pod.metadata.namespace}/{workload_of(pod)}"


def pod_answer(found: Explanation, use: PodUse | None) -> PodAnswer:
    if found.state == "fits" and TRIED_ALONE not in found.limits:
        found = replace(found, limits=(*found.limits, TRIED_ALONE))
    return PodAnswer(found, use, list(labelled_facts(found, wide=True)))


def pod_use(cluster: ClusterView, pod: Pod) -> PodUse:
    try:
        requests = cluster.info(pod).asked
    except QuantityError:  # the explanation reports the invalid request
        requests = {}
    return PodUse(pod.key, workload_key(pod), requests)
