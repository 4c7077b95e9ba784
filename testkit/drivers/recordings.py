"""Records schedulers in memory, and replays them."""

from pathlib import Path
from typing import Any

from testkit.builders.config import a_document, decoded, features_of, row_of
from testkit.drivers.core_driver import parts_of
from testkit.drivers.scheduler_core import DrivenCluster

from berth.core.config.effective import EffectiveConfig
from berth.core.scheduler import Scheduler
from berth.core.scheduling.recording.journal import Journal
from berth.tools.records.capture import capture
from berth.tools.records.encoding import LineEncoder
from berth.tools.records.lines import DecisionLine, Header, Line
from berth.tools.records.recording_files import RecordingFile, SegmentWriter
from berth.tools.records.replay import Replay


class Tape(Journal):
    """Lines are encoded only at the end. So a line that refers to changing state makes a test fail."""

    def __init__(self, scheduler: Scheduler, minor: str = "1.37") -> None:
        self.scheduler = scheduler
        self._minor = minor
        self._segments: list[tuple[Any, list[Line]]] = []
        scheduler.record(self)
        self.cut()

    def configuration_changed(self) -> None:
        self.cut()

    def write(self, line: Line) -> None:
        self._segments[-1][1].append(line)

    def cut(self) -> None:
        """Begin a segment."""
        self._segments.append((capture(self.scheduler, self._minor, self.scheduler.now_s), []))

    def decisions(self) -> list[DecisionLine]:
        return [line for _, lines in self._segments for line in lines if isinstance(line, DecisionLine)]

    def data(self) -> list[bytes]:
        self.scheduler.capture()  # makes the scheduler write the changes of its last event
        self._segments = [(list(state), lines) for state, lines in self._segments]
        encode = LineEncoder().encode
        return [b"".join(map(encode, state + lines)) for state, lines in self._segments]

    def save(self, folder: Path) -> Path:
        for number, data in enumerate(self.data()):
            writer = SegmentWriter(folder, number, 1 << 30)
            writer.write(data)
            writer.close()
        return folder

    def replay(self, config: dict[str, Any] | None = None) -> Replay:
        return replayed([RecordingFile(f"segment-{i}", data) for i, data in enumerate(self.data())], config)

    def check(self) -> None:
        """All decisions must be repeated, and be equal."""
        replay = self.replay()
        assert [each.sentence for each in replay.differences] == []
        assert [note for note in replay.notes if "failed" in note] == []
        assert (replay.repeated.total(), replay.skipped) == (len(self.decisions()), {})


def taped_world(**config: Any) -> tuple[DrivenCluster, Tape]:
    """A scheduler with the default plugins, and these fields in its configuration."""
    world = DrivenCluster(parts_of(decoded(a_document(**config))))
    world.tick()
    return world, Tape(world.scheduler)


def replayed(segments: list[RecordingFile], config: dict[str, Any] | None = None) -> Replay:
    def config_of(header: Header) -> EffectiveConfig:
        row = row_of(f"{header.minor}.{header.patch}")
        chosen = decoded(config or header.config, minor=header.minor, gates=header.gates)
        return EffectiveConfig(row, features_of(row, header.gates), chosen, ())

    replay = Replay(config_of, compares_effects_only=config is not None, keep=None)
    replay.run(segments)
    return replay
