"""The advice on the filters of bundled plugins. tests/integration/test_doctor.py has that on a user's plugin."""

import pytest

from berth.testing import a_world
from berth.tools.doctor.autoscaler_check import warnings


@pytest.mark.parametrize(
    ("plugin", "advice"),
    [
        ("DaemonSetRoom", []),
        ("NodeResourceTopologyMatch", ["annotate the pods so that the autoscaler does not evict them"]),
    ],
)
def test_no_advice_is_against_a_bundled_plugin(plugin, advice):
    scheduler = a_world(config={"profiles": [{"plugins": {"multiPoint": {"enabled": [{"name": plugin}]}}}]})._scheduler
    found = warnings("Karpenter", scheduler.config, scheduler.profiles)
    assert [each.rpartition("; ")[2] for each in found if plugin in each] == advice
