"""No pod waits for the plugin's watches. A whole process runs in virtual time."""

import asyncio

import pytest
from testkit.drivers.running_process import running
from testkit.fakes.cluster_api import DAEMON_SETS, ClusterApi, refusing
from testkit.fakes.virtual_time import in_virtual_time

from berth.contrib.daemon_set_room.plugin import DaemonSetRoom
from berth.core.extending.plugin_class import describe
from berth.kube.errors import ForbiddenError, ServerError
from berth.testing import a_node, a_pod

pytestmark = pytest.mark.usefixtures("without_reports")

PROFILES = [{"plugins": {"multiPoint": {"enabled": [{"name": "DaemonSetRoom"}]}}}]


def with_plugin(api):
    api.serve_daemon_sets()
    api.add(a_node())
    return running(api, profiles=PROFILES, user_plugins={"DaemonSetRoom": describe(DaemonSetRoom)})


@in_virtual_time
async def test_without_the_permission_pods_are_bound_and_the_log_says_what_is_lost(caplog):
    api = ClusterApi()
    api.fault = refusing(ForbiddenError(403, "Forbidden"), ("GET", DAEMON_SETS), ("WATCH", DAEMON_SETS))
    api.add(a_pod())
    async with with_plugin(api):
        await asyncio.sleep(10)
    assert api.placements() == {"web": "n1"}
    assert "Berth goes on without daemonsets, so DaemonSetRoom keeps no room for their pods" in caplog.text


@in_virtual_time
async def test_an_interrupted_watch_holds_no_pod():
    api = ClusterApi()
    async with with_plugin(api):
        await asyncio.sleep(2)
        assert api.was_asked("WATCH", DAEMON_SETS)
        api.fault = refusing(ServerError(503, "ServiceUnavailable"), ("WATCH", DAEMON_SETS))
        api.end_watches(DAEMON_SETS)
        await asyncio.sleep(2)
        api.add(a_pod())
        await asyncio.sleep(2)
        assert api.placements() == {"web": "n1"}
