"""A real API server comes back with other objects, and the scheduler decides on those."""

import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import Scene
from testkit.servers.client import ApiClient
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane
from testkit.servers.history import write_marker

pytestmark = [pytest.mark.real, pytest.mark.slow, pytest.mark.timeout(300)]

OUTAGE_S = 2.5  # a real restore takes longer than the two seconds that make an outage


@pytest.fixture
def plane(envtest_assets: Path) -> Iterator[ControlPlane]:
    """A control plane without the watch cache, so that no bookmark and no 410 helps the scheduler."""
    with ControlPlane(envtest_assets, apiserver_flags=["--watch-cache=false"]) as plane:
        yield plane


def _answers(etcd_url: str) -> bool:
    try:
        return bool(ApiClient(etcd_url).get("/health"))
    except ConnectionError:
        return False


def test_a_restore_is_followed_although_the_revision_has_caught_up(
    plane: ControlPlane, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = RealCluster(plane)
    scene = Scene(cluster, tmp_path)
    scene.create(a_node("kept", cpu="2"))
    plane.back_up_etcd()
    scene.create(a_node("lost", cpu="64"))
    try:
        scene.start_scheduler().wait_synced()
        seen = cluster.revision()
        start_apiserver = plane.start_apiserver

        def start_at_a_later_revision() -> None:
            time.sleep(OUTAGE_S)
            scene.until("etcd answers", lambda: _answers(plane.etcd_url))
            while cluster.revision() <= seen:
                write_marker(plane.etcd_url)
            start_apiserver()

        monkeypatch.setattr(plane, "start_apiserver", start_at_a_later_revision)
        plane.restore_etcd()
        scene.create(a_pod("web", cpu="1"))
        assert scene.bound("web") == {"web": "kept"}
    finally:
        scene.close()
