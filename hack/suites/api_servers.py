"""Starts API servers for the suites. The real one has accounts for two replicas."""

import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

from e2e.controlplane import build
from testkit.live.pod_groups import BuiltInGroups, install_crd
from testkit.servers.clusters import REPLICAS, Cluster, EmbeddedCluster, RealCluster
from testkit.servers.controlplane import ControlPlane
from testkit.servers.history import STORED_AS_JSON


def cluster_named(
    server: str, folder: Path, kubernetes: str, *, groups: bool = False
) -> AbstractContextManager[Cluster]:
    """The embedded or the real API server. If the real one is not built, exit with instructions."""
    if server == "embedded":
        return EmbeddedCluster(folder)
    assets = build.find(kubernetes)
    if assets is None:
        sys.exit(f"no control plane for Kubernetes {kubernetes}: run `make envtest K8S={kubernetes}` first")
    return real_cluster(assets, BuiltInGroups(kubernetes) if groups else None)


@contextmanager
def real_cluster(assets: Path, groups: BuiltInGroups | None = None) -> Iterator[RealCluster]:
    """A control plane that may be killed. With *groups*, it serves both forms of pod groups."""
    plane = ControlPlane(assets, apiserver_flags=[STORED_AS_JSON, *(groups.apiserver_flags() if groups else ())])
    for name in REPLICAS:
        plane.add_user(name, ["system:masters"])
    with plane:
        if groups:
            install_crd(plane.client())
        yield RealCluster(plane)
