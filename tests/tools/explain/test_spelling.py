import pytest

from berth.tools.explain.spelling import is_typo, nearest_name


@pytest.mark.parametrize("pair", ["disk-type diskType", "SSD ssd", "sdd ssd", "wroker worker", "gpu-pool gpu-pools"])
def test_a_slip_is_a_typo(pair):
    assert is_typo(*pair.split())


@pytest.mark.parametrize(
    "pair", ["ssd ssd", "ssd hdd", "gpu cpu", "arm64 amd64", "data-0 data-1", "us-east-1a us-east-1b", "pool-a pool-b"]
)
def test_another_thing_is_no_typo(pair):
    assert not is_typo(*pair.split())


@pytest.mark.parametrize(
    ("written", "existing", "want"),
    [
        ("dtaa", "logs data", "data"),
        ("nvidia.gpu.com", "gpu.nvidia.com mig.nvidia.com", "gpu.nvidia.com"),
        ("node-1", "node-2 node-10 node-1.ec2.internal", "node-1.ec2.internal"),
        ("data-db-0", "data-db-1", ""),
        ("data", "data-0", ""),
        ("fast", "standard", ""),
    ],
)
def test_the_nearest_name_is_no_numbered_sibling(written, existing, want):
    assert nearest_name(written, existing.split()) == want
