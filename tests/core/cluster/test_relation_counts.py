"""The counts of labels and affinity terms equal a recount of the pods after any sequence of events."""

from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from testkit.builders.objects import a_cluster
from testkit.effort import cases

from berth.api.affinity import Affinity, PodAffinity, PodAffinityTerm, WeightedPodAffinityTerm
from berth.api.pod import Pod
from berth.api.pod_affinity import TermKind
from berth.api.selectors import LabelSelector, Selector, SelectorRequirement, compile_label_selector
from berth.core.cluster.cache import CacheError, Cluster
from berth.core.cluster.table import label_index, placed_affinity_terms, pod_counts
from berth.core.cluster.table.pod_counts import PodSelection
from berth.testing.builders import a_node, a_pod

LONG_AGO = "2020-01-01T00:00:00Z"
ZONED = {"zone": "z"}


def labelled(**labels: str) -> LabelSelector:
    return LabelSelector(match_labels=labels)


def where(key: str, operator: str, *values: str) -> LabelSelector:
    return LabelSelector(match_expressions=(SelectorRequirement(key=key, operator=operator, values=values),))


SELECTORS: tuple[Selector, ...] = tuple(
    compile_label_selector(each)
    for each in (
        None,
        LabelSelector(),
        labelled(app="web"),
        labelled(app="web", tier="x"),
        where("app", "In", "web", "db"),
        where("app", "NotIn", "web"),
        where("tier", "Exists"),
        where("tier", "DoesNotExist"),
    )
)
NAMESPACES = (None, frozenset[str](), frozenset({"a"}), frozenset({"a", "b", "nowhere"}))
SELECTIONS = tuple(
    PodSelection(names, selector, terminating)
    for names in NAMESPACES
    for selector in SELECTORS
    for terminating in (False, True)
)


def a_term(selector: LabelSelector, key: str = "zone", namespace_selector: LabelSelector | None = None) -> PodAffinity:
    term = PodAffinityTerm(label_selector=selector, topology_key=key, namespace_selector=namespace_selector)
    return PodAffinity(
        required_during_scheduling_ignored_during_execution=(term, term) if key == "rack" else (term,),
        preferred_during_scheduling_ignored_during_execution=(
            WeightedPodAffinityTerm(weight=5 if key == "zone" else 9, pod_affinity_term=term),
        ),
    )


AFFINITIES = (
    None,
    Affinity(pod_affinity=a_term(labelled(app="web"))),
    Affinity(pod_anti_affinity=a_term(labelled(app="web"))),
    Affinity(pod_affinity=a_term(labelled(app="web"), "rack"), pod_anti_affinity=a_term(where("tier", "Exists"))),
    Affinity(pod_anti_affinity=a_term(LabelSelector(), "zone", labelled(team="a"))),
)
LABELS: tuple[dict[str, str], ...] = ({}, {"app": "web"}, {"app": "web", "tier": "x"}, {"app": "db", "tier": "y"})


def a_version(number: int, namespace: str, labels: int, affinity: int, *, terminating: bool, on: str) -> Pod:
    return a_pod(
        f"p{number}",
        namespace=namespace,
        labels=LABELS[labels],
        on=on,
        metadata={"deletion_timestamp": LONG_AGO if terminating else None},
        spec={"affinity": AFFINITIES[affinity]},
    )


def pods_of(cluster: Cluster) -> list[tuple[int, Pod]]:
    table = cluster.table
    return [
        (row, info.pod) for row in range(len(table.live)) if row < len(table._pods) for info in table.pods(row).values()
    ]


def counted(cluster: Cluster, selection: PodSelection) -> list[int]:
    """The expected column of *selection*, counted pod by pod."""
    counts = [0] * len(cluster.table.live)
    for row, pod in pods_of(cluster):
        metadata = pod.metadata
        terminating = metadata.deletion_timestamp is not None
        counts[row] += (
            (selection.namespaces is None or metadata.namespace in selection.namespaces)
            and selection.selector.matches(metadata.labels)
            and (selection.terminating or not terminating)
        )
    return counts


