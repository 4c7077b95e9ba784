"""Pods, nodes and watched objects as a plugin sees them. All of them are read-only."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cached_property, lru_cache
from hashlib import blake2b
from types import MappingProxyType
from typing import Any, Final, NoReturn, cast

import msgspec
from msgspec.structs import astuple, replace

from berth.api import node as node_api
from berth.api.json_objects import without, without_nulls
from berth.api.meta import ObjectMeta, PodUid
from berth.api.pod import PodSpec, PodStatus
from berth.api.quantity import nano_value
from berth.api.requests import CPU, MEMORY, PODS, amount, pod_limits
from berth.core.cluster.pods import PodInfo
from berth.core.extending.device_views import Device
from berth.core.extending.pod_field_cache import FieldPath

_EMPTY: Final[Mapping[str, Any]] = MappingProxyType({})
_MOST_READS: Final = 64  # beyond this, a whole map counts as read instead of one more key


class UsageError(Exception):
    """A plugin has used the interface in a wrong way. The text says what is wanted."""


def quantity(resource: str, text: str) -> int:
    """An amount such as `"500m"` or `"2Gi"` in the units of `Pod.requests`. Raises `ValueError` if invalid."""
    return amount(resource, nano_value(text))


@lru_cache(maxsize=1024)  # a node gets a new view for each pod that comes or goes
def _amounts(texts: tuple[tuple[str, str], ...]) -> Mapping[str, int]:
    return MappingProxyType(Counter({name: quantity(name, text) for name, text in texts}))


def frozen(value: Any) -> Any:
    """Return *value* with read-only maps instead of dicts, and tuples instead of lists."""
    if isinstance(value, dict):
        return MappingProxyType({key: frozen(each) for key, each in value.items()})
    if isinstance(value, list | tuple):
        return tuple(map(frozen, value))
    if not isinstance(value, msgspec.Struct):
        return value
    try:
        hash(value)
    except TypeError:  # it contains a dict
        return replace(value, **dict(zip(value.__struct_fields__, map(frozen, astuple(value)), strict=True)))
    return value


def _frozen_metadata(meta: ObjectMeta) -> ObjectMeta:
    """Return read-only metadata, as `frozen` would, but ten times faster."""
    return replace(meta, labels=MappingProxyType(meta.labels), annotations=MappingProxyType(meta.annotations))


def _whole(raw: bytes) -> Mapping[str, Any]:
    if not raw:
        raise UsageError("reading .whole needs whole = True in the plugin's class")
    return cast("Mapping[str, Any]", frozen(msgspec.json.decode(raw)))


def devices_are_hidden(*_: object) -> NoReturn:
    raise UsageError("reading devices needs reads_devices = True in the plugin's class")


class ReadOnly:
    """The base of all views."""

    def __setattr__(self, name: str, value: object) -> None:
        raise UsageError(f"{name} cannot be set: pods, nodes and objects are read-only; keep notes in pod.memo")

    def __delattr__(self, name: str) -> None:
        self.__setattr__(name, None)

    def __deepcopy__(self, memo: object) -> object:
        return self


class _RecordingMap(Mapping[str, Any]):
    """A read-only map that records which keys are read."""

    __slots__ = ("_path", "_read", "_reads", "_values")

    def __init__(self, values: dict[str, Any], path: FieldPath, reads: set[FieldPath]) -> None:
        self._values = values
        self._path = path
        self._reads = reads
        self._read = set[str]()

    def get(self, key: str, default: Any = None) -> Any:
        if key not in self._read:
            self._read.add(key)
            self._reads.add((*self._path, str(key)) if len(self._reads) < _MOST_READS else self._path)
        return self._values.get(key, default)

    def __getitem__(self, key: str) -> Any:
        self.get(key)
        return self._values[key]

    def __contains__(self, key: Any) -> bool:
        return self.get(key) is not None

    def __setitem__(self, key: str, value: object) -> None:
        raise UsageError(f"{self._path[-1]}[{key!r}] cannot be set: pods are read-only; keep notes in pod.memo")

    def __iter__(self) -> Iterator[str]:
        self._reads.add(self._path)
        return iter(self._values)

    def __len__(self) -> int:
        self._reads.add(self._path)
        return len(self._values)

    def __repr__(self) -> str:
        return repr(dict(self))


class _Amounts(dict[str, int]):
    """A missing resource gives 0, as with a `Counter`, which takes several times as long to create."""

    def __missing__(self, _name: str) -> int:
        return 0


class _RecordingSection(ReadOnly):
    """A pod's metadata, spec or status that records which fields are read. Only the first read is slow."""

    def __init__(self, info: PodInfo, name: str, reads: set[FieldPath]) -> None:
        vars(self).update(_section=getattr(info.pod, name), _path=("pod", name), _reads=reads)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        value = getattr(self._section, name)
        path = (*self._path, name)
        if name in ("labels", "annotations"):
            value = _RecordingMap(value, path, self._reads)
        else:
            self._reads.add(path)
        return vars(self).setdefault(name, frozen(value))

    def __repr__(self) -> str:
        self._reads.add(self._path)
        return repr(self._section)


