"""A command keeps the leader's configuration even if it cannot load one of the leader's plugins."""

from argparse import ArgumentParser

import pytest

from berth.cli.flags.copy_options import rules_of
from berth.cli.flags.shared_flags import add_world_options
from berth.core.config.field_errors import ConfigError
from berth.core.config.types import API_VERSION, KIND
from berth.simulated.worlds.snapshot import Snapshot
from berth.tools.copies.copy_configs import config_for, loadable_facts

PLUGIN = "from berth.v1 import Plugin\nclass Local(Plugin):\n    def pre_filter(self, pod): ...\n"


def flags(*words):
    parser = ArgumentParser()
    add_world_options(parser)
    return rules_of(parser.parse_args(words))


def a_leader(enabled, disabled=(), **fields):
    plugins = {"enabled": [{"name": name} for name in enabled], "disabled": [{"name": name} for name in disabled]}
    profile = {"schedulerName": "batch", "plugins": {"multiPoint": plugins}, **fields}
    return Snapshot(config={"apiVersion": API_VERSION, "kind": KIND, "profiles": [profile]}, origin="leader")


@pytest.mark.slow
@pytest.mark.parametrize("replaced", [[], ["PrioritySort"], ["DefaultBinder"], ["DefaultPreemption"]])
def test_only_the_missing_plugin_is_dropped(replaced, tmp_path):
    (tmp_path / "local.py").write_text(PLUGIN)
    args = flags(f"--plugin-dir={tmp_path}")
    names = ["VolcanoGangs", "Local", "Later"]
    facts, _ = loadable_facts(args, a_leader(names, replaced, pluginConfig=[{"name": "Later", "args": {"hours": 2}}]))
    (profile,) = config_for(args, facts).config.profiles
    assert set(names) - set(profile.enabled_names()) == {"Later"}
    assert facts.origin == "leader without its plugin Later"
    assert "ignores the leader's plugin Later" in facts.notes[0]


def test_a_configuration_without_missing_plugins_is_unchanged():
    leader = a_leader(["VolcanoGangs"])
    assert loadable_facts(flags(), leader)[0] == leader


def test_other_errors_are_reported():
    with pytest.raises(ConfigError, match="newerField"):
        loadable_facts(flags(), a_leader(["Later"], newerField=1))
