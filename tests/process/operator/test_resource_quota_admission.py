"""The operator's admission of PodGroups into a ResourceQuota of 8 GPUs, in virtual time."""

import asyncio
import contextlib
from unittest.mock import Mock

import msgspec
import pytest
from testkit.fakes.scripted_api import ScriptedApi
from testkit.fakes.virtual_time import in_virtual_time, loop_clock

from berth.kube.clock import second_time
from berth.kube.errors import ForbiddenError, ServerError
from berth.process.operator.resource_quota_admission import RELEASE_LAG_S, ROUND_S, START_TIMEOUT_S, QuotaAdmission
from berth.process.operator.volcano import ObservedGroup, ObservedQueue, SmallPod, VolcanoGroupWriter

GPU = "nvidia.com/gpu"


class Namespace:
    def __init__(self, tasks):
        self.used = 0
        self.error = None
        self.spec = {"hard": {f"requests.{GPU}": "8"}}
        self.api = ScriptedApi(self._answer)
        self.events = Mock()
        self.clock = loop_clock()
        self.writer = VolcanoGroupWriter(self.api, tasks, self.clock)
        self.admission = QuotaAdmission(self.writer, self.api, self.events, self.clock)
        self.writer.is_admitted = self.admission.is_admitted

    def _answer(self, sent):
        if not sent.path.endswith("resourcequotas"):
            return {}
        if self.error:
            raise self.error
        status = {"used": {f"requests.{GPU}": str(self.used)}}
        return {"items": [{"metadata": {"namespace": "ns", "name": "team"}, "spec": self.spec, "status": status}]}

    def group(self, name, gpus, phase="Pending", owners=(), **spec):
        meta = {"namespace": "ns", "name": name, "uid": name, "creationTimestamp": second_time(self.clock.wall_ns())}
        meta["ownerReferences"] = owners
        obj = {"metadata": meta, "spec": {"minResources": {GPU: gpus}, **spec}, "status": {"phase": phase}}
        group = msgspec.convert(obj, ObservedGroup)
        self.writer.object_changed(group)
        self.admission.updated(group)
        return group

    def pod(self, group, phase="Running", restart_policy="Never", **meta):
        meta = {"namespace": "ns", "uid": group, "annotations": {"scheduling.k8s.io/group-name": group}, **meta}
        obj = {"metadata": meta, "spec": {"nodeName": "n", "restartPolicy": restart_policy}, "status": {"phase": phase}}
        self.writer.updated(msgspec.convert(obj, SmallPod))

    async def admitted(self, after_s=2 * ROUND_S):
        """Return the groups with one-letter names that the operator has moved out of the phase Pending."""
        await asyncio.sleep(after_s)
        patches = (sent for sent in self.api.sent if sent.path[:-1].endswith("/podgroups/"))
        return "".join(sorted({sent.path[-1] for sent in patches if sent.body["status"]["phase"] != "Pending"}))


@contextlib.asynccontextmanager
async def a_namespace():
    async with asyncio.TaskGroup() as tasks:
        namespace = Namespace(tasks)
        running = tasks.create_task(namespace.admission.run())
        yield namespace
        running.cancel()


@in_virtual_time
async def test_an_admitted_group_without_pods_counts_until_the_timeout():
    async with a_namespace() as ns:
        ns.group("a", 8)
        ns.group("b", 8)
        assert await ns.admitted(START_TIMEOUT_S) == "a"
        assert await ns.admitted() == "ab"
        (event,) = ns.events.event.call_args_list
        assert event.args[0].name == "b"
        assert f"ResourceQuota team: it needs 8 {GPU}, and 0 of 8 are in use. Other PodGroups" in event.args[4]


