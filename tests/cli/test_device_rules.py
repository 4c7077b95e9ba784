"""What `berth explain` says about device selectors and taint rules in files."""

import json

import pytest
from testkit.live.device_claims import DRIVER, a_device_claim, a_device_class, a_pod_with, a_slice, a_taint_rule
from testkit.live.manifests import a_node

from berth.cli.main import main

LACKS = "Berth lacks a feature"
NO_DEVICES = "too few usable devices"


@pytest.fixture
def explained(tmp_path, capsys):
    def explain(expression, *more, flags=()):
        claim = a_device_claim("c", selectors=[{"cel": {"expression": expression}}])
        objects = [a_node("n"), a_device_class(), a_slice("n", "gpu-0"), claim, a_pod_with("p", "c"), *more]
        file = tmp_path / "cluster.json"
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        assert main(["explain", "p", str(file), "-n", "default", *flags]) == 0
        return " ".join(capsys.readouterr().out.split())

    return explain


SELECTORS = {
    "a cost that Berth cannot bound": ("1 in lists.range(size(device.driver))", True),
    "a name that Berth does not know": ("type(device.driver) != net.IP", True),
    "a missing attribute": ("device.attributes.a.b == 1", False),
    "a syntax error": ("1 +", False),
    "a result that is no truth": ("1", False),
}


@pytest.mark.parametrize(("expression", "is_lacking"), SELECTORS.values(), ids=SELECTORS)
def test_a_failed_selector_is_blamed_on_berth_only_if_it_may_be_valid(explained, expression, is_lacking):
    answer = explained(expression)
    is_blamed_on_user = "Correct the object" in answer or "test with has()" in answer
    assert (LACKS in answer, is_blamed_on_user) == (is_lacking, not is_lacking)


RULES = {
    "v1": ("v1", "1.37", "DRADeviceTaintRules=true", {"driver": DRIVER}, True),
    "v1beta2": ("v1beta2", "1.36", "DRADeviceTaintRules=true", {"driver": DRIVER}, True),
    "v1beta2 without its gate": ("v1beta2", "1.36", "DRADeviceTaintRules=false", {"driver": DRIVER}, False),
    "v1alpha3": ("v1alpha3", "1.35", "DRADeviceTaints=true,DRADeviceTaintRules=true", {"driver": DRIVER}, True),
    "v1alpha3 with the device's class": ("v1alpha3", "1.34", "DRADeviceTaints=true", {"deviceClassName": "gpu"}, True),
    "v1alpha3 with another class": ("v1alpha3", "1.34", "DRADeviceTaints=true", {"deviceClassName": "nic"}, False),
}


@pytest.mark.parametrize(("version", "minor", "gates", "selector", "is_tainted"), RULES.values(), ids=RULES)
def test_a_taint_rule_is_read_in(explained, version, minor, gates, selector, is_tainted):
    flags = [f"--emulated-version={minor}", f"--feature-gates={gates}"]
    assert (NO_DEVICES in explained("true", a_taint_rule("r", version, **selector), flags=flags)) is is_tainted
