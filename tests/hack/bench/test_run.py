import pytest
from hack.bench.run import rate_lost


def test_drift_between_pairs_is_no_error() -> None:
    assert rate_lost([100, 400], [90, 360]) == pytest.approx((10, 0))


def test_noise_within_pairs_is_no_loss() -> None:
    assert rate_lost([100, 110], [110, 100]) == pytest.approx((0, 9.53), abs=0.01)


def test_a_starved_pod_loses_everything() -> None:
    assert rate_lost([100], [0])[0] == 100
