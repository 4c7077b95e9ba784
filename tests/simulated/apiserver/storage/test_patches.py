"""The four forms of a patch."""

import json
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from testkit.sandbox.async_client import PODS, Client, Refused, pod

from berth.api.json_objects import merge_patch
from berth.simulated.apiserver.storage import patches

DOCUMENT = {"a": {"b": [1, 2, 3]}, "c": "x", "d/e": {"f~g": 0}}

JSON_PATCHES: dict[str, tuple[list[dict[str, Any]], Any]] = {
    "add a member": ([{"op": "add", "path": "/n", "value": 1}], {**DOCUMENT, "n": 1}),
    "add into a list": ([{"op": "add", "path": "/a/b/1", "value": 9}], {**DOCUMENT, "a": {"b": [1, 9, 2, 3]}}),
    "add to the end of a list": ([{"op": "add", "path": "/a/b/-", "value": 9}], {**DOCUMENT, "a": {"b": [1, 2, 3, 9]}}),
    "replace": ([{"op": "replace", "path": "/c", "value": "y"}], {**DOCUMENT, "c": "y"}),
    "remove": ([{"op": "remove", "path": "/a/b/0"}], {**DOCUMENT, "a": {"b": [2, 3]}}),
    "move": ([{"op": "move", "from": "/c", "path": "/a/c"}], {"a": {"b": [1, 2, 3], "c": "x"}, "d/e": {"f~g": 0}}),
    "copy": ([{"op": "copy", "from": "/c", "path": "/n"}], {**DOCUMENT, "n": "x"}),
    "escaped names": ([{"op": "replace", "path": "/d~1e/f~0g", "value": 5}], {**DOCUMENT, "d/e": {"f~g": 5}}),
    "a test that holds": (
        [{"op": "test", "path": "/c", "value": "x"}, {"op": "remove", "path": "/c"}],
        {"a": {"b": [1, 2, 3]}, "d/e": {"f~g": 0}},
    ),
}
BAD_JSON_PATCHES = {
    "a test that fails": [{"op": "test", "path": "/c", "value": "z"}],
    "nothing to replace": [{"op": "replace", "path": "/n", "value": 1}],
    "nothing to remove": [{"op": "remove", "path": "/a/x"}],
    "beyond the end": [{"op": "add", "path": "/a/b/9", "value": 1}],
    "below a plain value": [{"op": "add", "path": "/c/x", "value": 1}],
    "no such operation": [{"op": "rub", "path": "/c"}],
    "an operation outside the standard": [{"op": "append", "path": "/c", "value": "y"}],
    "no path": [{"op": "remove"}],
    "a path without its slash": [{"op": "remove", "path": "c"}],
    "the whole document": [{"op": "remove", "path": ""}],
}


@pytest.mark.parametrize(("patch", "want"), JSON_PATCHES.values(), ids=JSON_PATCHES)
def test_json_patch(patch: list[dict[str, Any]], want: Any) -> None:
    before = json.dumps(DOCUMENT)
    assert patches.json_patch(DOCUMENT, patch) == want
    assert json.dumps(DOCUMENT) == before


@pytest.mark.parametrize("patch", BAD_JSON_PATCHES.values(), ids=BAD_JSON_PATCHES)
def test_a_json_patch_that_does_not_fit_is_an_error(patch: list[dict[str, Any]]) -> None:
    with pytest.raises(patches.JsonPatchError):
        patches.json_patch(DOCUMENT, patch)


def test_a_json_patch_changes_only_one_of_two_fields_that_share_a_value() -> None:
    shared = {"cpu": "1"}
    patch = [{"op": "replace", "path": "/limits/cpu", "value": "2"}]
    got = patches.json_patch({"requests": shared, "limits": shared}, patch)
    assert got == {"requests": {"cpu": "1"}, "limits": {"cpu": "2"}}


