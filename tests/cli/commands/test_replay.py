"""`berth replay`, and recordings as a source, with the six-node example."""

import json
import re
from pathlib import Path

import pytest
from testkit.builders.config import with_profile
from testkit.drivers.recordings import Tape
from testkit.live.manifests import a_pod
from testkit.worlds import SIX_NODES, six_nodes

from berth.cli.main import main
from berth.simulated.worlds.snapshot import DEFAULT_NOW_S
from berth.tools.records.point_in_time import read_moment, time_text

PACK = f"--config={SIX_NODES / 'pack.yaml'}"
Output = pytest.CaptureFixture[str]


@pytest.fixture(scope="module")
def tape() -> Tape:
    """The web pods come one per second, and then the indexer."""
    world = six_nodes()
    pods = [pod for pod in world.all("Pod") if not pod["metadata"]["name"].startswith("shipper")]
    for each in (*pods, *world.all("ReplicaSet")):
        world.remove(each)
    world.run(0)
    tape = Tape(world.scheduler)
    for number, pod in enumerate(pods):
        world.run(1)
        world.put(world.take_off({**pod, "metadata": {**pod["metadata"], "ownerReferences": []}}))
        if number == 9:
            tape.cut()
    world.run(1)
    return tape


@pytest.fixture
def records(tape: Tape, tmp_path_factory: pytest.TempPathFactory) -> str:
    return str(tape.save(tmp_path_factory.mktemp("records")))


def config_flag(folder: Path, **profile: object) -> str:
    (folder / "other.json").write_text(json.dumps(with_profile(**profile)))
    return f"--config={folder / 'other.json'}"


@pytest.mark.slow
@pytest.mark.parametrize("flags", [[], ["--emulated-version=1.36"], ["--config=default", "--onward"]])
def test_all_are_equal(records: str, flags: list[str], capsys: Output) -> None:
    assert (main(["replay", records, *flags]), *capsys.readouterr()) == (0, "19 decisions, all equal.\n", "")


@pytest.mark.slow
def test_packing_would_differ_and_leave_room_for_the_indexer(records: str, capsys: Output) -> None:
    assert main(["replay", records, PACK, "--onward"]) == 3
    first, *rest = capsys.readouterr().out.splitlines()
    start = f"15 of 19 decisions would differ. The first, at {time_text(DEFAULT_NOW_S + 2)}"
    assert re.fullmatch(rf"{start}: web-2 went to node-0.; best would be node-0. \(\d+, the next has \d+\)\.", first)
    assert rest[1:3] == ["From there on     recorded  simulated", "waits at the end  indexer   no pod"]
    main(["replay", records, PACK, "--all", "-o", "json"])
    assert len(json.loads(capsys.readouterr().out)["differences"]) == 15


def test_equally_good_nodes_are_no_difference(records: str, tmp_path: Path) -> None:
    assert main(["replay", records, config_flag(tmp_path, plugins={"score": {"disabled": [{"name": "*"}]}})]) == 0


def test_with_the_recorded_configuration_another_tie_is_a_difference(tape: Tape, tmp_path: Path) -> None:
    (tmp_path / "edited").write_bytes(tape.data()[0].replace(b'"seed":0', b'"seed":1'))
    assert main(["replay", str(tmp_path / "edited")]) == 3


def test_a_missing_profile_is_named(records: str, tmp_path: Path, capsys: Output) -> None:
    assert main(["replay", records, config_flag(tmp_path, schedulerName="other")]) == 3
    reason = 'the configuration has no profile with the schedulerName "default-scheduler"'
    assert capsys.readouterr().out == f"19 decisions could not be repeated: {reason}.\n"


@pytest.mark.slow
def test_onward_a_victim_lives_on_instead_of_its_replacement(tmp_path: Path, capsys: Output) -> None:
    world = six_nodes()
    tape = Tape(world.scheduler)
    world.apply(a_pod("indexer", cpu="2", priority=1))
    world.run()
    for number in range(12):  # they fit only beside 18 web pods, and without the indexer
        world.apply(a_pod(f"more-{number}", cpu="600m"))
    world.run()
    never = config_flag(tmp_path, plugins={"postFilter": {"disabled": [{"name": "*"}]}})
    main(["replay", str(tape.save(tmp_path)), never, "--onward", "-o", "json"])
    result = json.loads(capsys.readouterr().out)
    assert re.match(r"indexer evicted web-\d+ to get node-0.; it would wait: 0/6", result["differences"][0]["text"])
    assert result["onward"]["recorded"]["preempted"] == 1
    assert result["onward"]["played"] == {"waiting": ["default/indexer"], "preempted": 0}


@pytest.mark.parametrize(("at", "pods"), [("00:00:03Z", 9), ("2026-01-01T00:00:12Z", 18), ("", 25)])
def test_a_moment_has_the_pods_of_its_time(records: str, at: str, pods: int) -> None:
    assert [each["kind"] for each in read_moment(Path(records), at).manifests].count("Pod") == pods


def test_a_bound_pod_is_explained_with_the_scores_of_its_time(tape: Tape, records: str, capsys: Output) -> None:
    assert main(["explain", "web-2", "-n", "default", "--at", time_text(DEFAULT_NOW_S + 15), records]) == 0
    first = capsys.readouterr().out.splitlines()[0]
    decision = tape.decisions()[1]
    assert first.startswith(
        f"web-2 went to {decision.node}, which scored {decision.score}; so did 4 others, and the tie"
    )


@pytest.mark.parametrize(
    ("words", "error"),
    [
        ("replay /nowhere", "/nowhere: No such file or directory"),
        ("replay {six}", "the folder has no recording"),
        ("replay {six}/now.yaml", "now.yaml:1: this is no line of a recording"),
        ("explain -A {records} --at noon", "--at: want a time such as 10:31:07 or 2030-01-07T10:31:07Z, got 'noon'"),
        ("explain -A {records} --at 05:00:00Z", "--at: the recording covers 202"),
        ("explain -A {six}/now.yaml --at 05:00:00", "--at 05:00:00: want a recording"),
    ],
)
def test_bad_input(records: str, words: str, error: str, capsys: Output) -> None:
    assert main([each.format(six=SIX_NODES, records=records) for each in words.split()]) == 1
    assert error in capsys.readouterr().err


@pytest.mark.parametrize("value", [b"null", b"[1]"])
def test_a_header_with_odd_extenders_is_refused(tape: Tape, value: bytes, tmp_path: Path, capsys: Output) -> None:
    (tmp_path / "edited").write_bytes(tape.data()[0].replace(b'"profiles":', b'"extenders":%s,"profiles":' % value))
    assert main(["replay", str(tmp_path / "edited"), "--config=default"]) == 1
    assert re.search("edited:1: .*extenders", capsys.readouterr().err)
