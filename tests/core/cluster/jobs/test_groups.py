"""The pod group APIs map to one model, which is updated as pods change."""

from typing import Any

import pytest
from testkit.builders.groups import a_composite, a_custom_group, a_group, a_member, succeeded
from testkit.builders.queues import terminating

from berth.api.groups import GROUP_LABEL
from berth.core.cluster.cache import Cluster
from berth.core.cluster.jobs.group_kinds import COMPOSITE_POD_GROUP, CUSTOM_POD_GROUP, POD_GROUP, SUCCEEDED_POD
from berth.core.cluster.jobs.group_specs import Form
from berth.core.cluster.jobs.groups import Groups
from berth.testing.builders import a_pod


def with_groups() -> tuple[Cluster, Groups]:
    cluster = Cluster()
    cluster.groups.switch_on((POD_GROUP, COMPOSITE_POD_GROUP), {}, max_depth=4)
    return cluster, cluster.groups


@pytest.mark.parametrize(
    ("mode", "is_all"), [("Pod", False), ("PodGroup", True), ({"single": {}}, False), ({"all": {}}, True)]
)
def test_the_disruption_mode_is_read_in_both_versions(mode: Any, is_all: bool) -> None:
    cluster, groups = with_groups()
    cluster.objects.put(POD_GROUP, a_group(disruptionMode=mode))
    assert [group.spec.disrupts_all for group in groups] == [is_all]


def test_the_custom_resource_may_lack_a_minimum_and_have_numbers_as_amounts() -> None:
    cluster, groups = with_groups()
    cluster.objects.put(CUSTOM_POD_GROUP, a_custom_group(minResources={"cpu": 2}))
    assert [(group.spec.min_count, group.spec.min_resources) for group in groups] == [(1, {"cpu": "2"})]


def test_the_label_counts_only_in_some_profiles_and_per_namespace() -> None:
    cluster, groups = with_groups()
    for namespace in "ab":
        cluster.add_pod(a_pod(namespace, namespace=namespace, labels={GROUP_LABEL: "g"}, on="n1"))
    assert not list(groups)
    groups.switch_on(groups.kinds, {"default-scheduler": [Form.CUSTOM]}, max_depth=4)
    assert [group.bound for group in groups] == [1, 1]
    groups.switch_on(groups.kinds, {}, max_depth=4)
    assert not list(groups)


def test_assumed_members_do_not_start_a_group() -> None:
    cluster, groups = with_groups()
    cluster.objects.put(POD_GROUP, a_group("g", 1))
    [group] = groups
    pod = a_member("p", on="n1")
    cluster.assume(cluster.info(pod), "n1")
    assert (group.scheduled, group.bound, group.runs) == (1, 0, False)
    cluster.add_pod(pod)
    assert (group.scheduled, group.bound, group.runs) == (1, 1, True)


def test_succeeded_members_count_only_in_a_group_that_has_started() -> None:
    cluster, groups = with_groups()
    cluster.objects.put(POD_GROUP, a_group("g", 4))
    cluster.objects.put(SUCCEEDED_POD, succeeded(a_member("done")))
    [group] = groups
    assert group.missing == 4
    cluster.add_pod(a_member("p", on="n1"))
    assert group.missing == 2


def test_an_evicted_member_that_exits_with_0_does_not_count_as_succeeded() -> None:
    cluster, groups = with_groups()
    cluster.objects.put(POD_GROUP, a_group("g", 2))
    cluster.add_pod(a_member("running", on="n1"))
    cluster.objects.put(SUCCEEDED_POD, succeeded(terminating(a_member("evicted"))))
    [group] = groups
    assert (group.succeeded, group.missing) == (set(), 1)


@pytest.mark.parametrize(
    ("parents", "root"),
    [(["b", "c", None], "c"), (["b", "c", "d", None], "g"), (["b", "a"], "g"), (["a"], "g")],
    ids=["four levels", "five levels", "a cycle", "its own parent"],
)
def test_a_group_in_a_malformed_tree_stands_alone(parents: list[str | None], root: str) -> None:
    cluster, groups = with_groups()
    cluster.objects.put(POD_GROUP, a_group(parent="a"))
    leaf = next(iter(groups))
    for name, parent in zip("abcd", parents, strict=False):
        cluster.objects.put(COMPOSITE_POD_GROUP, a_composite(name, parent=parent))
    assert (groups.root(leaf).name, groups.is_malformed(groups.root(leaf))) == (root, root == "g")
    assert [it.name for it in groups if groups.root(it) is it and leaf in groups.tree(it)] == [root]
    for group in list(groups):
        cluster.objects.remove(group.kind, group.name, "default")
    assert not list(groups)


def test_the_index_of_placed_groups_equals_a_scan_after_each_change() -> None:
    cluster, groups = with_groups()
    for name in "ab":
        cluster.objects.put(POD_GROUP, a_group(name, 1))
    first = a_member("first", "b", on="n1")
    second = a_member("second", "b", on="n1")
    labelled = a_pod("labelled", labels={GROUP_LABEL: "custom"}, on="n1")
    changes = (
        lambda: cluster.add_pod(first),
        lambda: cluster.add_pod(second),
        lambda: cluster.assume(cluster.info(a_member("assumed", "a")), "n1"),
        lambda: cluster.add_pod(labelled),
        lambda: groups.switch_on(groups.kinds, {"default-scheduler": [Form.CUSTOM]}, max_depth=4),
        lambda: groups.switch_on(groups.kinds, {}, max_depth=4),
        lambda: cluster.remove_pod(first),
        lambda: cluster.remove_pod(second),
    )
    sizes = []
    for change in changes:
        change()
        assert groups.placed_by_arrival() == [group for group in groups if group.placed]
        sizes.append(len(groups.placed))
    assert sizes == [1, 1, 2, 2, 3, 2, 2, 1]
