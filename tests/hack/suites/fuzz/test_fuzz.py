"""A short run of the fuzz test, and its objects."""

import json

import pytest
from hack.suites.fuzz.__main__ import main
from hack.suites.fuzz.author import Author
from hack.suites.fuzz.objects import KINDS, written_by
from testkit.live.pod_groups import BuiltInGroups

SECONDS = 4  # make fuzz runs longer


@pytest.mark.slow
@pytest.mark.timeout(180)
def test_a_short_run_prints_what_ordinary_pods_waited(capsys: pytest.CaptureFixture[str]) -> None:
    """Does not check the figures; `make fuzz` does, on an idle machine."""
    main([f"--seconds={SECONDS}", "--server=embedded"])
    told = capsys.readouterr().out
    assert told.splitlines()[-1].startswith("fuzz seed=1: "), told
    assert "stays pending" not in told
    assert "has ended" not in told


@pytest.mark.parametrize("number", [0, 3, 13])
def test_the_same_seed_and_number_make_the_same_object(number: int, built_in: BuiltInGroups) -> None:
    assert json.dumps(written_by(Author(7, number), built_in)) == json.dumps(written_by(Author(7, number), built_in))


@pytest.mark.parametrize("kind", KINDS)
def test_plain_authors_write_small_objects(kind: str) -> None:
    assert all(len(json.dumps(KINDS[kind](Author(1, number, plain=True)))) < 2000 for number in range(50))