@pytest.mark.parametrize("phase", ["Pending", "Inqueue"])
@in_virtual_time
async def test_the_group_of_a_suspended_plain_job_keeps_nobody_waiting(phase):
    async with a_namespace() as ns:
        job = {"apiVersion": "batch/v1", "kind": "Job", "name": "suspended", "uid": "1", "controller": True}
        ns.group("podgroup-1", 8, phase, owners=[job])
        await asyncio.sleep(1)
        ns.group("a", 3)
        assert await ns.admitted() == "a"


@in_virtual_time
async def test_a_restarted_operator_counts_a_group_that_was_admitted_before():
    async with a_namespace() as ns:
        ns.group("a", 8)
        earlier = ns.group("earlier", 8, "Inqueue")
        assert await ns.admitted() == ""
        ns.admission.deleted(earlier)
        assert await ns.admitted() == "a"


@in_virtual_time
async def test_the_order_holds_while_the_quota_still_counts_a_finished_elastic_job():
    async with a_namespace() as ns:
        ns.used = 4
        ns.group("job", 2, "Running")
        ns.group("a", 8)
        ns.group("b", 2)
        for phase in ("Running", "Succeeded"):
            for uid in "12":
                ns.pod("job", phase, uid=uid)
            assert await ns.admitted(RELEASE_LAG_S / 2) == ""
        ns.used = 0
        assert await ns.admitted() == "a"


@pytest.mark.slow
@in_virtual_time
async def test_a_backlog_of_small_groups_does_not_starve_a_large_one():
    async with a_namespace() as ns:
        ns.used = 4
        ns.group("job", 4, "Running")
        ns.pod("job")
        ns.group("a", 8)
        ns.group("b", 4)
        ns.group("c", 4)
        assert await ns.admitted(31 * 60) == "b"
        ns.pod("b")
        ns.pod("job", "Succeeded")
        ns.used = 8
        await asyncio.sleep(2 * RELEASE_LAG_S)
        ns.used = 4
        assert await ns.admitted(20 * 60) == "b"


@in_virtual_time
async def test_groups_that_wait_for_a_service_or_a_closed_queue_block_no_others():
    async with a_namespace() as ns:
        closed = {"metadata": {"name": "closed"}, "status": {"state": "Closed"}}
        ns.writer.queues.updated(msgspec.convert(closed, ObservedQueue))
        ns.used = 4
        ns.group("service", 4, "Running")
        ns.pod("service", restart_policy="Always")
        ns.group("a", 8)
        ns.group("b", 4, queue="closed")
        ns.group("c", 4)
        assert await ns.admitted() == "c"


@in_virtual_time
async def test_a_group_with_pods_does_not_wait_unless_they_are_from_an_earlier_run():
    async with a_namespace() as ns:
        ns.used = 8
        ns.group("a", 4)
        ns.pod("a", deletionTimestamp="then")
        ns.group("b", 4, minMember=2)
        ns.pod("b")
        assert await ns.admitted() == "b"


@pytest.mark.parametrize(
    ("error", "spec", "gpus"),
    [
        pytest.param(ForbiddenError(403), {}, 9, id="the permission is missing"),
        pytest.param(None, {"scopes": ["Terminating"]}, 9, id="the quota has a scope"),
        pytest.param(None, {"scopeSelector": {"matchExpressions": [{}]}}, 9, id="the quota has a scope selector"),
        pytest.param(None, {}, "many", id="the minimum is invalid"),
    ],
)
@in_virtual_time
async def test_a_group_that_cannot_be_checked_is_admitted_with_one_warning(error, spec, gpus, caplog):
    async with a_namespace() as ns:
        ns.error = error
        ns.spec |= spec
        for name in "ab":
            ns.group(name, gpus)
            assert name in await ns.admitted()
    assert [record.levelname for record in caplog.records].count("WARNING") == 1


@in_virtual_time
async def test_a_failed_list_is_repeated():
    async with a_namespace() as ns:
        ns.error = ServerError(500)
        ns.group("a", 8)
        assert await ns.admitted() == ""
        ns.error = None
        assert await ns.admitted() == "a"
