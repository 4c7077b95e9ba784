"""NodeVolumeLimits."""

from collections.abc import Mapping
from itertools import permutations
from typing import Any

import pytest
from testkit.builders.objects import a_cluster, a_handle, rows_of, started
from testkit.builders.storage import (
    a_claim,
    a_class,
    a_csi_driver,
    a_csi_node,
    a_pod_with,
    a_volume,
    an_attachment,
    azure_share,
    claim,
    ebs,
    ephemeral,
    gce,
    inline_csi,
    iscsi,
    with_objects,
)
from testkit.drivers.single_plugin import hinted, judged, pre_filtered, what_if_view

from berth.api.pod import Pod, PortworxVolumeSource, Volume
from berth.api.storage import CsiNode
from berth.core.cluster.cache import Cluster
from berth.core.cluster.table.node_view import NodeView
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.events import ASSIGNED_POD_DELETE, Action, ClusterEvent, Hint, HintError, Resource
from berth.core.framework.status import SKIP, SUCCESS, PluginError, Status, unresolvable, unschedulable
from berth.core.plugins.node_volume_limits.plugin import NodeVolumeLimits
from berth.testing.builders import a_node, a_pod

DRIVER = "disks.example.com"
AMAZON = "ebs.csi.aws.com"
FULL = unschedulable("node(s) exceed max volume count")
DELETED = ClusterEvent(Resource.VOLUME_ATTACHMENT, Action.DELETE)


def bound(name: str, *, driver: str = DRIVER, handle: str | None = None) -> list[Any]:
    """A claim and its volume, which have the same name."""
    mine = a_claim(name, volume=name)
    return [mine, a_volume(name, claimed_by=mine, driver=driver, handle=handle)]


def a_world(*objects: Any, pods: tuple[Pod, ...] = (), limit: int | None = 1, nodes: int = 1) -> Cluster:
    """Nodes on which a driver has a limit, with some pods on the first."""
    names = [f"n{i}" for i in range(1, nodes + 1)]
    drivers = [a_csi_node(name, {DRIVER: limit, AMAZON: limit}) for name in names]
    return with_objects(a_cluster([a_node(name) for name in names], pods), *drivers, *objects)


def answer(cluster: Cluster, *volumes: Volume, minor: str = "1.37") -> list[Status]:
    return judged(started(NodeVolumeLimits, a_handle(cluster, minor=minor)), cluster, a_pod_with(*volumes))


def user(*volumes: Volume, name: str = "user") -> Pod:
    return a_pod_with(*volumes, name=name, on="n1")


def test_a_node_takes_as_many_volumes_as_the_driver_can_attach() -> None:
    objects = [each for name in "abc" for each in bound(name)]
    cluster = a_world(*objects, pods=(user(claim("a")),), limit=2, nodes=2)
    assert answer(cluster, claim("b")) == [SUCCESS, SUCCESS]
    assert answer(cluster, claim("b"), claim("c")) == [FULL, SUCCESS]


def test_a_volume_counts_once_on_a_node_however_many_pods_use_it() -> None:
    cluster = a_world(*bound("a"), pods=(user(claim("a")), user(claim("a"), name="another")))
    assert answer(cluster, claim("a")) == [SUCCESS]


def test_two_claims_for_one_disk_count_once() -> None:
    cluster = a_world(*bound("a", handle="disk"), *bound("b", handle="disk"), pods=(user(claim("a")),))
    assert answer(cluster, claim("b")) == [SUCCESS]


def test_a_volume_that_is_attached_without_a_pod_counts() -> None:
    cluster = a_world(*bound("a"), *bound("b"), an_attachment(volume="a"), nodes=2)
    assert answer(cluster, claim("b")) == [FULL, SUCCESS]


def test_a_volume_that_is_attached_for_a_pod_counts_once() -> None:
    objects = [*bound("a"), *bound("b"), an_attachment(volume="a")]
    assert answer(a_world(*objects, pods=(user(claim("a")),), limit=2), claim("b")) == [SUCCESS]


