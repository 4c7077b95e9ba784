"""No command counts a placeholder, whichever source has it."""

import json
from contextlib import nullcontext
from pathlib import Path

import msgspec
import pytest
from testkit.builders.config import with_profile
from testkit.drivers.group_simulation import GroupSimulation
from testkit.drivers.recordings import Tape
from testkit.fakes.listing_api import ListingApi
from testkit.live.manifests import a_node, a_pod
from testkit.live.placeholder_scenes import a_placeholder

from berth.api.json_objects import replaced
from berth.api.placeholders import placeholder_for
from berth.api.pod import Pod
from berth.cli.main import main
from berth.core.cluster.jobs.custom_group_apis import CUSTOM_FORMS
from berth.tools.sources.files import read_files

KEEPER = a_placeholder("team/train", "a")
NAME = KEEPER["metadata"]["name"]
NAMESPACE = KEEPER["metadata"]["namespace"]
KEPT = "rival waits: it would fit on a, but Berth has reserved those resources for team/train"
ITSELF = f"{NAME} is a placeholder with which Berth reserves resources on a for team/train; it never runs"


def exported(obj, **status):
    meta = obj["metadata"] | {"uid": obj["metadata"]["name"], "creationTimestamp": "2026-01-01T00:00:00Z"}
    return obj | {"metadata": meta} | ({"status": status} if status else {})


ENDED = [{"name": "main", "state": {"terminated": {"finishedAt": "2026-01-01T00:10:00Z"}}}]
DONE = exported(
    a_pod("done", nodeName="a"), phase="Succeeded", startTime="2026-01-01T00:00:00Z", containerStatuses=ENDED
)
OTHERS = [exported(a_node("a")), DONE, exported(a_pod("big", cpu="5"))]
RIVAL = exported(a_pod("rival", cpu="2"))


@pytest.fixture
def berth(tmp_path, monkeypatch, capsys):
    """Runs a command beside the file c.json, which gets the objects. Returns the exit code and all output."""
    monkeypatch.chdir(tmp_path)

    def run(line, *objects):
        Path("c.json").write_text(json.dumps(objects))
        code = main(line.split())
        return code, "".join(capsys.readouterr())

    return run


@pytest.mark.sampled
@pytest.mark.parametrize(
    "line",
    [
        "explain -A c.json --time=0",
        f"explain -n {NAMESPACE} c.json",
        "explain big c.json -n default",
        "simulate c.json",
        "simulate c.json --history",
        "size c.json --node cpu=6,memory=8Gi",
        "queues c.json",
        "simulate c.json --make-room big -n default",
        "simulate c.json --empty-nodes",
    ],
)
def test_the_output_is_that_without_the_placeholder(berth, line):
    without = berth(line, *OTHERS)
    assert "Error" not in without[1]
    assert "usage" not in without[1]
    assert berth(line, *OTHERS, KEEPER) == without


def test_the_saved_page_does_not_show_it(berth):
    code, page = berth("explain -A c.json --time=0 -o html", *OTHERS, KEEPER)
    assert (code, "default/big" in page, NAME in page) == (0, True, False)


def test_a_rival_gets_no_search_for_remedies(berth):
    found = json.loads(berth("explain rival c.json -n default -o json", *OTHERS, KEEPER, RIVAL)[1])
    assert found["summary"].startswith(f"{KEPT}; next step: wait until ")
    assert not found.keys() & {"repairs", "searched"}


def test_a_question_about_it_gets_one_sentence(berth):
    for line in (f"explain {NAME} c.json -n {NAMESPACE}", "explain -f c.json example"):
        code, text = berth(line, KEEPER)
        assert (code, text.splitlines()[0]) == (0, f"{ITSELF}.")
    assert berth(f"simulate c.json --make-room {NAME} -n {NAMESPACE}", *OTHERS, KEEPER) == (1, f"Error: {ITSELF}\n")


def test_a_faulty_one_is_named(berth):
    faulty = replaced(KEEPER, ("spec", "priority"), "high")
    code, text = berth("explain -A c.json", *OTHERS, faulty)
    assert code == 1
    assert all(word in text for word in ("c.json", NAME, "priority"))


def test_a_dump_keeps_it_for_explanations(berth):
    assert berth("dump c.json -o d.zst", *OTHERS, KEEPER, RIVAL)[0] == 0
    assert berth("explain rival d.zst -n default")[1].startswith(KEPT)
    assert NAME not in berth("explain -A d.zst --time=0")[1]


def test_a_dump_without_names_still_has_a_placeholder(berth):
    assert "the same for 2 waiting pods" in berth("dump c.json --hide-names -o d.zst", *OTHERS, KEEPER, RIVAL)[1]
    (hidden,) = read_files(["d.zst"]).placeholders
    assert "train" not in json.dumps(hidden)
    assert "but Berth has reserved those resources for n" in berth("explain -A d.zst --time=0")[1]


@pytest.mark.parametrize("rights", [{}, {"refused": ("nodes",), "local": ("pods",)}], ids=["all", "one namespace"])
def test_the_live_cluster(berth, monkeypatch, rights):
    api = ListingApi([*OTHERS, KEEPER, RIVAL], **rights)
    monkeypatch.setattr("berth.tools.sources.connection.Connection.session", lambda _: nullcontext(api))
    assert NAME not in berth(f"explain -n {NAMESPACE} --no-leader")[1]
    assert berth(f"explain {NAME} -n {NAMESPACE} --no-leader")[1].startswith(ITSELF)
    assert berth("explain rival -n default --no-leader")[1].startswith(KEPT) == (not rights)


@pytest.mark.slow
def test_a_recording_replays_and_simulates_onward(berth, tmp_path):
    run = GroupSimulation()
    tape = Tape(run.scheduler)
    run.put(a_node("a"), a_node("b"), KEEPER)
    for number in range(4):
        run.put(a_pod(f"p{number}", cpu="2"), a_placeholder(f"team/t{number}", "b"))
        run.run()
        if number == 1:
            tape.cut()
    tape.check()
    (tmp_path / "records").mkdir()
    tape.save(tmp_path / "records")
    assert len(read_files(["records"]).placeholders) == 5
    fullest = {"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated"}}}
    Path("pack.json").write_text(json.dumps(with_profile(pluginConfig=[fullest])))
    assert "waits at the end  no pod    no pod" in berth("replay records --config pack.json --onward")[1]


@pytest.mark.parametrize("row", CUSTOM_FORMS.values(), ids=lambda row: row.kind.name)
def test_the_operator_finds_no_group_for_the_placeholder_of_a_member(row):
    marks = dict.fromkeys(row.keys, "gang")
    member = msgspec.convert(replaced(a_pod("member"), ("metadata", row.section), marks), Pod)
    placeholder = placeholder_for(member, "a", {}, (), namespace=NAMESPACE, scheduler_name="default-scheduler")
    assert (row.name_in(member.metadata), row.name_in(placeholder.metadata)) == ("gang", "")
