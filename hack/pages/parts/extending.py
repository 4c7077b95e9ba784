"""The parts of ``docs/plugins`` that are made from the code. `hack.pages.render` writes them."""

import inspect
import re
from collections.abc import Iterator
from functools import cached_property, partial
from importlib.resources import files
from types import ModuleType
from typing import Any

from berth import testing, v1
from berth.api.meta import Condition, ObjectMeta, OwnerReference
from berth.api.node import NodeSpec, NodeStatus
from berth.api.pod import Container, PodSpec, PodStatus, TopologySpreadConstraint
from berth.core.extending import plugin_results

OTHER_TEXTS = {
    "Meta": "Limits of an argument: `ge`, `gt`, `le`, `lt`, `min_length`, `max_length`, `pattern`.",
    "Duration": (
        "The type of an argument such as `1m30s`. Its value is in `seconds`. "
        'Write a default as `Duration.parse("10m")`: `Duration(600)` means nanoseconds, and gets a warning.'
    ),
    "ConfigError": "`a_world` raises it for invalid arguments or an invalid configuration.",
    "Taint": "For `a_node`, with the keywords `key`, `value` and `effect`.",
    "Toleration": "For `a_pod`, with the keywords `key`, `operator`, `value`, `effect` and `toleration_seconds`.",
    "Pod": "A pod, with [`metadata`, `spec` and `status`](points.md#fields-of-pods-and-nodes).",
    "Node": "A node, with `metadata`, `spec` and `status`.",
    "a_node": (
        "A node. `resources` adds others, such as GPUs. `metadata` and `status` set further fields, "
        'as in `metadata={"creation_timestamp": "2030-01-07T08:00:00Z"}`.'
    ),
    "a_pod": (
        "A pod. `on` is its node, and `required` and `preferred` are its node affinity. "
        "`metadata`, `spec` and `status` set further fields, in snake case."
    ),
    "a_pod_group": "A PodGroup; `min_count` makes it a gang. Kubernetes 1.36 needs the `version` `v1alpha2`.",
    "check_plugin": (
        "Raises `AssertionError` if the plugin breaks [a rule](testing.md#check-the-rules). "
        "Unlike in `a_world`, `args` has no key for the plugin's name."
    ),
}
"""Names whose docstrings are not written for authors of plugins, or repeat the signature."""
FOREIGN = {"Meta", "Duration", "ConfigError", "Taint", "Toleration"}
"""Classes whose members are not for authors of plugins."""
IN_PLUGIN_FIELDS = {f"{cls}.{name}" for cls in ("Pod", "Node") for name in ("metadata", "spec", "status")}
"""Members that `plugin_fields` describes."""


def first_plugin() -> str:
    return f"```python\n{(files('berth.cli.commands') / 'plugin_templates/fast_disk.py.txt').read_text('utf-8')}```"


def plugin_api() -> str:
    return _module(v1)


def testing_api() -> str:
    return _module(testing)


def plugin_fields() -> str:
    structs: dict[str, Any] = {
        "metadata": ObjectMeta,
        "metadata.owner_references[0]": OwnerReference,
        "pod.spec": PodSpec,
        "pod.spec.containers[0]": Container,
        "pod.spec.topology_spread_constraints[0]": TopologySpreadConstraint,
        "pod.status": PodStatus,
        "node.spec": NodeSpec,
        "node.status": NodeStatus,
        "status.conditions[0]": Condition,
    }
    fields = {path: [_typed(cls, name) for name in cls.__struct_fields__] for path, cls in structs.items()}
    return "\n".join(f"- **`{path}`**: `{'`, `'.join(names)}`" for path, names in fields.items())


def _typed(cls: type, name: str) -> str:
    """A field or property with its type. `__init__` may declare it."""
    member = vars(cls).get(name)
    if getter := getattr(member, "fget", None) or getattr(member, "func", None):
        return f"{name}: {_type_text(getter.__annotations__['return'])}"
    in_init = dict(re.findall(r"self\.(\w+): (.+?) = ", inspect.getsource(cls)))
    hints = (*map(inspect.get_annotations, cls.__mro__), in_init, inspect.get_annotations(cls.__init__))
    hint = next((found[name] for found in hints if name in found), None)
    assert hint, f"{cls.__name__}.{name} needs an annotation"
    return f"{name}: {_type_text(hint)}"


def _type_text(hint: object) -> str:
    text = hint if isinstance(hint, str) else hint.__name__ if isinstance(hint, type) else str(hint)
    text = re.sub(r"\b(\w+\.)+(?=\w)|~", "", text)
    text = re.sub(r"ndarray\[.*dtype\[(\w+)\]\]", r"NDArray[\1]", text)
    return re.sub(r"^ClassVar\[(.*)\]$", r"\1", text)


def _module(module: ModuleType) -> str:
    constants = re.findall(r'^(\w+)\b.* = .*\n"""(.*)"""$', inspect.getsource(plugin_results), re.MULTILINE)
    texts = dict(constants) | OTHER_TEXTS
    blocks = []
    others = []
    for name in module.__all__:
        value = getattr(module, name)
        head = _call(value) if inspect.isfunction(value) else name
        text = texts.get(name) or _markdown(value)
        members = "\n".join(_members(value)) if inspect.isclass(value) and name not in FOREIGN else ""
        if members:
            gap = "\n" if "\n- " in text else "\n\n"  # attributes and members form one list
            blocks.append(f"### {name}\n\n{text}{gap}{members}")
        else:
            others.append(f"**`{head}`**: {text}")
    return "\n\n".join([*blocks, "### Other names", *others])


def _members(cls: type) -> Iterator[str]:
    for name, member in vars(cls).items():
        is_method = inspect.isfunction(member)
        is_shown = not name.startswith("_") and f"{cls.__name__}.{name}" not in IN_PLUGIN_FIELDS
        if is_shown and (is_method or isinstance(member, property | cached_property)):
            text = " ".join(_markdown(member).split())
            head = (
                f"{_call(member)} -> {_type_text(member.__annotations__['return'])}" if is_method else _typed(cls, name)
            )
            yield f"- `{head.removesuffix(' -> None')}`: {text}"


def _call(function: Any) -> str:
    parameters = inspect.signature(function).parameters.values()
    plain = [each.replace(annotation=each.empty) for each in parameters if each.name != "self"]
    return f"{function.__name__}{inspect.Signature(plain)}"


def _markdown(value: Any) -> str:
    """A docstring, with its arguments and attributes as lists."""
    assert value.__doc__, f"{value} needs a docstring"
    text = re.sub(r"\n {8}", " ", inspect.cleandoc(value.__doc__).partition("\n\nRaises:\n")[0])
    label = partial(_typed, value) if inspect.isclass(value) else str
    text = re.sub(r"^ {4}(\w+):", lambda found: f"- `{label(found[1])}`:", text, flags=re.MULTILINE)
    return re.sub(r"^(Args|Attributes):\n", "", text, flags=re.MULTILINE)


PARTS = (first_plugin, plugin_api, plugin_fields, testing_api)
