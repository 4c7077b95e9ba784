"""Log lines about each node, at verbosity 10."""

import pytest
from testkit.builders.scheduling import cluster_of
from testkit.fakes.plugins import Filter, NormalizedScore, Score, profile_of

from berth.api.log_record import V10
from berth.core.scheduling.binding_cycle import AssumedPod
from berth.core.scheduling.pod_cycle import run_cycle
from berth.core.search.nodes.find_nodes import NodeFinder
from berth.testing.builders import a_pod


def place() -> AssumedPod:
    """Place a pod on the better of two nodes. A third node rejects it."""
    cluster = cluster_of("n1", "n2", "n3")
    profile = profile_of(
        Filter("F", cluster, lambda node, _pod: node == "n3"),
        Score("S", cluster, {"n1": 1, "n2": 2, "n3": 3}),
        NormalizedScore("N", cluster, {"n1": 4, "n2": 2, "n3": 1}),
    )
    algorithm = NodeFinder(profile, cluster)
    outcome = run_cycle(algorithm, cluster, cluster.info(a_pod("web")), attempt_number=1)
    assert isinstance(outcome, AssumedPod)
    return outcome


def test_each_node_has_its_reasons_and_scores(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(V10)
    place()
    told = [(record.getMessage(), vars(record)["fields"]) for record in caplog.records if record.levelno == V10]
    assert {str(pairs.pop("pod")) for _, pairs in told} == {"default/web"}
    assert told == [
        ("Plugin rejected node for pod", {"plugin": "F", "node": "n3", "reasons": ["F says no"]}),
        ("Plugin scored node for pod", {"plugin": "S", "node": "n1", "score": 1}),
        ("Plugin scored node for pod", {"plugin": "N", "node": "n1", "score": 100}),
        ("Plugin scored node for pod", {"plugin": "S", "node": "n2", "score": 2}),
        ("Plugin scored node for pod", {"plugin": "N", "node": "n2", "score": 50}),
        ("Calculated node's final score for pod", {"node": "n1", "score": 101}),
        ("Calculated node's final score for pod", {"node": "n2", "score": 52}),
    ]


def test_telling_of_it_changes_nothing(caplog: pytest.LogCaptureFixture) -> None:
    quiet = place()
    caplog.set_level(V10)
    loud = place()
    assert (loud.node_name, loud.evaluated_nodes, loud.feasible_nodes) == ("n1", 3, 2)
    assert (quiet.node_name, quiet.evaluated_nodes, quiet.feasible_nodes) == ("n1", 3, 2)
