"""Runs Berth outside the cluster, with the account, flags and configuration that its chart renders by default."""

from pathlib import Path

import yaml
from e2e import helm
from e2e.volcano.charts import container_args, find
from hack.suites.beside.hidden_waits import serving_flags
from testkit.live.deployed import Deployed
from testkit.live.scene import Scene
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane
from testkit.servers.scheduler import SchedulerProcess

_RELEASE = "berth"


def start_berth(scene: Scene, plane: ControlPlane, source_tree: Path, port: int) -> SchedulerProcess:
    """Install the chart of *source_tree* without its Deployment, and start the scene's command in its place."""
    cluster = f"--kube-version={plane.version}", f"--kubeconfig={plane.admin_kubeconfig}"
    text = helm.render(source_tree / "charts" / "berth", _RELEASE, "kube-system", *cluster)
    objects = [each for each in yaml.load_all(text, yaml.CSafeLoader) if each]
    scene.create(*(each for each in objects if each["kind"] != "Deployment"))
    kubeconfig = Deployed(RealCluster(plane), scene.folder).kubeconfig(_RELEASE)
    config = yaml.safe_load(find(objects, "ConfigMap", _RELEASE)["data"]["config.yaml"])
    config["clientConnection"]["kubeconfig"] = str(kubeconfig)
    flags = [flag for flag in container_args(objects, _RELEASE) if not flag.startswith("--config=")]
    return scene.launch(*flags, *serving_flags(port, kubeconfig), config=config)
