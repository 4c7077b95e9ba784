import pytest
from testkit.simulations import printed

from berth.testing import a_node, a_pod


def test_the_suggested_node_lets_the_pod_run():
    assert "Next step: run again with --add-nodes 1," in printed("now.yaml indexer.yaml")
    assert "Next step" not in printed("now.yaml indexer.yaml --add-nodes 1 --fail-if-waiting")


@pytest.mark.parametrize(
    ("flags", "second_node_cpu", "pod_cpus", "advice"),
    [
        pytest.param("", "1", "44", "--add-nodes NODE=1", id="with unequal nodes, the user chooses the one to copy"),
        pytest.param("--add-nodes 1", "4", "4444", "raise the count of --add-nodes", id="the added nodes are too few"),
        pytest.param("", "4", "9", "-o html", id="more nodes do not help a pod that is larger than each"),
    ],
)
def test_the_advice_follows_the_cause(flags, second_node_cpu, pod_cpus, advice):
    pods = (a_pod(f"p{index}", cpu=cpu) for index, cpu in enumerate(pod_cpus))
    text = printed(flags, a_node("a", cpu="4"), a_node("b", cpu=second_node_cpu), *pods)
    assert advice in text.partition("Next step: ")[2].splitlines()[0]
