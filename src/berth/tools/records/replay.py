"""Reruns the scheduling decisions of a recording, and compares the results with the recorded ones.

Each decision is rerun on the recorded state, so one difference does not affect later decisions.
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from operator import attrgetter
from typing import Final, NamedTuple

from berth import __version__
from berth.api.short_lists import short_list
from berth.core.config.effective import EffectiveConfig
from berth.core.config.versions import notes_on_version
from berth.core.scheduler import NotReplayableError
from berth.tools.records.lines import KINDS, DecisionLine, Header
from berth.tools.records.migrations import migration_notes
from berth.tools.records.point_in_time import time_text
from berth.tools.records.recording_files import IncompleteStateError, RecordingFile
from berth.tools.records.replay_scheduler import ReplayScheduler

_EFFECT: Final = attrgetter("out", "node", "nodes", "victims", "gets")
_DETAILS: Final = attrgetter("fits", "best", "score", "message")


class OtherDecision(NamedTuple):
    """A decision whose replay differs from the recording. *number* is its line number in the file *segment*."""

    segment: RecordingFile
    number: int
    recorded: DecisionLine
    repeated: DecisionLine
    sentence: str


class Replay:
    """Reruns the scheduling decisions of a recording, and accumulates the differences.

    Args:
        config_of: returns the scheduler configuration to use for a recording file, given the file's header.
        compares_effects_only: whether a configuration other than the recorded one is being evaluated. If so, different
            scores, messages and choices among tied nodes are ignored. They are also ignored for files of another Berth
            release.
        keep: the maximum number of differences to store, or None for all.

    Attributes:
        repeated: counts the replayed decisions by recorded outcome.
        skipped: counts the decisions that could not be replayed, by reason.
        notes: caveats for the user, as an ordered set.
    """

    def __init__(
        self, config_of: Callable[[Header], EffectiveConfig], *, compares_effects_only: bool, keep: int | None
    ) -> None:
        self._config_of = config_of
        self.compares_effects_only = compares_effects_only
        self._keep = keep
        self.repeated = Counter[str]()
        self.skipped = Counter[str]()
        self.num_different = 0
        self.differences: list[OtherDecision] = []
        self.notes: dict[str, None] = {}

    def run(self, segments: Sequence[RecordingFile]) -> None:
        """Replay and compare all decisions in the given recording files. Raises `RecordingError` and `ConfigError`."""
        for segment in segments:
            try:
                self._run_segment(segment)
            except IncompleteStateError as error:
                if len(segments) == 1:
                    raise
                self.notes[f"{error}."] = None

    def _run_segment(self, segment: RecordingFile) -> None:
        header = segment.header()
        has_failed = False
        effective = self._config_of(header)
        replayer = ReplayScheduler(header, effective)
        compares_effects_only = self.compares_effects_only or header.berth != __version__
        self.notes |= dict.fromkeys(_caveats(header, effective, replayer))
        for number, line in segment.lines():
            try:
                if isinstance(line, DecisionLine):
                    self._compare(replayer, segment, number, line, compares_effects_only=compares_effects_only)
                else:
                    replayer.apply(line)
            except NotReplayableError as reason:
                self.skipped[str(reason)] += 1
            except Exception as error:  # noqa: BLE001 - the live scheduler also continues after an invalid object
                if isinstance(line, DecisionLine):
                    self.skipped["the cycle failed"] += 1
                if not has_failed:
                    self.notes[f"{segment.place}:{number} is the first line that failed: {error!r:.300}"] = None
                has_failed = True

    def _compare(
        self,
        replayer: ReplayScheduler,
        segment: RecordingFile,
        number: int,
        old: DecisionLine,
        *,
        compares_effects_only: bool,
    ) -> None:
        repetition = replayer.repeat(old)
        new = repetition.decision
        self.repeated[old.out] += 1
        has_same_effect = _EFFECT(old) == _EFFECT(new)
        if has_same_effect and (compares_effects_only or _DETAILS(old) == _DETAILS(new)):
            return
        scores = repetition.scores() if old.group is None and new.out == "bind" else {}
        if compares_effects_only and old.out == "bind":
            is_tied_node = old.node != new.node and scores and scores.get(old.node) == new.score
            if is_tied_node:
                return
        self.num_different += 1
        if self._keep is None or len(self.differences) < self._keep:
            self.differences.append(OtherDecision(segment, number, old, new, _sentence(old, new, scores)))


def _caveats(header: Header, effective: EffectiveConfig, replayer: ReplayScheduler) -> list[str]:
    notes = [*notes_on_version(header.server, effective.row.minor), *migration_notes(header)]
    enabled = {name for profile in effective.config.profiles for name in profile.enabled_names()}
    if header.gap:
        notes.append(f"The recording has a gap of {header.gap} lines before {time_text(header.t)}.")
    if header.berth != __version__:
        notes.append(f"Berth {header.berth} made the recording, and this is {__version__}.")
    if effective.config.extenders:
        notes.append("Extenders were not called. Their recorded answers count, for the nodes that they got then.")
    if names := sorted(enabled & effective.user_plugins.keys()):
        lacking = "their own state, their watches, annotations or the whole JSON of objects"
        notes.append(f"These plugins may decide otherwise if they read {lacking}: {', '.join(names)}.")
    unwatched = KINDS.keys() - set(header.kinds)
    if kinds := [kind.name for kind in replayer.scheduler.kinds if kind.name.lower() in unwatched]:
        notes.append(f"This configuration reads objects that were not recorded: {', '.join(kinds)}.")
    return notes


def _sentence(old: DecisionLine, new: DecisionLine, scores: Mapping[str, int]) -> str:
    name = f"the group {_short(old.pod)}" if old.group else _short(old.pod)
    if _EFFECT(old) == _EFFECT(new):
        return f"{name} had {_details(old)}; it would have {_details(new)}."
    if old.out == new.out == "bind" and old.node != new.node:
        if not scores:
            return f"{name} went to {old.node}; only {new.node} would fit."
        next_score = sorted(scores.values())[-2]
        return f"{name} went to {old.node}; best would be {new.node} ({new.score}, the next has {next_score})."
    was = {"bind": "went to {0}", "preempt": "evicted {1} to get {0}", "wait": "waited", "error": "failed"}
    would = {"bind": "go to {0}", "preempt": "evict {1} to get {0}", "wait": "wait: {2}", "error": "fail: {2}"}
    return f"{name} {was[old.out].format(*_facts(old, new))}; it would {would[new.out].format(*_facts(new, old))}."


def _facts(line: DecisionLine, other: DecisionLine) -> tuple[str, str, str]:
    """Format the nodes, the preemption victims and the message of the recorded or replayed decision *line*.

    Long lists are cut after three names, so the items that differ from the decision *other* come first.
    """
    members = sorted(line.nodes, key=lambda key: line.nodes[key] == other.nodes.get(key))
    place = line.node or some_names([f"{line.nodes[key]} ({_short(key)})" for key in members])
    if line.gets:
        place += f" with {some_names(sorted(line.gets, key=other.gets.__contains__))}"
    victims = sorted(line.victims, key=other.victims.__contains__)
    return place, some_names(victims), line.message.rstrip(".")


def _details(line: DecisionLine) -> str:
    if line.message:
        return f'the message "{line.message}"'
    return "one node to go to" if line.score is None else f"the score {line.score} on {line.best} of {line.fits} nodes"


def some_names(names: Sequence[str]) -> str:
    return short_list([_short(name) for name in names])


def _short(key: str) -> str:
    return key.removeprefix("default/")
