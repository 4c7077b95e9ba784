"""`DisruptionController`: clears the mark of a victim that nobody deletes, as Kubernetes does."""

import math
from typing import Final

from testkit.stories.leader import Leader

from berth.api.json_objects import JsonObject, items, merge_patch, section

_STALE_AFTER_S: Final = 120.0  # Kubernetes' own time
_MARK: Final = ("DisruptionTarget", "True")


class DisruptionController:
    def __init__(self, api: Leader) -> None:
        self._api = api
        self._stale_at_s: dict[str, float] = {}  # by the name of each marked pod

    @property
    def wake_at_s(self) -> float:
        return min(self._stale_at_s.values(), default=math.inf)

    def work(self) -> bool:
        """Do all that is due now. Returns True if a pod has changed."""
        now_s = self._api.now_s
        marked = {name: pod for name, pod in self._api.listed("pods").items() if _is_marked(pod)}
        self._stale_at_s = {name: self._stale_at_s.get(name, now_s + _STALE_AFTER_S) for name in marked}
        stale = [name for name, at_s in self._stale_at_s.items() if at_s <= now_s]
        for name in stale:
            del self._stale_at_s[name]
            pod = marked[name]
            self._api.judge.mark_cleared(pod["metadata"]["uid"])
            conditions = [
                {"type": each["type"], "status": "False"} if (each["type"], each["status"]) == _MARK else each
                for each in pod["status"]["conditions"]
            ]
            self._api.put(merge_patch(pod, {"status": {"conditions": conditions}}))
        return bool(stale)


def _is_marked(pod: JsonObject) -> bool:
    conditions = items(section(pod, "status"), "conditions")
    return "deletionTimestamp" not in pod["metadata"] and any((it["type"], it["status"]) == _MARK for it in conditions)