ODD_ATTACHMENTS: Mapping[str, Any] = {
    "of no volume": an_attachment(volume=None),
    "of a volume that is gone": an_attachment(volume="gone"),
    "of no pod": an_attachment(attacher="", volume="a"),
    "of another driver": an_attachment(attacher=AMAZON, volume="a"),
    "elsewhere": an_attachment(node="n2", volume="a"),
}


@pytest.mark.parametrize("attachment", ODD_ATTACHMENTS.values(), ids=ODD_ATTACHMENTS.keys())
def test_attachments_that_do_not_count(attachment: Any) -> None:
    assert answer(a_world(*bound("a"), *bound("b"), attachment), claim("b")) == [SUCCESS]


def test_other_drivers_and_drivers_without_a_limit_do_not_count() -> None:
    there = (user(claim("a")),)
    assert answer(a_world(*bound("a"), *bound("b", driver=AMAZON), pods=there), claim("b")) == [SUCCESS]
    assert answer(a_world(*bound("a"), *bound("b"), pods=there, limit=None), claim("b")) == [SUCCESS]


UNBOUND: Mapping[str, tuple[Any, bool]] = {
    "through its class": (a_claim("b", class_name="standard"), True),
    "with a volume that is gone, through its class": (a_claim("b", volume="gone", class_name="standard"), True),
    "of no class": (a_claim("b"), False),
    "of a class that is missing": (a_claim("b", class_name="gone"), False),
    "through the class of a driver with a successor": (a_claim("b", class_name="amazon"), True),
    "through the class of a driver whose successor is not in charge": (a_claim("b", class_name="azure"), False),
}


@pytest.mark.parametrize(("own", "counts"), UNBOUND.values(), ids=UNBOUND.keys())
def test_a_claim_without_a_volume_counts(own: Any, counts: bool) -> None:
    classes = [
        a_class("standard", provisioner=DRIVER),
        a_class("amazon", provisioner="kubernetes.io/aws-ebs"),
        a_class("azure", provisioner="kubernetes.io/azure-file"),
    ]
    assert answer(a_world(own, *classes, limit=0), claim("b")) == [FULL if counts else SUCCESS]


def test_in_tree_disks_count_on_nodes_with_a_csi_node() -> None:
    cluster = a_world(limit=0)
    assert answer(cluster, ebs("vol-1")) == [FULL]
    assert answer(cluster, iscsi("iqn")) == [SUCCESS]
    assert answer(cluster, azure_share()) == [SUCCESS]
    assert answer(a_cluster([a_node("n1")]), ebs("vol-1")) == [SUCCESS]


def test_a_persistent_volume_of_a_driver_with_a_successor_counts_as_its_disk() -> None:
    mine = a_claim("b", volume="b")
    disk = a_volume("b", source={"aws_elastic_block_store": ebs("aws://z/vol-1").aws_elastic_block_store})
    assert answer(a_world(mine, disk, limit=0), claim("b")) == [FULL]
    assert answer(a_world(mine, disk, pods=(user(ebs("vol-1")),)), claim("b")) == [SUCCESS]
    odd = a_volume("b", source={"aws_elastic_block_store": ebs("aws://z/odd").aws_elastic_block_store})
    assert answer(a_world(mine, odd, limit=0), claim("b")) == [SUCCESS], "no pod knows the disk"


def test_claims_made_for_pods_count() -> None:
    pod = a_pod_with(ephemeral("scratch"))
    cluster = a_world(a_claim("web-scratch", class_name="standard", owner=pod), a_class(provisioner=DRIVER), limit=0)
    assert judged(started(NodeVolumeLimits, a_handle(cluster)), cluster, pod) == [FULL]


def test_a_claim_that_is_missing_rejects_every_node() -> None:
    text = 'looking up PVC default/b: persistentvolumeclaim "b" not found'
    assert answer(a_world(nodes=2), claim("b")) == [unresolvable(text), unresolvable(text)]
    assert answer(a_world(*bound("b"), pods=(user(claim("gone")),)), claim("b")) == [SUCCESS], "others may lack theirs"


