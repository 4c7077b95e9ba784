"""A scene on a real control plane without nodes, in which an administrator runs the manual's commands."""

import os
import subprocess
from pathlib import Path
from typing import Any

import yaml
from e2e import helm
from testkit.live.deployed import Deployed
from testkit.live.scene import Scene
from testkit.servers.clusters import RealCluster
from testkit.servers.scheduler import SchedulerProcess

_ROOT = Path(__file__).parents[1]


class AdminShell(Scene):
    """A shell in the repository's root, whose kubectl and helm know only the test's cluster."""

    cluster: RealCluster

    def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        environment = {
            "PATH": os.pathsep.join([str(self.cluster.plane.assets), str(helm.find().parent), os.defpath]),
            "KUBECONFIG": str(self.cluster.kubeconfig),
            "HOME": str(self.folder),
        }
        command = ["sh", "-ec", script]
        return subprocess.run(command, cwd=_ROOT, env=environment, capture_output=True, text=True, check=False)

    def run(self, script: str) -> str:
        done = self.attempt(script)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def config(self) -> Any:
        """The configuration of the release `berth` in `kube-system`."""
        return yaml.safe_load(self.api.get("/api/v1/namespaces/kube-system/configmaps/berth")["data"]["config.yaml"])

    def kubeconfig_of_berth(self) -> Path:
        return Deployed(self.cluster, self.folder).kubeconfig()

    def start_berth(self, *flags: str) -> SchedulerProcess:
        """Run that release's scheduler outside the cluster, with its account and configuration, but without a lease."""
        config = self.config()
        config["leaderElection"]["leaderElect"] = False
        return self.start_scheduler(*flags, config=config, kubeconfig=self.kubeconfig_of_berth())
