import re
import subprocess
import sys
from importlib import import_module
from typing import Any

import pytest
from testkit.drivers.bundled_plugins import PAGE, world_with

from berth.contrib import PLUGINS
from berth.core.config.field_errors import ConfigError
from berth.core.extending.plugin_class import describe


@pytest.mark.parametrize("name", PLUGINS)
def test_a_plugin_has_no_warnings_and_its_page_names_all_arguments(name: str) -> None:
    plugin = describe(getattr(import_module(PLUGINS[name]), name))
    page = PAGE.read_text("utf-8")
    assert plugin.warnings == []
    assert [each for each in getattr(plugin.args_type, "__struct_encode_fields__", ()) if f"`{each}`" not in page] == []


@pytest.mark.slow
def test_only_a_wanted_plugin_is_imported() -> None:
    code = """
import sys
from berth.core.config.options import RunOptions
from berth.tools.configs.plugin_sources import find_plugins
print(*find_plugins(RunOptions(), ["QOSSort"]), *(name for name in sys.modules if name.startswith("berth.contrib.")))
"""
    assert subprocess.check_output([sys.executable, "-c", code], text=True) == "QOSSort berth.contrib.qos_sort\n"


@pytest.mark.parametrize(
    ("name", "args", "fault"),
    [
        ("NodeResourcesAllocatable", {"mode": "Some"}, 'args.mode: Unsupported value: "Some"'),
        ("NodeResourcesAllocatable", {"resources": [{"name": "cpu", "weight": 0}]}, "[0].weight: Invalid value: 0"),
        ("TargetLoadPacking", {"defaultRequestsMultiplier": "nan"}, 'must be a number of at least 0, not "nan"'),
        ("TargetLoadPacking", {"defaultRequests": {"cpu": "x"}}, "defaultRequests.cpu must be"),
        ("TargetLoadPacking", {"metricProvider": {"type": "SignalFx"}}, "set watcherAddress"),
        ("TargetLoadPacking", {"metricProvider": {"token": 1234}}, 'token: Invalid value: "REDACTED"'),
        ("PreemptionToleration", {"minCandidateNodesPercentage": 0, "minCandidateNodesAbsolute": 0}, "cannot be zero"),
    ],
)
def test_invalid_arguments_are_refused(name: str, args: dict[str, Any], fault: str) -> None:
    with pytest.raises(ConfigError, match=re.escape(fault)):
        world_with(name, **args)
