"""Compiles the label selectors of workloads and disruption budgets."""

from functools import lru_cache
from typing import Final

import msgspec

from berth.api.json_objects import JsonObject, section
from berth.api.selectors import LabelSelector, Selector, compile_label_selector

_CACHED_SELECTORS: Final = 4096  # more than the workloads that change at the same time


def selector_of(obj: JsonObject) -> Selector:
    """Return the compiled `spec.selector` of an object. Raises `SelectorError` and `ValidationError`.

    The result is cached, because a workload is reconciled after each change of one of its pods.
    """
    return _compiled(msgspec.json.encode(section(obj, "spec").get("selector")))


@lru_cache(_CACHED_SELECTORS)
def _compiled(selector_json: bytes) -> Selector:
    return compile_label_selector(msgspec.convert(msgspec.json.decode(selector_json), LabelSelector | None))
