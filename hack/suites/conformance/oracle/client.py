"""Asks the oracle, and keeps only the answers that do not depend on chance."""

import os
import subprocess
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec
from hack.suites.conformance.records import Document

# kube-scheduler breaks ties at random, and walks Go's maps. A tie of two shows in 12 runs but for 1 time in 2048.
RUNS_IF_TIES_ARE_LIKELY: Final = 12
RUNS: Final = 3

_FAILED: Final = "FAIL "
_GATES_REFUSED: Final = "GATES: "
_VARIES: Final = "the answer varies from run to run"


class OracleError(Exception):
    """The oracle ended without an answer or a reason for every question."""


class Results(NamedTuple):
    """The documents with their answers, and the reasons of those that have none. Both are by name."""

    answered: dict[str, Document]
    left_out: dict[str, str]


def ask(program: Path, questions: Iterable[Document], *flags: str) -> Results:
    """Evaluate each question once.

    Raises:
        OracleError: the program failed.
    """
    by_settings: dict[tuple[str, bool], list[Document]] = defaultdict(list)
    for question in questions:
        gates = ",".join(f"{name}={on}" for name, on in sorted(question.get("gates", {}).items()))
        by_settings[gates, "events" in question].append(question)
    results = Results({}, {})
    for (gates, hints), alike in by_settings.items():
        answered, left_out = _run([str(program), f"-hints={hints}", *flags], gates, alike)
        results.answered.update(answered)
        results.left_out.update(left_out)
    return results


def ask_until_sure(program: Path, questions: Sequence[Document], known: Iterable[Document]) -> Results:
    """Evaluate the questions, and repeat those whose answer is not among the *known* ones, which were repeated before.

    Raises:
        OracleError: the program failed.
    """
    answered, left_out = ask(program, questions)
    confirmed = {each["name"] for each in known if _agree(each, answered)}
    runs = {name: _runs_for(document) for name, document in answered.items() if name not in confirmed}
    for done in range(1, RUNS_IF_TIES_ARE_LIKELY):
        doubtful = [each for each in questions if each["name"] in answered and runs.get(each["name"], 0) > done]
        again = ask(program, doubtful).answered
        for name in (each["name"] for each in doubtful):
            if not _agree(answered[name], again):
                del answered[name]
                left_out[name] = _VARIES
    return Results(answered, left_out)


def _run(command: list[str], gates: str, questions: Sequence[Document]) -> Results:
    lines = msgspec.json.Encoder().encode_lines(questions)
    done = subprocess.run(command, input=lines, env=os.environ | {"GATES": gates}, capture_output=True, check=False)
    complaints = done.stderr.decode().strip()
    if complaints.startswith(_GATES_REFUSED):  # this version lacks a gate, or has locked it
        return Results({}, {each["name"]: complaints for each in questions})
    answered = {each["name"]: each for each in msgspec.json.Decoder().decode_lines(done.stdout)}
    failures = (line.removeprefix(_FAILED) for line in complaints.splitlines() if line.startswith(_FAILED))
    left_out = {name: reason for name, _, reason in (failure.partition(": ") for failure in failures)}
    if (
        done.returncode
        or len(answered) + len(left_out) != len(questions)
        or len(complaints.splitlines()) != len(left_out)
    ):
        counts = f"{len(answered)} answers to {len(questions)} questions"
        raise OracleError(f"{command[0]} ended with {done.returncode} and {counts}:\n{complaints}")
    return Results(answered, left_out)


def _agree(document: Document, others: Mapping[str, Document]) -> bool:
    other = others.get(document["name"])
    return other is not None and _decisions(document) == _decisions(other)


def _decisions(document: Document) -> list[Any]:
    """The expectations without the texts of errors, which name any one of several failing nodes or devices."""
    return [{**each, "error": ""} if "error" in each else each for each in document["expect"]]


def _runs_for(document: Document) -> int:
    ties_are_likely = "pods" in document and any(map(_may_hide_a_tie, document["expect"]))
    return RUNS_IF_TIES_ARE_LIKELY if ties_are_likely else RUNS


def _may_hide_a_tie(outcome: Document) -> bool:
    gives_up_a_claim = any("ResourceClaim" in reason for reason in outcome.get("postFilter", {}).get("reasons", ()))
    scores_volumes = any(scores.get("VolumeBinding") for scores in outcome.get("scores", {}).values())
    return "error" in outcome or "nominatedNode" in outcome or gives_up_a_claim or scores_volumes
