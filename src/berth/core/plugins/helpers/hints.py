"""Helpers for queueing hints: type checks for an event's objects, the resources for pods, and shared topics and keys.

Source: k8s pkg/scheduler/util/utils.go, ``As``.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from typing import Any, Final

from berth.api.node import Node
from berth.api.pod import Pod
from berth.api.selectors import EXISTS, IN, Selector
from berth.core.cluster.pods import PodInfo
from berth.core.config.features import Behaviours
from berth.core.framework.events import ClusterEvent, Hint, HintError, Keys, Registration, Resource, Topic

_NAMES: Final[dict[type, str]] = {Pod: "*v1.Pod", Node: "*v1.Node", dict: "a decoded object", type(None): "<nil>"}

OWN_CHANGES: Final = Topic(lambda _old, _new: ())
"""For a hint that requeues a pod only if the event is about that pod."""


def own_pod(behaviours: Behaviours) -> Resource:
    """The event resource for changes of the pending pod itself.

    Older versions of Kubernetes have one resource for all pods.
    """
    return Resource.TARGET_POD if behaviours.pod_hints_tell_own_from_others else Resource.POD


def assigned_pod(behaviours: Behaviours) -> Resource:
    """The event resource for pods that have a node. Older versions of Kubernetes have one resource for all pods."""
    return Resource.ASSIGNED_POD if behaviours.pod_hints_tell_own_from_others else Resource.POD


def is_placed(pod: Pod) -> bool:
    """True if the pod is bound or nominated, and so takes resources on a node."""
    return bool(pod.spec.node_name or pod.status.nominated_node_name)


def is_bound(pod: Pod) -> bool:
    return bool(pod.spec.node_name)


def queue_if(condition: bool) -> Hint:
    return Hint.QUEUE if condition else Hint.SKIP


def before_and_after[T](kind: type[T], old: Any, new: Any) -> tuple[T | None, T]:
    """Return the old and the new object of an event, after a check of their type.

    The old one is None if the object was added.

    Raises:
        HintError: one of them is of another kind, or there is nothing after the change.
    """
    return optional(kind, old), required(kind, new)


def optional[T](kind: type[T], value: Any) -> T | None:
    """Return *value* after checking that it is None or of the type *kind*.

    Raises:
        HintError: it is of another kind.
    """
    return None if value is None else required(kind, value)


def required[T](kind: type[T], value: Any) -> T:
    """Return *value* after checking that it is of the type *kind*.

    Raises:
        HintError: it is of another kind, or None.
    """
    if isinstance(value, kind):
        return value
    raise HintError(f"expected {_name(kind)}, but got {_name(type(value))}")


def _name(kind: type) -> str:
    return _NAMES.get(kind, kind.__name__)


def hint_for_own_change(pod: PodInfo, old: Any, new: Any) -> Hint:
    _, changed = before_and_after(Pod, old, new)
    return Hint.QUEUE if changed.uid == pod.uid else Hint.SKIP


def for_all_pods(event: ClusterEvent, helps: Callable[[Any, Any], bool]) -> Registration:
    """Register a hint that reads only the old and the new object, and so requeues all pods or none."""
    topic = Topic(lambda old, new: None if helps(old, new) else ())
    return Registration(event, lambda _pod, old, new: queue_if(helps(old, new)), topic, by_spec=True)


def changed_node_labels(old: Any, new: Any) -> set[str] | None:
    """Return the keys of the labels that a node has got, lost or changed. None if it was added or deleted."""
    before = optional(Node, old)
    after = optional(Node, new)
    if before is None or after is None:
        return None
    return {key for key, _ in before.metadata.labels.items() ^ after.metadata.labels.items()}


def pod_labels(old: Any, new: Any) -> list[Hashable]:
    """Return the `label_keys` of both versions of a pod."""
    versions = (optional(Pod, old), optional(Pod, new))
    return [key for each in versions if each is not None for key in label_keys(each.metadata.labels)]


def label_keys(labels: Mapping[str, str]) -> Iterator[Hashable]:
    """Yield keys among which each selector that matches *labels* has one of its `selector_keys`."""
    yield from labels
    yield from labels.items()


def selector_keys(selectors: Iterable[Selector]) -> Keys:
    """Return labels of which a pod needs one to match one of *selectors*. None if one of these needs no label.

    Example: ``tier=web, app in (checkout, payments)`` gives ``app=checkout`` and ``app=payments``.
    """
    keys: list[Hashable] = []
    for selector in selectors:
        if selector.requirements is None:
            continue
        needed = [each for each in selector.requirements if each.operator in (IN, EXISTS)]
        if not needed:
            return None
        # Any of them would be correct. Long values are names and hashes, which few pods have.
        rarest = max(needed, key=lambda each: min(map(len, each.values), default=-1))
        keys.extend([(rarest.key, value) for value in rarest.values] if rarest.operator == IN else [rarest.key])
    return keys
