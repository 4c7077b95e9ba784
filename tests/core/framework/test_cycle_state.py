"""The values that plugins store during an attempt."""

from dataclasses import dataclass

import pytest

from berth.core.framework.cycle_state import CycleState, StateKey
from berth.core.framework.status import PluginError


@dataclass
class Count:
    """A value that plugins change in place."""

    number: int


KEY = StateKey[Count]("PreFilterCounter")


def test_the_last_written_value_is_read() -> None:
    state = CycleState()
    state.write(KEY, Count(1))
    state.write(KEY, Count(2))
    assert state.read(KEY) == Count(2)


def test_nothing_is_found_where_nothing_was_left() -> None:
    with pytest.raises(PluginError) as caught:
        CycleState().read(KEY)
    assert caught.value.args == ('reading "PreFilterCounter" from cycleState: not found',)


def test_a_deleted_value_is_not_found() -> None:
    state = CycleState()
    state.write(KEY, Count(1))
    state.delete(KEY)
    state.delete(KEY)
    with pytest.raises(PluginError):
        state.read(KEY)


def test_brief_values_are_dropped_after_the_cycle() -> None:
    state = CycleState()
    lasting = StateKey[int]("lasting")
    brief = StateKey[int]("brief", is_brief=True)
    state.write(lasting, 1)
    state.write(brief, 2)
    state.end_cycle()
    assert (state.get(lasting), state.get(brief)) == (1, None)
