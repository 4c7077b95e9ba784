"""The node table: rows, columns, marks."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from testkit.builders.objects import a_cluster
from testkit.builders.storage import claim

from berth.api.affinity import Affinity, PodAffinity, PodAffinityTerm
from berth.api.node import Taint
from berth.api.requests import RequestRules
from berth.api.selectors import LabelSelector
from berth.core.cluster.cache import Cluster
from berth.core.cluster.table.nodes import CPU_INDEX, NodeTable
from berth.testing.builders import a_node, a_pod, a_port

TEAM = Taint(key="team", effect="NoSchedule")


def changed(table: NodeTable, mark: object) -> list[int] | None:
    assert isinstance(mark, int)
    rows = table.changed_since(mark)  # type: ignore[arg-type] # a mark that went through an object
    return None if rows is None else rows.tolist()


def test_a_row_is_reused_after_its_node_is_deleted() -> None:
    table = NodeTable()
    rows = [table.set_node(a_node(name)) for name in ("a", "b", "c")]
    assert table.set_node(a_node("b", cpu="1")) == rows[1]
    table.remove_node("b")
    assert table.row_of("b") is None
    assert table.set_node(a_node("d", labels={"k": "v"})) == rows[1]
    assert table.live_rows().tolist() == sorted(rows)
    assert table.name(rows[1]) == "d"


def test_nothing_of_a_node_is_left_on_its_row() -> None:
    table = NodeTable()
    row = table.set_node(a_node("a", labels={"zone": "z"}, taints=[TEAM], unschedulable=True, images=[(["i:1"], 5)]))
    assert table.label("zone").get(row) == "z"
    table.remove_node("a")
    assert table.taints.get(row) == ()
    assert table.label("zone").get(row) is None
    assert not table.unschedulable[row]
    assert table.images.get("i:1") is None
    assert table.allocatable[:, row].tolist() == [0] * len(table.allocatable)
    assert table.allowed_pods[row] == 0


def test_the_table_grows_with_all_its_columns() -> None:
    table = NodeTable()
    table.set_node(a_node("n0", labels={"zone": "z0"}))
    zone = table.label("zone")
    for i in range(300):
        table.set_node(a_node(f"n{i}", cpu=str(i), labels={"zone": f"z{i % 3}"}, taints=[TEAM] if i % 2 else []))
    row = table.row_of("n299")
    assert row is not None
    assert (table.allocatable[CPU_INDEX, row], zone.get(row), table.taints.get(row)) == (299_000, "z2", (TEAM,))
    assert len(table) == 300
    assert {len(column) for column in (table.live, table.pod_count, zone.codes, table.taints.codes)} == {
        len(table.live)
    }


def test_a_resource_gets_a_column_when_it_is_first_named() -> None:
    table = NodeTable()
    assert table.resource_index("example.com/a") is None
    for i in range(9):
        table.set_node(a_node("n", allocatable={f"example.com/r{i}": str(i), "storage": "1"}))
    index = table.resource_index("example.com/r8")
    assert index is not None
    assert table.allocatable[index, 0] == 8
    assert table.resource_index("storage") is None


def test_a_label_column_is_made_late_and_kept_up_to_date() -> None:
    table = NodeTable()
    table.set_node(a_node("a", labels={"zone": "x"}))
    table.set_node(a_node("b"))
    zone = table.label("zone")
    assert [zone.get(row) for row in (0, 1)] == ["x", None]
    table.set_node(a_node("b", labels={"zone": "y"}))
    assert zone.get(1) == "y"
    assert table.label("zone") is zone


def test_labels_and_resources_that_only_pods_name_take_no_columns() -> None:
    cluster = a_cluster([a_node("a", labels={"zone": "x"}, allocatable={"example.com/gpu": "4"})])
    table = cluster.table
    unknown = {id(table.label(f"key-{i}")) for i in range(1000)}
    assert len(unknown) == 1
    assert table.label("key-1").codes_of(table.live_rows()).tolist() == [0]
    asked = {f"example.com/r{i}": "1" for i in range(1000)}
    cluster.add_pod(a_pod("p", on="a", requests=asked))
    assert not table.resources() & asked.keys()
    assert len(table.requested) < 10


def test_a_label_that_no_node_has_any_more_takes_no_column() -> None:
    table = NodeTable()
    for name in ("a", "b"):
        table.set_node(a_node(name, labels={"zone": "x", "disk": name}))
    zone = table.label("zone")
    disk = table.label("disk")
    table.set_node(a_node("a", labels={"zone": "x"}))
    table.remove_node("b")
    assert table.label("zone") is zone
    assert table.label("disk") is not disk
    assert table.label("disk") is table.label("unheard-of")


def test_earlier_requests_count_once_a_node_offers_the_resource() -> None:
    cluster = a_cluster([a_node("a")], [a_pod(name, on="a", requests={"example.com/gpu": "2"}) for name in ("p", "q")])
    assert cluster.table.resource_index("example.com/gpu") is None
    cluster.set_node(a_node("b", allocatable={"example.com/gpu": "4"}))
    assert cluster.table.usage("a")["example.com/gpu"] == 4
    cluster.remove_pod(a_pod("p", on="a"))
    assert cluster.table.usage("a")["example.com/gpu"] == 2
    cluster.validate()


def test_a_mark_gives_the_rows_that_changed_after_it() -> None:
    cluster = a_cluster([a_node("a"), a_node("b"), a_node("c")])
    table = cluster.table
    mark = cluster.table.mark()
    assert changed(table, mark) == []
    cluster.add_pod(a_pod("p", on="b"))
    cluster.set_node(a_node("a", cpu="1"))
    cluster.remove_pod(a_pod("p", on="b"))
    assert changed(table, mark) == [1, 0]
    cluster.remove_node("a")
    assert changed(table, mark) == [1, 0], "a row that lost its node was touched, too"


def test_a_mark_from_too_long_ago_means_all_rows() -> None:
    table = NodeTable()
    old = table.mark()
    for _ in range(70_000):
        table.changes.touch(0)
    assert changed(table, old) is None


def test_a_change_that_was_undone_is_logged_too() -> None:
    cluster = a_cluster([a_node("a")], [a_pod("p", on="a", cpu="1")])
    table = cluster.table
    mark = cluster.table.mark()
    info = table.pods(0)[a_pod("p").uid]
    table.remove_pod(info.uid, "a")
    assert table.usage("a") == {}
    table.add_pod(info, "a")
    assert changed(table, mark)
    cluster.validate()


def test_ports_are_free_once_every_pod_that_took_them_is_gone() -> None:
    cluster = a_cluster([a_node("a")], [a_pod(name, on="a", ports=[a_port(80)]) for name in ("p", "q")])
    cluster.remove_pod(a_pod("p", on="a"))
    assert len(cluster.table.ports(0)) == 1
    cluster.remove_pod(a_pod("q", on="a"))
    assert cluster.table.ports(0) == {}
    assert cluster.table.rows_with_ports() == {}


def test_a_pod_that_is_not_there_cannot_be_taken_off() -> None:
    table = NodeTable()
    table.set_node(a_node("a"))
    with pytest.raises(KeyError, match="no corresponding pod uid-of-default-p in pods of node a"):
        table.remove_pod(a_pod("p").uid, "a")


@given(st.lists(st.tuples(st.integers(0, 5), st.integers(0, 3), st.booleans()), max_size=40))
@settings(deadline=None)
def test_columns_match_the_node_objects(story: list[tuple[int, int, bool]]) -> None:
    table = NodeTable()
    for number, version, stays in story:
        name = f"n{number}"
        if stays or table.row_of(name) is None:
            table.set_node(
                a_node(
                    name, cpu=str(version), labels={"zone": f"z{version}"} if version else {}, taints=[TEAM][:version]
                )
            )
        else:
            table.remove_node(name)
    for row in table.live_rows().tolist():
        node = table.node(row)
        assert table.row_of(node.metadata.name) == row
        assert table.allocatable[CPU_INDEX, row] == 1000 * int(node.status.allocatable["cpu"])
        assert table.label("zone").get(row) == node.metadata.labels.get("zone")
        assert table.taints.get(row) == node.spec.taints
    assert not any(table.allocatable[:, row].any() for row in range(len(table.live)) if not table.live[row])


def test_the_table_grows_in_proportion_to_the_number_of_resources() -> None:
    table = NodeTable()
    table.set_node(a_node(allocatable={f"example.com/r{i}": "1" for i in range(9)}))
    assert len(table.allocatable) <= 2 * len(table.resources())


def test_huge_earlier_requests_fill_a_node_that_starts_to_offer_the_resource() -> None:
    cluster = Cluster(RequestRules(saturates=True))
    for name in ("p", "q"):
        cluster.add_pod(a_pod(name, on="a", requests={"example.com/gpu": "8E"}))
    cluster.set_node(a_node("a", allocatable={"example.com/gpu": "4"}))
    assert cluster.table.usage("a")["example.com/gpu"] == 2**63 - 1


def test_a_replay_gives_each_node_its_recorded_row() -> None:
    recorded = a_cluster(map(a_node, "abc")).table
    recorded.remove_node("b")
    replayed = NodeTable()
    replayed.restore_row_use(*recorded.row_use())
    rows = {name: replayed.set_node(a_node(name)) for name in ("c", "new", "a")}
    assert rows == {"a": 0, "new": 1, "c": 2}


AVOIDS_ALL = PodAffinity(
    required_during_scheduling_ignored_during_execution=(
        PodAffinityTerm(label_selector=LabelSelector(), topology_key="zone"),
    )
)


@pytest.mark.parametrize(
    "spec",
    [{"affinity": Affinity(pod_anti_affinity=AVOIDS_ALL)}, {"volumes": (claim("data"),)}],
    ids=["an anti-affinity", "a volume"],
)
def test_the_indexes_follow_an_update_that_adds_or_removes(spec) -> None:
    cluster = a_cluster([a_node("a", labels={"zone": "z"})], [a_pod(on="a")])
    for pod in (a_pod(on="a", spec=spec), a_pod(on="a")):
        cluster.update_pod(pod)
        assert cluster.table.index_errors() == []
