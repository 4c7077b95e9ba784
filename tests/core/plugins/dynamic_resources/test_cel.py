"""Functions, variables and errors of CEL selectors."""

import subprocess
import sys

import pytest
from testkit.builders.costly_selectors import COSTLY, repeated

from berth.api.dra import Device, DeviceAttribute, DeviceCapacity
from berth.core.plugins.dynamic_resources.cel import CelDevice, ExpressionError

DEVICE = Device(
    name="gpu-0",
    attributes={
        "model": DeviceAttribute(string_value="a100"),
        "index": DeviceAttribute(int_value=3),
        "healthy": DeviceAttribute(bool_value=True),
        "firmware": DeviceAttribute(version_value="1.10.3-rc.2+build"),
        "links": DeviceAttribute(string_values=("left", "right")),
        "ports": DeviceAttribute(int_values=(2, 4)),
        "other.example.com/rack": DeviceAttribute(string_value="r1"),
    },
    capacity={"memory": DeviceCapacity(value="40Gi"), "other.example.com/slots": DeviceCapacity(value="1500m")},
    allow_multiple_allocations=True,
)
OWN = 'device.attributes["gpu.example.com"]'
MEMORY = 'device.capacity["gpu.example.com"].memory'
FIRMWARE = f"{OWN}.firmware"

LONG = f'"{"a" * 45}".find("(a*)*b") == ""'
TRUE = {
    "the driver": 'device.driver == "gpu.example.com"',
    "a text": f'{OWN}.model == "a100"',
    "a number": f"{OWN}.index >= 3 && {OWN}.index in [1, 2, 3]",
    "a number beside a fraction": f"{OWN}.index < 3.5",
    "a truth": f"{OWN}.healthy",
    "an attribute of another domain": 'device.attributes["other.example.com"].rack.startsWith("r")',
    "an attribute that is there": f'"model" in {OWN}',
    "an attribute that is not there": f'!("nothing" in {OWN})',
    "an attribute that may be missing": f'{OWN}.?nothing.orValue("none") == "none"',
    "a domain that is not there": '!("none.example.com" in device.attributes)',
    "an attribute of a domain that is not there": 'device.attributes["none.example.com"].?x.orValue(7) == 7',
    "a domain that is looked for before it is used": (
        '!("none.example.com" in device.attributes && device.attributes["none.example.com"].x == 1)'
    ),
    "a name for a domain": f'cel.bind(own, {OWN}, own.model == "a100" && own.index == 3)',
    "a macro": 'device.attributes.exists(domain, domain == "other.example.com")',
    "whether it can be shared": "device.allowMultipleAllocations",
    "the whole device": 'device.?driver.hasValue() && device["driver"] == device.driver',
    "fields that all devices have": "has(device.driver) && has(device.attributes)",
    "has() inside a text": '"has(device.driver)".size() == 18',
    "has() of a variable that hides the device": '[{"a": 1}].all(device, !has(device.driver))',
    "a field with a computed name": 'device["capa" + "city"].size() == 2',
    "an unknown domain with a computed name": 'device.attributes["no." + device.driver].size() == 0',
    "an unknown domain through another name": 'cel.bind(all, device.capacity, all["none"].size() == 0)',
    "an unknown domain, which is found": 'device.attributes[?"none"].hasValue() && has(device.capacity.none)',
    "an unknown domain, which is not listed after its use": (
        'cel.bind(all, device.attributes, all["none"] == {} && !("none" in all) && all.size() == 2)'
    ),
    "unknown domains in a loop": f"{[*range(30)]}.all(a, size(device.attributes[string(a)]) == 0)",
    "an unknown domain inside twenty macros": "[1].all(x, " * 20 + 'device.attributes["none"] == {}' + ")" * 20,
    "more than a quantity": f'{MEMORY}.compareTo(quantity("39Gi")) > 0 && {MEMORY}.isGreaterThan(quantity("1"))',
    "the same quantity, written otherwise": f'{MEMORY} == quantity("40960Mi")',
    "sums of quantities": f'{MEMORY}.add(quantity("1Gi")).sub(1) == quantity("44023414783")',
    "a whole quantity": f"{MEMORY}.isInteger() && {MEMORY}.asInteger() == 42949672960 && sign({MEMORY}) == 1",
    "a fractional quantity": (
        '!device.capacity["other.example.com"].slots.isInteger()'
        ' && device.capacity["other.example.com"].slots.asApproximateFloat() == 1.5'
    ),
    "what is a quantity": 'isQuantity("1Ki") && !isQuantity("one")',
    "a later version": f'{FIRMWARE}.compareTo(semver("1.9.0")) > 0 && {FIRMWARE}.isGreaterThan(semver("1.10.2"))',
    "a version before its release": f'{FIRMWARE}.isLessThan(semver("1.10.3"))',
    "numbers of a pre-release": f'{FIRMWARE}.isLessThan(semver("1.10.3-rc.10"))',
    "the same version, built otherwise": f'{FIRMWARE} == semver("1.10.3-rc.2+other")',
    "parts of a version": f"{FIRMWARE}.major() == 1 && {FIRMWARE}.minor() == 10 && {FIRMWARE}.patch() == 3",
    "a loose version": 'semver("v1.2", true) == semver("1.2.0") && isSemver("v01", true)',
    "a short loose version, which has no pre-release": '!isSemver("1.2-rc", true) && isSemver("01.02.03-rc", true)',
    "what is a version": 'isSemver("1.2.3") && !isSemver("1.2") && !isSemver("1.2.3-01")',
    "a list that includes something": f'{OWN}.links.includes("left") && !{OWN}.links.includes("up")',
    "a single value that is the list": f'{OWN}.model.includes("a100")',
    "a list of numbers": f"{OWN}.ports.sum() == 6 && {OWN}.ports.max() == 4 && {OWN}.ports.min() == 2",
    "a list in another order": f"{OWN}.ports.reverse().sort() == [2, 4] && {OWN}.ports.sortBy(x, -x) == [4, 2]",
    "parts of lists": f"[{OWN}.ports, {OWN}.ports].flatten().distinct().slice(1, 2) == [4]",
    "a list in order": "[1, 2, 2].isSorted() && ![2, 1].isSorted()",
    "lists as sets": (
        "sets.contains([1, 2], [2]) && sets.intersects([1], [1, 2]) && sets.equivalent([1, 2, 1], [2, 1])"
    ),
    "sets, in which true is not 1": "!sets.contains([dyn(1)], [dyn(true)]) && !sets.intersects([dyn(0)], [dyn(false)])",
    "patterns": '"gpu-a100".find("[0-9]+") == "100" && "a1b2".findAll("[0-9]") == ["1", "2"]',
    "a limited number of matches": '"a1b2".findAll("[0-9]", 1) == ["1"] && "ab".find("[0-9]") == ""',
    "empty matches as Go counts them": '"baaac".findAll("a*") == ["", "aaa", ""] && "ab".findAll("x*", 0) == []',
    "patterns that backtracking never ends with": f'"{"a" * 45}".findAll("(a+)+b") == [] && {LONG}',
    "a quantity of any length": f'quantity("{"1" * 5000}").isGreaterThan(quantity("1Ei"))',
    "functions of texts": f'{OWN}.model.upperAscii() == "A100" && "a,b".split(",").size() == 2',
    "a failure that does not matter": f"true || {OWN}.nothing == 1",
}


