"""Runs each scenario with each installation, and fails it on any warning that it does not expect."""

import contextlib
import os
import re
import secrets
from collections.abc import Iterator
from pathlib import Path

import pytest
from e2e.scenarios.cluster import kubectl, name_of, until, workers
from e2e.scenarios.gpus import set_gpus
from e2e.scenarios.installations import Absent, Chart, Installation, Replacement, Second, StaticPod
from e2e.scenarios.logs_and_events import Warnings, describe
from e2e.scenarios.workloads import Workloads

INSTALLATIONS: dict[str, type[Installation]] = {
    "second": Second,
    "replacement": Replacement,
    "static": StaticPod,
    "absent": Absent,
}
TRANSIENT = re.compile(
    r"Unhealthy: (Startup|Readiness) probe failed|FailedMount: .* failed to sync configmap cache"
    # The kubelet can run the operator's exec probe just after the container has stopped.
    r"|Unhealthy: Readiness probe errored .*: container is in CONTAINER_EXITED state"
    # Like kube-scheduler, Berth waits for the claim's annotation. The kubelet reads the phase, which is written later.
    r"|FailedMount: .*: PVC is not bound"
    # The API server's node authorizer learns of a binding from a watch, as the kubelet does.
    r"|FailedMount: .*: no relationship found between node"
    r"|will retry: .*storage is \(re\)initializing"  # kopf's first request for the objects of a new CRD
)
"""Warnings about a pod that starts or stops. They depend on timing, so they are only listed."""
LISTED = pytest.StashKey[list[str]]()


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "expects(*patterns): the warnings that the scenario causes on purpose")
    config.addinivalue_line("markers", "only_with(installation): the scenario runs with this installation only")
    config.addinivalue_line("markers", "alike_everywhere: the installation hardly matters, so CI tries only the first")
    config.stash[LISTED] = []


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    terminalreporter.line("\n".join([f"transient warnings: {len(config.stash[LISTED])}", *config.stash[LISTED]]))


@pytest.hookimpl(tryfirst=True)  # before -m selects
def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
    items[:] = filter(applies, items)
    for item in items:
        if item.callspec.params["berth"] != "second" and item.get_closest_marker("alike_everywhere"):
            item.add_marker(pytest.mark.repeated)


def applies(item: pytest.Function) -> bool:
    installation = item.callspec.params["berth"]
    if mark := item.get_closest_marker("only_with"):
        return installation in mark.args
    if installation == "absent":
        return False
    return "chart" not in item.fixturenames or installation != "static"


@pytest.fixture(scope="session", params=INSTALLATIONS)
def berth(request: pytest.FixtureRequest) -> Iterator[Installation]:
    installation = INSTALLATIONS[request.param]()
    installation.install()
    yield installation
    installation.remove()


@pytest.fixture
def chart(berth: Installation) -> Chart:
    """Limits a scenario to the installations by Helm."""
    assert isinstance(berth, Chart)
    return berth


@pytest.fixture
def gpu_nodes() -> Iterator[list[str]]:
    nodes = [name_of(node) for node in workers()[:2]]
    for node in nodes:
        kubectl("label", "node", node, "example.com/rack=a")
        set_gpus(node, "8")
    yield nodes
    for node in nodes:
        kubectl("label", "node", node, "example.com/rack-")
        set_gpus(node, None)


@pytest.fixture(scope="session")
def warnings(berth: Installation) -> Iterator[Warnings]:
    with contextlib.closing(Warnings(berth, Path(os.environ["LOGS"], type(berth).__name__))) as collected:
        yield collected


@pytest.fixture(autouse=True)
def work(berth: Installation, warnings: Warnings, request: pytest.FixtureRequest) -> Iterator[Workloads]:
    berth.leader()
    warnings.follow()
    workloads = Workloads(f"berth-e2e-{secrets.token_hex(3)}", berth.scheduler_name)
    workloads.create("v1", "Namespace", workloads.namespace)
    until("the namespace has its account", lambda: workloads.get("serviceaccount", "default"))
    yield workloads
    found = [describe(event) for event in workloads.get("events", "--field-selector=type=Warning")]
    workloads.delete()
    expected = [pattern for mark in request.node.iter_markers("expects") for pattern in mark.args]
    unexpected = [line for line in found + warnings.new() if not any(re.search(each, line) for each in expected)]
    request.config.stash[LISTED] += filter(TRANSIENT.search, unexpected)
    if not all(map(TRANSIENT.search, unexpected)):
        pytest.fail("\n".join(["unexpected warnings:", *unexpected]), pytrace=False)
