"""Tables: what kubectl shows."""

from datetime import UTC, datetime

import pytest
from testkit.sandbox.async_client import NODES, PODS, Client, node, pod

from berth.simulated.sandbox.kubectl.kind_columns import COLUMNS
from berth.simulated.sandbox.kubectl.tables import form_of

NOW = datetime(2026, 1, 1, 12, 0, 0, tzinfo=UTC)
TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json"


@pytest.mark.parametrize("kind", sorted(COLUMNS))
def test_every_column_handles_an_empty_object(kind: str) -> None:
    for column in COLUMNS[kind]:
        column.cell({"metadata": {"name": "x"}}, NOW)


@pytest.mark.parametrize(
    ("accept", "form"),
    [
        ("", "plain"),
        ("*/*", "plain"),
        ("application/json", "plain"),
        (TABLE, "table"),
        ("application/json, application/json;as=Table;v=v1;g=meta.k8s.io", "plain"),
        ("application/json;as=Table;v=v1beta1;g=meta.k8s.io,application/json", "plain"),
        ("application/vnd.kubernetes.protobuf;as=Table;v=v1;g=meta.k8s.io," + TABLE, "table"),
        ("application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io", "metadata"),
    ],
)
def test_the_first_form_that_can_be_served_is_taken(accept: str, form: str) -> None:
    assert form_of(accept) == form


async def test_nodes_as_a_table(api: Client) -> None:
    await api.post(NODES, node("a", labels={"node-role.kubernetes.io/worker": ""}))
    ready = {"type": "Ready", "status": "True"}
    status = {"conditions": [ready], "nodeInfo": {"kubeletVersion": "v1.37.0", "architecture": "amd64"}}
    await api.patch(f"{NODES}/a/status", {"status": status})
    await api.patch(f"{NODES}/a", {"spec": {"unschedulable": True}})
    table = await api.get(NODES, accept=TABLE)
    assert (table["kind"], table["apiVersion"]) == ("Table", "meta.k8s.io/v1")
    cells = table["rows"][0]["cells"]
    assert [*cells[:3], cells[4]] == ["a", "Ready,SchedulingDisabled", "worker", "v1.37.0"]
    assert table["rows"][0]["object"]["kind"] == "PartialObjectMetadata"


@pytest.mark.parametrize(
    ("include", "kind"), [("Object", "Pod"), ("Metadata", "PartialObjectMetadata"), ("None", None)]
)
async def test_rows_carry_what_was_asked_for(api: Client, include: str, kind: str | None) -> None:
    await api.post(PODS, pod("web"))
    (row,) = (await api.get(f"{PODS}?includeObject={include}", accept=TABLE))["rows"]
    assert row.get("object", {}).get("kind") == kind


async def test_one_object_as_a_table_has_one_row(api: Client) -> None:
    await api.post(PODS, pod("web"))
    table = await api.get(f"{PODS}/web", accept=TABLE)
    assert [row["cells"][0] for row in table["rows"]] == ["web"]


async def test_a_kind_without_columns_shows_name_and_creation(api: Client) -> None:
    path = "/apis/rbac.authorization.k8s.io/v1/clusterroles"
    await api.post(path, {"metadata": {"name": "system:reader"}})
    table = await api.get(path, accept=TABLE)
    assert [column["name"] for column in table["columnDefinitions"]] == ["Name", "Created At"]
    assert table["rows"][0]["cells"][0] == "system:reader"


async def test_metadata_only_responses(api: Client) -> None:
    await api.post(PODS, pod("web"))
    accept = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io,application/json"
    listed = await api.get(PODS, accept=accept)
    assert listed["kind"] == "PartialObjectMetadataList"
    assert set(listed["items"][0]) == {"kind", "apiVersion", "metadata"}
