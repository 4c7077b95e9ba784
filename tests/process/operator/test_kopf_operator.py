"""The operator recovers from what kopf does not notice: missed deletions, and new credentials."""

import asyncio

import pytest
import trustme
from msgspec.structs import replace
from testkit.builders.kube import a_list, until
from testkit.fakes.http_api import Answer, FakeServer, keeper_for, status_answer

from berth.kube.credentials import CredentialKeeper, Credentials, InCluster
from berth.kube.session import ApiSession
from berth.process.operator.kopf_operator import APIS, _close_when_outdated, _group_reflector, _http_session
from berth.process.runtime.asyncio_tasks import end


def a_group(name):
    return {"metadata": {"namespace": "team", "name": name, "uid": name, "resourceVersion": "1"}}


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("api", APIS)
async def test_a_group_that_a_new_list_lacks_is_forgotten(api):
    async with FakeServer().running() as server, ApiSession(keeper_for(server.url)) as session:
        async with asyncio.TaskGroup() as tasks:
            work = APIS[api](session, tasks)
            work.writer.check = lambda _: None  # no writes
            lists = [Answer(body=a_list(*map(a_group, names))) for names in ("ab", "ac")]
            path = f"/apis/{work.group_version}/podgroups"
            server.on("GET", path, lists[0], status_answer(410, "Expired"), lists[1], Answer(chunks=[], stay=True))
            watching = tasks.create_task(_group_reflector(session, work).run())
            await until(lambda: len(server.seen) > 3)
            await end(watching)
        assert sorted(name for _, name in work.writer.objects) == ["a", "c"]


CHANGES = {
    "a new CA": ({"ca_pem": trustme.CA().cert_pem.bytes().decode()}, True),
    "another server": ({"server": "https://127.0.0.1:2"}, True),
    "a new token, which each request reads anyway": ({"authorization": "Bearer new"}, False),
}


@pytest.mark.parametrize(("changes", "is_closed"), CHANGES.values(), ids=CHANGES)
async def test_kopf_must_log_in_again_after(changes, is_closed):
    old = Credentials(server="https://127.0.0.1:1", ca_pem=trustme.CA().cert_pem.bytes().decode())

    async def load(_):
        return replace(old, **changes)

    keeper = CredentialKeeper(InCluster(), old, load=load)
    async with ApiSession(keeper) as session, _http_session(session) as http:
        async with asyncio.TaskGroup() as tasks:
            _close_when_outdated(http, keeper, tasks)
            assert await keeper.renew(keeper.generation)
        assert http.closed == is_closed