FAULTS: Mapping[str, tuple[Volume, str]] = {
    "a claim without a name": (claim(""), "PersistentVolumeClaim had no name"),
    "a claim of another pod": (
        ephemeral("scratch"),
        r"PVC default/web-scratch was not created for pod default/web \(pod is not owner\)",
    ),
    "a disk that is none": (ebs("aws://zone/odd"), r"converting volume\(disk\) from inline to csi"),
}


@pytest.mark.parametrize(("volume", "words"), FAULTS.values(), ids=FAULTS.keys())
def test_a_malformed_volume_is_an_error(volume: Volume, words: str) -> None:
    cluster = a_world(a_claim("web-scratch"))
    with pytest.raises(PluginError, match=words):
        answer(cluster, volume)


def test_a_placed_pod_with_a_malformed_volume_is_an_error_only_on_its_node() -> None:
    objects = [*bound("a"), *bound("b"), a_claim("user-scratch")]
    cluster = a_world(*objects, pods=(user(ephemeral("scratch")),), nodes=2)
    plugin = started(NodeVolumeLimits, a_handle(cluster))
    info = cluster.info(a_pod_with(claim("b")))
    state = CycleState()
    plugin.pre_filter(state, info)
    assert plugin.filter(state, info, NodeView(rows_of(cluster, ["n2"]))).tolist() == [0]
    faulty = [user(ephemeral("scratch"))]
    assert plugin.filter(state, info, what_if_view(cluster, removed=faulty)).tolist() == [0, 0]
    with pytest.raises(PluginError, match="was not created for pod"):
        plugin.filter(state, info, what_if_view(cluster, removed=faulty, added=faulty))
    with pytest.raises(PluginError, match=r"PVC default/user-scratch was not created for pod default/user"):
        plugin.filter(state, info, NodeView(rows_of(cluster)))
    cluster.remove_pod(user(ephemeral("scratch")))
    assert plugin.filter(state, info, NodeView(rows_of(cluster))).tolist() == [0, 0]


def test_pods_without_countable_volumes_are_skipped() -> None:
    cluster = a_world()
    plugin = started(NodeVolumeLimits, a_handle(cluster))
    for volumes in ([], [iscsi("iqn")], [inline_csi(DRIVER)]):
        assert pre_filtered(plugin, cluster, a_pod_with(*volumes))[0] == SKIP


def test_filter_out_of_turn_is_an_error() -> None:
    cluster = a_world()
    with pytest.raises(PluginError, match="PreFilterNodeVolumeLimits"):
        started(NodeVolumeLimits, a_handle(cluster)).filter(
            CycleState(), cluster.info(a_pod()), NodeView(rows_of(cluster))
        )


MISSING: Mapping[str, tuple[Any, bool]] = {
    "it asks that its pods keep away": (a_csi_driver("other.example.com", prevents=True), True),
    "it does not ask": (a_csi_driver("other.example.com", prevents=False), False),
    "it does not say": (a_csi_driver("other.example.com"), False),
    "it is not known": (a_csi_driver("unrelated.example.com", prevents=True), False),
}


@pytest.mark.parametrize("minor", ["1.36", "1.37"])
@pytest.mark.parametrize(("driver", "keeps_away"), MISSING.values(), ids=MISSING.keys())
def test_a_driver_that_is_not_installed(driver: Any, keeps_away: bool, minor: str) -> None:
    cluster = a_world(*bound("b", driver="other.example.com"), driver)
    told = unschedulable("other.example.com CSI driver is not installed on the node")
    assert answer(cluster, claim("b"), minor=minor) == [told if keeps_away and minor == "1.37" else SUCCESS]


def test_a_node_without_a_csi_node_has_no_drivers() -> None:
    nodes = a_cluster([a_node("n1")])
    cluster = with_objects(nodes, *bound("b"), a_csi_driver(DRIVER, prevents=True))
    told = unschedulable(f"{DRIVER} CSI driver is not installed on the node")
    assert answer(cluster, claim("b")) == [told]
    with_objects(cluster, a_csi_driver(AMAZON, prevents=True))
    assert answer(cluster, ebs("vol-1")) == [SUCCESS], "disks of a driver with a successor do not count there"


