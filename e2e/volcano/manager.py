"""Installs the definitions of Volcano's release into a `ControlPlane`, and runs its controller manager.

Volcano's scheduler and webhooks do not run. The manager listens on no port.
"""

from collections.abc import Iterable
from pathlib import Path

import yaml
from e2e.volcano.build import MANAGER
from testkit.servers.client import ApiClient
from testkit.servers.controlplane import ControlPlane, ServerProcess


def install_definitions(api: ApiClient, files: Iterable[Path]) -> None:
    """Returns when all custom resources of the *files* are served."""
    paths = []
    for file in files:
        for definition in yaml.load_all(file.read_text(encoding="utf-8"), yaml.CSafeLoader):
            spec = api.create(definition)["spec"]
            paths.append(f"/apis/{spec['group']}/{spec['versions'][0]['name']}/{spec['names']['plural']}")
    for path in paths:
        api.wait_for(path, bool, deadline_s=60)


class VolcanoManager:
    """The controller manager, which can be stopped and started again.

    Raises:
        AssetsError: it cannot be built.
    """

    def __init__(self, plane: ControlPlane) -> None:
        self._plane = plane
        self._program = MANAGER.ensure()
        self.process: ServerProcess | None = None

    def install_definitions(self) -> None:
        """Returns when all are served."""
        install_definitions(self._plane.client(), sorted(MANAGER.sources().glob("config/crd/*/bases/*.yaml")))

    def start(self) -> None:
        """Start the manager, unless it runs."""
        if self.process is None:
            plane = self._plane
            command = [str(self._program), f"--kubeconfig={plane.admin_kubeconfig}", "--leader-elect=false"]
            self.process = ServerProcess("volcano", command, plane.folder / "volcano.log", plane.process_group)

    def stop(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process = None
