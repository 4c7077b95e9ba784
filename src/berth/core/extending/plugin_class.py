"""`describe`: checks the class of a user's plugin, and makes its entry for the registry."""

import inspect
import sys
from annotationlib import Format, get_annotations
from collections.abc import Iterator
from functools import partial
from typing import Any, Final, get_args, get_type_hints

import msgspec

from berth.api.durations import Duration
from berth.core.cluster.stores.objects import Kind
from berth.core.config.field_errors import closest
from berth.core.extending.adapter import Adapter
from berth.core.extending.guard import BrokenOff, fault_message
from berth.core.extending.plugin_base import Args, Methods, Plugin, PluginLink
from berth.core.extending.preemption_protection import ProtectingAdapter
from berth.core.extending.timers import timer_names
from berth.core.extending.views import frozen
from berth.core.extending.watches import Watch, connected, is_by_node, kind_of
from berth.core.framework.handle import Handle
from berth.core.framework.user_plugin_messages import Limits

NO_LIMITS: Final = Limits()
_LEAST_MEANT_NS: Final = 1_000_000  # a default below a millisecond was probably meant as seconds

METHODS: Final = {
    "sort_key": ("queueSort", "pod", "queued_s"),
    "pre_enqueue": ("preEnqueue", "pod"),
    "pre_filter": ("preFilter", "pod"),
    "filter": ("filter", "pod", "node"),
    "filter_nodes": ("filter", "pod", "nodes"),
    "add_pod": ("", "pod", "other", "node"),
    "remove_pod": ("", "pod", "other", "node"),
    "post_filter": ("postFilter", "pod", "reasons"),
    "protect": ("postFilter", "pod", "priority_class_name"),
    "pre_score": ("preScore", "pod", "nodes"),
    "score": ("score", "pod", "node"),
    "score_nodes": ("score", "pod", "nodes"),
    "normalize_score": ("", "pod", "scores"),
    "reserve": ("reserve", "pod", "node_name"),
    "unreserve": ("reserve", "pod", "node_name"),
    "permit": ("permit", "pod", "node_name"),
    "pre_bind_pre_flight": ("", "pod", "node_name"),
    "pre_bind": ("preBind", "pod", "node_name"),
    "bind": ("bind", "pod", "node_name"),
    "post_bind": ("postBind", "pod", "node_name"),
    "generate_placements": ("placementGenerate", "group", "nodes"),
    "score_placements": ("placementScore", "group", "placements"),
    "events_to_register": ("",),
    "run": ("",),
}
"""The methods that Berth calls, each with its extension point in the configuration file and its parameters."""

_MAY_BE_ASYNC: Final = ("pre_bind", "bind", "post_bind", "unreserve", "run")
_NEEDS: Final = (
    ("add_pod", "remove_pod"),
    ("remove_pod", "add_pod"),
    ("remove_pod", "filter"),
    ("normalize_score", "score"),
    ("pre_bind_pre_flight", "pre_bind"),
)