def carried(
    cluster: Cluster, pod: Pod, its_labels: dict[str, str], weight: int | None
) -> dict[str, list[tuple[int, int]]]:
    """Topology key -> numbers and weights of terms by row, counted pod by pod; anti-affinity if no *weight*."""
    sums: dict[str, list[tuple[int, int]]] = {}
    for row, other in pods_of(cluster):
        for each in cluster.info(other).affinity_terms.carried:
            adds = {
                TermKind.REQUIRED_ANTI_AFFINITY: 1 if weight is None else None,
                TermKind.REQUIRED_AFFINITY: weight or None,
                TermKind.PREFERRED_AFFINITY: None if weight is None else each.weight,
                TermKind.PREFERRED_ANTI_AFFINITY: None if weight is None else -each.weight,
            }[each.kind]
            if adds is None or not each.term.matches(pod.metadata.namespace, pod.metadata.labels, its_labels):
                continue
            if not cluster.table.has_label(each.term.topology_key):
                continue
            by_row = sums.setdefault(each.term.topology_key, [(0, 0)] * len(cluster.table.live))
            by_row[row] = by_row[row][0] + 1, by_row[row][1] + adds
    return sums


def asked(
    cluster: Cluster, pod: Pod, its_labels: dict[str, str], weight: int | None
) -> dict[str, list[tuple[int, int]]]:
    terms = cluster.table.carried_terms
    info = cluster.info(pod)
    found = terms.repelling(info, its_labels) if weight is None else terms.attracting(info, its_labels, weight)
    pairs = {
        key: list(zip(sums.count.counts.tolist(), sums.weighted.counts.tolist(), strict=True))
        for key, sums in found.items()
    }
    return {key: by_row for key, by_row in pairs.items() if any(many for many, _ in by_row)}


class Step(NamedTuple):
    """Something that happens, or a question."""

    what: str
    number: int
    namespace: str
    labels: int
    affinity: int
    terminating: bool
    node: str


steps = st.builds(
    Step,
    st.sampled_from(
        ["pod", "pod", "pod", "no pod", "what if", "node", "no node", "column", "column", "terms", "terms"]
    ),
    st.integers(0, 4),
    st.sampled_from(["a", "b"]),
    st.integers(0, len(LABELS) - 1),
    st.integers(0, len(AFFINITIES) - 1),
    st.booleans(),
    st.sampled_from(["n1", "n2", "n3"]),
)


class Story:
    """A cluster that takes random steps."""

    def __init__(self) -> None:
        self.cluster = a_cluster()
        self.there: dict[int, Pod] = {}

    def take(self, step: Step) -> None:
        match step.what:
            case "pod":
                self._set(step)
            case "no pod":
                if step.number in self.there:
                    self.cluster.remove_pod(self.there.pop(step.number))
            case "what if":
                self._what_if(step)
            case "node":
                keys = ("zone", "rack")[: step.labels]
                self.cluster.set_node(a_node(step.node, labels=dict.fromkeys(keys, step.namespace)))
            case "no node":
                if self.cluster.table.row_of(step.node) is not None:
                    self.cluster.remove_node(step.node)
            case "column":
                selection = SELECTIONS[(step.number * 97 + step.labels * 13 + step.affinity) % len(SELECTIONS)]
                assert self.cluster.table.pod_counts.column(selection).counts.tolist() == counted(
                    self.cluster, selection
                )
            case _:
                self._ask_for_terms(step)

    def _set(self, step: Step) -> None:
        before = self.there.get(step.number)
        pod = a_version(
            step.number,
            step.namespace if before is None else before.metadata.namespace,
            step.labels,
            step.affinity,
            terminating=step.terminating,
            on=step.node,
        )
        self.there[step.number] = pod
        if before is None:
            self.cluster.add_pod(pod)
        elif before.uid == pod.uid:
            self.cluster.update_pod(pod)

    def _what_if(self, step: Step) -> None:
        """A pod is taken away for the sake of a question, and given back."""
        pod = self.there.get(step.number)
        if pod is None:
            return
        table = self.cluster.table
        info = self.cluster.info(pod)
        table.remove_pod(info.uid, pod.spec.node_name)
        self._ask_for_terms(step)
        table.add_pod(info, pod.spec.node_name)

    def _ask_for_terms(self, step: Step) -> None:
        pod = a_version(99, step.namespace, step.labels, 0, terminating=False, on="")
        its_labels = {"team": "a"} if step.terminating else {}
        for weight in (None, 0, 3):
            assert asked(self.cluster, pod, its_labels, weight) == carried(self.cluster, pod, its_labels, weight)


