"""The leader keeps the past use of teams in a ConfigMap."""

import asyncio
import json

import pytest
from testkit.drivers.group_simulation import GroupSimulation
from testkit.fakes.scripted_api import ScriptedApi
from testkit.fakes.virtual_time import in_virtual_time, loop_clock
from testkit.live.quotas import GPU, a_gpu_node, a_quota, a_team_pod, quota_profile

from berth.api.usage_history import SavedHistory, SavedUsage
from berth.core.batch.quotas.usage_history import MOST_IDLE
from berth.core.messages.core_events import HistoryLoaded
from berth.kube.errors import ForbiddenError, NotFoundError, TransportError
from berth.process.runtime.usage_history_store import UsageHistoryStore

PATH = "/api/v1/namespaces/kube-system/configmaps/kube-scheduler-past-use"
OF_HELM = {"name": "kube-scheduler-past-use", "annotations": {"meta.helm.sh/release-name": "berth"}}


class Leader(GroupSimulation):
    """The team `a` borrows 8 GPUs. *stored* is the ConfigMap, or the error of each request."""

    def __init__(self, stored, half_life="10m"):
        super().__init__(**quota_profile(halfLife=half_life))
        self.put(a_gpu_node("n"), a_quota("a"), a_team_pod("a", "p", 8, nodeName="n"))
        self.run()
        self.stored = stored
        self.leads = True
        self.api = ScriptedApi(self._answer, takes_s=0)
        self.past_use = UsageHistoryStore(self.api, self.scheduler, self.send, lambda: self.leads, loop_clock())

    def _answer(self, sent):
        if sent.method == "POST" or (sent.method == "PUT" and isinstance(self.stored, dict)):
            self.stored = sent.body
        return self.stored

    async def lead(self, seconds):
        for _ in range(seconds):
            self.run(1)
            self.tick()  # as the process does each second
            await asyncio.sleep(1)

    @property
    def past(self):
        return self.scheduler.dry_runs().quotas.history.of(("a", "")).get(GPU, 0)


def after(seconds):
    return 8 * (1 - 0.5 ** (seconds / 600))


def with_data(text):
    return {"metadata": OF_HELM, "data": {"pasts.json": text}}


@in_virtual_time
async def test_a_new_leader_loses_at_most_a_minute(caplog):
    first = Leader({"metadata": OF_HELM})
    async with first.past_use.kept():
        await first.lead(179)
    second = Leader(first.stored)
    second.run(179)
    async with second.past_use.kept():
        assert after(119) * 0.5 ** (60 / 600) <= second.past < first.past
    assert [(each.method, each.path) for each in first.api.sent if each.body] == [("PUT", PATH)] * 2
    assert OF_HELM.items() <= first.stored["metadata"].items()
    assert not caplog.messages


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    "stored",
    [
        NotFoundError(404, "NotFound", "not found"),
        ForbiddenError(403, "Forbidden", "may not"),
        with_data("{"),
        with_data('{"time": 1, "teams": [{"queue": "a", "mean": {"cpu": -1}}]}'),
        with_data('{"time": 1e999, "teams": []}'),
    ],
    ids=["missing", "forbidden", "no JSON", "a negative mean", "an endless time"],
)
@in_virtual_time
async def test_an_unusable_config_map_gives_zeros_and_one_warning(stored, caplog):
    leader = Leader(stored)
    leader.run(100)
    async with leader.past_use.kept():
        assert leader.past == 0
        await leader.lead(200)
    (warning,) = caplog.messages
    assert warning.startswith("ConfigMap kube-system/kube-scheduler-past-use: the past use of teams starts at zero: ")
    assert isinstance(stored, ForbiddenError) or json.loads(leader.stored["data"]["pasts.json"])["teams"]


@in_virtual_time
async def test_histories_that_could_not_be_read_yet_are_not_overwritten():
    leader = Leader(TransportError("timed out", may_be_applied=False))
    async with leader.past_use.kept():
        leader.stored = with_data(json.dumps({"time": leader.now_s, "teams": [{"queue": "a", "mean": {GPU: 80}}]}))
        await leader.past_use.save()
        await leader.lead(61)
    assert leader.past > 70


@in_virtual_time
async def test_without_a_half_life_nothing_is_asked_and_without_the_lease_nothing_is_written():
    off, deposed = Leader({}, "0s"), Leader({"metadata": OF_HELM})
    deposed.leads = False
    for leader in (off, deposed):
        async with leader.past_use.kept():
            await leader.lead(61)
    assert (off.api.sent, [each.method for each in deposed.api.sent]) == ([], ["GET"])


@pytest.mark.slow
@in_virtual_time
async def test_the_largest_histories_are_saved_if_not_all_fit():
    leader = Leader({"metadata": OF_HELM})
    async with leader.past_use.kept():
        teams = tuple(SavedUsage("q" * 253, {GPU: number + 1}, f"n{number}") for number in range(MOST_IDLE))
        leader.send(HistoryLoaded(SavedHistory(leader.now_s, teams)))
        await leader.past_use.save()
    text = leader.stored["data"]["pasts.json"]
    assert 2**19 < len(text) < 2**20
    assert json.loads(text)["teams"][0]["namespace"] == f"n{MOST_IDLE - 1}"
