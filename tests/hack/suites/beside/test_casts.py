"""Which casts play which scenes."""

from pathlib import Path

import pytest
from e2e import released
from hack.suites.beside.__main__ import parse
from hack.suites.beside.casts import ALONE, BASELINE, CHECKOUT, RELEASED
from hack.suites.beside.stage import Faults, MultiSchedulerStage
from hack.suites.beside.waits.scenes import SCENES


def test_each_scene_is_played_by_the_checkout_and_by_its_reference():
    plays = parse([]).plays
    assert plays["third"] == [BASELINE, CHECKOUT]
    assert plays["mixed"] == [ALONE, CHECKOUT]
    assert plays["cpu-backlog"] == [CHECKOUT]


def test_one_name_stands_for_all_scenes_that_measure_waits():
    assert list(parse(["--only", "waits"]).plays) == list(SCENES)


def test_chosen_casts_play_all_scenes_that_they_can():
    plays = parse(["--cast", "baseline", "released", "--only", "third", "mixed", "restart"]).plays
    assert plays == {"third": [BASELINE, RELEASED], "mixed": [BASELINE, RELEASED], "restart": [RELEASED]}


def test_a_cast_can_be_a_commit(monkeypatch):
    monkeypatch.setattr(released, "find", {"v1": "abc1234"}.get)
    monkeypatch.setattr(released, "install", Path)
    (cast,) = parse(["--cast", "v1"]).plays["restart"]
    assert cast.command() == Path("abc1234/.venv/bin/berth")


def test_an_unknown_cast_is_refused(capsys):
    with pytest.raises(SystemExit):
        parse(["--cast", "no such cast"])
    assert "'no such cast' is no commit, and none of alone, baseline" in capsys.readouterr().err


def test_the_faults_of_the_baseline_do_not_count():
    stage = MultiSchedulerStage(None, None, 0, [])
    stage.count(BASELINE, Faults(1, 0))
    stage.count(CHECKOUT, Faults(2, 0))
    assert stage.faults == [Faults(2, 0)]


def test_the_readme_describes_each_scene_that_measures_waits():
    readme = (released.ROOT / "hack" / "README.md").read_text("utf-8")
    assert [name for name in SCENES if f"`{name}`" not in readme] == []
