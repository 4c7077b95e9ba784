"""Removed settings and old words are converted when a release's file is read. `test_stored_files.py` describes them.

`4c6d5ab/taints` has the results of `berth dump cluster.yaml` and `berth simulate cluster.dump -o json` in that release.
"""

import json
import re
from pathlib import Path

import msgspec
import pytest
import yaml
import zstandard
from testkit.live.manifests import a_pod
from testkit.live.quotas import GPU
from testkit.servers.clusters import EmbeddedCluster

from berth.api.move_taints import MOVE_TAINT_KEY
from berth.cli.main import main
from berth.core.batch.quotas.limits import OVER_ALL_GUARANTEES
from berth.core.cluster.reservations.wait_cause_messages import WaitCause, WaitKind
from berth.core.framework.preemption.eligibility import FUTILE
from berth.kube.kubeconfig_reader import Overrides
from berth.tools.answers.single_namespace_source import read_own_namespace
from berth.tools.records.migrations import migrated_message, with_current_messages
from berth.tools.records.point_in_time import moment_of
from berth.tools.sources.connection import Connection
from berth.tools.sources.files import read_files
from berth.tools.sources.leader_choice import LeaderChoice

WITH_JOB_RULES = Path(__file__).with_name("f713d47") / "job-rules.dump"
WITH_TAINTS = Path(__file__).with_name("4c6d5ab") / "taints"
WITH_SHARES = Path(__file__).with_name("0e849ed") / "shares.dump"
EXPORT = WITH_JOB_RULES.with_name("messages.yaml")
RECORDING = WITH_JOB_RULES.with_name("messages")
OLD_WORDS = re.compile(r"[Rr]oom\b|\bheld\b|\basked\b|PreFilter|more than (Max|min)")
NOTE = "Berth 0.10.0 ran with the setting jobRules. This release ignores it, so decisions may differ."


def unpacked(file):
    with zstandard.open(file, "rb") as stream:
        return stream.read()


@pytest.fixture
def printed(capsys):
    """Runs a command, and returns all its output without line breaks."""

    def run(*words):
        code = main(list(map(str, words)))
        output = capsys.readouterr()
        assert code in (0, 3), output.err
        return " ".join((output.out + output.err).split())

    return run


@pytest.mark.parametrize(
    "command", ["replay", "simulate -n default", "explain -A --time=1ms -n default", "jobs -n default"]
)
def test_a_command_notes_the_setting_that_it_drops(command, printed):
    assert printed(*command.split(), WITH_JOB_RULES).count(NOTE) == 1


def test_a_file_without_the_setting_gets_no_note(printed):
    assert "ran with the setting" not in printed("replay", WITH_JOB_RULES.with_name("grace.dump"))


@pytest.mark.slow
def test_a_dump_of_such_a_dump_has_no_removed_setting(printed, tmp_path):
    assert NOTE in printed("dump", WITH_JOB_RULES, "--hide-names", "-n", "default", "-o", tmp_path / "new.dump")
    assert b"jobRules" not in unpacked(tmp_path / "new.dump")


@pytest.mark.slow
def test_the_configuration_of_a_leader_with_the_setting_is_used(printed, monkeypatch, tmp_path):
    class Leader:
        name = "kube-system/berth-0"

        async def read(self, path, document):
            assert path == "/dump?only=header"
            return msgspec.json.decode(unpacked(WITH_JOB_RULES).splitlines()[0], type=document)

    async def find_leader(_choice, _session):
        return Leader()

    monkeypatch.setattr(LeaderChoice, "find_for_copy", find_leader)
    with EmbeddedCluster(tmp_path) as cluster:
        text = printed("simulate", "live", f"--kubeconfig={cluster.kubeconfig}", "-n", "default", "-o", "json")
    assert NOTE in text
    assert "the source's configuration" in text


def test_pods_get_the_nodes_that_the_release_with_the_taints_gave_them(printed):
    (then,) = json.loads((WITH_TAINTS / "simulate.json").read_text())["runs"]
    (now,) = json.loads(printed("simulate", WITH_TAINTS / "cluster.dump", "-n", "default", "-o", "json"))["runs"]
    assert now["bound"] == then["bound"]
    sentences = {each["workload"]: each["sentence"] for each in now["waiting"]}
    assert sentences.keys() == {each["workload"] for each in then["waiting"]}
    assert "berth move" in sentences["default/intruder"]


