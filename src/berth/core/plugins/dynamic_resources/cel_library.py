"""The environments in which selectors are parsed, checked and run, and the values that a device has in them.

Only the check knows Kubernetes' types. The evaluator runs an unchecked tree, and picks each overload by the values.

Source: k8s apiserver/pkg/cel/environment/base.go, and dynamic-resource-allocation/cel/compile.go.
"""

import re
from collections.abc import Callable, Iterable, Mapping
from functools import cache
from itertools import permutations
from typing import Any, Final

from cel_expr_python import cel
from cel_expr_python.ext import ext_bindings, ext_lists, ext_optional, ext_strings

from berth.api.dra import DeviceAttribute
from berth.core.plugins.dynamic_resources import (
    cel_formats,
    cel_guards,
    cel_lists,
    cel_network,
    cel_patterns,
    cel_quantities,
)
from berth.core.plugins.dynamic_resources.cel_quantities import quantity, version
from berth.core.plugins.dynamic_resources.cel_values import (
    BOOL,
    BYTES,
    CIDR,
    DOUBLE,
    DYN,
    INT,
    IP,
    LIST,
    QUANTITY,
    STRING,
    STRINGS,
    TAGS,
    Function,
)

_STRINGS_VERSION: Final = 2  # of the extension, as in Kubernetes

FUNCTIONS: Final = (
    *cel_quantities.FUNCTIONS,
    *cel_lists.FUNCTIONS,
    *cel_patterns.FUNCTIONS,
    *cel_network.FUNCTIONS,
    *cel_formats.FUNCTIONS,
    *cel_guards.FUNCTIONS,
)
PYTHON_FUNCTIONS: Final = frozenset(each.name for each in FUNCTIONS if each.call)

# The checker takes no further overloads for a function that it has. Kubernetes has more of these than the library,
# so the check leaves out the library's declarations, and those of its extension for texts, which has `indexOf`.
_NUMBERS: Final = (INT, "uint", DOUBLE)
_ORDERED: Final = (*_NUMBERS, BOOL, STRING, BYTES, "duration", "timestamp")
_COMPARED: Final = (*((kind, kind) for kind in _ORDERED), *permutations(_NUMBERS, 2))
_STANDARD: Final = (
    *(Function(name, pair, BOOL, is_method=False) for name in ("_<_", "_<=_", "_>_", "_>=_") for pair in _COMPARED),
    *(Function("string", (kind,), STRING, is_method=False) for kind in (*_ORDERED, IP, CIDR)),
)
_FOR_TEXTS: Final = (
    *(Function(name, (STRING,), STRING) for name in ("lowerAscii", "upperAscii", "trim")),
    *(Function(name, (STRING, INT), STRING) for name in ("charAt", "substring")),
    Function("substring", (STRING, INT, INT), STRING),
    *(
        Function(name, (*takes, *limit), gives)
        for name, takes, gives in (
            ("indexOf", (STRING, STRING), INT),
            ("lastIndexOf", (STRING, STRING), INT),
            ("replace", (STRING, STRING, STRING), STRING),
            ("split", (STRING, STRING), STRINGS),
        )
        for limit in ((), (INT,))
    ),
    Function("join", (STRINGS,), STRING),
    Function("join", (STRINGS, STRING), STRING),
    Function("format", (STRING, LIST), STRING),
    Function("strings.quote", (STRING,), STRING, is_method=False),
)
_DEVICE: Final = {"device": "map<string,dyn>"}
_FIELDS: Final = {
    "device.driver": STRING,
    "device.allowMultipleAllocations": BOOL,
    "device.attributes": f"map<string,map<string,{DYN}>>",
    "device.capacity": f"map<string,map<string,{QUANTITY}>>",
}
_HAS_FIELD: Final = re.compile(r"\bhas\(\s*device\s*\.\s*(?:driver|attributes|capacity|allowMultipleAllocations)\s*\)")


