"""A leader whose watch of nodes or pods keeps failing says so; in virtual time."""

import asyncio

import pytest
from testkit.drivers.running_process import running
from testkit.fakes.cluster_api import NODES, PODS, ClusterApi, refusing
from testkit.fakes.virtual_time import in_virtual_time

from berth.kube.errors import ForbiddenError, ServerError
from berth.testing.builders import a_node, a_pod


def failing_s(it):
    it.registry.refresh()
    samples = (sample for family in it.registry.collect() for sample in family.samples)
    return {each.labels["resource"]: each.value for each in samples if each.name == "berth_watch_failing_seconds"}


def warnings(caplog):
    return [text for text in caplog.messages if text.startswith("the leader's watch")]


def break_watch(api, path):
    api.fault = refusing(ServerError(500, "InternalError"), ("WATCH", path))
    api.end_watches(path)


@pytest.mark.slow
@pytest.mark.parametrize(("path", "resource", "other"), [(NODES, "nodes", "pods"), (PODS, "pods", "nodes")])
@in_virtual_time
async def test_log_and_metric_show_it_until_the_watch_works(path, resource, other, caplog):
    async with running() as it:
        await asyncio.sleep(5)
        break_watch(it.api, path)
        await asyncio.sleep(20)
        assert not warnings(caplog)
        await asyncio.sleep(20)
        (warning,) = warnings(caplog)
        assert f"watch of {resource}: it has failed for 3" in warning
        assert "all pods wait" in warning
        assert failing_s(it) == {resource: pytest.approx(40, abs=1), other: 0}
        it.api.fault = lambda _method, _path: None
        await asyncio.sleep(4)
        assert failing_s(it) == {"nodes": 0, "pods": 0}


@in_virtual_time
async def test_without_the_permission_the_leader_goes_on_and_names_the_risk(caplog):
    api = ClusterApi()
    api.add(a_node())
    async with running(api):
        await asyncio.sleep(5)
        api.fault = refusing(ForbiddenError(403, "Forbidden"), ("WATCH", NODES))
        api.end_watches(NODES)
        await asyncio.sleep(40)
        api.add(a_pod())
        await asyncio.sleep(1)
        assert api.placements() == {"web": "n1"}
        (warning,) = warnings(caplog)
        assert "pods may go to nodes that are cordoned" in warning
