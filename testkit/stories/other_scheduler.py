"""Another scheduler on the same nodes. Like kube-scheduler, it respects placeholders, and knows no quotas."""

from testkit.stories.leader import Leader
from testkit.stories.manifests import PLACEHOLDERS, SCHEDULERS
from testkit.stories.story import CPU

from berth.api.json_objects import JsonObject, merge_patch, section
from berth.api.quantity import parse_quantity
from berth.testing.world_api import key_of


def schedule_foreign_pod(api: Leader) -> bool:
    """Bind one of its pods, which ask only for CPU, or mark it as unschedulable. Returns False if nothing is to do."""
    pods = list(api.listed("pods").values())
    waiting = (pod for pod in pods if pod["spec"]["schedulerName"] == SCHEDULERS["other"] and not _node_of(pod))
    for pod in (pod for pod in waiting if pod["metadata"]["namespace"] != PLACEHOLDERS):
        for name, node in api.listed("nodes").items():
            taken = sum(_cpu_of(each) for each in pods if _node_of(each) == name)
            if taken + _cpu_of(pod) <= int(node["status"]["allocatable"][CPU]):
                api.judge.foreign_binding(pod["metadata"]["uid"])
                api._store.bind(key_of(pod), name)
                return True
        if "status" not in pod:
            condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
            api.put(merge_patch(pod, {"status": {"conditions": [condition]}}))
            return True
    return False


def _node_of(pod: JsonObject) -> str:
    is_placeholder = pod["metadata"]["namespace"] == PLACEHOLDERS
    return section(pod, "status").get("nominatedNodeName", "") if is_placeholder else pod["spec"].get("nodeName", "")


def _cpu_of(pod: JsonObject) -> float:
    requests = (section(section(each, "resources"), "requests") for each in pod["spec"]["containers"])
    return sum(parse_quantity(each.get(CPU, "0")) for each in requests)
