import sys
from pathlib import Path
from typing import Any

import pytest

from berth.core.config.field_errors import ConfigError
from berth.core.config.options import RunOptions
from berth.tools.configs import plugin_sources
from berth.tools.configs.plugin_sources import find_plugins

CODE = "from berth.v1 import Plugin\nclass Mine(Plugin):\n    def score(self, pod, node): return 1\n"


@pytest.fixture(autouse=True)
def own_import_state(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    monkeypatch.chdir(tmp_path)


def in_folder(**files: str) -> dict[str, Any]:
    for name, code in files.items():
        Path(f"{name}.py").write_text(code)
    return find_plugins(RunOptions(plugin_dir=str(Path.cwd())), ())


def test_a_file_is_run_again_only_if_it_or_a_helper_has_changed() -> None:
    first = in_folder(mine=f"{CODE}    from _sizes import SIZE\n", _sizes="SIZE = 1")["Mine"]
    assert in_folder(other=CODE.replace("Mine", "Other"))["Mine"] == first
    second = in_folder(_sizes="SIZE = 2")["Mine"]
    assert (first.cls.SIZE, second.cls.SIZE) == (1, 2)
    assert in_folder(mine=CODE)["Mine"] != second


def test_all_faults_are_reported_with_their_places(tmp_path: Path) -> None:
    with pytest.raises(ConfigError) as error:
        in_folder(a=CODE, b=CODE, c=CODE.replace("Mine", "NodeName"), d="\nx = = 1", e="\n\nraise SystemExit(3)")
    assert str(error.value).replace(f"{tmp_path}/", "").splitlines() == [
        "b.py: a plugin named Mine already exists: a.py",
        "c.py: a plugin named NodeName already exists",
        "d.py:2: SyntaxError: invalid syntax",
        "e.py: SystemExit: 3 (e.py:3)",
    ]


def test_the_flag_imports_from_the_current_folder() -> None:
    Path("by_flag.py").write_text(CODE)
    assert find_plugins(RunOptions(plugin=("by_flag:Mine",)), ())["Mine"].points == ("score",)
    with pytest.raises(ConfigError, match=r"(?s)must be module:Class.*no attribute 'Yours'.*cannot read nowhere"):
        find_plugins(RunOptions(plugin=("by_flag.py", "by_flag:Yours"), plugin_dir="nowhere"), ())


def test_an_entry_point_is_imported_only_if_it_is_enabled(tmp_path: Path) -> None:
    Path("by_package.py").write_text(CODE)
    (info := Path("mine-1.2.dist-info")).mkdir()
    (info / "METADATA").write_text("Name: mine\nVersion: 1.2\n")
    (info / "entry_points.txt").write_text("[berth.plugins]\nRenamed = by_package:Mine\nBroken = missing:Mine\n")
    sys.path.append(str(tmp_path))
    (found,) = find_plugins(RunOptions(), {"Renamed"}).values()
    assert (found.name, found.source) == ("Renamed", "mine 1.2")


@pytest.mark.parametrize("source", ["flag", "folder", "package"])
def test_a_users_plugin_keeps_a_name_that_a_bundled_plugin_has_too(source: str, tmp_path: Path) -> None:
    module = f"room_by_{source}"
    Path(f"{module}.py").write_text(CODE.replace("Mine", "DaemonSetRoom"))
    if source == "package":
        (info := Path("room-1.dist-info")).mkdir()
        (info / "METADATA").write_text("Name: room\nVersion: 1\n")
        (info / "entry_points.txt").write_text(f"[berth.plugins]\nDaemonSetRoom = {module}:DaemonSetRoom\n")
        sys.path.append(str(tmp_path))
    options = RunOptions(
        plugin=(f"{module}:DaemonSetRoom",) if source == "flag" else (),
        plugin_dir=str(tmp_path) if source == "folder" else "",
    )
    assert find_plugins(options, {"DaemonSetRoom"})["DaemonSetRoom"].points == ("score",)


@pytest.mark.parametrize(
    ("code", "reason"),
    [
        ("class Mine:\n    def score(self, pod, node): return 1", "Mine is no subclass of berth.v1.Plugin"),
        ("class Oops:\n    name = 'Mine'", "Oops is no subclass of berth.v1.Plugin"),
        (f"{CODE}    name = 'Other'", 'Mine has name = "Other": enable it by that name'),
        (f"{CODE.replace('Mine', '_Base')}    name = 'Mine'", "_Base counts only as a base class"),
        ("from _shared import Mine", "Mine is not loaded: give --plugin _shared:Mine"),
    ],
)
def test_a_class_that_is_enabled_but_passed_over_is_named(code: str, reason: str, tmp_path: Path) -> None:
    assert "Mine" not in in_folder(oops=code, _shared=CODE)
    with pytest.raises(ConfigError, match=f"^{tmp_path}/oops.py: the class {reason}"):
        find_plugins(RunOptions(plugin_dir=str(tmp_path)), {"Mine"})


def test_the_log_names_a_file_whose_import_goes_on(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(plugin_sources, "SLOW_IMPORT_S", 0)
    monkeypatch.setitem(sys.modules, "captured", caplog)
    in_folder(slow="import captured, time\nwhile not captured.text: time.sleep(0.01)")
    assert "slow.py: its import has not ended yet" in caplog.text
