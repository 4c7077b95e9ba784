"""JSON that Go reads and msgspec refuses."""

import json
import re
from typing import Any
from unittest import mock

from hypothesis import given
from hypothesis import strategies as st

from berth.kube import json_repair
from berth.kube.json_repair import TOO_DEEP, repaired

DEEPEST = 4
texts = st.lists(st.sampled_from(["a", '"', "\\", "\\u", "d800", "[", "}", "\ud800", "\udc00", "\U0001f602"])).map(
    "".join
)
values = st.recursive(
    texts | st.none() | st.integers(), lambda inner: st.lists(inner) | st.dictionaries(texts, inner), max_leaves=30
)


def read(value: Any, levels: int = 1) -> Any:
    """The expected repair of *value*."""
    if isinstance(value, str):
        return re.sub("[\ud800-\udfff]", "\ufffd", value)
    if isinstance(value, list | dict) and levels == DEEPEST:
        return json.loads(TOO_DEEP)
    if isinstance(value, list):
        return [read(each, levels + 1) for each in value]
    if isinstance(value, dict):
        return {read(key): read(each, levels + 1) for key, each in value.items()}
    return value


@given(values, st.integers(1, 50))
def test_only_lone_surrogates_and_values_nested_too_deep_are_replaced(value: Any, piece: int) -> None:
    """Also where a text or a value goes on from one piece to the next."""
    raw = json.dumps(value)
    with mock.patch.multiple(json_repair, _DEEPEST=DEEPEST, _PIECE=piece):
        assert json.loads(repaired(raw.encode())) == read(json.loads(raw))
