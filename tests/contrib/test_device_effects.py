from random import Random

import numpy as np
import pytest

from berth.contrib import device_effects
from berth.contrib.device_effects import Effects, EffectsCache


def effects_on(shape, keys):
    """Made-up effects, in which two neighbouring keys share a column."""
    values, column_of = np.unique(keys // 2 * 10 + shape, return_inverse=True)
    both = np.array([values, -values], dtype=np.float32)
    return Effects(values[None], both[None], both, column_of, keys)


def by_state(effects):
    return [array[..., effects.column_of].tolist() for array in effects[:3]], effects.cpu.tolist()


def ask(cache, shape, keys):
    """Return the cache's effects, and the keys that it had to calculate."""
    keys = np.array(keys)
    calculated = []

    def calculate(some):
        calculated.extend(keys[some].tolist())
        return effects_on(shape, keys[some])

    return cache.of(shape, keys, calculate), calculated


def test_cached_effects_equal_calculated_ones_and_past_states_do_not_pile_up():
    random = Random(1)
    cache = EffectsCache()
    for step in range(200):
        shape = random.randrange(2)
        keys = [random.randrange(-20, 20) + 3 * step for _ in range(random.randint(1, 6))]
        effects = ask(cache, shape, keys)[0]
        assert by_state(effects) == by_state(effects_on(shape, np.array(keys)))
        assert effects.num_columns < 90


def test_only_new_states_are_calculated_although_shapes_alternate():
    cache = EffectsCache()
    calls = [(1, [5, 3]), (2, [3]), (1, [3, 9, 5]), (2, [3]), (1, [9])]
    assert [ask(cache, *each)[1] for each in calls] == [[5, 3], [3], [9], [], []]


@pytest.mark.parametrize("limit", ["_MOST_SHAPES", "_MOST_BYTES"])
def test_a_full_cache_forgets_other_shapes(limit, monkeypatch):
    monkeypatch.setattr(device_effects, limit, 1)
    cache = EffectsCache()
    assert [ask(cache, shape, [3])[1] for shape in (1, 1, 2, 1)] == [[3], [], [3], [3]]
