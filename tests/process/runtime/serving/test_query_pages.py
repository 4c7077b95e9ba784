"""Answers while the cluster changes, and refusals. tests/integration/test_leader.py has the rights."""

import asyncio
import re
import subprocess
import sys
from collections.abc import Generator

import msgspec
import pytest
from multidict import CIMultiDict
from testkit.builders import storage
from testkit.drivers.group_simulation import GroupSimulation
from testkit.drivers.running_process import running
from testkit.fakes.cluster_api import NAMESPACES, ClusterApi, refusing
from testkit.fakes.reviews import ACCESS_REVIEWS, FakeApi, pace
from testkit.fakes.virtual_time import in_virtual_time
from testkit.live.manifests import a_node, a_pod
from testkit.live.pending_causes import CAUSES, PendingCause

from berth.api.json_objects import JsonObject
from berth.core.dry_runs import DryRunScheduler
from berth.core.framework.preemption import pods_by_priority
from berth.kube.errors import ServerError
from berth.process.runtime.serving import query_pages
from berth.process.runtime.serving.authentication import ANONYMOUS, User
from berth.process.runtime.serving.authorization import ADMINISTRATORS, Authorizer
from berth.process.runtime.serving.messages import Request
from berth.process.runtime.serving.query_pages import QueryPages, dump_steps, explanation_steps
from berth.process.runtime.serving.time_budget import MOST_QUESTIONS
from berth.tools.explain.document import Explanation
from berth.tools.explain.formatting import Viewer
from berth.tools.records.point_in_time import moment_of

ADMIN = User("admin", (ADMINISTRATORS,))


def shown(run: GroupSimulation, *objects: JsonObject) -> GroupSimulation:
    run.put(*objects)
    run.deliver_all()
    return run


def asking(run: GroupSimulation) -> Generator[None, None, Explanation | None]:
    find = run.scheduler.dry_runs().find
    return explanation_steps(run.scheduler, lambda: find("default/stuck"), Viewer(sees_nodes=False), with_remedies=True)


def result_of[T](steps: Generator[None, None, T | None]) -> T:
    def with_result() -> Generator[T | None]:
        yield (yield from steps)

    *_, result = with_result()
    assert result is not None
    return result


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("cause", CAUSES.values(), ids=CAUSES)
def test_remedies_tell_nothing_about_hidden_nodes(cause: PendingCause) -> None:
    found = result_of(asking(shown(GroupSimulation(), *cause.objects, cause.pod)))
    assert found.because.kind == cause.kind
    assert not any(each.node for each in found.remedies)
    assert re.findall("node-0[123]|a100|ssd|zone [bc]", msgspec.json.encode(found).decode()) == []


@pytest.mark.parametrize(("cpu", "state", "edges"), [("3", "waiting", [3001]), ("8", "fits", [])])
def test_a_search_follows_a_node_that_comes_meanwhile(cpu: str, state: str, edges: list[int]) -> None:
    run = shown(GroupSimulation(), a_node("old", cpu="2"), a_pod("stuck", cpu="4"))
    steps = asking(run)
    for _ in range(5):
        next(steps)
    shown(run, a_node("new", cpu=cpu))
    found = result_of(steps)
    assert (found.state, [each.fails for each in found.remedies]) == (state, edges)


def test_long_work_of_a_plugin_is_done_in_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pods_by_priority, "_PODS_PER_CYCLE", 0)
    pods = a_pod("low", cpu="4", nodeName="n"), a_pod("stuck", cpu="4", priority=1)
    steps = asking(shown(GroupSimulation(), a_node("n"), *pods))
    next(steps)
    assert result_of(steps).because.kind == "preemption"


