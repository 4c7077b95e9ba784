"""Requests that hang delay only their own pods; with the whole scheduler, in virtual time."""

import asyncio
from collections.abc import Callable
from typing import Any

import pytest
from testkit.drivers.running_process import running
from testkit.fakes.cluster_api import BINDING, ClusterApi
from testkit.fakes.virtual_time import in_virtual_time, run_in_virtual_time

from berth.api.pod import Pod
from berth.kube.errors import ApiError, ForbiddenError, ServerError
from berth.testing.builders import a_node, a_pod

HANG_S = 10.0
RATES: dict[str, dict[str, Any]] = {"without a rate": {"qps": -1}, "at the usual rate": {"qps": 50, "burst": 100}}


def of(*parts: str) -> Callable[[str, str], float]:
    """Make requests hang whose path contains all *parts*."""
    return lambda _method, path: HANG_S if all(part in path for part in parts) else 0.0


def fits(name: str) -> Pod:
    return a_pod(name, cpu="1m")


def fits_nowhere(name: str) -> Pod:
    return a_pod(name, cpu="1M")


# the hanging requests, their pods, and the number of pods
HANGING: dict[str, tuple[Callable[[str, str], float], Callable[[str], Pod], int]] = {
    "bindings": (of("slow-", BINDING), fits, 1000),
    "status writes": (of("slow-", "/status"), fits_nowhere, 300),
    "events": (of("/events"), fits_nowhere, 300),
}


def a_large_node() -> ClusterApi:
    api = ClusterApi()
    api.add(a_node("n1", allocatable={"cpu": "1000", "memory": "1Ti", "pods": "5000"}))
    return api


@pytest.mark.slow
@pytest.mark.parametrize("rate", RATES.values(), ids=RATES)
@pytest.mark.parametrize(("hangs", "pod", "many"), HANGING.values(), ids=HANGING)
def test_ordinary_pods_are_bound_at_once_beside_hundreds_whose_requests_hang(
    hangs: Callable[[str, str], float], pod: Callable[[str], Pod], many: int, rate: dict[str, Any]
) -> None:
    async def main() -> None:
        api = a_large_node()
        api.hangs = hangs
        async with running(api, clientConnection=rate):
            await asyncio.sleep(1)
            api.add(*(pod(f"slow-{n}") for n in range(many)))
            await asyncio.sleep(0.5)
            late = []
            for n in range(50):
                api.add(a_pod(f"web-{n}"))
                await asyncio.sleep(0.1)
                if f"web-{n}" not in api.placements():
                    late.append(n)
            assert late == []

    run_in_virtual_time(main())


@pytest.mark.slow
@in_virtual_time
async def test_a_pod_gets_its_evictions_beside_hundreds_of_status_writes_that_hang() -> None:
    api = ClusterApi()
    api.add(a_node("n1", allocatable={"cpu": "1", "memory": "1Gi", "pods": "10"}))
    api.add(a_pod("victim", cpu="1", on="n1", priority=0))
    api.hangs = of("slow-", "/status")
    async with running(api):
        await asyncio.sleep(1)
        api.add(*(fits_nowhere(f"slow-{n}") for n in range(300)))
        await asyncio.sleep(0.5)
        api.add(a_pod("important", cpu="1", priority=1000))
        await asyncio.sleep(0.5)
        assert api.was_asked("DELETE", "/api/v1/namespaces/default/pods/victim")


@pytest.mark.slow
@pytest.mark.parametrize(
    "refusal",
    [
        ForbiddenError(403, "Forbidden", "the namespace is being terminated"),
        ServerError(500, "InternalError", "failed calling webhook"),
    ],
)
def test_a_preemptor_whose_binding_is_refused_evicts_others_ever_more_rarely(
    refusal: ApiError,
) -> None:
    async def main() -> None:
        api = ClusterApi()
        api.add(a_node("n1", allocatable={"cpu": "1", "memory": "1Gi", "pods": "10"}))
        api.fault = lambda _method, path: refusal if path.endswith("/important/binding") else None
        evicted = 0
        async with running(api):
            api.add(a_pod("important", cpu="1", priority=1000))
            for second in range(600):  # a controller replaces the less important pod whenever it is gone
                victim = f"web-{evicted}"
                if ("DELETE", f"/api/v1/namespaces/default/pods/{victim}") in api.asked:
                    evicted += 1
                    victim = f"web-{evicted}"
                if victim not in api.names():
                    api.add(a_pod(victim, cpu="1", priority=0))
                await asyncio.sleep(1)
                if second == 40:
                    assert evicted <= 1
            assert 1 < evicted <= 5
            api.fault = lambda _method, _path: None
            await asyncio.sleep(1800)
            assert "important" in api.placements()

    run_in_virtual_time(main())
