import numpy as np
import pytest

from berth.contrib.beta_distribution import probability_up_to


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("a", [0.3, 2, 300, 1e12])
@pytest.mark.parametrize("b", [0.5, 40, 5000, 1e10])
def test_probabilities_agree_with_drawn_samples(a: float, b: float) -> None:
    shares = np.linspace(0.1, 0.9, 17)
    mean = np.full(17, a / (a + b))
    x = np.quantile(np.random.default_rng(1).beta(a, b, 200_000), shares)
    assert probability_up_to(x, mean, mean * (1 - mean) / (a + b + 1)) == pytest.approx(shares, abs=0.006)