@pytest.mark.slow
@given(story=st.lists(steps, max_size=40), few=st.booleans())
@settings(max_examples=cases(150), deadline=None)
def test_counts_equal_a_recount(story: list[Step], few: bool) -> None:
    with pytest.MonkeyPatch.context() as patch:
        if few:  # so that columns are dropped and made again all the time
            patch.setattr(pod_counts, "_COLUMNS", 2)
            patch.setattr(placed_affinity_terms, "_CACHED_TARGETS", 2)
            patch.setattr(placed_affinity_terms, "_MANY_TERMS", 0)
            patch.setattr(label_index, "_MAX_NAMESPACES", 1)
            patch.setattr(label_index, "_MAX_LABELS", 1)
        told = Story()
        for step in story:
            told.take(step)
            told.cluster.validate()
        for selection in SELECTIONS:
            column = told.cluster.table.pod_counts.column(selection)
            assert column.counts.tolist() == counted(told.cluster, selection)
            counts = told.cluster.table.pod_counts
            assert counts.sum_of(counts.matches([(1, selection)])).counts.tolist() == column.counts.tolist()
            assert column.total == sum(counted(told.cluster, selection))


def test_columns_grow_with_the_table_and_rows_are_used_again() -> None:
    cluster = a_cluster(
        [a_node("n0", labels=ZONED)], [a_pod("first", on="n0", labels={"app": "web"}, spec={"affinity": AFFINITIES[2]})]
    )
    selection = PodSelection(None, SELECTORS[2], terminating=True)
    column = cluster.table.pod_counts.column(selection)
    waiting = a_pod(labels={"app": "web"})
    repelling = cluster.table.carried_terms.repelling(cluster.info(waiting), {})
    cluster.remove_pod(a_pod("first", on="n0"))
    for i in range(200):
        cluster.add_pod(a_pod(f"p{i}", on=f"m{i}", labels={"app": "web"}, spec={"affinity": AFFINITIES[2]}))
    assert len(column.counts) == len(cluster.table.live) >= 200
    assert column.counts.sum() == column.total == 200
    assert column.counts.max() == repelling["zone"].count.counts.max() == 1
    assert repelling["zone"].count.total == 200
    cluster.validate()


@pytest.mark.parametrize(
    ("after", "want"),
    [
        (a_pod("p", on="n1", labels={"app": "db"}), 0),
        (a_pod("p", on="n1", labels={"app": "web"}, metadata={"deletion_timestamp": LONG_AGO}), 0),
        (a_pod("p", on="n1", labels={"app": "web", "more": "1"}), 1),
        (a_pod("p", on="n1", labels={"app": "web"}, status={"phase": "Running"}), 1),
    ],
    ids=["another label", "on its way out", "one more label", "running now"],
)
def test_an_update_of_a_pod_changes_the_counts(after: Pod, want: int) -> None:
    cluster = a_cluster([a_node("n1")], [a_pod("p", on="n1", labels={"app": "web"})])
    column = cluster.table.pod_counts.column(PodSelection(frozenset({"default"}), SELECTORS[2], terminating=False))
    assert column.total == 1
    cluster.update_pod(after)
    assert column.total == want
    cluster.validate()


def test_a_placement_is_counted_when_it_is_assumed_and_once_when_it_is_confirmed() -> None:
    cluster = a_cluster([a_node("n1")])
    column = cluster.table.pod_counts.column(PodSelection(None, SELECTORS[2], terminating=False))
    pod = a_pod(labels={"app": "web"})
    cluster.assume(cluster.info(pod).on("n1"), "n1")
    assert column.total == 1
    cluster.add_pod(a_pod(labels={"app": "web"}, on="n1"))
    assert column.total == 1


def off_by_one(cluster: Cluster) -> None:
    cluster.table.pod_counts.column(PodSelection(None, SELECTORS[2], terminating=False)).counts[0] += 1


def off_in_terms(cluster: Cluster) -> None:
    cluster.table.carried_terms.repelling(cluster.info(a_pod(labels={"app": "web"})), {})["zone"].count.counts[0] += 1


def forgotten(cluster: Cluster) -> None:
    [info] = cluster.table.pods(0).values()
    cluster.table.pod_counts.remove(0, info)


def forgotten_terms(cluster: Cluster) -> None:
    [info] = cluster.table.pods(0).values()
    cluster.table.carried_terms.remove(0, info)


