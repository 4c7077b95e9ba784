"""The plugin DefaultBinder."""

import pytest
from testkit.builders.objects import a_cluster, a_handle

from berth.api.pod import Pod
from berth.core.cluster.pods import PodInfo
from berth.core.framework.cycle_state import CycleState
from berth.core.framework.status import SUCCESS, Code, Status, error
from berth.core.plugins.default_binder import DefaultBinder
from berth.testing.builders import a_pod


class ABinder:
    """Returns a fixed status, and records the bindings."""

    def __init__(self, answer: Status) -> None:
        self.answer = answer
        self.asked: list[tuple[str, str]] = []

    async def bind(self, pod: Pod, node_name: str) -> Status:
        self.asked.append((pod.key, node_name))
        return self.answer


def info(pod: Pod) -> PodInfo:
    return a_cluster().info(pod)


@pytest.mark.parametrize("answer", [SUCCESS, error("the server is on fire")])
async def test_default_binder_returns_the_status_of_the_api_server(answer: Status) -> None:
    binder = ABinder(answer)
    assert await DefaultBinder(a_handle(binder=binder)).bind(CycleState(), info(a_pod("web")), "n1") == answer
    assert binder.asked == [("default/web", "n1")]


async def test_default_binder_fails_where_nothing_is_bound() -> None:
    status = await DefaultBinder(a_handle()).bind(CycleState(), info(a_pod("web")), "n1")
    assert status.code is Code.ERROR