def test_added_pods_count_only_in_the_what_if() -> None:
    cluster = a_world(*bound("a"), *bound("b"))
    plugin = started(NodeVolumeLimits, a_handle(cluster))
    info = cluster.info(a_pod_with(claim("b")))
    state = CycleState()
    plugin.pre_filter(state, info)
    rows = rows_of(cluster)
    assert plugin.filter(state, info, what_if_view(cluster, added=[user(claim("a"))])).tolist() == [1]
    assert plugin.filter(state, info, what_if_view(cluster, added=[user(claim("b"))])).tolist() == [0], "it is shared"
    assert plugin.filter(state, info, NodeView(rows)).tolist() == [0]


CSI_NODES: Mapping[str, tuple[CsiNode | None, CsiNode, Hint]] = {
    "a new one": (None, a_csi_node(), Hint.QUEUE),
    "a higher limit": (a_csi_node(drivers={DRIVER: 1}), a_csi_node(drivers={DRIVER: 2}), Hint.QUEUE),
    "a higher limit of one of two drivers": (
        a_csi_node(drivers={"other": 2, DRIVER: 1}),
        a_csi_node(drivers={"other": 1, DRIVER: 2}),
        Hint.QUEUE,
    ),
    "a lower limit": (a_csi_node(drivers={DRIVER: 2}), a_csi_node(drivers={DRIVER: 1}), Hint.SKIP),
    "the same limit": (a_csi_node(drivers={DRIVER: 2}), a_csi_node(drivers={DRIVER: 2}), Hint.SKIP),
    "a new driver": (a_csi_node(), a_csi_node(drivers={DRIVER: 1}), Hint.QUEUE),
    "a new driver without a limit": (a_csi_node(), a_csi_node(drivers={DRIVER: None}), Hint.SKIP),
    "a limit that is gone": (a_csi_node(drivers={DRIVER: 1}), a_csi_node(drivers={DRIVER: None}), Hint.SKIP),
}


@pytest.mark.parametrize(("old", "new", "hint"), CSI_NODES.values(), ids=CSI_NODES.keys())
def test_hint_for_drivers_of_a_node(old: CsiNode | None, new: CsiNode, hint: Hint) -> None:
    cluster = a_cluster()
    event = ClusterEvent(Resource.CSI_NODE, Action.ADD if old is None else Action.UPDATE)
    assert hinted(started(NodeVolumeLimits, a_handle(cluster)), event, cluster, a_pod(), old, new) == hint


GONE: Mapping[str, tuple[Pod, Hint]] = {
    "no volumes": (a_pod("gone", on="n1"), Hint.SKIP),
    "a claim": (a_pod_with(claim("x"), name="gone", on="n1"), Hint.QUEUE),
    "a claim that was made for it": (a_pod_with(ephemeral("x"), name="gone", on="n1"), Hint.QUEUE),
    "a disk of a driver with a successor": (a_pod_with(gce("x"), name="gone", on="n1"), Hint.QUEUE),
    "another disk": (a_pod_with(iscsi("x"), name="gone", on="n1"), Hint.SKIP),
    "it was nowhere": (a_pod_with(claim("x"), name="gone"), Hint.SKIP),
    "it was promised a node": (a_pod_with(claim("x"), name="gone", nominated="n1"), Hint.QUEUE),
}


@pytest.mark.parametrize(("gone", "hint"), GONE.values(), ids=GONE.keys())
def test_hint_for_pods_that_go_away(gone: Pod, hint: Hint) -> None:
    cluster = a_cluster()
    assert (
        hinted(started(NodeVolumeLimits, a_handle(cluster)), ASSIGNED_POD_DELETE, cluster, a_pod(), gone, None) == hint
    )


DETACHED: Mapping[str, tuple[tuple[Volume, ...], Hint]] = {
    "no volumes": ((), Hint.SKIP),
    "a claim": ((claim("x"),), Hint.QUEUE),
    "a claim that is made for it": ((ephemeral("x"),), Hint.SKIP),
    "a disk that the driver took over": ((ebs("vol-1"),), Hint.QUEUE),
    "a disk of another driver": ((gce("disk"),), Hint.SKIP),
}


