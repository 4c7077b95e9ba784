"""An absent domain is an empty map, and a version is no text. The answers are kube-scheduler's."""

import pytest

from berth.api.dra import Device, DeviceAttribute
from berth.core.plugins.dynamic_resources import cel
from berth.core.plugins.dynamic_resources.cel import CelDevice, ExpressionError

DEVICE = Device(attributes={"model": DeviceAttribute(string_value="a100")})
ALL = "device.attributes"

SELECTORS = {
    "an optional index finds it": (f'{ALL}[?"other.io"].hasValue()', True),
    "an optional field finds it": (f"{ALL}.?other.hasValue()", True),
    "it has no attribute": (f'{ALL}[?"other.io"].x.hasValue()', False),
    "it is not listed after its use": (f'has({ALL}["other.io"].x) || "other.io" in {ALL}', False),
    "no loop sees it": (f'{ALL}["other.io"].size() == 0 && {ALL}.exists(d, d == "other.io")', False),
    "a real domain keeps its attributes": (f'{ALL}[?"gpu.example.com"].model.value() == "a100"', True),
    "through an optional field of the device": ('device.?attributes["other.io"].hasValue()', True),
    "through an unwrapped field of the device": ('device.?attributes.value()["other.io"].size() == 0', True),
    "through another name for the device": ('cel.bind(d, device, d.attributes["other.io"].size() == 0)', True),
    "through a loop's variable": (f'[{ALL}].all(a, a[?"other.io"].hasValue())', True),
    "through a loop's result": (f'[{ALL}].map(a, a)[0]["other.io"].size() == 0', True),
    "through a map": (f'{{"a": {ALL}}}.a["other.io"].size() == 0', True),
    "through a choice": (f'(true ? {ALL} : {ALL})["other.io"].size() == 0', True),
    "through an optional value": (f'optional.of({ALL}).optMap(a, a["other.io"].size()).value() == 0', True),
    "through the first item": (f'[{ALL}].first().value()["other.io"].size() == 0', True),
    "a missing attribute stays missing": (f'cel.bind(own, {ALL}["gpu.example.com"], own[?"x"].hasValue())', False),
    "a map around the domains has no default": (f'{{"a": {ALL}}}[?"b"].hasValue()', False),
    "a variable that hides the device has no default": (
        'cel.bind(device, {"attributes": {"a": 1}}, device.attributes[?"b"].hasValue())',
        False,
    ),
}


@pytest.mark.parametrize(("expression", "matches"), SELECTORS.values(), ids=SELECTORS.keys())
def test_an_absent_domain(expression: str, matches: bool) -> None:
    assert CelDevice("gpu.example.com", DEVICE).matches(expression) is matches


def test_one_selector_serves_devices_on_which_an_attribute_has_different_types() -> None:
    expression = f'string({ALL}["gpu.example.com"].firmware) != "8.0.0"'
    as_text = Device(attributes={"firmware": DeviceAttribute(string_value="9.0.0")})
    as_version = Device(attributes={"gpu.example.com/firmware": DeviceAttribute(version_value="9.0.0")})
    for _ in range(2):
        assert CelDevice("gpu.example.com", as_text).matches(expression)
        with pytest.raises(ExpressionError, match="no such overload"):
            CelDevice("gpu.example.com", as_version).matches(expression)


def test_a_version_that_the_selector_uses_as_one_needs_no_guards(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cel, "_with_all_guards", pytest.fail)
    device = Device(attributes={**DEVICE.attributes, "firmware": DeviceAttribute(version_value="9.0.0")})
    expression = f'cel.bind(a, {ALL}["d"], a.model == "a100" && a.firmware == semver("9.0.0") && size(a) == 2)'
    assert CelDevice("d", device).matches(expression)
