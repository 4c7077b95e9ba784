"""A pod that its kubelet has rejected or evicted gets a cause and advice."""

import pytest
from testkit.live.manifests import a_node, a_pod
from testkit.worlds import world_of

from berth.api.json_objects import merge_patch
from berth.tools.answers.cluster_copy_answers import CopyAnswers
from berth.tools.answers.pod_names import Named
from berth.tools.remedies.search import SearchOptions


@pytest.mark.parametrize(
    ("reason", "message", "start"),
    [
        ("TopologyAffinityError", "", "p was rejected by the kubelet of n: its requests do not fit the NUMA zones"),
        ("SMTAlignmentError", "", "p was rejected by the kubelet of n: that kubelet hands out only whole cores"),
        ("OutOfnvidia.com/gpu", "", "p was rejected by the kubelet of n: the node had too little nvidia.com/gpu free"),
        ("UnexpectedAdmissionError", "no healthy devices", "p was rejected by the kubelet of n: the node could not"),
        ("NodeAffinity", "", "p was rejected by the kubelet of n: the node did not match"),
        ("Evicted", "The node was low on resource: memory.", "p was evicted by the kubelet of n: the node ran low on"),
        ("Evicted", 'Usage of EmptyDir volume "a" exceeds the limit', "p was evicted by the kubelet of n: it has writ"),
        ("DeadlineExceeded", "", "p has ended in the phase Failed"),
    ],
)
def test_the_reason_in_the_status_is_explained(reason, message, start):
    status = {"phase": "Failed", "reason": reason, "message": message}
    world = world_of(a_node("n"), merge_patch(a_pod("p", nodeName="n"), {"metadata": {"uid": "p"}, "status": status}))
    found = CopyAnswers(world, "test", SearchOptions()).about_one(Named("Pod", "default", "p"))
    assert found.state == "ended"
    assert found.summary.startswith(start)