@pytest.mark.parametrize(("volumes", "hint"), DETACHED.values(), ids=DETACHED.keys())
def test_hint_for_volumes_that_are_detached(volumes: tuple[Volume, ...], hint: Hint) -> None:
    cluster = a_cluster()
    gone = an_attachment(attacher=AMAZON)
    plugin = started(NodeVolumeLimits, a_handle(cluster))
    assert hinted(plugin, DELETED, cluster, a_pod_with(*volumes), gone, None) == hint


def test_the_hint_fails_for_a_malformed_disk() -> None:
    cluster = a_cluster()
    plugin = started(NodeVolumeLimits, a_handle(cluster))
    pod = a_pod_with(ebs("aws://zone/odd"))
    with pytest.raises(HintError, match="invalid format"):
        hinted(plugin, DELETED, cluster, pod, an_attachment(), None)


def test_hint_for_claims_looks_also_at_claims_made_for_the_pod() -> None:
    cluster = a_cluster()
    plugin = started(NodeVolumeLimits, a_handle(cluster))
    pod = a_pod_with(claim("data"), ephemeral("scratch"))
    event = ClusterEvent(Resource.PERSISTENT_VOLUME_CLAIM, Action.ADD)
    answers = [hinted(plugin, event, cluster, pod, None, a_claim(name)) for name in ("data", "web-scratch", "other")]
    assert answers == [Hint.QUEUE, Hint.QUEUE, Hint.SKIP]


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("order", list(permutations(["pod", "claim", "volume", "node"])), ids="-".join)
def test_volumes_are_counted_as_objects_arrive(order: tuple[str, ...]) -> None:
    cluster = a_cluster()
    names = [f"n{number}" for number in range(150)]
    attached = started(NodeVolumeLimits, a_handle(cluster))._attached
    for kind in order:
        for name in names:
            if kind == "pod":
                cluster.add_pod(a_pod_with(claim(name), name=name, on=name))
            elif kind == "node":
                cluster.set_node(a_node(name))
                with_objects(cluster, a_csi_node(name, {"d": 1}))
            else:
                with_objects(cluster, a_claim(name, volume=name) if kind == "claim" else a_volume(name, driver="d"))
        assert len(attached._changed_pods) + len(attached._changed_nodes) <= 128
    attached.update()
    assert attached.used("d", NodeView(cluster.table.live_rows())).tolist() == [1] * 150


@pytest.mark.parametrize(("minor", "unlisted"), [("1.35", SUCCESS), ("1.36", FULL)])
def test_before_1_36_portworx_counts_only_where_it_is_listed_as_migrated(minor: str, unlisted: Status) -> None:
    driver = "pxd.portworx.com"
    one, two = (Volume(name="disk", portworx_volume=PortworxVolumeSource(volume_id=each)) for each in "12")
    listed = a_csi_node("n1", {driver: 1}, migrated="kubernetes.io/gce-pd,kubernetes.io/portworx-volume")
    other = a_csi_node("n2", {driver: 0, AMAZON: 0}, migrated="kubernetes.io/gce-pd")
    cluster = a_world(listed, other, pods=(user(one),), nodes=2)
    plugin = started(NodeVolumeLimits, a_handle(cluster, minor=minor))
    assert judged(plugin, cluster, a_pod_with(two)) == [FULL, unlisted]
    assert judged(plugin, cluster, a_pod_with(ebs("vol-1")), ["n2"]) == [FULL], "other plugins need not be listed"
    with_objects(cluster, *bound("b", driver=driver), a_csi_node("n1", {driver: 1}))
    assert judged(plugin, cluster, a_pod_with(claim("b")), ["n1"]) == [unlisted], "the disk of the running pod"


@pytest.mark.parametrize(("minor", "fits"), [("1.35", False), ("1.36", True)])
def test_drivers_must_ask_to_be_required_since_1_36(minor: str, fits: bool) -> None:
    cluster = a_world(*bound("b", driver="other.example.com"), a_csi_driver("other.example.com"))
    plugin = started(NodeVolumeLimits, a_handle(cluster, minor=minor, gates={"VolumeLimitScaling": True}))
    assert judged(plugin, cluster, a_pod_with(claim("b")))[0].ok is fits
