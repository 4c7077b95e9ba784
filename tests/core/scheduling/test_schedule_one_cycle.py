"""One scheduling cycle from PreFilter to Permit, with Reserve and Unreserve."""

import itertools
import logging
from collections.abc import Callable, Iterable

import pytest
from testkit.builders.objects import a_cluster
from testkit.builders.scheduling import cluster_of
from testkit.fakes.plugins import (
    Answer,
    Filter,
    NormalizedScore,
    Permit,
    PostFilter,
    PreFilter,
    PreScore,
    Reserve,
    Score,
    Timer,
    profile_of,
)

from berth.core.cluster.cache import Cluster
from berth.core.framework.interface import FrameworkPlugin, Scope
from berth.core.framework.status import SKIP, SUCCESS, Code, PluginError, Status, error, unresolvable, unschedulable
from berth.core.framework.timing import PluginTimer
from berth.core.messages.metrics_observer import Observer
from berth.core.scheduling.binding_cycle import AssumedPod
from berth.core.scheduling.pod_cycle import run_cycle
from berth.core.search.failure import Failure
from berth.core.search.nodes.find_nodes import NodeFinder
from berth.testing.builders import a_pod

WAIT = Status(Code.WAIT, ("hold on",))


class RecordingObserver(Observer):
    """An observer that records each step and its status."""

    def __init__(self) -> None:
        ticks = itertools.count()
        self.stopwatch: Callable[[], float] = lambda: float(next(ticks))
        self.steps: list[tuple[str, str]] = []
        self.plugin_names: dict[str, list[str]] = {}
        self.counts: dict[str, int] = {}
        self.timer: PluginTimer | None = None

    def extension_point_ran(self, point: str, status: str, profile: str, seconds: float) -> None:
        assert profile == "default-scheduler"
        assert seconds > 0
        self.steps.append((point, status))

    def plugins_evaluated(self, profile: str, point: str, names: Iterable[str], count: int) -> None:
        assert profile == "default-scheduler"
        self.plugin_names[point] = list(names)
        self.counts[point] = count

    def plugin_timer(self) -> PluginTimer | None:
        return self.timer


def run(
    cluster: Cluster, *plugins: FrameworkPlugin, observer: RecordingObserver | None = None, cpu: str | None = None
) -> AssumedPod | Failure:
    algorithm = NodeFinder(profile_of(*plugins), cluster, observer=observer)
    return run_cycle(algorithm, cluster, cluster.info(a_pod(cpu=cpu)), attempt_number=1)


def failed(outcome: AssumedPod | Failure) -> Failure:
    assert isinstance(outcome, Failure), outcome
    return outcome


def counts(cluster: Cluster) -> tuple[int, int]:
    """The numbers of cached and of assumed pods."""
    cluster.validate()
    return cluster.counts()["pods"], cluster.counts()["assumed_pods"]


# -- placed -----------------------------------------------------------------------------------------------------------


def test_a_pod_that_was_placed_counts_on_its_node() -> None:
    cluster = cluster_of("n1")
    reserve = Reserve("R")
    outcome = run(cluster, reserve, Permit("P"), cpu="250m")
    assert isinstance(outcome, AssumedPod)
    assert (outcome.node_name, outcome.info.pod.spec.node_name) == ("n1", "n1")
    assert outcome.permit.status == SUCCESS
    assert cluster.is_assumed(outcome.info.uid)
    assert cluster.table.usage("n1")["cpu"] == 250
    assert reserve.diary == ["R reserves on n1"]
    assert counts(cluster) == (1, 1)


def test_a_pod_that_waits_in_permit_counts_on_its_node() -> None:
    cluster = cluster_of("n1")
    outcome = run(cluster, Permit("P", WAIT, 3), Permit("Q", WAIT, 5))
    assert isinstance(outcome, AssumedPod)
    assert outcome.permit.waits == {"P": 3, "Q": 5}
    assert counts(cluster) == (1, 1)


# -- not placed -------------------------------------------------------------------------------------------------------


def test_without_nodes_there_is_no_preemption() -> None:
    post = PostFilter("Post", SUCCESS, "n1")
    failure = failed(run(a_cluster(), post))
    assert failure == Failure(unresolvable("no nodes available to schedule pods"), None, "")
    assert post.told == []


