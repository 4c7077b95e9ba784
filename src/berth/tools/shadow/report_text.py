"""The report of `berth shadow` as text."""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import astuple

from berth.core.plugins.image_locality import ImageLocality
from berth.tools.explain.formatting import counted, duration_text, listed
from berth.tools.reports.terminal import table
from berth.tools.shadow.results import (
    Action,
    Effect,
    Preview,
    Reason,
    ScoringHint,
    ShadowReport,
    Verdict,
    VerdictCounts,
)

_MANY_RACES: Final = 0.1  # of the conclusive decisions; bursts on a small cluster cause about half of this
_FEW_DECISIONS: Final = 100  # fewer probably miss a difference that affects one pod in a hundred
_HEADINGS: Final = {
    Verdict.DIFFERS: "Differences:",
    Verdict.HARMLESS: "Known and harmless differences:",
    Verdict.UNDECIDED: "Undecided, which counts neither for nor against Berth:",
    Verdict.SKIPPED: "Skipped:",
}
_EFFECTS: Final = {
    Effect.OTHER_NODE: "The pod would go to another node.",
    Effect.PENDING: "The pod would stay pending.",
    Effect.SCHEDULED: "The pod would get a node instead of staying pending.",
    Effect.PREEMPTS: "The pod would preempt, which it does not with the first configuration.",
    Effect.DOES_NOT_PREEMPT: "The pod would stay pending instead of preempting.",
    Effect.OTHER_VICTIMS: "The pod would preempt other pods.",
    Effect.ERROR: "A plugin would fail for the pod.",
}


def summary(total: VerdictCounts) -> str:
    """Return the report's first sentence."""
    counts = (
        (total.sampled, "agrees only if sampling hid a better node", "agree only if sampling hid a better node"),
        (total.differs, "differs", "differ"),
        (total.harmless, "differs harmlessly", "differ harmlessly"),
        (total.undecided, "is undecided", "are undecided"),
    )
    others = listed(f"{count} {one if count == 1 else many}" for count, one, many in counts if count)
    decisions = counted(total.compared, "decision")
    first = f"Berth agrees with kube-scheduler in {total.agreeing - total.sampled} of {decisions}"
    skipped = f" Another {total.skipped} {'was' if total.skipped == 1 else 'were'} skipped." if total.skipped else ""
    return f"{first}; {others}.{skipped}" if others else f"{first}.{skipped}"


def why_inconclusive(report: ShadowReport) -> str:
    """Say why the run shows neither agreement nor a difference."""
    if report.inconclusive:
        return f"the run is inconclusive: {' '.join(report.inconclusive)}"
    if not report.causes:
        watched = duration_text(report.watched_seconds)
        return f"no pod was bound or rejected in {watched}; watch for longer with --for, or create some pods"
    causes = (f"\n  {counted(each.count, 'decision')}: {each.cause}" for each in report.causes)
    notes = (f"\n{each}" for each in report.notes)
    return f"no decision could be compared:{''.join((*causes, *notes))}"


def report_text(report: ShadowReport) -> Iterator[str]:
    yield summary(report.total)
    for reason in report.inconclusive:
        yield f"The run is inconclusive: {reason}"
    if report.scoring:
        yield from _scoring_text(report.scoring)
    for verdict, heading in _HEADINGS.items():
        if causes := [each for each in report.causes if each.verdict is verdict]:
            yield from ("", heading)
            for cause in causes:
                yield from _case_text(cause.count, cause.cause, cause.examples[0])
    if report.unsupported:
        yield from ("", "The cluster uses what this comparison lacks:", *(f"  {each}" for each in report.unsupported))
    if report.candidate:
        yield from _preview_text(report.candidate)
    rows = ((f"{action}s", *map(str, astuple(counts))) for action, counts in report.decisions.items())
    yield from ("", *table([("", *Verdict), *rows], right=range(1, len(Verdict) + 1)), "")
    yield from _evidence_text(report)
    yield from report.notes
    yield (
        f"This command watched {counted(report.nodes, 'node')} for {duration_text(report.watched_seconds)}, "
        f"and used {report.cpu_seconds:.1f} s of CPU and {report.peak_mib} MiB."
    )


def _case_text(count: int, sentence: str, example: str) -> Iterator[str]:
    yield f"  {counted(count, 'decision')}: {sentence}"
    yield f"    Example: {example}"


def _scoring_text(hint: ScoringHint) -> Iterator[str]:
    yield ""
    finding = (
        f"kube-scheduler's scoring is closer to {hint.strategy}, but differs from that too"
        if hint.is_partial
        else f"kube-scheduler seems to score with {hint.strategy}"
    )
    yield (
        f"{finding}. With that strategy, it chose one of Berth's best nodes "
        f"in {hint.best_with_strategy} of {counted(hint.bindings, 'binding')}, instead of {hint.best}."
    )
    if hint.is_partial:
        yield "kube-scheduler may use RequestedToCapacityRatio, or other weights for its plugins."
    yield "Run this command again with this setting in the first --config:"
    yield from (f"  {line}" for line in hint.config.splitlines())


def _preview_text(preview: Preview) -> Iterator[str]:
    changed = sum(each.count for each in preview.changes)
    yield ""
    yield f"The second configuration changes {changed} of {counted(preview.compared, 'decision')}."
    for change in preview.changes:
        yield from _case_text(change.count, _EFFECTS[change.effect], change.examples[0])


def _evidence_text(report: ShadowReport) -> Iterator[str]:
    total = report.total
    yield f"Strong evidence: in {counted(total.same, 'decision')}, Berth could have made the same choice (same)."
    if total.sampled:
        yield (
            f"Weak evidence: in {counted(total.sampled, 'decision')}, Berth accepts the node but knows a better one, "
            "which kube-scheduler may have missed because it samples above 100 nodes (sampled)."
        )
    if total.race:
        yield (
            f"Weak evidence: in {counted(total.race, 'decision')}, Berth agrees only if kube-scheduler saw "
            "concurrent changes in another order (race)."
        )
    kinds = {(each.reason, each.subject) for each in report.causes}
    if {(Reason.IMAGE_COUNTS, ""), (Reason.SCORE, ImageLocality.name)} <= kinds:
        yield f"The difference in {ImageLocality.name} may also cause the decisions that count as harmless."
    if total.race > _MANY_RACES * total.conclusive:
        yield "So many races can hide real differences. Compare again when fewer pods arrive at once."
    if total.conclusive < _FEW_DECISIONS:
        yield f"Fewer than {_FEW_DECISIONS} decisions say little. Watch for longer."
    if unseen := [action for action in Action if not any(astuple(report.decisions[action]))]:
        yield f"No {listed(unseen, 'or')} was seen."
