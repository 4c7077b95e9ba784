import pytest
from testkit.simulations import printed, run_of, simulated, waits

from berth.testing import a_node, a_pod

RIVALS = a_node(cpu="2"), a_pod("a", cpu="2"), a_pod("b", cpu="2")


@pytest.mark.slow
def test_each_shuffled_run_can_be_repeated_with_its_seed() -> None:
    repeats = run_of("--order shuffled --runs 20", *RIVALS).repeats
    assert repeats is not None
    assert sorted(repeats.waits["default/a"] + repeats.waits["default/b"]) == list(range(20))
    for name in "ab":
        assert waits(run_of(f"--order shuffled --seed {repeats.waits[f'default/{name}'][-1]}", *RIVALS)) == {name: 1}


def test_nodes_that_are_too_small_for_their_pods_get_a_note() -> None:
    assert "more than there is on 6 nodes" in printed("now.yaml --set node/*:cpu=1")
    assert simulated("now.yaml --set node/*:cpu=2").notes == []


def test_pods_beyond_the_limit_of_explanations_are_still_counted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("berth.tools.explain.overview.MAX_EXPLAINED", 1)
    run = run_of("", a_node(cpu="1"), *(a_pod(f"p{cpu}", cpu=cpu) for cpu in "234"))
    assert sorted(each.sentence[:12] for each in run.waiting) == ["It is not ex", "It is not ex", "It requests "]
