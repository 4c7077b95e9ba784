import msgspec

from berth.api.selectors import LabelSelector, compile_label_selector
from berth.simulated.controllers.selectors import selector_of

SELECTORS = (
    None,
    {},
    {"matchLabels": {"app": "web"}},
    {"matchLabels": {"app": "db"}},
    {"matchLabels": {"app": "web"}, "matchExpressions": [{"key": "tier", "operator": "Exists"}]},
)


def test_a_cached_selector_equals_a_newly_compiled_one():
    for selector in SELECTORS * 2:
        workload = {"metadata": {"name": "web", "uid": "1"}, "spec": {"selector": selector}}
        assert selector_of(workload) == compile_label_selector(msgspec.convert(selector, LabelSelector | None))
