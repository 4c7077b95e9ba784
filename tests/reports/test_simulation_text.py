import pytest
from testkit.simulations import printed

from berth.testing import a_node, a_pod


@pytest.mark.parametrize("flags", ["", "--config default --config pack.yaml"])
def test_names_cannot_control_the_terminal(flags: str) -> None:
    text = printed(f"--until-full -o wide {flags}", a_node("n\x1b[2J"), a_pod("p\x1b[2J", cpu="99"), a_pod("q\nNote:"))
    assert "\x1b" not in text
    assert "\nNote" not in text
    assert r"n\x1b[2J" in text


def test_only_wide_lists_many_causes_and_nodes() -> None:
    objects = [each for n in range(1, 10) for each in (a_node(f"n{n}", cpu=f"{n}"), a_pod(f"p{n}", cpu=f"1{n}"))]
    short, wide = printed("", *objects), printed("-o wide", *objects)
    assert (short.count("never fit"), wide.count("never fit")) == (6, 9)
    assert "1000m to 9000m, median 5000m" in short


def test_a_cluster_without_nodes_has_no_table() -> None:
    assert "largest piece" not in printed("indexer.yaml")