class PluginClass(msgspec.Struct, frozen=True):
    """A user's plugin class that has passed the checks. Calling it builds the plugin, as for any `PluginFactory`.

    Attributes:
        source: the file, flag or package that it came from.
        args_type: None if the class declares none. The plugin then gets its arguments as plain values.
        points: its extension points, named as in the configuration file.
    """

    cls: type[Plugin]
    name: str
    source: str
    args_type: type[Args] | None
    methods: Methods
    points: tuple[str, ...]
    limits: Limits

    @property
    def kinds(self) -> tuple[Kind[Any], ...]:
        return tuple(kind_of(watch) for _, watch in self._watches())

    @property
    def warnings(self) -> list[str]:
        return [*self.misspelt_names, *self.odd_defaults]

    @property
    def odd_defaults(self) -> list[str]:
        texts = _odd_durations(self.args_type, None, "args") if self.args_type else ()
        return [f"plugin {self.name}: {text}" for text in dict.fromkeys(texts)]

    @property
    def misspelt_names(self) -> list[str]:
        return [f"plugin {self.name}: {text}" for text in _misspelt(self.cls)]

    def __call__(self, args: Any, handle: Handle) -> Adapter:
        is_reload = handle.clock is not None and handle.clock() > 0  # the core's time begins with its first event
        call = self.limits.call if is_reload else self.limits.call_at_start
        try:
            adapter: Adapter = call(partial(self._build, args, handle))
        except BrokenOff as fault:
            advice = "load a model at import, at the top of the file, which may take longer"
            raise ValueError(f"__init__ {fault_message(fault, self.cls.__module__)}; {advice}") from fault
        except BaseException as fault:
            raise ValueError(fault_message(fault, self.cls.__module__)) from fault
        return adapter

    def _build(self, args: Any, handle: Handle) -> Adapter:
        link = PluginLink(
            self.name,
            handle,
            self.kinds,
            by_node=[kind_of(watch) for _, watch in self._watches() if is_by_node(watch)],
            with_pods=self.cls.looks_at != "node",
            with_devices=self.cls.reads_devices,
        )
        plugin: Any = object.__new__(self.cls)
        watches = {name: connected(watch, handle.cluster.objects) for name, watch in self._watches()}
        args = self.args_type() if args is None and self.args_type else args
        vars(plugin).update(watches, name=self.name, args=frozen(args), _berth=link)
        plugin.__init__()
        link.methods = _as_record(_method_names(plugin))  # `__init__` may have assigned more
        return (ProtectingAdapter if link.methods.protect else Adapter)(plugin, link, self.points, self.limits)

    def _watches(self) -> list[tuple[str, Watch]]:
        return inspect.getmembers(self.cls, lambda member: isinstance(member, Watch))


def is_plugin(value: object) -> bool:
    return isinstance(value, type) and issubclass(value, Plugin)


def has_extension_point(cls: type) -> bool:
    return bool(_points(_method_names(cls)))


def describe(cls: Any, source: str = "", name: str = "", limits: Limits = NO_LIMITS) -> PluginClass:
    """Inspect a user's plugin class, and return its record.

    Raises:
        ValueError: the class is not a valid plugin. The message has all reasons.
    """
    if not is_plugin(cls):
        raise ValueError(f"{cls!r} is no subclass of berth.v1.Plugin")
    name = str(name or vars(cls).get("name") or cls.__name__)
    defined = _method_names(cls)
    points = _points(defined)
    faults = [*_method_faults(cls, defined), *_timer_faults(cls), *_setting_faults(cls, defined)]
    if not points:
        faults += ["it has no extension point, such as filter or score", *_misspelt(cls)]
    args_type = _args_type(cls)
    if args_type is not None and not (isinstance(args_type, type) and issubclass(args_type, Args)):
        faults.append(f"args has the type {args_type!r}: want a subclass of berth.v1.Args")
    if faults:
        raise ValueError(f"plugin {name}: {'; '.join(faults)}")
    return PluginClass(cls, name, source, args_type, _as_record(defined), points, limits)


def _method_names(plugin: object) -> list[str]:
    """Return the `METHODS` that a user's class or object has. No other code probes a user's plugin."""
    return [name for name in METHODS if hasattr(plugin, name)]


def _as_record(defined: list[str]) -> Methods:
    return Methods(**dict.fromkeys(defined, True))


def _points(defined: list[str]) -> tuple[str, ...]:
    gate = ["preEnqueue"] if "protect" in defined and "pre_enqueue" not in defined else []  # while victims are deleted
    return tuple(dict.fromkeys(gate + [METHODS[name][0] for name in defined if METHODS[name][0]]))


