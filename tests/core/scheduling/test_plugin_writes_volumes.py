"""Writing volumes and claims, and waiting in between, over an API in memory and in virtual time."""

from typing import Any

import msgspec
import pytest
from testkit.builders.storage import a_claim, a_volume
from testkit.drivers.scheduler_runtime import WriterInCore
from testkit.fakes.scripted_api import ScriptedApi, answers
from testkit.fakes.virtual_time import in_virtual_time

from berth.core.framework.handle import WriteError
from berth.kube.errors import ConflictError, ServerError, TransportError

CONFLICT = ConflictError(409, "Conflict", "the object has been modified")


def annotated(obj: Any, **annotations: str) -> Any:
    return msgspec.structs.replace(obj, metadata=msgspec.structs.replace(obj.metadata, annotations=annotations))


def manifest(obj: Any) -> Any:
    """A response of the API server, with unknown fields."""
    return {**msgspec.to_builtins(obj), "unheardOf": {"a": 1}}


@in_virtual_time
async def test_only_what_differs_of_a_volume_is_written_and_only_to_the_version_that_is_known() -> None:
    before = annotated(a_volume("pv", version="7"), a="1")
    after = annotated(a_volume("pv", version="7", claimed_by=a_claim()), a="1", b="2")
    api = ScriptedApi(answers(manifest(a_volume("pv", version="8"))))
    new = await WriterInCore(api).update_persistent_volume(before, after)
    assert new == a_volume("pv", version="8")
    [sent] = api.sent
    assert (sent.method, sent.path) == ("PATCH", "/api/v1/persistentvolumes/pv")
    assert sent.content_type == "application/merge-patch+json"
    reference = {"kind": "PersistentVolumeClaim", "apiVersion": "v1", "namespace": "default", "name": "data"}
    assert sent.body == {
        "metadata": {"uid": "uid-of-volume-pv", "resourceVersion": "7", "annotations": {"b": "2"}},
        "spec": {"claimRef": {**reference, "uid": "uid-of-claim-default-data"}},
    }


@in_virtual_time
async def test_of_a_claim_the_annotations_are_written() -> None:
    before = annotated(a_claim(version="7"), gone="1", kept="2")
    after = annotated(a_claim(version="7"), kept="2", new="3")
    api = ScriptedApi(answers(manifest(a_claim(version="8"))))
    assert await WriterInCore(api).update_persistent_volume_claim(before, after) == a_claim(version="8")
    [sent] = api.sent
    assert sent.path == "/api/v1/namespaces/default/persistentvolumeclaims/data"
    assert sent.body == {
        "metadata": {
            "uid": "uid-of-claim-default-data",
            "resourceVersion": "7",
            "annotations": {"gone": None, "new": "3"},
        }
    }


@in_virtual_time
async def test_another_writers_change_is_not_overwritten() -> None:
    api = ScriptedApi(answers(CONFLICT))
    with pytest.raises(WriteError, match="the object has been modified"):
        await WriterInCore(api).update_persistent_volume(a_volume(), a_volume(claimed_by=a_claim()))
    assert len(api.sent) == 1


@in_virtual_time
async def test_a_transient_server_error_is_retried() -> None:
    api = ScriptedApi(answers(ServerError(500, "", "stumbled"), manifest(a_volume(version="2"))))
    assert await WriterInCore(api).update_persistent_volume(a_volume(), a_volume()) == a_volume(version="2")


@in_virtual_time
async def test_an_unreachable_server_fails_the_write() -> None:
    api = ScriptedApi(lambda _: TransportError("no route", may_be_applied=False))
    with pytest.raises(WriteError, match="no route"):
        await WriterInCore(api).update_persistent_volume(a_volume(), a_volume())


@in_virtual_time
async def test_a_deposed_leader_writes_nothing() -> None:
    api = ScriptedApi()
    with pytest.raises(WriteError, match="no longer the leader"):
        await WriterInCore(api, leads=False).update_persistent_volume_claim(a_claim(), a_claim())
    assert api.sent == []
