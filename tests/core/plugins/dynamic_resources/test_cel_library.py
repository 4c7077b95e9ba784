"""Selectors give the results that were recorded from the evaluator of Kubernetes 1.37.3.

Each line of the text file has a result and a selector, in which $A and $C are the driver's attributes and capacities.
"""

from pathlib import Path

import msgspec

from berth.api.dra import Device
from berth.core.plugins.dynamic_resources.cel import CelDevice, ExpressionError, is_unsupported

FOLDER = Path(__file__).parent
DEVICE = msgspec.json.decode((FOLDER / "kubernetes_selectors_device.json").read_bytes(), type=Device)


def result_of(selector: str) -> str:
    expression = selector.replace("$A", 'device.attributes["d.io"]').replace("$C", 'device.capacity["d.io"]')
    try:
        return str(CelDevice("d.io", DEVICE).matches(expression)).lower()
    except ExpressionError as error:
        return "unsupported" if is_unsupported(error.text(with_hint=False)) else "error"


def test_selectors_give_the_results_of_kubernetes() -> None:
    cases = [line.split(" ", 1) for line in (FOLDER / "kubernetes_selectors.txt").read_text("utf-8").splitlines()]
    assert {result for result, _ in cases} == {"true", "false", "error"}
    wrong = {selector: got for result, selector in cases if (got := result_of(selector)) != result}
    assert wrong == {}


def test_a_list_attribute_does_not_raise_the_price_of_searching_a_text() -> None:
    attributes = {"model": {"string": "NVIDIA H100 80GB HBM3"}, "links": {"strings": [f"a{n}" for n in range(17)]}}
    device = msgspec.convert({"name": "gpu-0", "attributes": attributes}, Device)
    models = [*(f"X{number}" for number in range(200)), "H100"]
    assert CelDevice("d.io", device).matches(f'{models}.exists(each, device.attributes["d.io"].model.contains(each))')
