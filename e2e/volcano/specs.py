"""Parses specs and their results from Ginkgo's JSON reports."""

import json
from pathlib import PurePosixPath

import msgspec

PASSED = "passed"
SKIPPED = "skipped"
FAILED = "failed"
# All other states of Ginkgo, such as "timedout" and "panicked", are failures.
_STATES = {"passed": PASSED, "skipped": SKIPPED, "pending": SKIPPED}


class Spec(msgspec.Struct, frozen=True, order=True):
    suite: str
    file: str
    line: int
    text: str

    @property
    def name(self) -> str:
        """The name that ``--focus`` and the list of exceptions match. It survives changes of line numbers."""
        return f"{self.suite}/{self.file}: {self.text}"


class Result(msgspec.Struct, frozen=True):
    spec: Spec
    state: str
    duration_s: float = 0.0
    message: str = ""
    failed_in_cleanup: bool = False


def parse_report(suite: str, text: str) -> list[Result]:
    """Return a result for every spec of the suite. Specs outside the focus count as skipped."""
    (report,) = json.loads(text)
    results = []
    for entry in report["SpecReports"]:
        if entry["LeafNodeType"] != "It":
            continue
        location = entry["LeafNodeLocation"]
        failure = entry.get("Failure", {})
        result = Result(
            spec=Spec(suite, PurePosixPath(location["FileName"]).name, location["LineNumber"], entry["LeafNodeText"]),
            state=_STATES.get(entry["State"], FAILED),
            duration_s=entry["RunTime"] / 1e9,
            message=failure.get("Message", ""),
            failed_in_cleanup="util.CleanupTestContext" in failure.get("Location", {}).get("FullStackTrace", ""),
        )
        results.append(result)
    return results
