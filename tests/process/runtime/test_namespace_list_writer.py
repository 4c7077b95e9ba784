"""When the leader looks for the list of the queues' namespaces. The real API server tests what it writes."""

import asyncio
import logging

import pytest
from testkit.drivers.group_simulation import GroupSimulation
from testkit.fakes.scripted_api import ScriptedApi, answers
from testkit.fakes.virtual_time import in_virtual_time, loop_clock
from testkit.live.quotas import quota_profile

from berth.kube.errors import ForbiddenError, NotFoundError, ServerError
from berth.process.runtime.asyncio_tasks import end
from berth.process.runtime.namespace_list_writer import NamespaceListWriter


async def times_of_requests(profile, answer, *, leads=True):
    api = ScriptedApi(answers(answer), takes_s=0)
    writer = NamespaceListWriter(api, GroupSimulation(**profile).scheduler, lambda: leads, loop_clock())
    start_s = asyncio.get_running_loop().time()
    task = asyncio.create_task(writer.run())
    await asyncio.sleep(130)
    assert not task.done()
    await end(task)
    return [round(each.at_s - start_s) for each in api.sent]


@pytest.mark.parametrize("error", [NotFoundError(404, "NotFound", "no"), ForbiddenError(403, "Forbidden", "no")])
@in_virtual_time
async def test_an_installation_without_the_list_costs_a_request_a_minute_and_one_log_line(error, caplog):
    caplog.set_level(logging.INFO, "berth.process")
    assert await times_of_requests(quota_profile(), error) == [0, 60, 120]
    (line,) = caplog.messages
    assert "ServiceAccount kube-system/kube-scheduler-queue-namespaces" in line


@in_virtual_time
async def test_a_failed_request_is_repeated_soon():
    assert (await times_of_requests(quota_profile(), ServerError(500, "InternalError", "no")))[:3] == [0, 5, 10]


@in_virtual_time
async def test_a_standby_and_a_scheduler_without_quotas_send_nothing():
    assert await times_of_requests(quota_profile(), {}, leads=False) == []
    assert await times_of_requests({}, {}) == []
