"""Masks over all nodes agree with matching node by node."""

from hypothesis import given, settings
from hypothesis import strategies as st
from testkit.builders.objects import a_cluster

from berth.api.affinity import NodeSelector, NodeSelectorTerm, PreferredSchedulingTerm
from berth.api.node_selectors import PreferredTerm, compile_node_selector, compile_preferred
from berth.core.cluster.pods import PodInfo
from berth.core.plugins.helpers.node_selection import allowed_rows, preferred_weights, selector_mask
from berth.testing.builders import a_node, a_pod, a_term

WORDS = ["a", "b", "3", "12", "-5"]
keys = st.sampled_from(["zone", "size", "unheard-of"])
words = st.sampled_from(WORDS)
listed = st.tuples(keys, st.sampled_from(["In", "NotIn"]), st.lists(words, min_size=1, max_size=3))
bare = st.tuples(keys, st.sampled_from(["Exists", "DoesNotExist"]), st.just(list[str]()))
compared = st.tuples(keys, st.sampled_from(["Gt", "Lt"]), st.sampled_from([["3"], ["0"], ["100"], ["x"]]))
named = st.tuples(
    st.sampled_from(["metadata.name", "metadata.uid"]),
    st.sampled_from(["In", "NotIn"]),
    st.sampled_from([["n1"], ["n9"], ["gone"], [""]]),
)
terms = st.builds(
    lambda labels, fields: a_term(*labels, fields=fields),
    st.lists(listed | bare | compared, max_size=3),
    st.lists(named, max_size=2),
)
nodes = st.lists(st.dictionaries(st.sampled_from(["zone", "size"]), words), min_size=9, max_size=12)


@given(nodes, st.lists(terms, min_size=1, max_size=5))
@settings(deadline=None)
def test_masks_give_the_same_result_as_matching_each_node(
    labels: list[dict[str, str]], some: list[NodeSelectorTerm]
) -> None:
    many = tuple(some)
    table = a_cluster(a_node(f"n{i}", labels=own) for i, own in enumerate(labels)).table
    rows = table.live_rows()
    selector = compile_node_selector(NodeSelector(node_selector_terms=many))
    want = [selector.matches(table.node(row)) for row in rows.tolist()]
    assert selector_mask(table, selector, rows).tolist() == want
    wishes = tuple(PreferredSchedulingTerm(weight=i % 100 + 1, preference=term) for i, term in enumerate(many))
    preferred = [each for i in range(len(many)) for each in _compiled(wishes[i : i + 1])]
    want_weights = [
        sum(each.weight for each in preferred if each.term.matches(f"n{row}", labels[row])) for row in rows.tolist()
    ]
    assert preferred_weights(table, preferred, rows).tolist() == want_weights


def test_a_large_pod_sees_each_change_of_a_label() -> None:
    table = a_cluster(a_node(f"n{i}", labels={"rack": f"{i}"}) for i in range(12)).table
    racks = a_term(("rack", "In", [f"{i}" for i in range(2, 20_000)]), ("rack", "Lt", ["11"]))
    pod = PodInfo(a_pod(required=[racks]))
    assert pod.is_large
    assert allowed_rows(table, pod, table.live_rows()).nonzero()[0].tolist() == list(range(2, 11))
    table.set_node(a_node("n11", labels={"rack": "5"}))
    table.set_node(a_node("n2"))
    assert allowed_rows(table, pod, table.live_rows()).nonzero()[0].tolist() == list(range(3, 12))


def _compiled(wish: tuple[PreferredSchedulingTerm, ...]) -> tuple[PreferredTerm, ...]:
    try:
        return compile_preferred(wish)
    except ValueError:
        return ()