@pytest.mark.parametrize("expression", [pytest.param(text, id=name) for name, text in TRUE.items()])
def test_a_selector_can_ask_for(expression: str) -> None:
    cel_device = CelDevice("gpu.example.com", DEVICE)
    assert cel_device.matches(expression)
    assert not cel_device.matches(f"!({expression})")


FAILURES = {
    "sign as a method": (f"{MEMORY}.sign() == 1", "CEL compile error"),
    "a function that only the evaluator has": ("math.abs(-1) == 1", "CEL compile error"),
    "a text in reverse, which Kubernetes lacks": ('"ab".reverse() == "ba"', "CEL compile error"),
    "a missing attribute that is named like a domain": (
        'device.attributes["none"].x == 1 || "x" in device.attributes',
        "CEL runtime error: no such key: x",
    ),
    "a missing key of the selector's own map": ('{"a": {"b": 1}}["c"].size() == 0', "no such key: c"),
    "macros of many levels": ("[1].all(x, " * 25 + "true" + ")" * 25, "want at most 20 levels of macros"),
    "a missing attribute": (f'{OWN}.nothing == "x"', "CEL runtime error: no such key: nothing"),
    "a missing domain": (
        'device.attributes["none.example.com"].x == 1',
        "CEL runtime error: no such key: x",
    ),
    "unequal types": (f'{OWN}.index > "x"', "CEL runtime error: no such overload"),
    "a text that is a version": (f"{OWN}.model.compareTo(semver('1.0.0')) > 0", "CEL runtime error: no such overload"),
    "division": (f"1 / ({OWN}.index - 3) == 1", "CEL runtime error: division by zero"),
    "no truth": (f"{OWN}.index", "CEL runtime error: CEL result of type int could not be converted to bool"),
    "a quantity that is none": (
        'quantity("much") == quantity("1")',
        "CEL runtime error: want a quantity such as 500m, 2 or 4Gi, got 'much'",
    ),
    "a version that is none": (
        'semver("1") == semver("1.0.0")',
        "CEL runtime error: want a semantic version such as 1.2.3, got '1'",
    ),
    "the largest of nothing": ("[].max() == 1", "CEL runtime error: min/max called on empty list"),
    "a quantity too large": ('quantity("10E").add(quantity("1m")).asInteger() == 1', "cannot convert value to integer"),
    "a pattern that is none": ('"a".find("(") == ""', "CEL runtime error: error parsing regexp: missing )"),
    "a version with more than 64 bits": (f'semver("1.{"1" * 5000}.1") == semver("1.0.0")', "must fit 64 bits"),
    "more steps than the budget has": (
        "[1, 2, 3, 4, 5, 6, 7, 8, 9, 10].all(a, " * 6 + "true" + ")" * 6,
        "CEL runtime error: cost limit exceeded: an estimated",
    ),
    "more iterations than the evaluator allows": (
        repeated(101, "true"),
        "CEL runtime error: Iteration budget exceeded",
    ),
    "an expression of many levels": ("(" * 4000 + "true" + ")" * 4000, "Expression recursion limit exceeded"),
    "a range of numbers": ("lists.range(1000000000).size() > 0", "cost limit exceeded"),
    "a number": ("1", "CEL compile error: must evaluate to bool or the unknown type, not int"),
    "half an expression": ("1 +", "CEL compile error: compilation failed: ERROR: <input>:1:4: Syntax error"),
    "an unknown function": ("device.driver.shout()", "CEL compile error: compilation failed: ERROR: <input>"),
    "an unknown variable": ("node.name == 'x'", "CEL compile error: compilation failed: ERROR: <input>"),
    "quantities that cannot be compared like numbers": (
        f'{MEMORY} > quantity("1")',
        "found no matching overload for '_>_' applied to '(kubernetes.Quantity, kubernetes.Quantity)'",
    ),
    "a quantity beside a version": (f'{MEMORY}.compareTo(semver("1.0.0")) > 0', "CEL compile error"),
    "a text beside a number": ("device.driver == 1", "CEL compile error"),
}