def test_a_plugin_error_ends_the_attempt_and_clears_the_nomination() -> None:
    cluster = cluster_of("n1")
    post = PostFilter("Post", SUCCESS, "n1")
    failure = failed(run(cluster, Filter("F", cluster, answer=PluginError("boom")), post))
    assert failure == Failure(error('running "F" filter plugin: boom'), None, "")
    assert post.told == []


def test_an_unschedulable_pod_loses_its_nomination_if_no_plugin_preempts() -> None:
    cluster = cluster_of("n1", "n2")
    failure = failed(run(cluster, Filter("F", cluster)))
    assert failure.status == unschedulable("0/2 nodes are available: 2 F says no.")
    assert failure.fit_error is not None
    assert failure.nominated_node_name == ""
    assert counts(cluster) == (0, 0)


PREFIX = "0/1 nodes are available: 1 F says no."

# PostFilter's status and nominated node; the message and the resulting nomination
POST_FILTERS: dict[str, tuple[Answer, str | None, str, str | None]] = {
    "it made room": (SUCCESS, "n1", PREFIX, "n1"),
    "it made room, and tells how": (Status(reasons=("evicted 2",)), "n1", f"{PREFIX} evicted 2", "n1"),
    "it could not": (unschedulable("no victims"), "", f"{PREFIX} no victims", ""),
    "it did not try": (unschedulable("not eligible"), None, f"{PREFIX} not eligible", None),
    "preemption cannot help": (unresolvable("hopeless"), None, f"{PREFIX} hopeless", None),
    "it failed": (error("no victims listed"), "n1", f"{PREFIX} no victims listed", None),
    "it raised": (PluginError("boom"), "n1", f"{PREFIX} boom", None),
}


@pytest.mark.parametrize(("answer", "nominated", "message", "nomination"), POST_FILTERS.values(), ids=POST_FILTERS)
def test_the_pod_is_unschedulable_after_any_post_filter_result(
    answer: Answer, nominated: str | None, message: str, nomination: str | None
) -> None:
    cluster = cluster_of("n1")
    failure = failed(run(cluster, Filter("F", cluster), PostFilter("Post", answer, nominated)))
    assert failure.status == unschedulable(message)
    assert failure.nominated_node_name == nomination
    assert failure.fit_error is not None
    assert failure.fit_error.unschedulable_plugins == {"F"}


def test_post_filter_gets_the_status_of_each_node() -> None:
    cluster = cluster_of("n1", "n2")
    post = PostFilter("Post", unschedulable("no victims"))
    far = Filter("Far", cluster, lambda name, _pod: name == "n2", answer=unresolvable("far"))
    run(cluster, Filter("Full", cluster, lambda name, _pod: name == "n1"), far, post)
    (told,) = post.told
    assert [told.get(name).code for name in ("n1", "n2")] == [Code.UNSCHEDULABLE, Code.UNSCHEDULABLE_AND_UNRESOLVABLE]


def test_post_filter_runs_even_if_no_node_was_filtered() -> None:
    post = PostFilter("Post", unschedulable("no victims"))
    failure = failed(run(cluster_of("n1"), PreFilter("P", unschedulable("no claim")), post))
    assert failure.status.message == "0/1 nodes are available: no claim. no victims"
    (told,) = post.told
    assert told.get("n1") == unschedulable("no claim").by("P")


# -- taken back -------------------------------------------------------------------------------------------------------

# the second of three plugins' status; the resulting status and the rejecting plugins
REFUSALS: dict[str, tuple[Answer, Status, set[str]]] = {
    "unschedulable": (unschedulable("refused"), unschedulable("0/1 nodes are available: 1 refused."), {"B"}),
    "unresolvable": (unresolvable("refused"), unresolvable("0/1 nodes are available: 1 refused."), {"B"}),
    "pending": (
        Status(Code.PENDING, ("not yet",)),
        Status(Code.PENDING, ("0/1 nodes are available: 1 not yet.",)),
        {"B"},
    ),
    "skip": (Status(Code.SKIP, ("idle",)), error('running {} plugin "B": idle'), set()),
    "error": (error("broken"), error('running {} plugin "B": broken'), set()),
    "an exception": (PluginError("boom"), error('running {} plugin "B": boom'), set()),
}


