"""Teams with quotas on the whole core. Victims stay terminating until the test ends them."""

from typing import Any, Self

from testkit.drivers.group_simulation import GroupSimulation
from testkit.live.quotas import Amounts, a_gpu_node, a_quota, in_namespace, quota_profile, team_pods

from berth.api.json_objects import JsonObject


class Teams(GroupSimulation):
    """Nodes n0, n1 and so on that offer *nodes*, and an ElasticQuota for each of the *guarantees*."""

    def __init__(self, *nodes: Amounts, profile: JsonObject | None = None, **guarantees: Amounts) -> None:
        super().__init__("1.37", **(profile or quota_profile()))
        self.put(*(a_gpu_node(f"n{number}", offered) for number, offered in enumerate(nodes)))
        self.put(*(a_quota(team, amounts) for team, amounts in guarantees.items()))

    def arrive(self, *objects: JsonObject) -> Self:
        """Create objects, and let the scheduler come to rest. A second passes, so later pods are younger."""
        self.put(*objects)
        return self.settle(1)

    def gang(self, team: str, name: str, min_count: int, size: int, asked: Amounts = 1) -> list[JsonObject]:
        members = [self.built_in.join(pod, name) for pod in team_pods(team, size, asked, prefix=name)]
        return [in_namespace(team, self.built_in.group(name, min_count)), *members]

    def end_victims(self) -> Self:
        pods = self.listed("pods").values()
        self.delete(*(pod for pod in pods if "deletionTimestamp" in pod["metadata"]))
        return self.settle(1)

    def status(self, pod: str) -> dict[str, Any]:
        status: dict[str, Any] = self.listed("pods")[pod].get("status", {})
        return status
