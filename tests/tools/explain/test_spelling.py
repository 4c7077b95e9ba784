import pytest

from berth.tools.explain.spelling import is_typo


@pytest.mark.parametrize("pair", ["disk-type diskType", "SSD ssd", "sdd ssd", "wroker worker", "gpu-pool gpu-pools"])
def test_a_slip_is_a_typo(pair):
    assert is_typo(*pair.split())


@pytest.mark.parametrize(
    "pair", ["ssd ssd", "ssd hdd", "gpu cpu", "arm64 amd64", "data-0 data-1", "us-east-1a us-east-1b", "pool-a pool-b"]
)
def test_another_thing_is_no_typo(pair):
    assert not is_typo(*pair.split())