@pytest.mark.parametrize(
    ("expression", "text"), [pytest.param(*failure, id=name) for name, failure in FAILURES.items()]
)
def test_a_selector_fails_over(expression: str, text: str) -> None:
    cel_device = CelDevice("gpu.example.com", DEVICE)
    for _ in range(2):
        with pytest.raises(ExpressionError) as caught:
            cel_device.matches(expression)
        assert text in caught.value.text(with_hint=False)


def test_a_missing_key_comes_with_a_hint() -> None:
    with pytest.raises(ExpressionError) as caught:
        CelDevice("gpu.example.com", DEVICE).matches(f"{OWN}.nothing == 1")
    assert caught.value.text(with_hint=True).endswith(
        "no such key: nothing. consider using CEL optional chaining (.? followed by orValue()) "
        "or guarding the check with has() for optional fields"
    )


@pytest.mark.parametrize(
    ("attribute", "text"),
    [
        (DeviceAttribute(version_value="one"), "attribute x: want a semantic version such as 1.2.3, got 'one'"),
        (DeviceAttribute(), "attribute x: unsupported attribute value"),
    ],
)
def test_a_malformed_attribute_is_named(attribute: DeviceAttribute, text: str) -> None:
    cel_device = CelDevice("gpu.example.com", Device(name="gpu-0", attributes={"x": attribute}))
    with pytest.raises(ExpressionError, match=text):
        cel_device.matches(f"{OWN}.y == 1")


def test_a_malformed_capacity_is_named() -> None:
    cel_device = CelDevice("gpu.example.com", Device(name="gpu-0", capacity={"memory": DeviceCapacity(value="much")}))
    with pytest.raises(ExpressionError, match="attribute memory: want a quantity"):
        cel_device.matches(f'{MEMORY} == quantity("1")')