MERGES: dict[str, tuple[Any, Any, Any]] = {
    "objects merge": ({"a": {"b": 1}}, {"a": {"c": 2}}, {"a": {"b": 1, "c": 2}}),
    "null removes": ({"a": 1, "b": 2}, {"a": None}, {"b": 2}),
    "lists are replaced": ({"a": [1, 2]}, {"a": [3]}, {"a": [3]}),
    "an object replaces a value": ({"a": 1}, {"a": {"b": None, "c": 1}}, {"a": {"c": 1}}),
    "removing nothing is fine": ({}, {"a": None}, {}),
}


@pytest.mark.parametrize(("original", "patch", "want"), MERGES.values(), ids=MERGES)
def test_merge_patch(original: Any, patch: Any, want: Any) -> None:
    assert merge_patch(original, patch) == want


_json = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(max_size=3),
    lambda inner: (
        st.lists(inner, max_size=3) | st.dictionaries(st.text("ab", min_size=1, max_size=2), inner, max_size=3)
    ),
    max_leaves=8,
)


@given(_json, _json)
def test_a_merge_patch_applied_twice_changes_nothing_more(original: Any, patch: Any) -> None:
    once = merge_patch(original, patch)
    assert merge_patch(once, patch) == once


@pytest.mark.parametrize("form", ["merge", "strategic", "json"])
async def test_over_http_each_form_changes_a_pod(api: Client, form: str) -> None:
    await api.post(PODS, pod("web", metadata={"labels": {"a": "1"}}))
    body: Any = {"metadata": {"labels": {"b": "2"}}}
    if form == "json":
        body = [{"op": "add", "path": "/metadata/labels/b", "value": "2"}]
    assert (await api.patch(f"{PODS}/web", body, form))["metadata"]["labels"] == {"a": "1", "b": "2"}


async def test_apply_creates_then_merges(api: Client) -> None:
    wanted = {"apiVersion": "v1", "kind": "Pod", **pod("web", metadata={"labels": {"a": "1"}})}
    made = await api.patch(f"{PODS}/web?fieldManager=me", wanted, "apply")
    assert made["metadata"]["name"] == "web"
    wanted["metadata"] = {"name": "web", "labels": {"b": "2"}}
    again = await api.patch(f"{PODS}/web?fieldManager=me", wanted, "apply")
    assert again["metadata"]["labels"] == {"a": "1", "b": "2"}
    assert again["metadata"]["uid"] == made["metadata"]["uid"]


async def test_apply_reads_yaml_and_leaves_times_alone(api: Client) -> None:
    text = (
        "apiVersion: coordination.k8s.io/v1\nkind: Lease\nmetadata: {name: l}\n"
        "spec: {renewTime: 2026-01-01T00:00:00.000000Z, holderIdentity: me}\n"
    )
    url = f"{api.url}/apis/coordination.k8s.io/v1/namespaces/default/leases/l?fieldManager=me"
    headers = {"Content-Type": "application/apply-patch+yaml"}
    async with api.session.patch(url, data=text, headers=headers) as response:
        assert response.status == 201
        assert (await response.json())["spec"]["renewTime"] == "2026-01-01T00:00:00.000000Z"


@pytest.mark.parametrize(
    ("body", "form", "code"),
    [
        ({"a": 1}, "application/json", 415),
        ([1], "application/merge-patch+json", 400),
        ({"a": 1}, "application/json-patch+json", 400),
        ([{"op": "remove", "path": "/nothing"}], "application/json-patch+json", 422),
        ({"metadata": {"name": "other"}}, "application/merge-patch+json", 400),
        ({"spec": {"$patch": "rub"}}, "application/strategic-merge-patch+json", 422),
    ],
    ids=["no patch", "a list to merge", "an object of operations", "no fit", "another name", "no directive"],
)
async def test_a_patch_that_makes_no_sense_is_refused(api: Client, body: Any, form: str, code: int) -> None:
    await api.post(PODS, pod("web"))
    with pytest.raises(Refused) as refused:
        await api.call("PATCH", f"{PODS}/web", body, kind=form)
    assert refused.value.code == code


async def test_a_missing_object_cannot_be_patched(api: Client) -> None:
    with pytest.raises(Refused) as refused:
        await api.patch(f"{PODS}/web", {"metadata": {"labels": {}}})
    assert refused.value.code == 404