@pytest.mark.parametrize(
    ("spoil", "text"),
    [
        (off_by_one, "counts 1 pods, there are 1"),
        (off_in_terms, "sums of terms that select pods labelled"),
        (forgotten, "are counted on {}, but are on {0: 1}"),
        (forgotten_terms, "is counted on {}, but is carried on {0: 1}"),
    ],
    ids=["a column", "the sums of terms", "a pod", "the terms of a pod"],
)
def test_validate_notices_relation_counts_that_are_off(spoil: object, text: str) -> None:
    assert callable(spoil)
    pod = a_pod("p", on="n1", labels={"app": "web"}, spec={"affinity": AFFINITIES[2]})
    cluster = a_cluster([a_node("n1", labels=ZONED)], [pod])
    spoil(cluster)
    with pytest.raises(CacheError) as caught:
        cluster.validate()
    assert text in str(caught.value)


def test_pods_that_no_term_selects_push_no_sums_out_of_the_cache() -> None:
    pod = a_pod("p", on="n1", labels={"app": "web"}, spec={"affinity": AFFINITIES[2]})
    cluster = a_cluster([a_node("n1", labels=ZONED)], [pod])
    terms = cluster.table.carried_terms
    sums = terms.repelling(cluster.info(pod), {})
    for number in range(200):
        other = cluster.info(a_pod(labels={"app": f"other-{number}"}))
        assert not terms.repelling(other, {})
        assert not terms.attracting(other, {}, 1)
    assert terms.repelling(cluster.info(pod), {}) is sums


def test_a_pod_that_is_not_there_cannot_be_taken_away() -> None:
    cluster = a_cluster([a_node("n1"), a_node("n2")], [a_pod("p", on="n1", labels={"app": "web"})])
    for row, pod in ((1, a_pod("p", labels={"app": "web"})), (0, a_pod("p", labels={"app": "db"}))):
        with pytest.raises(KeyError):
            cluster.table.pod_counts.remove(row, cluster.info(pod))
    cluster.validate()


def test_pods_with_unique_labels_are_found_by_their_common_labels() -> None:
    names: Iterable[int] = range(50)
    pods = [a_pod(f"p{i}", on=f"n{i % 5}", labels={"app": "web", "pod-name": f"p{i}"}) for i in names]
    cluster = a_cluster([a_node(f"n{i}") for i in range(5)], pods)
    column = cluster.table.pod_counts.column(PodSelection(frozenset({"default"}), SELECTORS[2], terminating=False))
    assert np.array_equal(column.counts[:5], [10] * 5)


def test_nothing_that_a_pod_names_is_remembered_once_it_is_gone() -> None:
    cluster = a_cluster([a_node("n1", labels=ZONED)])
    terms = tuple(
        PodAffinityTerm(label_selector=labelled(app=f"a{i}"), topology_key=f"key-{i}" if i % 2 else "zone")
        for i in range(200)
    )
    affinity = Affinity(pod_anti_affinity=PodAffinity(required_during_scheduling_ignored_during_execution=terms))
    pod = a_pod("p", on="n1", labels={f"l{i}": "x" for i in range(200)}, spec={"affinity": affinity})
    cluster.add_pod(pod)
    counts = cluster.table.pod_counts
    carried_by = cluster.table.carried_terms
    assert cluster.table.carried_terms.names("key-1")
    cluster.remove_pod(pod)
    kept = (counts._groups, counts._by_labels._entries, carried_by._lists, carried_by._named)
    assert [len(each) for each in kept] == [0] * len(kept)
    assert not carried_by._repelling._entries


def test_sums_by_a_label_that_no_node_has_any_more_do_not_hinder_the_table_from_growing() -> None:
    cluster = a_cluster([a_node("n0", labels=ZONED)], [a_pod("p", on="n0", labels={"app": "web"})])
    column = cluster.table.pod_counts.column(PodSelection(None, SELECTORS[2], terminating=False))
    assert column.sums(cluster.table.label("zone")).tolist() == [0, 1]
    cluster.set_node(a_node("n0"))
    for i in range(1, 200):
        cluster.add_pod(a_pod(f"p{i}", on=f"n{i}", labels={"app": "web"}))
    assert column.total == 200


def test_labels_that_few_nodes_have_take_no_columns_for_ever() -> None:
    labels = {f"key-{i}": "x" for i in range(20)}
    cluster = a_cluster([a_node("n0", labels=labels), a_node("n1", labels=ZONED)])
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("berth.core.cluster.table.nodes._LABEL_COLUMNS", 10)
        for key in labels:
            assert cluster.table.label(key).get(0) == "x"
        layout = cluster.table.layout
        cluster.set_node(a_node("n1", labels=ZONED))
        assert not cluster.table._labels
        assert cluster.table.layout > layout, "caches of codes in removed columns become invalid"
        assert cluster.table.label("key-1").get(0) == "x"
