"""Writing claims of devices, over an API in memory and in virtual time."""

import asyncio
import logging
from functools import partial
from typing import Any

import msgspec
import pytest
from testkit.builders.devices import a_device_claim, a_result, an_allocation
from testkit.drivers.scheduler_runtime import SchedulerInLoop, WriterInCore
from testkit.fakes.scripted_api import ScriptedApi, answers
from testkit.fakes.virtual_time import in_virtual_time

from berth.api.dra import FINALIZER, ResourceClaim, ResourceClaimStatus
from berth.api.pod import ExtendedResourceRequest, PodExtendedResourceClaimStatus
from berth.core.cluster.cache import Cluster
from berth.core.framework.handle import WriteConflictError, WriteError
from berth.core.messages.instructions import RecordEvent
from berth.core.messages.metrics_observer import Observer
from berth.core.scheduling.coroutine_runner import Tasks
from berth.core.scheduling.plugin_writes import PluginWrites
from berth.kube.errors import ConflictError, ForbiddenError, NotFoundError, TransportError
from berth.testing.builders import a_pod

CLAIMS = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims"
MERGE = "application/merge-patch+json"
STRATEGIC = "application/strategic-merge-patch+json"
POD = a_pod("web")


def manifest(claim: ResourceClaim) -> Any:
    """A response of the API server, with unknown fields."""
    return {**msgspec.to_builtins(claim), "unheardOf": {"a": 1}}


def marked(claim: ResourceClaim, *finalizers: str) -> ResourceClaim:
    return msgspec.structs.replace(claim, metadata=msgspec.structs.replace(claim.metadata, finalizers=finalizers))


@in_virtual_time
async def test_finalizers_are_written_to_the_version_that_is_known() -> None:
    before = marked(a_device_claim(version="7"), "theirs")
    api = ScriptedApi(answers(manifest(a_device_claim(version="8"))))
    assert await WriterInCore(api).update_finalizers(before, marked(before, "theirs", FINALIZER)) == a_device_claim(
        version="8"
    )
    [sent] = api.sent
    assert (sent.method, sent.path, sent.content_type) == ("PATCH", f"{CLAIMS}/claim", MERGE)
    version = {"uid": "uid-of-default-claim", "resourceVersion": "7"}
    assert sent.body == {"metadata": {**version, "finalizers": ["theirs", FINALIZER]}}


@in_virtual_time
async def test_only_what_differs_of_a_status_is_written() -> None:
    before = a_device_claim(version="7", reserved_for=[a_pod("other")])
    after = a_device_claim(version="7", reserved_for=[a_pod("other")], allocation=an_allocation(a_result("gpu-0")))
    api = ScriptedApi(answers(manifest(a_device_claim(version="8"))))
    await WriterInCore(api).update_status(before, after)
    [sent] = api.sent
    assert (sent.path, sent.content_type) == (f"{CLAIMS}/claim/status", MERGE)
    result = {"request": "req", "driver": "gpu.example.com", "pool": "pool", "device": "gpu-0"}
    assert sent.body["status"] == {"allocation": {"devices": {"results": [result]}}}
    assert sent.body["metadata"] == {"uid": "uid-of-default-claim", "resourceVersion": "7"}


@in_virtual_time
async def test_removed_fields_of_a_claim_are_cleared() -> None:
    before = a_device_claim(reserved_for=[POD], allocation=an_allocation(a_result("gpu-0")))
    api = ScriptedApi(answers(manifest(a_device_claim())))
    await WriterInCore(api).update_status(before, msgspec.structs.replace(before, status=ResourceClaimStatus()))
    assert api.sent[0].body["status"] == {"allocation": None, "reservedFor": None}


@in_virtual_time
async def test_a_claim_is_created_with_a_generated_name() -> None:
    claim = a_device_claim("", uid=" ", version="", owner=POD, extended=True, metadata={"generate_name": "web-"})
    claim = msgspec.structs.replace(claim, metadata=msgspec.structs.replace(claim.metadata, uid=""))
    api = ScriptedApi(answers(manifest(a_device_claim("web-x"))))
    assert (await WriterInCore(api).create(claim)).metadata.name == "web-x"
    [sent] = api.sent
    assert (sent.method, sent.path) == ("POST", CLAIMS)
    assert (sent.body["apiVersion"], sent.body["kind"]) == ("resource.k8s.io/v1", "ResourceClaim")
    owner = {"apiVersion": "v1", "kind": "Pod", "name": "web", "uid": "uid-of-default-web", "controller": True}
    annotations = {"resource.kubernetes.io/extended-resource-claim": "true"}
    expected = {"generateName": "web-", "namespace": "default", "annotations": annotations, "ownerReferences": [owner]}
    assert sent.body["metadata"] == expected


