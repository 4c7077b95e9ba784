"""A sample of the scenarios on each API server, and the runner's own checks."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from hack.suites.api_servers import real_cluster
from hack.suites.requeue import runner
from hack.suites.requeue.runner import ScenarioRunner
from hack.suites.requeue.steps import WEB, Scenario, allocatable, create
from hack.suites.requeue.table import TABLE
from testkit.live.manifests import a_node, a_pod
from testkit.servers.clusters import EmbeddedCluster

pytestmark = pytest.mark.timeout(120)

EVERY = 6  # make requeue runs all of them
NAMES = sorted(TABLE)
SMALL = a_node("node", cpu="1")
LARGE = a_pod(WEB, cpu="2")
TOO_LARGE = Scenario(pod=LARGE, because="Insufficient cpu", world=[SMALL], wakes=[allocatable(SMALL, cpu="2")])


@pytest.fixture(scope="module")
def embedded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ScenarioRunner]:
    folder = tmp_path_factory.mktemp("requeue")
    with EmbeddedCluster(folder) as cluster:
        stand = ScenarioRunner(cluster, folder)
        yield stand
        stand.close()


@pytest.fixture(scope="module")
def real(envtest_assets: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ScenarioRunner]:
    with real_cluster(envtest_assets) as cluster:
        stand = ScenarioRunner(cluster, tmp_path_factory.mktemp("requeue"))
        yield stand
        stand.close()


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMES[::EVERY])
def test_requeueing_on_the_embedded_server(name: str, embedded: ScenarioRunner) -> None:
    embedded.run(TABLE[name])


@pytest.mark.parametrize("name", NAMES[EVERY // 2 :: EVERY])
def test_requeueing_on_the_real_server(name: str, real: ScenarioRunner) -> None:
    real.run(TABLE[name])


def test_there_are_enough_scenarios_and_each_has_something_that_must_not_wake_it() -> None:
    assert len(TABLE) >= 80
    assert [name for name, each in TABLE.items() if not each.wakes or not (each.must_not or each.retried)] == []


@pytest.mark.slow
def test_a_pod_that_is_woken_in_vain_is_noticed(embedded: ScenarioRunner) -> None:
    wrong = replace(TOO_LARGE, must_not=[allocatable(SMALL, cpu="2")])
    with pytest.raises(AssertionError, match=r"cpu.*: woke the pod 1 times"):
        embedded.run(wrong)


@pytest.mark.slow
def test_a_missed_requeue_is_noticed(embedded: ScenarioRunner, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runner, "WAKES_WITHIN_S", 3.0)
    with pytest.raises(AssertionError, match=r"create Node second: the pod is bound\nthe pod was told"):
        embedded.run(replace(TOO_LARGE, wakes=[create(a_node("second", cpu="1"))]))
