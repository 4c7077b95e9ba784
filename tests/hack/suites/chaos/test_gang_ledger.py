"""The ledger finds gangs that cannot be completed."""

import pytest
from hack.suites.chaos.cluster_view import Change
from hack.suites.chaos.gang_ledger import GangLedger
from testkit.live.manifests import a_pod

# Bindings, and deletions with a minus, on 4 slots; the pods that are blamed. The gangs a and b need 3 each.
HISTORIES = {
    "one gang after the other": ("a-0 a-1 a-2 -a-0 -a-1 b-0 b-1 b-2", []),
    "a single pod takes spare room": ("a-0 x-0 a-1 a-1 a-2", []),
    "a single pod takes a gang's room": ("a-0 x-0 x-1", ["x-1"]),
    "two gangs start with room for one": ("a-0 b-0", ["b-0"]),
    "a gang starts without room": ("x-0 x-1 a-0", ["a-0"]),
}


@pytest.mark.parametrize(("history", "blamed"), HISTORIES.values(), ids=HISTORIES)
def test_the_resources_of_a_partly_bound_gang(history: str, blamed: list[str]) -> None:
    ledger = GangLedger(4, {"a": 3, "b": 3})
    changes = [Change("pods", a_pod(word.lstrip("-"), nodeName="n"), word[0] == "-", 0, 0) for word in history.split()]
    assert [text.split()[1] for change in changes for text in ledger.take(change)] == blamed
