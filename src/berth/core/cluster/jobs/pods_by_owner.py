"""`PodsByOwner`: finds the pods that join the PodGroup of their Job or StatefulSet once it exists."""

from berth.api.groups import SucceededMeta
from berth.api.meta import ObjectMeta
from berth.api.owner_groups import owner_group_name


class PodsByOwner[T]:
    """An index of pods by the PodGroup that their Job or StatefulSet would get, whether or not it exists yet."""

    def __init__(self) -> None:
        self._pods: dict[tuple[str, str], dict[str, T]] = {}

    def of(self, namespace: str, group_name: str) -> list[T]:
        return list(self._pods.get((namespace, group_name), {}).values())

    def add(self, meta: ObjectMeta | SucceededMeta, pod: T) -> None:
        if name := owner_group_name(meta):
            self._pods.setdefault((meta.namespace, name), {})[meta.uid] = pod

    def discard(self, meta: ObjectMeta | SucceededMeta) -> None:
        key = meta.namespace, owner_group_name(meta)
        if (pods := self._pods.get(key)) and pods.pop(meta.uid, None) and not pods:
            del self._pods[key]
