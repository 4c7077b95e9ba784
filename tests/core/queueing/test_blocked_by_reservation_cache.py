"""The cached check for free resources on reserved nodes follows each change of the nodes and reservations."""

from berth.core.cluster.cache import Cluster
from berth.core.cluster.reservations.node_reservations import NodeReservation
from berth.core.cluster.reservations.virtual_pods import ReservationKind, virtual_pod_for
from berth.core.queueing.blocked_by_reservation import BlockedByReservation
from berth.core.queueing.pending_reports import Reports
from berth.core.queueing.stale_kinds import StaleKinds
from berth.testing.builders import a_node, a_pod


def test_a_used_cache_answers_like_a_new_one():
    cluster = Cluster()
    for name in ("n1", "n2"):
        cluster.set_node(a_node(name, cpu="4"))
    pods = [cluster.info(a_pod(cpu=cpu)) for cpu in ("2", "4")]
    running = a_pod("running", cpu="1", on="n1")

    def reserve(node):
        reservation = NodeReservation(owner=node, owner_name=node, precedence=(), until_s=0)
        virtual_pod = virtual_pod_for(cluster.info(a_pod(node)), node, ReservationKind.LOST_MEMBER)
        cluster.reservations.add(reservation, virtual_pod)

    def new_check():
        return BlockedByReservation(cluster.reservations, Reports(StaleKinds(cluster)), float)

    def owners(check):
        return [{each.owner for each in check.with_free_resources_for(cluster.table, [pod])} for pod in pods]

    changes = (
        lambda: reserve("n1"),
        lambda: cluster.add_pod(running),
        lambda: reserve("n2"),
        lambda: cluster.set_node(a_node("n2", cpu="1")),
        lambda: cluster.remove_pod(running),
    )
    used = new_check()
    sizes = []
    for change in changes:
        change()
        assert owners(used) == owners(new_check())
        sizes.append(list(map(len, owners(used))))
    assert sizes == [[1, 1], [1, 0], [2, 1], [1, 0], [1, 1]]
