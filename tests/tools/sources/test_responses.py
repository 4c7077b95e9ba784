import json

import pytest

from berth.simulated.apiserver.kinds.fields import message
from berth.tools.sources.pod_items import trimmed
from berth.tools.sources.responses import decoded_response


def pods_in(item: bytes) -> list[object]:
    page = decoded_response(b'{"kind":"PodList","apiVersion":"v1","metadata":{},"items":[%b]}' % item)
    return [trimmed(each) for each in page["items"]]


def test_a_listed_pod_loses_only_its_managed_fields() -> None:
    metadata = {name: {"of": name} for name in message("meta.ObjectMeta").fields}
    pod = {"metadata": metadata, "spec": {"new": [1]}, "status": None}
    assert pods_in(json.dumps(pod).encode()) == [trimmed(pod)]


ODD: dict[str, tuple[bytes, str]] = {
    "a lone surrogate": (rb'"name":"\ud800"', "\ufffd"),
    "a byte that is no UTF-8": (b'"name":"\xff"', "\ufffd"),
    "deep nesting": (b'"name":"a","managedFields":' + b"[" * 5000 + b"]" * 5000, "a"),
}


@pytest.mark.parametrize("case", ODD)
def test_a_list_of_pods_is_read_in_spite_of(case: str) -> None:
    fields, name = ODD[case]
    assert pods_in(b'{"metadata":{%b}}' % fields) == [{"metadata": {"name": name}}]