@in_virtual_time
async def test_a_reservation_is_removed_regardless_of_the_version() -> None:
    api = ScriptedApi(answers(manifest(a_device_claim())))
    await WriterInCore(api).release(a_device_claim(), POD.uid)
    [sent] = api.sent
    assert (sent.path, sent.content_type) == (f"{CLAIMS}/claim/status", STRATEGIC)
    assert sent.body == {
        "metadata": {"uid": "uid-of-default-claim"},
        "status": {"reservedFor": [{"$patch": "delete", "uid": "uid-of-default-web"}]},
    }


@in_virtual_time
async def test_a_claim_is_deleted_only_if_its_uid_matches() -> None:
    api = ScriptedApi(answers({}))
    await WriterInCore(api).delete(a_device_claim())
    [sent] = api.sent
    assert (sent.method, sent.path) == ("DELETE", f"{CLAIMS}/claim")
    assert sent.body["preconditions"] == {"uid": "uid-of-default-claim"}
    await WriterInCore(ScriptedApi(answers(NotFoundError(404, "NotFound", "gone")))).delete(a_device_claim())
    with pytest.raises(WriteError, match="not yours"):
        await WriterInCore(ScriptedApi(answers(ForbiddenError(403, "Forbidden", "not yours")))).delete(a_device_claim())


@in_virtual_time
async def test_the_pods_status_names_its_extended_resource_claim() -> None:
    mapping = ExtendedResourceRequest(container_name="main", resource_name="a/b", request_name="r")
    api = ScriptedApi(answers({}))
    status = PodExtendedResourceClaimStatus(request_mappings=(mapping,), resource_claim_name="web-x")
    await WriterInCore(api).write_extended_claim_status(POD, status)
    [sent] = api.sent
    assert (sent.path, sent.content_type) == ("/api/v1/namespaces/default/pods/web/status", STRATEGIC)
    told = {"containerName": "main", "resourceName": "a/b", "requestName": "r"}
    assert sent.body == {
        "metadata": {"uid": "uid-of-default-web"},
        "status": {"extendedResourceClaimStatus": {"requestMappings": [told], "resourceClaimName": "web-x"}},
    }


@in_virtual_time
async def test_a_conflict_is_distinguished_from_other_errors() -> None:
    api = ScriptedApi(answers(ConflictError(409, "Conflict", "the object has been modified")))
    with pytest.raises(WriteConflictError, match="the object has been modified"):
        await WriterInCore(api).update_status(a_device_claim(), a_device_claim(reserved_for=[POD]))
    away = ScriptedApi(lambda _: TransportError("no route", may_be_applied=False))
    with pytest.raises(WriteError, match="no route"):
        await WriterInCore(away).update_status(a_device_claim(), a_device_claim(reserved_for=[POD]))


@in_virtual_time
async def test_created_claims_are_reported_for_metrics() -> None:
    api = ScriptedApi(answers(manifest(a_device_claim("web-x")), ConflictError(409, "Conflict", "no")))
    writer = WriterInCore(api)
    await writer.create(a_device_claim())
    with pytest.raises(WriteError):
        await writer.create(a_device_claim())
    assert writer.world.notes.claims == [True, False]


@in_virtual_time
async def test_a_deposed_leader_writes_nothing() -> None:
    api = ScriptedApi()
    with pytest.raises(WriteError, match="no longer the leader"):
        await WriterInCore(api, leads=False).create(a_device_claim())
    assert api.sent == []


@in_virtual_time
async def test_deferred_writes_run_in_the_background_and_failures_are_logged(
    caplog: pytest.LogCaptureFixture,
) -> None:
    api = ScriptedApi(answers(manifest(a_device_claim()), ForbiddenError(403, "Forbidden", "not yours")))
    writer = SchedulerInLoop(api=api).writer
    with caplog.at_level(logging.WARNING):
        for name in ("one", "two"):
            writer.later(partial(writer.release, a_device_claim(name), POD.uid))
        assert api.sent == []
        await asyncio.sleep(2)
    assert [sent.path for sent in api.sent] == [f"{CLAIMS}/{name}/status" for name in ("one", "two")]
    assert caplog.messages == ["a claim of devices was not changed: not yours"]


@in_virtual_time
async def test_events_name_the_profile() -> None:
    tasks = Tasks()
    PluginWrites(tasks, Observer(), Cluster()).record_event(POD, "Pending", "Scheduling", "wait")
    assert tasks.take_instructions() == [
        RecordEvent(POD, "Normal", "Pending", "Scheduling", "wait", "default-scheduler")
    ]
