import pytest
from hack.bench import user_plugins


def test_each_plugin_is_measured_in_each_scene(capsys: pytest.CaptureFixture[str]) -> None:
    user_plugins.main(["--nodes", "6", "--pods-per-node", "3", "--decisions", "2"])
    assert len(capsys.readouterr().out.splitlines()) == 1 + len(user_plugins.PLUGINS) * len(user_plugins.SCENES)