@pytest.mark.parametrize(("release", "is_migrated"), [("0.1.0", True), ("0.10.0", True), ("0.11.0", False)])
def test_the_taints_stay_in_the_file_of_a_release_that_does_not_know_them(release, is_migrated):
    data = unpacked(WITH_TAINTS / "cluster.dump").replace(b'"berth":"0.1.0"', f'"berth":"{release}"'.encode())
    nodes = (each for each in moment_of(data, "the dump").manifests if each["kind"] == "Node")
    keys = [[taint["key"] for taint in node["spec"].get("taints", ())] for node in nodes]
    reservation = "status-taint.cluster-autoscaler.kubernetes.io/berth-hold"
    stored = [[reservation], [reservation, "dedicated"], ["berth/held-for"]]
    assert keys == ([[], ["dedicated"], [MOVE_TAINT_KEY]] if is_migrated else stored)


def texts_in(value):
    """Yield each message, at any depth."""
    if isinstance(value, dict):
        yield from (value[name] for name in ("message", "note") if isinstance(value.get(name), str))
        value = list(value.values())
    for each in value if isinstance(value, list) else ():
        yield from texts_in(each)


def test_an_export_is_read_in_the_words_of_this_release():
    snapshot = read_files([EXPORT])
    pods = {each["metadata"]["name"]: " ".join(texts_in(each)) for each in snapshot.objects if each["kind"] == "Pod"}
    assert pods["huge"] == (
        f"Pod lab/huge is rejected because ElasticQuota lab would exceed its limit: 1 of 2 {GPU} in use, "
        "3 more requested"
    )
    assert pods["single"] == (
        f"Pod lab/single is rejected because quota is reserved for the waiting pod lab/pair: 3 of 2 {GPU} in use, "
        "1 more requested (the usage includes 2 reserved)"
    )
    assert "so it cannot reclaim. Resources are reserved for it on n1 since 2027-" in pods["whole"]
    assert pods["second"] == f"default-scheduler: speech reclaimed 2 {GPU} that vision borrowed"
    events = list(texts_in(list(snapshot.events)))
    assert len(events) == 14
    assert list(filter(OLD_WORDS.search, events)) == []


@pytest.mark.parametrize(
    ("source", "job", "cause"),
    [
        (EXPORT, "pod/whole", "nodes are reserved for it"),
        (EXPORT, "pod/single", "quota is reserved for pod/pair"),
        (RECORDING, "pod/whole", "nodes are reserved for it"),
        (WITH_SHARES, "job/later", "resources are reserved for pod/whole-9bkvm in vision"),
    ],
    ids=["own nodes in an export", "quota in an export", "own nodes in a recording", "another job's nodes in a dump"],
)
def test_the_reservations_in_old_messages_are_recognized(source, job, cause, printed):
    jobs = json.loads(printed("jobs", source, "-A", "-o", "json"))["jobs"]
    assert {each["name"]: each.get("cause") for each in jobs}[job] == cause


@pytest.mark.slow
def test_a_tenant_reads_the_old_message_of_a_live_pod(printed, tmp_path):
    items = yaml.safe_load(EXPORT.read_text())["items"]
    pod = next(each for each in items if (each["kind"], each["metadata"]["name"]) == ("Pod", "single"))
    with EmbeddedCluster(tmp_path) as cluster:
        cluster.api.create(a_pod("single"))
        cluster.api.patch("/api/v1/namespaces/default/pods/single/status", {"status": pod["status"]})
        snapshot = read_own_namespace(Connection(str(cluster.kubeconfig), Overrides(), "", 0, ""), "default")
        text = printed("jobs", f"--kubeconfig={cluster.kubeconfig}", "-n", "default", "-o", "json")
    assert "quota is reserved for the waiting pod lab/pair" in " ".join(texts_in(list(snapshot.objects)))
    assert "quota is reserved for pod/pair" in text


@pytest.mark.slow
def test_a_replay_finds_no_difference_in_words(printed, monkeypatch):
    """Messages are compared only within one release, so this release poses as the one that made the recording."""
    monkeypatch.setattr("berth.tools.records.replay.__version__", "0.10.0")
    assert b"so it cannot ask room back" in unpacked(next(RECORDING.iterdir()))
    found = json.loads(printed("replay", RECORDING, "-o", "json"))
    assert (found["different"], found["skipped"]) == (0, {})
    assert found["repeated"]["wait"]


