"""Null in JSON, for every field of every type that is decoded."""

import importlib
import pkgutil
from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

import berth.api
from berth.api.meta import ApiStruct
from berth.api.pod import Pod
from berth.api.storage import CsiNode
from berth.api.zero_values import with_zero_values


def _all_below(kind: type[Any]) -> list[type[Any]]:
    return [each for child in kind.__subclasses__() for each in (child, *_all_below(child))]


for module in pkgutil.iter_modules(berth.api.__path__):
    importlib.import_module(f"berth.api.{module.name}")
TYPES = {each.__name__: each for each in _all_below(ApiStruct) if each.__module__.startswith("berth.api.")}


def test_there_are_types() -> None:
    assert len(TYPES) > 100


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize("kind", TYPES.values(), ids=TYPES)
def test_each_field_that_is_null_has_the_zero_value_of_its_type(kind: type[Any]) -> None:
    for field in msgspec.structs.fields(kind):
        raw = msgspec.json.encode({field.encode_name: None, "unknown": [None]})
        value = getattr(msgspec.json.decode(with_zero_values(raw, kind), type=kind), field.name)
        is_raw = isinstance(value, msgspec.Raw)
        is_struct = isinstance(value, msgspec.Struct)
        assert bytes(value) == b"null" if is_raw else value == type(value)() if is_struct else not value, field.name


def test_the_csi_node_of_a_node_without_storage_drivers() -> None:
    raw = b'{"metadata": {"name": "n1", "labels": null}, "spec": {"drivers": null}}'
    node = msgspec.json.decode(with_zero_values(raw, CsiNode), type=CsiNode)
    assert (node.metadata.name, node.metadata.labels, node.spec.drivers) == ("n1", {}, ())


def test_members_of_lists_and_maps_may_be_null() -> None:
    raw = b'{"metadata": {"labels": {"a": null}}, "spec": {"containers": [null, {"name": "b", "ports": [null]}]}}'
    pod = msgspec.json.decode(with_zero_values(raw, Pod), type=Pod)
    assert pod.metadata.labels == {"a": ""}
    assert [(each.name, len(each.ports)) for each in pod.spec.containers] == [("", 0), ("b", 1)]


json_values = st.recursive(
    st.none() | st.booleans() | st.integers(0, 9) | st.text(max_size=3),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.sampled_from(["name", "spec", "null"]), inner),
    max_leaves=9,
)


@pytest.mark.slow
@given(st.sampled_from([*TYPES.values()]), json_values)
def test_json_of_another_shape_is_refused_and_nothing_else_happens(kind: type[Any], value: Any) -> None:
    try:
        msgspec.json.decode(with_zero_values(msgspec.json.encode(value), kind), type=kind)
    except msgspec.ValidationError:
        return
