"""An attempt may lift a reservation, entirely or for pods within their guarantee, until it ends."""

from berth.core.cluster.cache import Cluster
from berth.core.cluster.pods import PodInfo
from berth.core.cluster.reservations.node_reservations import NodeReservation, NodeReservations
from berth.core.cluster.reservations.nominations import Nominations
from berth.core.cluster.reservations.virtual_pods import ReservationKind, virtual_pod_for
from berth.testing.builders import a_pod

KIND = ReservationKind.STARVED_BORROWER


def one_reservation():
    nominations = Nominations()
    reservations = NodeReservations(nominations, Cluster().preemptions)
    reservation = NodeReservation(owner="default/web", owner_name="default/web", precedence=(), until_s=100)
    reservations.add(reservation, virtual_pod_for(PodInfo(a_pod()), "n1", KIND))
    return nominations, reservations, reservation


def kinds(nominations):
    return [each.pod.purpose for each in nominations.pods_on("n1")]


def test_a_bypass_lasts_until_the_attempt_ends():
    nominations, reservations, reservation = one_reservation()
    reservations.allow_bypass([reservation])
    assert kinds(nominations) == [ReservationKind.BYPASSED]
    reservations.close()
    assert kinds(nominations) == [KIND]


def test_a_bypass_leaves_an_open_reservation_open():
    nominations, reservations, reservation = one_reservation()
    reservations.open(reservation)
    reservations.allow_bypass([reservation])
    assert kinds(nominations) == []
