"""The pytest plugin. Each run of pytest imports this module, so the scheduler is imported only by the fixture."""

from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from berth.testing import World


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "world(*objects, **options): the arguments of a_world for the fixture world")


@pytest.fixture
def world(request: pytest.FixtureRequest) -> World:
    """A `berth.testing.World` with the objects of all marks `world`. For an option, the closest mark counts."""
    from berth.testing import a_world  # noqa: PLC0415 - see the module's docstring

    marks = list(request.node.iter_markers("world"))[::-1]
    options = {name: value for mark in marks for name, value in mark.kwargs.items()}
    return a_world(*(each for mark in marks for each in mark.args), **options)