def test_lists_of_versions_are_seen() -> None:
    device = Device(name="gpu-0", attributes={"apis": DeviceAttribute(version_values=("1.0.0", "2.0.0"))})
    assert CelDevice("gpu.example.com", device).matches(f'{OWN}.apis.includes(semver("2.0.0"))')


def test_a_selector_on_the_driver_has_one_result_per_driver() -> None:
    one = CelDevice("a.example.com", DEVICE)
    other = CelDevice("b.example.com", DEVICE)
    expression = 'device.driver == "a.example.com"'
    assert [cel_device.matches(expression) for cel_device in (one, other, CelDevice("a.example.com", Device()))] == [
        True,
        False,
        True,
    ]


def test_the_cache_of_results_is_bounded() -> None:
    cel_device = CelDevice("gpu.example.com", DEVICE)
    assert [number for number in range(100) if cel_device.matches(f"{OWN}.index == {number}")] == [3]
    assert len(cel_device._results) <= 64


@pytest.mark.parametrize("family", COSTLY)
def test_a_costly_selector_is_refused_before_it_runs(family: str) -> None:
    is_exponential = "bind" in COSTLY[family](1) or "types" in family
    with pytest.raises(ExpressionError, match=r"want at most (20 ms|3000 terms)"):
        CelDevice("d", DEVICE).matches(COSTLY[family](13 if is_exponential else 99))


LARGEST = Device(attributes={f"d{n % 3}/a{n}": DeviceAttribute(string_value="x" * 64) for n in range(32)})
UUID = "^GPU-[0-9a-f]{8}-([0-9a-f]{4}-){3}[0-9a-f]{12}$"
AFFORDABLE = {
    "a pattern on all attributes": (
        "device.attributes.exists(d, device.attributes[d].exists(n, device.attributes[d][n].matches('^(a|h)100-.*$')))"
    ),
    "a pattern with counts": f"device.attributes.d0.a0.matches('{UUID}')",
    "a list of patterns": r"['a\\d+', 'b{2}', 'c'].exists(p, device.attributes.d0.a0.matches(p))",
    "a pattern from an attribute": "device.driver.matches('^' + device.attributes.d0.a0 + '$')",
    "two hundred UUIDs in one pattern": (
        f"device.attributes.d0.a0.matches('^({'|'.join(f'{n**3:08x}-1b7d-4c3e-9a11-{n:012x}' for n in range(200))})$')"
    ),
    "a pattern with repeated groups, on all names": (
        "device.attributes.d0.exists(n, n.matches('^([a-f]){8}-([a-f]){4}-([a-f]){12}$'))"
    ),
    "a thousand names": f"device.attributes.d0.a0 in {[f'n{n}' for n in range(1000)]}",
    "hundreds of comparisons": " || ".join(f'device.attributes["d0"].a0 == "{n}"' for n in range(250)),
    "a chain of text functions": (
        "device.attributes.d0.a0.lowerAscii().replace('_', '-').split('-').exists(part, part.trim() in ['a', 'b'])"
    ),
    "pairs of attributes": "cel.bind(d, device.attributes.d0, d.exists(a, d.exists(b, d[a] != d[b])))",
}


@pytest.mark.parametrize("case", AFFORDABLE)
def test_a_plausible_selector_runs_on_the_largest_device(case: str) -> None:
    assert not CelDevice("d", LARGEST).matches(AFFORDABLE[case])


def test_a_long_selector_is_compiled_in_steps() -> None:
    device = CelDevice("in-steps", DEVICE)
    expression = "false || " * 50 + "device.driver == 'in-steps'"
    assert len(list(iter(lambda: device.compile_step(expression), False))) > 3
    assert device.matches(expression)


FIRST_SLICE = """
import sys
from testkit.builders.config import a_document, decoded
from testkit.builders.devices import a_slice
from testkit.drivers.with_extenders import ClusterWithExtenders
from berth.core.cluster.stores.kinds import RESOURCE_SLICE

world = ClusterWithExtenders(decoded(a_document()), 1)
assert "cel_expr_python" not in sys.modules
world.put(RESOURCE_SLICE, a_slice("first"))
assert "cel_expr_python" in sys.modules
"""


@pytest.mark.slow
def test_the_library_is_imported_with_the_first_slice(pytestconfig: pytest.Config) -> None:
    subprocess.run([sys.executable, "-c", FIRST_SLICE], check=True, cwd=pytestconfig.rootpath)
