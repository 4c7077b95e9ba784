"""`Cluster.suppose` undoes exactly its own changes."""

import pytest

from berth.core.cluster.cache import Cluster
from berth.core.cluster.reservations.node_reservations import NodeReservation
from berth.core.cluster.reservations.virtual_pods import ReservationKind, virtual_pod_for
from berth.testing.builders import a_node, a_pod


def a_cluster(*names):
    cluster = Cluster()
    cluster.set_node(a_node("n1"))
    pods = [cluster.info(a_pod(name)).on("n1") for name in names]
    for pod in pods:
        cluster.add_pod(pod.pod)
    return cluster, pods


def reserve(cluster, name):
    reservation = NodeReservation(owner=name, owner_name=name, precedence=(), until_s=0)
    virtual_pod = virtual_pod_for(cluster.info(a_pod(name)), "n1", ReservationKind.LOST_MEMBER)
    cluster.reservations.add(reservation, virtual_pod)
    return reservation


def on_node(cluster):
    return [pod.pod.metadata.name for pod in cluster.table.pods(cluster.table.row_of("n1")).values()]


def reserved(cluster):
    return {pod.pod.metadata.name for pod in cluster.nominations.pods_on("n1")}


def test_each_of_two_nested_blocks_restores_its_own_pods_in_their_order():
    cluster, (a, b, _, _) = a_cluster("a", "b", "c", "d")
    with cluster.suppose(without=[a]):
        with cluster.suppose(without=[b], added=[cluster.info(a_pod("new")).on("n1")]):
            assert on_node(cluster) == ["c", "d", "new"]
        assert (on_node(cluster), cluster.is_dry_run) == (["b", "c", "d"], True)
    assert (on_node(cluster), cluster.is_dry_run) == (["a", "b", "c", "d"], False)
    cluster.validate()


def test_a_block_leaves_open_what_the_attempt_around_it_has_opened():
    cluster, _ = a_cluster()
    own, other, _ = (reserve(cluster, name) for name in ("own", "other", "third"))
    cluster.reservations.open(own)
    with cluster.suppose(ignoring=[own, other]):
        assert reserved(cluster) == {"third"}
    assert reserved(cluster) == {"other", "third"}
    cluster.reservations.close()
    assert reserved(cluster) == {"own", "other", "third"}


def test_an_error_in_the_block_undoes_its_later_changes_too():
    cluster, (a, b) = a_cluster("a", "b")
    reservation = reserve(cluster, "own")

    def fail():
        with cluster.suppose(without=[b]) as supposition:
            supposition.remove([a])
            cluster.reservations.allow_bypass([reservation])
            raise KeyError

    with pytest.raises(KeyError):
        fail()
    assert on_node(cluster) == ["a", "b"]
    assert cluster.nominations.pods() == reservation.virtual_pods