def test_no_stored_message_keeps_an_old_word():
    files = Path(__file__).parent.glob("*/explain-*.json")
    old = {text for file in files for text in texts_in(json.loads(file.read_text())) if OLD_WORDS.search(text)}
    assert old
    assert list(filter(OLD_WORDS.search, map(migrated_message, old))) == []


REWORDED = {
    "room is held for the waiting PodGroup 1a of another namespace": WaitCause(
        WaitKind.STARVATION_RESERVATION, "PodGroup 1a of another namespace"
    ).clause,
    "room is kept for the late members of job/a": WaitCause(WaitKind.LATE_MEMBER_RESERVATION, "job/a").clause,
    "room is kept for the lost members of job/a": WaitCause(WaitKind.RECOVERY_RESERVATION, "job/a").clause,
    "room is held for it": WaitCause(WaitKind.OWN_RESERVATION).clause,
    "would take the room of started jobs' late members, so it waits until the pod a/b has them": WaitCause(
        WaitKind.DRIVER_THROTTLE, "pod a/b"
    ).clause,
    "not eligible for now, because another scheduler has twice taken the room of the evicted pods, which Berth could "
    "not hold; see berth doctor.": FUTILE,
    "Room is held for it on a, b since 2027": "Resources are reserved for it on a, b since 2027",
    "Room is held for it no more, because 1 pod(s)": "Resources are no longer reserved for it, because 1 pod(s)",
    "Quota is held for it no more, because it has": "Quota is no longer reserved for it, because it has",
    "Room is kept for 2 lost member(s) of the job/a": "Resources are reserved for 2 lost member(s) of the job/a",
    "for an older job, for which room is held": "for an older job, for which resources are reserved",
    "other queues do not free enough room on a node": "other queues do not free enough resources on a node",
    "needed the room to return after a failure": "needed the resources to return after a failure",
    "Another queue asked back what this pod borrowed, so": "Another queue reclaimed what this pod borrowed, so",
    "is rejected in PreFilter because total ElasticQuota used is more than min: cpu 3 of 4 used, 1500m asked": (
        f"is rejected because {OVER_ALL_GUARANTEES}: 3 of 4 cpu in use, 1500m more requested"
    ),
    "is rejected in PreFilter because the rest of Queue a is reserved for other queues: cpu 3 of 4 used, 2 asked": (
        "is rejected because the rest of Queue a is reserved for other queues: 3 of 4 cpu in use, 2 more requested"
    ),
}


@pytest.mark.parametrize(("old", "new"), REWORDED.items())
def test_an_old_message_gets_the_new_words_and_keeps_them(old, new):
    assert migrated_message(old) == new
    assert migrated_message(new) == new


@pytest.mark.parametrize(
    "reason",
    [
        "room is held for the waiting guests",
        "room is held for it by the night shift",
        "the vendor asked back its licence",
        "is rejected in PreFilter because licences are short: seats 3 of 3 used, 1 asked",
        "the temperature is more than Max",
    ],
)
def test_the_reason_of_a_plugin_stays(reason):
    message = f"0/1 nodes are available: 1 {reason}."
    assert migrated_message(message) == message


OLD = "Room is held for it."
PENDING = {"conditions": [{"type": "PodScheduled", "message": OLD}]}


@pytest.mark.parametrize(
    ("fields", "is_migrated"),
    [
        pytest.param({"kind": "Pod", "status": PENDING}, True, id="a pending pod"),
        pytest.param({"kind": "PodGroup", "status": PENDING}, True, id="a group"),
        pytest.param({"kind": "Event", "reason": "RoomKept", "note": OLD}, True, id="an event of events.k8s.io"),
        pytest.param({"kind": "Event", "reason": "Booked", "message": OLD}, False, id="another program's event"),
        pytest.param({"kind": "Pod", "status": {"conditions": [{"message": OLD}]}}, False, id="another condition"),
        pytest.param({"kind": "Job", "status": PENDING}, False, id="another kind"),
        pytest.param({"kind": "Pod", "metadata": {"annotations": {"note": OLD}}}, False, id="an annotation"),
        pytest.param({"kind": "Pod", "spec": 1, "status": {"conditions": [OLD]}}, False, id="an invalid pod"),
        pytest.param({"kind": "Event", "reason": "Preempted", "note": [OLD]}, False, id="an invalid event"),
    ],
)
def test_only_the_schedulers_texts_are_migrated(fields, is_migrated):
    obj = {"metadata": {}} | fields
    assert (with_current_messages(obj) != obj) == is_migrated
