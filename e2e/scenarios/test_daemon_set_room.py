"""The manual's command enables DaemonSetRoom, and a DaemonSet's rollout then succeeds on a full node."""

import shlex
from collections.abc import Iterator

import pytest
from e2e import pages
from e2e.helm import CHART
from e2e.scenarios.cluster import helm, is_ready, kubectl, name_of, node_of, until, workers
from e2e.scenarios.installations import RELEASE, WAIT, Chart
from e2e.scenarios.workloads import Workloads, container, only_on

from berth.api.quantity import parse_quantity

pytestmark = [pytest.mark.repeated, pytest.mark.only_with("second")]


def upgrade(chart: Chart, *arguments: str) -> None:
    """Run Helm, and wait until each replica has reloaded its configuration, which Helm does not."""

    def reloads() -> list[int]:
        return [kubectl("logs", name).count("configuration reloaded") for name in names]

    names = list(map(name_of, chart.pods()))
    before = reloads()
    helm(*arguments)
    until("the replicas reload", lambda: all(new > old for old, new in zip(before, reloads(), strict=True)))


@pytest.fixture
def with_room(chart: Chart) -> Iterator[None]:
    (command,) = pages.blocks(pages.section("reference/bundled-plugins.md", "DaemonSetRoom"))
    _, *arguments = shlex.split(command)
    upgrade(chart, *({"berth": RELEASE, "charts/berth": str(CHART)}.get(each, each) for each in arguments))
    yield
    upgrade(chart, "upgrade", RELEASE, str(CHART), *chart.values(), *WAIT)


@pytest.mark.usefixtures("with_room")
@pytest.mark.expects("^second: FailedScheduling", "the plugin DaemonSetRoom needs")  # its role goes before the reload
def test_a_rollout_gets_its_room_although_a_pod_waits(work: Workloads) -> None:
    node = workers()[0]
    # No other pod of the cluster requests ephemeral storage, so exactly two of these pods fit.
    size = int(parse_quantity(node["status"]["allocatable"]["ephemeral-storage"])) * 2 // 5
    large = only_on(node) | {"containers": [container(resources={"requests": {"ephemeral-storage": size}})]}
    work.controller("DaemonSet", "agent", None, **large)
    (old,) = work.running("agent")
    work.pod("first", **large)
    work.running("first")
    work.pod("second", **large)
    work.waiting("second")

    work.kubectl("rollout", "restart", "daemonset/agent")

    def is_replaced() -> bool:
        return any(is_ready(pod) and name_of(pod) != name_of(old) for pod in work.get("pods", "--selector=app=agent"))

    until("the DaemonSet's new pod runs", is_replaced)
    assert [bool(node_of(work.get("pod", name)[0])) for name in ("first", "second")] == [True, False]