class Pod(ReadOnly):
    """A pod, with the fields that the scheduler reads. Their names are in snake case, such as `spec.node_selector`."""

    _info: PodInfo
    _reads: set[FieldPath] | None

    def __init__(self, info: PodInfo, reads: set[FieldPath] | None = None) -> None:
        vars(self).update(_info=info, _reads=reads)

    @cached_property
    def metadata(self) -> ObjectMeta:
        """Name, namespace, uid, labels, annotations, owners and timestamps."""
        if self._reads is None:
            return _frozen_metadata(self._info.pod.metadata)
        return cast("ObjectMeta", self._section("metadata"))

    @cached_property
    def spec(self) -> PodSpec:
        """Containers, priority, tolerations, affinity, volumes and more."""
        return cast("PodSpec", self._section("spec"))

    @cached_property
    def status(self) -> PodStatus:
        """Phase, conditions, the nominated node and more."""
        return cast("PodStatus", self._section("status"))

    @cached_property
    def requests(self) -> Mapping[str, int]:
        """The total requests: thousandths of a core for `cpu`, else bytes or a count. A missing resource gives 0."""
        amounts = _Amounts(self._info.taken)
        return MappingProxyType(amounts) if self._reads is None else _RecordingMap(amounts, ("taken",), self._reads)

    @cached_property
    def limits(self) -> Mapping[str, int]:
        """The total limits, in the same way."""
        if self._reads is not None:
            self._reads.add(("spec_template",))
        return MappingProxyType(
            Counter({name: amount(name, nano) for name, nano in pod_limits(self._info.pod).items()})
        )

    @property
    def scheduled_at_s(self) -> float:
        """The time at which the pod was bound, in seconds since 1970. Infinite until the API server shows that time."""
        if self._reads is not None:
            self._reads.add(("pod", "status", "conditions"))
        return self._info.scheduled_at_s

    @cached_property
    def template(self) -> bytes:
        """A short key that is equal for pods with the same `spec`, apart from node name and volumes."""
        if self._reads is not None:
            self._reads.add(("spec_template",))
        return blake2b(self._info.spec_template, digest_size=16).digest()

    @cached_property
    def whole(self) -> Mapping[str, Any]:
        """All fields, named as in JSON. Needs `whole = True`. The pod then shares no cached results."""
        if self._reads is not None:
            self._reads.update((("uid",), ("pod", "raw")))
        return _whole(self._info.pod.raw)

    @cached_property
    def memo(self) -> dict[Any, Any]:
        """Data that the plugin passes between its methods. It lasts for one scheduling attempt, up to `post_bind`."""
        return {}

    def __repr__(self) -> str:
        return f"Pod({self.metadata.namespace}/{self.metadata.name})"

    def _section(self, name: str) -> object:
        if self._reads is None:
            return frozen(getattr(self._info.pod, name))
        return _RecordingSection(self._info, name, self._reads)


def info_of(pod: Pod) -> PodInfo:
    return pod._info  # noqa: SLF001 - private only for plugins


def reads_of(pod: Pod) -> set[FieldPath]:
    """The fields that were read through this view."""
    return set() if pod._reads is None else pod._reads  # noqa: SLF001 - private only for plugins


def may_be_outdated(pod: Pod, current: Mapping[PodUid, PodInfo]) -> bool:
    """Return whether answers based on this view may be wrong for the pod's version in *current*.

    That is so if the status was read through the view, or if the annotations differ.
    """
    info = info_of(pod)
    if "status" in vars(pod) or "whole" in vars(pod):
        return True
    return info.pod.metadata.annotations != current.get(info.uid, info).pod.metadata.annotations


