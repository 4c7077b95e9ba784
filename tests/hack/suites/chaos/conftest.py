"""The API servers of these suites; both live as long as the run, and each test gets one that is empty."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from hack.suites.api_servers import real_cluster
from testkit.live.pod_groups import BuiltInGroups
from testkit.servers.clusters import Cluster, EmbeddedCluster, RealCluster


@pytest.fixture(scope="session")
def chaos_embedded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[EmbeddedCluster]:
    with EmbeddedCluster(tmp_path_factory.mktemp("embedded")) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def chaos_real(envtest_assets: Path, built_in: BuiltInGroups) -> Iterator[RealCluster]:
    with real_cluster(envtest_assets, built_in) as cluster:
        yield cluster


@pytest.fixture(scope="session", params=["embedded", pytest.param("real", marks=pytest.mark.real)])
def anywhere(request: pytest.FixtureRequest) -> Cluster:
    """Runs a test on both API servers."""
    found: Cluster = request.getfixturevalue(f"chaos_{request.param}")
    return found


@pytest.fixture
def cluster(anywhere: Cluster) -> Iterator[Cluster]:
    """A cluster with nothing in it."""
    yield anywhere
    anywhere.api.wipe()


@pytest.fixture
def embedded(chaos_embedded: EmbeddedCluster) -> Iterator[EmbeddedCluster]:
    """The embedded cluster, with nothing in it."""
    yield chaos_embedded
    chaos_embedded.api.wipe()
