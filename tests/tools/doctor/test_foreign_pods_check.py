"""Which pods make `berth doctor` warn of their queue."""

import asyncio
import json

import pytest
from testkit.builders.config import decoded, with_profile
from testkit.fakes.listing_api import ListingApi
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import a_quota, a_team_pod

from berth.api.json_objects import merge_patch
from berth.api.placeholders import PLACEHOLDER
from berth.tools.doctor.foreign_pods_check import queues_with_foreign_pods

VOLCANO = VolcanoGroups()
OF_DAEMON_SET = {"ownerReferences": [{"kind": "DaemonSet", "name": "agent", "uid": "agent", "controller": True}]}
OF_CLASS = {"deviceclass.resource.kubernetes.io/gpu": 1}
CLAIMS = [{"name": "gpu", "resourceClaimName": "gpu"}]


class OnePage(ListingApi):
    """Adds the metadata of a list, which a real API server always sends."""

    async def request(self, method, path):
        return json.dumps({"metadata": {}, **json.loads(await super().request(method, path))}).encode()


def a_running_pod(namespace="vision", name="p", *, asked=None, metadata=None, **spec):
    pod = a_team_pod(namespace, name, asked or 1, **{"nodeName": "n", **spec})
    return merge_patch(pod, {"metadata": metadata or {}})


def warnings(*objects, queues_from="ElasticQuota", **permissions):
    config = decoded(with_profile(schedulerName="berth"))
    return asyncio.run(queues_with_foreign_pods(OnePage(objects, **permissions), config, queues_from))


PODS = {
    "a pod without a scheduler name counts": (a_running_pod(), True),
    "Berth's own pod does not": (a_running_pod(schedulerName="berth"), False),
    "a pending pod does not": (a_running_pod(nodeName=""), False),
    "a pod without a queue does not": (a_running_pod("shop"), False),
    "a pod with a limited resource counts": (a_running_pod(asked={"memory": "1Gi"}), True),
    "a pod with an unlimited resource does not": (a_running_pod(asked={"cpu": "1"}), False),
    "a pod that outranks one of Berth's counts": (a_running_pod(asked={"cpu": "1"}, priority=1), True),
    "a DaemonSet's pod does not": (a_running_pod(metadata=OF_DAEMON_SET, asked={"memory": "1Gi"}), False),
    "a DaemonSet's pod with a GPU counts": (a_running_pod(metadata=OF_DAEMON_SET, asked=1), True),
    "a DaemonSet's pod with a claim counts": (a_running_pod(metadata=OF_DAEMON_SET, resourceClaims=CLAIMS), True),
    "a DaemonSet's pod that requests a DeviceClass counts": (
        a_running_pod(metadata=OF_DAEMON_SET, asked=OF_CLASS),
        True,
    ),
    "a mirror pod does not": (a_running_pod(metadata={"annotations": {"kubernetes.io/config.mirror": "1"}}), False),
    "a placeholder does not": (a_running_pod(nodeName="", schedulingGates=[{"name": PLACEHOLDER}]), False),
}


@pytest.mark.parametrize(("pod", "counts"), PODS.values(), ids=PODS)
def test_only_pods_that_should_be_berths_count(pod, counts):
    line = "the queue vision has 1 running pod of another scheduler (default-scheduler), such as vision/p"
    of_berth = a_running_pod(name="train", schedulerName="berth")
    assert warnings(a_quota("vision", 8, {"memory": "8Gi"}), of_berth, pod) == ([line] if counts else [])


def test_a_pod_gets_its_queue_from_its_namespace_its_annotation_or_its_pod_group():
    queues = VOLCANO.queue("a", {"berth.dev/namespaces": "vision"}), VOLCANO.queue("b"), VOLCANO.queue("c")
    group = merge_patch(VOLCANO.group("gang", 1, queue="c"), {"metadata": {"namespace": "shop"}})
    pods = (
        a_running_pod("vision", "second", schedulerName="packer"),
        a_running_pod("vision", "first"),
        a_running_pod("shop", "annotated", metadata={"annotations": {"scheduling.volcano.sh/queue-name": "b"}}),
        VOLCANO.join(a_running_pod("shop", "member"), "gang"),
        a_running_pod("shop", "web"),
    )
    assert warnings(*queues, group, *pods, queues_from="Volcano") == [
        "the queue a has 2 running pods of another scheduler (default-scheduler and packer), such as vision/first",
        "the queue b has 1 running pod of another scheduler (default-scheduler), such as shop/annotated",
        "the queue c has 1 running pod of another scheduler (default-scheduler), such as shop/member",
    ]


def test_without_a_queue_no_pod_is_listed():
    assert warnings(a_running_pod(), refused=["pods"]) == []
