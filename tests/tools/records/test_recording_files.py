"""Files that are unfinished, damaged, or no recording."""

import re
from pathlib import Path

import pytest
from testkit.drivers.recordings import replayed, taped_world

from berth.simulated.worlds.input_limits import InputLimits
from berth.simulated.worlds.snapshot import InputError
from berth.tools.records.recording_files import RecordingError, RecordingFile, SegmentWriter, compress, segments_of


@pytest.fixture(scope="module")
def state() -> bytes:
    """Four lines."""
    return taped_world()[1].data()[0]


@pytest.mark.parametrize(
    ("line", "error"),
    [
        (b"kind: Pod", "JSON is malformed"),
        (b'{"a":1}', "want one of the keys in, out"),
        (b'{"v":2}', "reads version 1 of the format, got 2"),
        (b'{"in":"os.system","now":{}}', "must be a kind that the scheduler reads, got 'os.system'"),
        (b'{"in":"pod"}', 'want either "now" or "gone"'),
        (b'{"in":"pod","now":{"spec":{"priority":"x"}}}', "got `str` - at `$.now.spec.priority`"),
        (b'{"in":"pod","now":{}}', "metadata.name is missing"),
        (b'{"manifest":{"kind":1}}', "at `$.kind`"),
        (b'{"t":1e99,"stuck":[]}', "at `$.t`"),
        (b'{"in":"\xff"}', "this is no line"),
    ],
)
def test_an_error_names_the_line(state: bytes, line: bytes, error: str) -> None:
    with pytest.raises(RecordingError, match=f"^file:5: .*{re.escape(error)}"):
        list(RecordingFile("file", compress(state) + compress(line + b"\n")).lines())


def test_only_the_state_of_a_recording_counts_as_objects(state: bytes) -> None:
    limits = InputLimits(objects=state.count(b"\n"))
    assert len(list(RecordingFile("file", state + b'{"stuck":[]}\n' * 100, limits).lines())) == 104
    manifest = b'{"manifest":{"apiVersion":"v1","kind":"LimitRange","metadata":{"name":"a"}}}\n'
    with pytest.raises(InputError, match=r"^file: the input exceeds the limit of 4 objects"):
        list(RecordingFile("file", state + manifest, limits).lines())


def test_the_events_of_a_recording_do_not_add_up_to_the_limit_of_bytes(state: bytes) -> None:
    limits = InputLimits(bytes=len(state) + 100)
    assert len(list(RecordingFile("file", compress(state + b'{"stuck":[]}\n' * 100), limits).lines())) == 104
    with pytest.raises(InputError, match=r"^file: the input exceeds the limit"):
        list(RecordingFile("file", compress(state + b" " * 101), limits).lines())


def test_the_file_of_a_killed_process_is_read_up_to_its_last_whole_line(state: bytes, tmp_path: Path) -> None:
    writer = SegmentWriter(tmp_path, 0, 1 << 20)
    writer.write(state + b'{"stuck":[]}\n' * 5000 + b'{"stu')
    writer.abandon()
    assert len(list(segments_of(tmp_path)[0].lines())) == 5004


def test_half_a_state_is_an_error_alone_and_a_note_among_other_files(state: bytes) -> None:
    half = RecordingFile("half", state[:-5])
    with pytest.raises(RecordingError, match="half:4: the file ends before the state"):
        replayed([half])
    assert "half:4" in str(replayed([RecordingFile("whole", state), half]).notes)


def test_a_decision_about_an_unknown_pod_is_not_counted_as_equal(state: bytes) -> None:
    replay = replayed([RecordingFile("file", state + b'{"t":1,"out":"bind","pod":"a/b","try":1}\n')])
    assert (replay.repeated, replay.skipped) == ({}, {"the cycle failed": 1})
    assert "file:5" in str(replay.notes)


def test_files_keep_their_order_if_the_clock_is_set_back(tmp_path: Path) -> None:
    written = list[RecordingFile]()
    for start_s in (5000, 1000, 5000, 9000):
        SegmentWriter(tmp_path, start_s, 1 << 20).close()
        written += set(segments_of(tmp_path)) - set(written)
        assert segments_of(tmp_path) == written