def check_refusal(failure: Failure, expected: Status, blamed: set[str], point: str) -> None:
    assert failure.status == Status(expected.code, tuple(reason.format(point) for reason in expected.reasons))
    assert failure.nominated_node_name == ""
    if not blamed:
        assert failure.fit_error is None
        return
    assert failure.fit_error is not None
    assert failure.fit_error.unschedulable_plugins == blamed
    assert failure.fit_error.pending_plugins == (blamed if expected.code is Code.PENDING else set())


@pytest.mark.parametrize(("answer", "expected", "blamed"), REFUSALS.values(), ids=REFUSALS)
def test_a_failure_at_reserve_undoes_the_placement(answer: Answer, expected: Status, blamed: set[str]) -> None:
    cluster = cluster_of("n1", "n2", "n3")
    diary = list[str]()
    permit = Permit("P")
    plugins = [Reserve("A", diary=diary), Reserve("B", answer, diary), Reserve("C", diary=diary)]
    only = Filter("F", cluster, lambda name, _pod: name != "n2")
    check_refusal(failed(run(cluster, only, *plugins, permit)), expected, blamed, "Reserve")
    assert diary == [
        "A reserves on n2",
        "B reserves on n2",
        "C unreserves on n2",
        "B unreserves on n2",
        "A unreserves on n2",
    ]
    assert permit.calls == 0
    assert counts(cluster) == (0, 0)


@pytest.mark.parametrize(("answer", "expected", "blamed"), REFUSALS.values(), ids=REFUSALS)
def test_a_failure_at_permit_undoes_the_placement(answer: Answer, expected: Status, blamed: set[str]) -> None:
    cluster = cluster_of("n1")
    diary = list[str]()
    last = Permit("C")
    reserves = [Reserve("R", diary=diary), Reserve("S", diary=diary)]
    failure = failed(run(cluster, *reserves, Permit("A", WAIT), Permit("B", answer), last))
    check_refusal(failure, expected, blamed, "Permit")
    assert diary == ["R reserves on n1", "S reserves on n1", "S unreserves on n1", "R unreserves on n1"]
    assert last.calls == 0
    assert counts(cluster) == (0, 0)


def test_a_pod_that_counts_already_is_not_placed_again() -> None:
    cluster = cluster_of("n1")
    cluster.assume(cluster.info(a_pod()).on("n1"), "n1")
    reserve = Reserve("R")
    failure = failed(run(cluster, reserve))
    assert failure == Failure(error("pod uid-of-default-web(default/web) is in the cache, so can't be assumed"))
    assert reserve.diary == []
    assert counts(cluster) == (1, 1)


def test_a_typo_of_a_user_is_no_error_of_the_scheduler(caplog: pytest.LogCaptureFixture) -> None:
    """A claim that does not exist makes PostFilter fail at each attempt."""
    caplog.set_level(logging.INFO)
    cluster = cluster_of("n1")
    run(cluster, Filter("F", cluster), PostFilter("Post", error("not found"), None))
    [record] = caplog.records
    assert record.levelno == logging.INFO
    assert vars(record)["fields"]["status"] == "not found"


# -- what an observer hears -------------------------------------------------------------------------------------------


def everyone(cluster: Cluster, scope: Scope = Scope.ROW) -> list[FrameworkPlugin]:
    return [
        PreFilter("Pre"),
        PreFilter("Idle", SKIP),
        Filter("F", cluster, lambda _node, _pod: False, scope=scope),
        PreScore("PreS"),
        Score("S", cluster, lambda _: 1, scope=scope),
        Reserve("R"),
        Permit("P"),
    ]


def test_every_step_of_a_cycle_is_observed() -> None:
    cluster = cluster_of("n1", "n2")
    observer = RecordingObserver()
    run(cluster, *everyone(cluster), observer=observer)
    points = ["PreFilter", "Filter", "PreScore", "Score", "Reserve", "Permit"]
    assert observer.steps == [(point, "Success") for point in points]
    assert observer.plugin_names == {"PreFilter": ["Pre"], "Filter": ["F"], "PreScore": ["PreS"], "Score": ["S"]}
    assert observer.counts == {"PreFilter": 1, "Filter": 2, "PreScore": 1, "Score": 2}, "filters and scores count nodes"


