"""`berth plugin`. The test of the tutorial runs the generated files."""

import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from berth.cli.commands.plugin import plugin


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "module"),
    [
        ("GPUPacking", "gpu_packing"),
        ("No", "no"),
        ("Random", "plugin_random"),
        ("Global", "plugin_global"),
        ("TestZone", "plugin_test_zone"),
    ],
)
def test_a_new_plugin_is_found_and_enabled(name: str, module: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert plugin(["new", name]) == 0
    assert f"from {module} import {name}\n" in Path(f"test_{module}.py").read_text("utf-8")
    assert plugin(["list", "--config", "scheduler.yaml", "--plugin-dir", "."]) == 0
    rows = map(str.split, capsys.readouterr().out.splitlines())
    assert [name, f"{module}.py", "filter,score", "default-scheduler"] in rows


@pytest.mark.parametrize("name", ["fast-disk", "../Disk", "", "None", "NodeName", "Pod"])
def test_a_bad_name_is_refused(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        plugin(["new", name])
    usage, error = capsys.readouterr().err.splitlines()
    assert "plugin new NAME" in usage
    assert "argument name: " in error
    assert not list(Path().iterdir())


@pytest.mark.parametrize(
    ("present", "before"),
    [
        ({"pytest", "pip", "uv"}, []),
        ({"pip", "uv"}, ["PYTHON -m pip install pytest"]),
        ({"uv"}, ["uv pip install --python PYTHON pytest"]),
        (set(), ["PYTHON -m ensurepip", "PYTHON -m pip install pytest"]),
    ],
)
def test_the_hint_installs_pytest_if_it_is_missing(present, before, monkeypatch, capsys) -> None:
    for finder in ("berth.cli.commands.plugin.find_spec", "shutil.which"):
        monkeypatch.setattr(finder, lambda name: name if name in present else None)
    plugin(["new", "FastDisk"])
    hint = capsys.readouterr().out.partition("Test it:\n")[2].partition("Run it")[0]
    lines = hint.replace(shlex.quote(sys.executable), "PYTHON").splitlines()
    assert [line.strip() for line in lines] == [*before, "PYTHON -m pytest"]


@pytest.mark.slow
def test_the_new_tests_pass_below_another_project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    Path("pyproject.toml").write_text('[tool.pytest.ini_options]\naddopts = "-p not_installed"\n', "utf-8")
    Path("conftest.py").write_text("import not_installed\n", "utf-8")
    folder = tmp_path / "build" / "fast-disk"
    folder.mkdir(parents=True)
    monkeypatch.chdir(folder)
    assert plugin(["new", "FastDisk"]) == 0
    done = subprocess.run([sys.executable, "-m", "pytest"], capture_output=True, text=True, check=False)
    assert "3 passed" in done.stdout, done.stderr


@pytest.mark.parametrize("own", [None, "pytest.ini", "pytest.toml", "pyproject.toml", "tox.ini", "setup.cfg"])
def test_only_a_folder_without_settings_gets_a_pytest_ini(own: str | None) -> None:
    if own:
        Path(own).write_text("mine", "utf-8")
    assert plugin(["new", "FastDisk"]) == 0
    written = [path.name for path in Path().iterdir() if path.read_text("utf-8") != "mine"]
    assert ("pytest.ini" in written) == (own is None)
    assert "fast_disk.py" in written


def test_no_file_is_overwritten(capsys: pytest.CaptureFixture[str]) -> None:
    Path("values.yaml").write_text("mine", "utf-8")
    assert plugin(["new", "FastDisk"]) == 1
    assert "already has values.yaml" in capsys.readouterr().err
    assert [path.read_text("utf-8") for path in Path().iterdir()] == ["mine"]


def test_a_broken_package_hides_no_other_plugin(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    plugin(["new", "Packaged"])
    (info := tmp_path / "ours-1.2.dist-info").mkdir()
    (info / "METADATA").write_text("Name: ours\nVersion: 1.2\n", "utf-8")
    (info / "entry_points.txt").write_text("[berth.plugins]\nBad = missing:Bad\nGood = packaged:Packaged\n", "utf-8")
    monkeypatch.syspath_prepend(tmp_path)
    assert plugin(["list"]) == 1
    out, err = capsys.readouterr()
    assert ["Good", "ours", "1.2", "filter,score", "<none>"] in map(str.split, out.splitlines())
    assert "Error: Bad: ours 1.2: ModuleNotFoundError" in err
