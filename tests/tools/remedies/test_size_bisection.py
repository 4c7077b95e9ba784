import pytest

from berth.tools.remedies.size_bisection import least_sizes


@pytest.mark.parametrize("least", [1, 2, 5, 8, 9])
def test_a_guess_never_changes_the_least_size(least):
    guesses = (None, *((size,) for size in range(1, 10)))
    assert {least_sizes((9,), lambda sizes: sizes[0] >= least, guess) for guess in guesses} == {(least,)}


def test_a_right_guess_takes_two_tests():
    tried = []
    assert least_sizes((9000,), lambda sizes: tried.append(sizes[0]) or sizes[0] >= 77, (77,)) == (77,)
    assert tried == [77, 76]
