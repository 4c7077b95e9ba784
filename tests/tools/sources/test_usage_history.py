"""Snapshots include the historical usage of tenant queues, and explanations show it."""

import asyncio
import json

import msgspec
import pytest
from msgspec.structs import replace
from testkit.fakes.scripted_api import ScriptedApi
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import GPU, a_gpu_node, a_quota, a_team_pod, quota_profile
from testkit.views import explain_with
from testkit.worlds import world_of

from berth.api.json_objects import merge_patch
from berth.api.usage_history import SavedHistory, SavedUsage
from berth.cli.main import main
from berth.kube.errors import ForbiddenError
from berth.kube.usage_history_configmap import filled
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import DEFAULT_NOW_S, Snapshot
from berth.tools.explain.formatting import SEES_ALL, Viewer
from berth.tools.records.capture import capture
from berth.tools.records.dumps import dump_lines
from berth.tools.records.recording_files import compress
from berth.tools.sources.usage_history import with_usage_history

OF_QUEUES = SavedUsage("default", {GPU: 4}), SavedUsage("b", {GPU: 1})
OF_NAMESPACES = SavedUsage("q", {GPU: 5}), SavedUsage("q", {GPU: 4}, "default"), SavedUsage("q", {GPU: 1}, "b")
PASTS = SavedHistory(DEFAULT_NOW_S, OF_QUEUES)
OWN = filled({}, msgspec.json.encode(PASTS).decode(), ["own"])
OTHER = filled({}, '{"time": 0, "teams": []}', ["other"])


@pytest.mark.parametrize(
    ("answer", "scheduler_name", "pasts", "note"),
    [
        ({"items": [OWN]}, "", PASTS, ""),
        ({"items": []}, "", None, ""),
        ({"items": [OTHER, OWN]}, "own", PASTS, ""),
        ({"items": [OTHER, OWN]}, "", None, "2 schedulers save it in berth; choose with --scheduler-name."),
        ({"items": [filled({}, "[]", [])]}, "", None, "Expected `object`, got `array`."),
        (ForbiddenError(403, "Forbidden", "may not"), "", None, "the ConfigMaps of berth cannot be read"),
    ],
)
def test_a_live_copy_has_the_saved_usage_history_or_says_why_not(answer, scheduler_name, pasts, note):
    api = ScriptedApi(lambda _: answer, takes_s=0)
    found = asyncio.run(with_usage_history(api, Snapshot([a_quota("a")]), ["berth"], scheduler_name))
    assert (found.pasts, len(found.notes)) == (pasts, bool(note))
    assert note in "".join(found.notes)


def waiting_teams(*, in_one_queue):
    """The teams `default` and `b` each have a pod that waits. That of `default` is older."""
    pods = [a_team_pod("default", "p"), a_team_pod("b", "p")]
    queues = [a_quota("default"), a_quota("b")]
    if in_one_queue:
        queues = [VolcanoGroups().queue("q")]
        pods = [
            merge_patch(it, {"metadata": {"annotations": {"scheduling.volcano.sh/queue-name": "q"}}}) for it in pods
        ]
    profile = quota_profile(queuesFrom="Volcano" if in_one_queue else "ElasticQuota")
    full = a_gpu_node("n"), a_team_pod("x", "full", 8, nodeName="n")
    world = world_of(*full, *queues, *pods, config={"profiles": [profile]})
    pasts = SavedHistory(world.now_s, OF_NAMESPACES if in_one_queue else OF_QUEUES)
    return SimulatedCluster(replace(world.snapshot(), pasts=pasts), world.effective)


@pytest.mark.parametrize(
    ("in_one_queue", "viewer", "text"),
    [
        (False, SEES_ALL, "first to b (would borrow a share of 12.5%; historical usage: b 12.5%, default 50.0%)"),
        (True, SEES_ALL, "; in q, the namespace b goes first (historical usage: b 12.5%, default 50.0%)"),
        (True, Viewer(lambda name: name == "default"), "; in q, another namespace goes first"),
    ],
)
def test_an_explanation_names_the_team_scheduled_first_and_the_historical_usage_of_both(in_one_queue, viewer, text):
    world = waiting_teams(in_one_queue=in_one_queue)
    dry_runs = world.scheduler.dry_runs()
    found = explain_with(dry_runs, world.pod("default/p"), viewer=viewer, turns=dry_runs.ranked_queues())
    assert found.quota.order.endswith(text)


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("flags", [[], ["--hide-names"]])
@pytest.mark.parametrize("in_one_queue", [False, True])
def test_a_dump_keeps_the_usage_history(in_one_queue, flags, tmp_path, capsys):
    world = waiting_teams(in_one_queue=in_one_queue)
    first, second = (str(tmp_path / f"{name}.jsonl.zst") for name in "ab")
    lines = dump_lines(capture(world.scheduler, "1.37", world.now_s), ())
    (tmp_path / "a.jsonl.zst").write_bytes(compress(b"".join(lines)))
    assert main(["dump", first, "-o", second, "--namespace=default", *flags]) == 0
    assert main(["queues", second, "-ojson", "--namespace=default"]) == 0
    queues = json.loads(capsys.readouterr().out)["queues"]
    teams = queues[0]["namespaces"] if in_one_queue else queues
    assert sorted(each["past"] for each in teams) == [0.125, 0.5]
    assert main(["queues", second, "--namespace=default"]) == 0
    text = capsys.readouterr().out
    assert "50.0%" in text
    assert ("default" in text) != bool(flags)
