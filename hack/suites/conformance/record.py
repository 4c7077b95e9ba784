"""Records the decisions of one version of kube-scheduler, and prints what differs from the version before.

    python -m hack.suites.conformance.record 1.35

The questions in ``questions/`` are the same for all versions. Each file of them gets a file of answers in
``vectors/VERSION/``. ``left-out.txt`` beside these names the questions that the version cannot be asked, or that
need a feature that Berth lacks in it.
"""

import argparse
import gzip
import os
import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, Final

import msgspec
from e2e.controlplane import build as control_plane
from e2e.gobuild import AssetsError
from hack.suites.conformance.compare import PARTS, differences, hint_differences
from hack.suites.conformance.oracle import build
from hack.suites.conformance.oracle.client import OracleError, ask, ask_until_sure
from hack.suites.conformance.records import (
    QUESTIONS,
    VECTORS,
    Document,
    EventAnswers,
    Outcome,
    VectorError,
    read_documents,
    vector_files,
)
from hack.suites.conformance.report import Case, Report
from hack.suites.conformance.runner import HINTS

from berth.core.config.releases import NEWEST_PATCHES, numbers_of

LEFT_OUT: Final = "left-out.txt"
# The alpha gates whose form in a version Berth lacks. Berth warns of them, so their answers cannot be wanted of it.
LACKING_GATES: Final = {"1.37": ("DRANodeAllocatableResources",)}


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(
        prog="python -m hack.suites.conformance.record", description=__doc__.splitlines()[0]
    )
    parser.add_argument("minor", help="a version that e2e/controlplane pins, such as 1.35")
    parser.add_argument("--show", type=int, default=1, metavar="N", help="how many differences of each line to tell")
    options = parser.parse_args(arguments)
    try:
        program = build.ensure(options.minor)
        release = control_plane.release(options.minor).kubernetes
        left_out = record(program, QUESTIONS, VECTORS / options.minor, _if_outdated(release))
        print("\n".join(_left_out_lines(left_out)))
        print("\n".join(change_lines(program, VECTORS / options.minor, options.show)))
    except (AssetsError, OracleError, VectorError) as error:
        print(f"error: {error}", file=sys.stderr)
        return error.exit_code if isinstance(error, AssetsError) else 1
    return 0


def record(program: Path, questions: Path, folder: Path, release: str = "") -> dict[str, str]:
    """Write the answers of *program* to all *questions* into *folder*, and return the reasons of those left out.

    The answers name *release* as their version, if it is given.

    Raises:
        OracleError: the program failed.
        VectorError: a file cannot be read.
    """
    left_out: dict[str, str] = {}
    for source in vector_files([questions]):
        place = source.relative_to(questions)
        asked = list(read_documents(source))
        recorded = sorted(version / place for version in _versions(folder) if (version / place).exists())
        results = ask_until_sure(program, asked, (each for path in recorded for each in read_documents(path)))
        left_out |= results.left_out | _lacking(results.answered.values(), folder.name)
        link = os.path.relpath(source, (folder / place).parent)
        kept = (each for each in asked if each["name"] not in left_out)
        version = {"version": release} if release else {}
        write_documents(folder / place, [_answer(it, results.answered[it["name"]] | version, link) for it in kept])
    folder.mkdir(parents=True, exist_ok=True)
    lines = (f"{name}: {reason}\n" for name, reason in sorted(left_out.items()))
    (folder / LEFT_OUT).write_text("".join(lines), encoding="utf-8")
    return left_out


def write_documents(path: Path, documents: Sequence[Document]) -> None:
    """Write a file of vectors, or remove it if there are none. The same documents give the same bytes."""
    if not documents:
        path.unlink(missing_ok=True)
        return
    lines = msgspec.json.Encoder().encode_lines(documents)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(gzip.compress(lines, mtime=0) if path.suffix == ".gz" else lines)


def change_lines(program: Path, folder: Path, show: int) -> Iterator[str]:
    """Tell how *program*, whose vectors are in *folder*, decides otherwise than the version before.

    Pods are placed where the older version placed them, so that one difference does not cause more.

    Raises:
        OracleError: the program failed.
        VectorError: a file cannot be read.
    """
    older = [each for each in _versions(folder) if numbers_of(each.name) < numbers_of(folder.name)]
    if not older:
        yield f"No version before {folder.name} is recorded."
        return
    report = Report(show)
    for path in vector_files([older[-1]]):
        before = list(read_documents(path))
        after = ask(program, before, "-follow").answered
        for document in before:
            if document["name"] in after:
                _count_changes(document, after[document["name"]], report)
    yield f'Cases that are equal in {older[-1].name} ("wanted") and {folder.name} ("came"):'
    yield from report.lines(by_plugin=False)


def _if_outdated(release: str) -> str:
    """Return *release* if Berth knows a newer patch release, which is what a version without a patch number means."""
    minor, _, patch = release.partition("-")[0].rpartition(".")
    return release if int(patch) < NEWEST_PATCHES.get(minor, 0) else ""


def _versions(folder: Path) -> list[Path]:
    """The folders of all recorded versions beside *folder*, oldest first."""
    return sorted(folder.parent.glob("[0-9]*.[0-9]*"), key=lambda each: numbers_of(each.name))


def _lacking(documents: Iterable[Document], minor: str) -> dict[str, str]:
    """The reasons, by name, of the documents that switch on one of the `LACKING_GATES`."""
    return {
        each["name"]: f"Berth lacks the feature {gate} in {minor}"
        for each in documents
        for gate in LACKING_GATES.get(minor, ())
        if each.get("gates", {}).get(gate)
    }


def _answer(question: Document, answered: Document, link: str) -> Document:
    """What *answered* adds to its question. That includes manifests, if this version gives them other defaults."""
    added = {key: value for key, value in answered.items() if _filled(value) != _filled(question.get(key))}
    return {"name": question["name"], "questions": link, **added}


def _filled(value: Any) -> Any:
    """A JSON value without its empty fields, which some versions write and others leave out."""
    if isinstance(value, list):
        return [_filled(each) for each in value]
    if isinstance(value, dict):
        return {key: _filled(each) for key, each in value.items() if each is not None and (key, each) != ("status", {})}
    return value


def _count_changes(before: Document, after: Document, report: Report) -> None:
    for number, pair in enumerate(zip(before["expect"], after["expect"], strict=True), start=1):
        if "events" in before:
            case = Case(after["version"], after["group"], after["name"], f"change {number}")
            words = hint_differences(*msgspec.convert(pair, list[list[EventAnswers]]))
            report.count(case, {HINTS: words} if words else {}, (HINTS,))
        else:
            old, new = msgspec.convert(pair, list[Outcome])
            report.count(Case(after["version"], after["group"], after["name"], old.pod), differences(old, new), PARTS)


def _left_out_lines(left_out: Iterable[str]) -> Iterator[str]:
    templates = Counter(name.rpartition("/")[0] for name in left_out)
    yield f"{templates.total()} questions are left out; {LEFT_OUT} has the reasons."
    yield from (f"{count:5} {template}" for template, count in sorted(templates.items()))


if __name__ == "__main__":
    sys.exit(main())