def test_in_a_sampled_cycle_each_plugin_is_timed() -> None:
    cluster = cluster_of("n1", "n2")
    observer = RecordingObserver()
    observer.timer = timer = Timer()
    run(cluster, *everyone(cluster), NormalizedScore("N", cluster, {"n1": 1, "n2": 2}), observer=observer)
    assert timer.ran == [
        ("PreFilter", "Pre", "Success"),
        ("PreFilter", "Idle", "Skip"),
        ("Filter", "F", "Success"),
        ("PreScore", "PreS", "Success"),
        ("Score", "S", "Success"),
        ("Score", "N", "Success"),
        ("ScoreExtensionNormalize", "N", "Success"),
        ("Reserve", "R", "Success"),
        ("Permit", "P", "Success"),
    ]


def test_a_plugin_that_raises_is_timed_as_an_error() -> None:
    cluster = cluster_of("n1")
    observer = RecordingObserver()
    observer.timer = timer = Timer()
    run(cluster, Filter("F", cluster, answer=PluginError("boom")), observer=observer)
    assert timer.ran == [("Filter", "F", "Error")]


def breaking_normalizer(cluster: Cluster) -> FrameworkPlugin:
    plugin = NormalizedScore("N", cluster, {"n1": 1, "n2": 2})
    plugin.fault = PluginError("boom")
    return plugin


# one more plugin; the last steps
LAST_STEPS: dict[str, tuple[Callable[[Cluster], FrameworkPlugin], list[tuple[str, str]]]] = {
    "PreFilter rejects": (
        lambda _: PreFilter("X", unresolvable("no")),
        [("PreFilter", "UnschedulableAndUnresolvable")],
    ),
    "PreFilter fails": (lambda _: PreFilter("X", error("no")), [("PreFilter", "Error")]),
    "Filter rejects": (lambda c: Filter("X", c), [("PreFilter", "Success"), ("Filter", "Success")]),
    "Filter fails": (
        lambda c: Filter("X", c, answer=PluginError("no")),
        [("PreFilter", "Success"), ("Filter", "Error")],
    ),
    "PreScore fails": (lambda _: PreScore("X", error("no")), [("Filter", "Success"), ("PreScore", "Error")]),
    "Score fails": (
        lambda c: Score("X", c, PluginError("no")),
        [("PreScore", "Success"), ("Score", "Error")],
    ),
    "Normalize fails": (breaking_normalizer, [("PreScore", "Success"), ("Score", "Error")]),
    "a score is out of range": (
        lambda c: Score("X", c, lambda _: 101, scope=Scope.CLUSTER),
        [("PreScore", "Success"), ("Score", "Error")],
    ),
    "Reserve rejects": (
        lambda _: Reserve("X", unschedulable("no")),
        [("Reserve", "Unschedulable"), ("Unreserve", "Success")],
    ),
    "Permit waits": (lambda _: Permit("X", WAIT), [("Reserve", "Success"), ("Permit", "Wait")]),
    "Permit fails": (lambda _: Permit("X", error("no")), [("Permit", "Error"), ("Unreserve", "Success")]),
}


@pytest.mark.parametrize(("make", "expected"), LAST_STEPS.values(), ids=LAST_STEPS)
def test_the_result_of_an_attempt_is_observed_if(
    make: Callable[[Cluster], FrameworkPlugin], expected: list[tuple[str, str]]
) -> None:
    cluster = cluster_of("n1", "n2")
    observer = RecordingObserver()
    run(cluster, *everyone(cluster), make(cluster), observer=observer)
    assert observer.steps[-len(expected) :] == expected


def test_post_filter_is_observed() -> None:
    cluster = cluster_of("n1")
    observer = RecordingObserver()
    run(cluster, Filter("F", cluster), PostFilter("Post", unresolvable("no")), observer=observer)
    assert observer.steps[-1] == ("PostFilter", "UnschedulableAndUnresolvable")