def _odd_durations(hint: Any, default: object, path: str, above: tuple[type, ...] = ()) -> Iterator[str]:
    """Yield a warning for each `Duration` within the type *hint* whose default is a bare number or text."""
    if hint is Duration:
        value = default.ns if isinstance(default, Duration) else default
        want = 'want a form such as Duration.parse("10m")'
        if isinstance(default, Duration) and isinstance(value, int | float):
            if 0 < abs(value) < _LEAST_MEANT_NS:
                yield f"the default of {path} means {value} nanoseconds: {want}"
        elif isinstance(value, int | float | str):
            yield f"the default of {path} is the bare value {value!r}: {want}"
    elif isinstance(hint, type) and issubclass(hint, Args) and hint not in above:
        for field in msgspec.structs.fields(hint):
            value = getattr(default, field.name) if isinstance(default, hint) else field.default
            yield from _odd_durations(field.type, value, f"{path}.{field.name}", (*above, hint))
    for part in get_args(hint):
        for item in default if isinstance(default, tuple) else (default,):
            yield from _odd_durations(part, item, path, above)


def _args_type(cls: type) -> Any:
    """Return the type that the class declares for ``args``, or None.

    Only this annotation is evaluated. Others may name types that exist only for a type checker.
    """
    annotations = {base: get_annotations(base, format=Format.FORWARDREF) for base in cls.__mro__}
    owner = next(base for base in cls.__mro__ if "args" in annotations[base])
    if owner is Plugin:
        return None
    holder = type("Holder", (), {"__annotations__": {"args": annotations[owner]["args"]}})
    names = getattr(sys.modules.get(owner.__module__), "__dict__", {})
    try:
        found = get_type_hints(holder, names, dict(vars(owner)))["args"]
        msgspec.inspect.type_info(found)
    except (NameError, TypeError) as fault:
        raise ValueError(f"plugin {cls.__name__}: the type of args: {fault}") from fault
    return found


def _signature(method: Any) -> inspect.Signature:
    """Return a signature, even if its annotations name types that exist only for a type checker."""
    return inspect.signature(method, annotation_format=Format.FORWARDREF)


def _method_faults(cls: type, defined: list[str]) -> Iterator[str]:
    for name in defined:
        _, *parameters = METHODS[name]
        method = getattr(cls, name)
        takes_self = not isinstance(inspect.getattr_static(cls, name), staticmethod | classmethod)
        try:
            _signature(method).bind(*["self"] * takes_self, *parameters)
        except TypeError:
            yield f"{name} must take ({', '.join(('self', *parameters))})"
        if inspect.iscoroutinefunction(method) and name not in _MAY_BE_ASYNC:
            yield f"{name} cannot be async: only {', '.join(_MAY_BE_ASYNC)} can"
        if f"{name}_nodes" in defined:
            yield f"it has {name} and {name}_nodes: want one of them"
    if "protect" in defined and "post_filter" in defined:
        yield "it has protect and post_filter: want one of them"
    for name, needed in _NEEDS:
        if name in defined and not (needed in defined or f"{needed}_nodes" in defined):
            yield f"{name} needs {needed}"


def _timer_faults(cls: type) -> Iterator[str]:
    for name in timer_names(cls):
        if name in METHODS:
            yield f"{name} cannot be a timer: want a method of another name"
        try:
            _signature(getattr(cls, name)).bind("self")
        except TypeError:
            yield f"the timer {name} must take (self)"


def _setting_faults(cls: Any, defined: list[str]) -> Iterator[str]:
    if cls.looks_at not in ("anything", "pods", "node"):
        yield f'looks_at is {cls.looks_at!r}: want "anything", "pods" or "node"'
    elif cls.looks_at != "anything" and "remove_pod" in defined:
        yield 'remove_pod follows pods on other nodes: want looks_at = "anything"'
    if not (isinstance(cls.timeout_s, int | float) and cls.timeout_s > 0):
        yield f"timeout_s is {cls.timeout_s!r}: want a number above 0"
    if isinstance(getattr(cls, "args", None), type):
        yield f"args is assigned a class: want the annotation args: {cls.args.__name__}"


def _misspelt(cls: type) -> Iterator[str]:
    for name, member in inspect.getmembers(cls):
        known = set(METHODS) if callable(member) else {"looks_at", "ignorable", "reads_devices"}
        if name not in known and not name.startswith("_") and (meant := closest(name, known - vars(cls).keys())):
            yield f'Berth does not use "{name}"; did you mean "{meant}"?'