def _attribute(attribute: DeviceAttribute) -> Any:
    for plain in (attribute.int_value, attribute.bool_value, attribute.string_value):
        if plain is not None:
            return plain
    if attribute.version_value is not None:
        return version(attribute.version_value)
    for several in (attribute.int_values, attribute.bool_values, attribute.string_values):
        if several:
            return list(several)
    if attribute.version_values:
        return [version(each) for each in attribute.version_values]
    raise ValueError("unsupported attribute value")


MAPS: Final[Mapping[str, Callable[[Any], Any]]] = {
    "attributes": _attribute,
    "capacity": lambda capacity: quantity(capacity.value),
}
"""The fields of a device that are maps by domain, and the conversion of their values, which raises `ValueError`."""


def parse(expression: str) -> bytes:
    """Return the serialized syntax tree of an expression, without a check of types. Raises `RuntimeError`."""
    return bytes(_checker().compile(expression, disable_check=True).serialize())


def result_type(expression: str) -> str:
    """Check the types of an expression, and name that of its result. Raises `RuntimeError`."""
    # A field can only get a type as a variable of its own, and the checker then takes has(field) for the field.
    # This copy is never run, so a match inside a string does no harm.
    checked = _checker().compile(_HAS_FIELD.sub("true", expression))
    return str(checked.return_type().name()).lower()


def program_of(parsed: bytes) -> Any:
    """Turn a tree from `parse` into a program, whose one variable is the map ``device``. Raises `RuntimeError`."""
    try:
        return _evaluator().deserialize(parsed)
    except RuntimeError as error:  # protobuf reads only 100 levels of messages, and a macro takes four
        raise RuntimeError("want at most 20 levels of macros inside each other, got more") from error


@cache
def _checker() -> Any:
    replaced = ", ".join(f"{{name: {name}}}" for name in dict.fromkeys(each.name for each in _STANDARD))
    config = f"stdlib: {{exclude_functions: [{replaced}]}}\nextensions: [{{name: two-var-comprehensions}}]"
    public = [each._replace(call=None) for each in FUNCTIONS if not each.name.startswith("__")]
    return cel.NewEnv(
        config=cel.NewEnvConfigFromYaml(config),
        variables={name: _type(kind) for name, kind in (_DEVICE | _FIELDS).items()},
        extensions=[ext_optional.ExtOptional(), ext_bindings.ExtBindings(), ext_lists.ExtLists()],
        functions=_declarations((*_STANDARD, *_FOR_TEXTS, *public)),
    )


@cache
def _evaluator() -> Any:
    as_bytes = dict.fromkeys(TAGS, BYTES)
    functions = [
        each._replace(
            takes=tuple(as_bytes.get(kind, kind) for kind in each.takes), gives=as_bytes.get(each.gives, each.gives)
        )
        for each in FUNCTIONS
        if each.call
    ]
    return cel.NewEnv(
        variables={name: _type(kind) for name, kind in _DEVICE.items()},
        extensions=[ext_strings.ExtStrings(_STRINGS_VERSION), ext_optional.ExtOptional(), ext_lists.ExtLists()],
        functions=_declarations(functions),
    )


def _declarations(functions: Iterable[Function]) -> list[Any]:
    """Group the overloads by function. Of two with the same signature, the last one stays."""
    overloads: dict[str, dict[str, Any]] = {}
    for each in functions:
        signature = f"{each.name}({','.join(each.takes)})"
        implementation = {"impl": each.call} if each.call else {}
        overload = cel.Overload(
            signature, _type(each.gives), [*map(_type, each.takes)], each.is_method, **implementation
        )
        overloads.setdefault(each.name, {})[signature] = overload
    return [cel.FunctionDecl(name, list(by_signature.values())) for name, by_signature in overloads.items()]


@cache
def _type(signature: str) -> Any:
    return cel.Type.AbstractType(signature) if signature in TAGS else cel.Type(signature)
