"""The page ``/metrics/resources``: requests and limits of pods."""

import asyncio
from collections.abc import Mapping

import pytest
from prometheus_client.parser import text_string_to_metric_families
from testkit.builders.config import features_of, row_of

from berth.api.pod import Container, ExtraNodeAllocatableResource, Pod, ResourceRequirements
from berth.api.requests import SPEC_ONLY, RequestRules
from berth.process.metrics.pod_resources import LIMIT, REQUEST, PodResources, shown_rules
from berth.testing.builders import a_container, a_pod


async def shown(*pods: Pod, leads: bool = True, rules: RequestRules = SPEC_ONLY) -> dict[str, dict[str, float]]:
    """The samples for *pods*: family -> resource -> value."""
    text = (await PodResources(lambda: pods, lambda: leads, rules).expose(compress=False)).decode()
    return {
        family.name: {sample.labels["resource"]: sample.value for sample in family.samples}
        for family in text_string_to_metric_families(text)
    }


def limited(requests: dict[str, str], limits: dict[str, str], name: str = "main") -> Container:
    return Container(name=name, resources=ResourceRequirements(requests=requests, limits=limits))


PAGES: Mapping[str, tuple[Pod, Mapping[str, Mapping[str, float]]]] = {
    "amounts are in cores and bytes": (a_pod(cpu="250m", memory="1Ki"), {REQUEST: {"cpu": 0.25, "memory": 1024}}),
    "containers add up": (
        a_pod(containers=[limited({"cpu": "1"}, {"cpu": "2"}), limited({}, {"cpu": "500m"}, "b")]),
        {REQUEST: {"cpu": 1}, LIMIT: {"cpu": 2.5}},
    ),
    "an init container may need more": (
        a_pod(containers=[limited({}, {"cpu": "1"})], init_containers=[limited({}, {"cpu": "3"}, "i")]),
        {LIMIT: {"cpu": 3}},
    ),
    "the pod as a whole has the last word": (
        a_pod(
            containers=[limited({}, {"cpu": "1", "example.com/gpu": "1"})],
            spec={"resources": ResourceRequirements(limits={"cpu": "4"})},
        ),
        {LIMIT: {"cpu": 4, "example.com/gpu": 1}},
    ),
    "overhead adds to limits that there are": (
        a_pod(containers=[limited({}, {"cpu": "1"})], spec={"overhead": {"cpu": "100m", "memory": "1"}}),
        {REQUEST: {"cpu": 0.1, "memory": 1}, LIMIT: {"cpu": 1.1}},
    ),
    "nothing is shown as nothing": (a_pod(cpu="0"), {}),
    "a pod that has ended holds nothing": (a_pod(cpu="1", on="n", status={"phase": "Succeeded"}), {}),
    "a pod that ended without a node is shown": (a_pod(cpu="1", status={"phase": "Failed"}), {REQUEST: {"cpu": 1}}),
    "an unreadable pod is left out": (a_pod(cpu="much"), {}),
}


@pytest.mark.parametrize(("pod", "page"), PAGES.values(), ids=PAGES.keys())
async def test_requests_and_limits(pod: Pod, page: Mapping[str, Mapping[str, float]]) -> None:
    assert await shown(pod) == page


BOTH = limited({}, {"cpu": "1", "memory": "1Ki"})
LIMITS_BY_VERSION = {
    "a container without limits": (a_pod(containers=[BOTH, limited({}, {}, "b")]), {"cpu": 1, "memory": 1024}, {}),
    "an init container with one limit": (
        a_pod(containers=[BOTH], init_containers=[limited({}, {"cpu": "2"}, "i")]),
        {"cpu": 2, "memory": 1024},
        {"cpu": 2},
    ),
    "a limit of zero, and another resource": (
        a_pod(containers=[BOTH, limited({}, {"cpu": "0", "memory": "1Ki", "example.com/gpu": "1"}, "b")]),
        {"cpu": 1, "memory": 2048, "example.com/gpu": 1},
        {"memory": 2048, "example.com/gpu": 1},
    ),
    "a limit of the whole pod, and overhead": (
        a_pod(
            containers=[BOTH, limited({}, {}, "b")],
            spec={"resources": ResourceRequirements(limits={"cpu": "4"}), "overhead": {"cpu": "1", "memory": "1"}},
        ),
        {"cpu": 5, "memory": 1025},
        {"cpu": 5},
    ),
    "a resource that has only limits": (a_pod(containers=[limited({}, {"swap": "1Ki"})]), {"swap": 1024}, {}),
}


@pytest.mark.parametrize(("pod", "before", "since"), LIMITS_BY_VERSION.values(), ids=LIMITS_BY_VERSION.keys())
async def test_a_limit_that_only_some_containers_have_is_no_limit_since_1_38(pod, before, since) -> None:
    for minor, want in (("1.37", before), ("1.38", since)):
        assert (await shown(pod, rules=shown_rules(features_of(row_of(minor), {})))).get(LIMIT, {}) == want


@pytest.mark.parametrize(("is_on", "cpu"), [(False, 1), (True, 3)])
async def test_what_claims_take_from_the_node_counts_with_its_gate_but_creates_no_limit(is_on, cpu) -> None:
    limits = {"cpu": "2", "memory": "1Ki", "ephemeral-storage": "1Ki"}
    extra = ExtraNodeAllocatableResource(container_name="", requests={"cpu": "2"}, limits=limits)
    pod = a_pod(containers=[limited({"cpu": "1"}, {"cpu": "1"})], status={"extra_node_allocatable_resources": (extra,)})
    rules = shown_rules(features_of(row_of("1.38"), {"DRANodeAllocatableResources": is_on}))
    assert await shown(pod, rules=rules) == {REQUEST: {"cpu": cpu}, LIMIT: {"cpu": cpu}}


UNITS = {
    "cpu": "cores",
    "memory": "bytes",
    "ephemeral-storage": "bytes",
    "hugepages-2Mi": "bytes",
    "attachable-volumes-x": "integer",
    "example.com/gpu": "",
}


async def test_a_sample_names_the_pod_and_the_unit() -> None:
    pod = a_pod(
        "a",
        on="n",
        containers=[limited(dict.fromkeys(UNITS, "1"), {})],
        priority=7,
        spec={"scheduler_name": 'odd"\n\\'},
    )
    text = (await PodResources(lambda: [pod], lambda: True).expose(compress=False)).decode()
    assert "# HELP kube_pod_resource_request [STABLE] " in text
    [family] = text_string_to_metric_families(text)
    assert family.type == "gauge"
    assert {sample.labels.pop("resource"): sample.labels.pop("unit") for sample in family.samples} == UNITS
    about = {"namespace": "default", "pod": "a", "node": "n", "scheduler": 'odd"\n\\', "priority": "7"}
    assert all(sample.labels == about for sample in family.samples)


async def test_the_page_of_a_standby_is_empty() -> None:
    assert await shown(a_pod(cpu="1"), leads=False) == {}


async def test_other_work_gets_its_turn_while_a_large_page_is_made() -> None:
    pods = [a_pod(f"p{number}", containers=[a_container(cpu="1")]) for number in range(1000)]
    page = asyncio.create_task(PodResources(lambda: pods, lambda: True).expose(compress=False))
    turns = 0
    while not page.done():
        await asyncio.sleep(0)
        turns += 1
    assert turns > len(pods) / 100
