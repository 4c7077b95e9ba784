"""Every decision and every hint equals kube-scheduler's, in every served version."""

import sys
from typing import Final

import pytest
from hack.suites.conformance.record import LEFT_OUT
from hack.suites.conformance.records import QUESTIONS, VECTORS, read_documents, read_vectors, vector_files
from hack.suites.conformance.runner import run
from testkit.builders.config import row_of

from berth.core.config.releases import DEFAULT_MINOR, MINORS

FILES: Final = [str(path.relative_to(QUESTIONS)) for path in vector_files([QUESTIONS])]
VERSIONS: Final = [pytest.param(each, marks=() if each == DEFAULT_MINOR else pytest.mark.slow) for each in MINORS]
# An old version lacks the fields of some questions. If it lacks more than this share, the recording went wrong.
MOST_LEFT_OUT: Final = 0.25


def left_out(version: str) -> list[str]:
    lines = (VECTORS / version / LEFT_OUT).read_text(encoding="utf-8").splitlines()
    return [line.partition(": ")[0] for line in lines]


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("file", FILES)
def test_every_part_of_every_answer_is_that_of_kube_scheduler(file: str, version: str) -> None:
    report = run([VECTORS / version / file], show=sys.maxsize)

    assert [f"{each.name} {each.subject}: {each.words}" for each in report.differences()] == []
    assert {row_of(row.version).minor for row in report.rows()} == {version}


@pytest.mark.slow
def test_every_question_is_answered_by_every_version_or_named_as_left_out() -> None:
    asked = sorted(each["name"] for file in FILES for each in read_documents(QUESTIONS / file))

    for version in MINORS:
        answered = [each.name for file in FILES for each in read_vectors(VECTORS / version / file)]
        assert sorted([*answered, *left_out(version)]) == asked, f"run make record K8S={version}"
        assert len(left_out(version)) < MOST_LEFT_OUT * len(asked)
