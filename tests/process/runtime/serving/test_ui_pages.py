"""The frames of a running scheduler. tests/tools/ui/test_page.py has the routes."""

import asyncio
import json
from types import SimpleNamespace
from typing import Any

import pytest
from multidict import CIMultiDict
from testkit.builders.config import with_profile
from testkit.builders.groups import members_of
from testkit.fakes.virtual_time import in_virtual_time, loop_clock
from testkit.live.placeholder_scenes import a_placeholder
from testkit.worlds import ended

from berth.core.dry_runs import DryRunScheduler
from berth.core.scheduler import Scheduler
from berth.process.metrics.gpu_metrics import GpuMetrics
from berth.process.metrics.instruments import MetricRegistry
from berth.process.runtime.recent_decisions import RecentDecisions
from berth.process.runtime.serving.messages import Request
from berth.process.runtime.serving.time_budget import TimeBudget
from berth.process.runtime.serving.ui_pages import Frames, UiPages
from berth.testing import a_node, a_pod, a_pod_group


def frames_of(scheduler: Scheduler) -> Frames:
    return Frames(scheduler, RecentDecisions(loop_clock()), "", loop_clock())


async def look(frames: Frames, since: object = 0, after_s: float = 1) -> Any:
    await asyncio.sleep(after_s)
    return json.loads(await TimeBudget(lambda: False, loop_clock()).run(frames.since(str(since))))


@in_virtual_time
async def test_a_viewer_gets_the_changes_since_its_frame() -> None:
    world = ended(a_node("a"), a_node("b"), a_node("c"))
    first = await look(frames := frames_of(world.scheduler))
    world.remove(world.all("Node")[1])
    assert await look(frames, after_s=0) == first
    second = await look(frames, first["frame"])
    assert (second["isWhole"], second["rows"]) == (False, {"1": None})
    assert (await look(frames, second["frame"]))["rows"] == {}
    stranger = await look(frames, second["frame"] + 1)
    assert (stranger["isWhole"], stranger["rows"]) == (True, first["rows"] | second["rows"])


@in_virtual_time
async def test_a_frame_is_as_old_as_the_failure_of_the_watches_and_ages_while_it_is_shared() -> None:
    frames = frames_of(ended(a_node()).scheduler)
    first = json.loads(await TimeBudget(lambda: False, loop_clock()).run(frames.since("", behind_s=30.5)))
    shared = await look(frames, after_s=0.6)
    assert (first["ageS"], shared["ageS"], shared["frame"]) == (30, 31, first["frame"])
    assert (await look(frames))["ageS"] == 0


@in_virtual_time
async def test_an_abandoned_look_loses_no_node_and_pods_come_with_the_bars() -> None:
    world = ended(*(a_node(f"n{number}") for number in range(201)), a_pod(on="n0"))
    next((frames := frames_of(world.scheduler)).since(""))
    first = await look(frames)
    assert (len(first["rows"]), first["rows"]["0"]["pods"]) == (201, [])
    world.remove(world.all("Node")[-1])
    assert len((await look(frames, first["frame"]))["rows"]["0"]["pods"]) == 1


@in_virtual_time
async def test_causes_are_explained_a_few_at_a_time_and_renewed() -> None:
    world = ended(a_node(cpu="1"), *(a_pod(f"p{cpu}", cpu=str(cpu)) for cpu in range(2, 9)))
    frames = frames_of(world.scheduler)
    assert [each["kind"] for each in (await look(frames))["causes"]] == ["not asked", *["too-large"] * 5]
    assert [each["kind"] for each in (await look(frames))["causes"]] == ["too-large"] * 7
    world.remove(world.all("Node")[0])
    assert [each["kind"] for each in (await look(frames, after_s=10))["causes"]] == ["last-attempt", *["too-large"] * 6]


@in_virtual_time
async def test_an_open_page_starts_no_search_for_a_group(monkeypatch: pytest.MonkeyPatch) -> None:
    members = members_of("job", 2, cpu="1")
    world = ended(a_node(cpu="1"), a_pod_group(min_count=2), *members, gates={"GenericWorkload": True})
    monkeypatch.delattr(DryRunScheduler, "attempt")
    causes = (await look(frames_of(world.scheduler)))["causes"]
    assert sum(each["count"] for each in causes if each["text"] == "Its gang job waits: too little free CPU.") == 2


@in_virtual_time
async def test_a_second_scheduler_does_not_deny_the_default_one() -> None:
    world = ended(a_node(), a_pod(), config=with_profile(schedulerName="berth"))
    (cause,) = (await look(frames_of(world.scheduler)))["causes"]
    assert cause["kind"] == "other-scheduler"
    assert cause["text"] == 'It is left to the scheduler "default-scheduler", whose rules are not known here.'


@in_virtual_time
async def test_a_placeholder_neither_waits_nor_is_found() -> None:
    world = ended(a_node("a"), a_pod("train", on="a"), a_placeholder("default/train", "a"))
    keys = ["default/train", *world.cluster.placeholders]
    pods = SimpleNamespace(store=dict.fromkeys(tuple(key.split("/")) for key in keys))
    process: Any = SimpleNamespace(scheduler=world.scheduler, informers=SimpleNamespace(pods=pods), unserved_version="")
    budget = TimeBudget(lambda: False, loop_clock())
    process.gpus = GpuMetrics(MetricRegistry(), lambda: None)
    pages = UiPages(process, RecentDecisions(loop_clock()), "1.37", budget, pytest.fail)
    request = Request(method="GET", path="/ui/find", query={"text": ["train"]}, headers=CIMultiDict(), tls=None)
    assert (len(keys), json.loads((await pages.answer(request)).body)) == (2, ["default/train"])
    assert (await look(frames_of(world.scheduler)))["waiting"] == 0