class Node(ReadOnly):
    """A node, with the fields that the scheduler reads.

    Attributes:
        metadata: name, labels and annotations.
        spec: `taints` and `unschedulable`.
    """

    metadata: ObjectMeta
    spec: node_api.NodeSpec
    _node: node_api.Node
    _pods: Callable[[], Iterable[Pod]]
    _devices: Callable[[node_api.Node], Iterable[Device]]

    def __init__(
        self,
        node: node_api.Node,
        pods: Callable[[], Iterable[Pod]],
        devices: Callable[[node_api.Node], Iterable[Device]] = devices_are_hidden,
    ) -> None:
        metadata = _frozen_metadata(node.metadata)
        vars(self).update(metadata=metadata, spec=node.spec, _node=node, _pods=pods, _devices=devices)

    @cached_property
    def status(self) -> node_api.NodeStatus:
        """Conditions, images, and the allocatable amounts as texts."""
        return cast("node_api.NodeStatus", frozen(self._node.status))

    @cached_property
    def allocatable(self) -> Mapping[str, int]:
        """The node's allocatable resources, in the units of `Pod.requests`. A missing resource gives 0."""
        return _amounts(tuple(self._node.status.allocatable.items()))

    @cached_property
    def capacity(self) -> Mapping[str, int]:
        """The machine's `cpu` and `memory`, or else the allocatable amounts."""
        texts = {name: getattr(self._node.status.capacity, name, "") for name in (CPU, MEMORY)}
        return MappingProxyType(
            {name: quantity(name, text) if text else self.allocatable[name] for name, text in texts.items()}
        )

    @cached_property
    def pods(self) -> tuple[Pod, ...]:
        """The pods on the node, even if their binding is under way. While preemption is tried, victims are missing."""
        return tuple(self._pods())

    @cached_property
    def requested(self) -> Mapping[str, int]:
        """The sum of the requests of `pods`. A missing resource gives 0."""
        total = {PODS: len(self.pods)}  # a dict is faster to add to than a Counter
        for pod in self.pods:
            for name, taken in info_of(pod).taken.items():
                total[name] = total.get(name, 0) + taken
        return MappingProxyType(Counter(total))

    @cached_property
    def devices(self) -> tuple[Device, ...]:
        """The devices of the ResourceSlices with its `nodeName`. Needs `reads_devices = True`."""
        return tuple(self._devices(self._node))

    @cached_property
    def whole(self) -> Mapping[str, Any]:
        """All fields, named as in JSON. Needs `whole = True`."""
        return _whole(self._node.raw)

    def __repr__(self) -> str:
        return f"Node({self.metadata.name})"


def shown_pods(node: Node) -> tuple[Pod, ...]:
    """The pods that were read through this view."""
    return node.pods if "pods" in vars(node) else ()


def with_other_pods(node: Node, pods: Callable[[], Iterable[Pod]]) -> Node:
    """Return a copy of a node's view with other pods. It shares all values that do not depend on pods."""
    other = object.__new__(Node)
    fields = vars(other)
    fields.update(vars(node), _pods=pods)
    fields.pop("pods", None)
    fields.pop("requested", None)
    return other


class Object(ReadOnly):
    """An object of a `Watch`.

    Attributes:
        metadata: as that of a pod.
        spec: a map with the names of JSON; empty if the object has none.
        status: the same.
        whole: all fields, such as `whole["data"]` of a ConfigMap.
    """

    metadata: ObjectMeta
    spec: Mapping[str, Any]
    status: Mapping[str, Any]
    whole: Mapping[str, Any]

    def __init__(self, fields: Mapping[str, Any]) -> None:
        meta = without_nulls(without(dict(fields).get("metadata") or {}, "managedFields"))
        whole = frozen({**fields, "metadata": meta})
        vars(self).update(
            metadata=_frozen_metadata(msgspec.convert(meta, ObjectMeta)),
            spec=whole.get("spec") or _EMPTY,
            status=whole.get("status") or _EMPTY,
            whole=whole,
        )

    def __repr__(self) -> str:
        return f"Object({self.metadata.namespace}/{self.metadata.name})"