def test_a_dump_shows_the_moment_of_its_first_step(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(query_pages, "_FRAME_BYTES", 1)
    run = shown(GroupSimulation(), a_node("n"), a_pod("early"))
    steps = dump_steps(run.scheduler, "1.37")
    next(steps)
    shown(run, a_pod("late")).run()
    pods = [each for each in moment_of(result_of(steps), "dump").manifests if each["kind"] == "Pod"]
    assert [(each["metadata"]["name"], each["spec"].get("nodeName", "")) for each in pods] == [("early", "")]


@in_virtual_time
async def test_each_refusal_has_its_status() -> None:
    reviews = FakeApi()
    authorizer = Authorizer(reviews, pace(), always_allow=["*"], allowed_ttl_s=0, denied_ttl_s=0)
    async with running() as it:
        pages = QueryPages(it.process, authorizer, "1.37")

        async def status(method: str = "GET", user: User = ADMIN) -> int:
            request = Request(method=method, path="/explain/a/b", query={}, headers=CIMultiDict(), tls=None, user=user)
            return (await pages.answer(request)).status

        assert await status() == 503
        await it.process.informers.sync()
        assert await status("POST") == 405
        assert await status(user=ANONYMOUS) == 500
        reviews.allows()
        assert await status(user=ANONYMOUS) == 403
        assert await asyncio.gather(*(status() for _ in range(MOST_QUESTIONS + 1))) == [404] * MOST_QUESTIONS + [429]


@in_virtual_time
async def test_a_leader_that_lacks_a_kind_gives_no_incomplete_answer_or_dump() -> None:
    authorizer = Authorizer(FakeApi(), pace(), always_allow=["*"], allowed_ttl_s=0, denied_ttl_s=0)
    api = ClusterApi()
    api.serve_namespaces()
    api.fault = refusing(ServerError(500), ("GET", NAMESPACES))
    async with running(api) as it:
        await it.process.informers.sync()
        request = Request(method="GET", path="/dump", query={}, headers=CIMultiDict(), tls=None, user=ADMIN)
        assert (await QueryPages(it.process, authorizer, "1.37").answer(request)).status == 503


@pytest.mark.parametrize("may_list_claims", [True, False])
@in_virtual_time
async def test_the_nearest_claim_is_named_only_to_those_who_may_list_claims(may_list_claims: bool) -> None:
    def review(request: JsonObject) -> JsonObject:
        asked = request["spec"]["resourceAttributes"]
        is_of_claims = (asked["resource"], asked.get("namespace")) == ("persistentvolumeclaims", "default")
        return {"status": {"allowed": may_list_claims if is_of_claims else asked["resource"] in ("pods", "nodes")}}

    reviews = FakeApi()
    reviews.answers[ACCESS_REVIEWS] = review
    authorizer = Authorizer(reviews, pace(), always_allow=["*"], allowed_ttl_s=0, denied_ttl_s=0)
    api = ClusterApi()
    api.add(storage.a_pod_with(storage.claim("secret-dtaa"), name="stuck"))
    async with running(api) as it:
        await it.process.informers.sync()
        storage.with_objects(it.process.scheduler.dry_runs().cluster, storage.a_claim("secret-data"))
        path = "/explain/default/stuck"
        request = Request(method="GET", path=path, query={}, headers=CIMultiDict(), tls=None, user=User("ann", ()))
        response = await QueryPages(it.process, authorizer, "1.37").answer(request)

    assert b"secret-dtaa" in response.body
    assert (b"secret-data" in response.body) == may_list_claims


@pytest.mark.slow
def test_a_plain_question_does_not_import_the_code_of_worlds() -> None:
    code = f"import sys, {query_pages.__name__}; assert 'berth.simulated.apiserver' not in sys.modules"
    subprocess.run([sys.executable, "-c", code], check=True)


MANY = {"tolerations": [{"key": f"k{i}", "operator": "Exists"} for i in range(1001)]}
HUGE: dict[str, JsonObject] = {
    "not-tried": MANY,
    "bound": {**MANY, "nodeName": "n"},
    "no-scheduler": {**MANY, "schedulerName": "other"},
    "gate": {"schedulingGates": [{"name": f"g{i}"} for i in range(1001)]},
}


@pytest.mark.parametrize("kind", HUGE)
def test_no_plugin_runs_for_a_huge_pod(kind: str, monkeypatch: pytest.MonkeyPatch) -> None:
    run = shown(GroupSimulation(), a_node("n"), a_pod("stuck", **HUGE[kind]))
    monkeypatch.delattr(DryRunScheduler, "asking")
    found = result_of(asking(run))
    assert (found.because.kind, found.is_untried) == (kind, True)
