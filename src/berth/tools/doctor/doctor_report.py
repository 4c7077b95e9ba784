"""The findings of `berth doctor`, and the report that starts with their verdict."""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from enum import Enum, auto
from typing import Final

from berth.kube.errors import ApiError, ForbiddenError, KubeError, UnauthorizedError
from berth.simulated.worlds.snapshot import InputError
from berth.tools.explain.formatting import counted
from berth.tools.reports.terminal import safe

# Source: k8s staging/src/k8s.io/apiserver/pkg/endpoints/handlers/responsewriters/errors.go, forbiddenMessage.
_DENIED: Final = re.compile(r'cannot (?P<verb>\w+) resource "(?P<resource>[^"]+)" in API group "')
_NAMESPACE: Final = re.compile(r' in the namespace "([^"]+)"')


class Level(Enum):
    """What a finding means. Only `WRONG` changes the exit code."""

    WRONG = auto()
    PROTECTION_OFF = auto()
    UNCHECKED = auto()
    NOTE = auto()
    OK = auto()


Finding = tuple[Level, str]

_LABELS: Final = {Level.WRONG: "wrong", Level.OK: "ok"}  # scripts know only these two labels and "note"
_LISTED_FIRST: Final = {Level.WRONG: 0, Level.PROTECTION_OFF: 1}


def report_lines(findings: Sequence[Finding]) -> Iterator[str]:
    """Yield the verdict, the errors, the protections that are off, and then the other findings in their order."""
    yield _verdict(Counter(level for level, _ in findings))
    yield ""
    for level, text in sorted(findings, key=lambda finding: _LISTED_FIRST.get(finding[0], len(_LISTED_FIRST))):
        yield f"{_LABELS.get(level, 'note'):7}{safe(text)}"


def _verdict(counts: Counter[Level]) -> str:
    errors = counts[Level.WRONG]
    sentences = [f"Berth's setup has {counted(errors, 'error') if errors else 'no errors'}."]
    if off := counts[Level.PROTECTION_OFF]:
        sentences.append(f"{counted(off, 'protection')} {'is' if off == 1 else 'are'} off.")
    if unchecked := counts[Level.UNCHECKED]:
        sentences.append(f"{counted(unchecked, 'check')} could not run.")
    return " ".join(sentences)


def not_checked(question: str, error: KubeError | InputError, advice: str = "") -> Finding:
    """Return the finding that *error* has prevented a check. *question* starts with "whether"."""
    text = f"doctor could not check {question}, because {failure_clause(error)}"
    return Level.UNCHECKED, f"{text}; {advice}" if advice else text


def failure_clause(error: KubeError | InputError) -> str:
    """Describe a failed request in a clause without the HTTP status code."""
    if not isinstance(error, ApiError):
        return f"a request to the API server failed: {error}"
    if isinstance(error, UnauthorizedError):
        return "the API server does not accept the credentials"
    if isinstance(error, ForbiddenError) and (denied := _DENIED.search(error.message)):
        namespace = _NAMESPACE.search(error.message)
        return f"the account may not {denied['verb']} {denied['resource']}{f' in {namespace[1]}' if namespace else ''}"
    if answer := error.message or error.reason:
        return f"the API server answered: {answer}"
    return "the API server rejected a request without giving a reason"
