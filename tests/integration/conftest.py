"""The clusters of this suite, and the scene of each scenario.

Both clusters last for the whole run, and are emptied after each test. The real one is separate from the shared control
plane, because tests kill its servers.
"""

from collections.abc import Iterator
from pathlib import Path

import pytest
from testkit.live.deployed import PLACEHOLDERS, Deployed
from testkit.live.pod_groups import BuiltInGroups
from testkit.live.priorities import create_priority_classes, delete_priority_classes
from testkit.live.scene import Scene
from testkit.live.served_scene import LOG_NODES, ServedScene
from testkit.servers.audit_log import Audit
from testkit.servers.clusters import REPLICAS, Cluster, EmbeddedCluster, RealCluster
from testkit.servers.controlplane import ControlPlane
from testkit.servers.history import STORED_AS_JSON
from testkit.servers.scheduler import SchedulerProcess

from berth.simulated.sandbox.certificates import make_identity
from berth.simulated.sandbox.clock_and_random import utc_now


@pytest.fixture(scope="session")
def embedded_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[EmbeddedCluster]:
    with EmbeddedCluster(tmp_path_factory.mktemp("embedded")) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def audit(tmp_path_factory: pytest.TempPathFactory) -> Audit:
    """The audit log of the real API server."""
    return Audit(tmp_path_factory.mktemp("audit"))


@pytest.fixture(scope="session")
def real_cluster(envtest_assets: Path, audit: Audit, tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealCluster]:
    authority = tmp_path_factory.mktemp("authority") / "clients.crt"
    authority.write_bytes(make_identity(utc_now()).ca_pem)
    flags = [STORED_AS_JSON, f"--client-ca-file={authority}", *audit.flags]
    plane = ControlPlane(envtest_assets, apiserver_flags=flags)
    for name in REPLICAS:
        plane.add_user(name, ["system:masters"])
    with plane:
        yield RealCluster(plane)


@pytest.fixture(scope="session", params=["embedded", pytest.param("real", marks=pytest.mark.real)])
def cluster(request: pytest.FixtureRequest) -> Cluster:
    """Runs a test on both API servers."""
    found: Cluster = request.getfixturevalue(f"{request.param}_cluster")
    return found


@pytest.fixture
def scene(cluster: Cluster, tmp_path: Path) -> Iterator[Scene]:
    """A cluster without nodes and pods, and without a scheduler."""
    scene = Scene(cluster, tmp_path)
    yield scene
    scene.close()
    scene.api.wipe()


@pytest.fixture(scope="module")
def resident(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SchedulerProcess]:
    """A scheduler with the default profile that serves all scenarios of a module, one after the other."""
    scene = Scene(cluster, tmp_path_factory.mktemp("resident"))
    yield scene.start_scheduler(LOG_NODES).wait_synced()
    scene.close()


@pytest.fixture
def served(scene: Scene, resident: SchedulerProcess) -> Iterator[Scene]:
    """A scene with the module's running scheduler."""
    served = ServedScene(scene.cluster, scene.folder, resident)
    served.wait_for_nodes()  # the previous test's nodes may still be in the cache
    yield served
    served.close()


@pytest.fixture
def ranked(served: Scene) -> Iterator[Scene]:
    """A scene with a running scheduler and priority classes."""
    create_priority_classes(served)
    yield served
    delete_priority_classes(served)


@pytest.fixture
def real_scene(real_cluster: RealCluster, tmp_path: Path) -> Iterator[Scene]:
    """A scene on the real API server only."""
    scene = Scene(real_cluster, tmp_path)
    yield scene
    scene.close()
    scene.api.wipe()
    scene.api.wipe([PLACEHOLDERS])


@pytest.fixture(scope="session")
def deployed(real_cluster: RealCluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployed]:
    """The second scheduler's manifests in the real cluster, and an account that may read its metrics."""
    deployed = Deployed(real_cluster, tmp_path_factory.mktemp("deployed"))
    deployed.kubectl("apply")
    deployed.create_scraper()
    yield deployed
    deployed.kubectl("delete", "--wait=false")  # no controller would empty the namespace


@pytest.fixture(scope="session")
def group_cluster(envtest_assets: Path, built_in: BuiltInGroups) -> Iterator[RealCluster]:
    """A real API server with the built-in group APIs. The other tests run without them, like most clusters."""
    with ControlPlane(envtest_assets, apiserver_flags=[STORED_AS_JSON, *built_in.apiserver_flags()]) as plane:
        yield RealCluster(plane)


@pytest.fixture
def group_scene(group_cluster: RealCluster, built_in: BuiltInGroups, tmp_path: Path) -> Iterator[Scene]:
    """A scene on `group_cluster`. Start its scheduler with `built_in.gates_flag()`."""
    scene = Scene(group_cluster, tmp_path)
    yield scene
    scene.close()
    scene.api.wipe()
    scene.api.wipe([built_in.path])
