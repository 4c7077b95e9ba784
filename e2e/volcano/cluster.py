"""Runs a control plane with Volcano's controller manager and webhooks, and with Berth or Volcano's scheduler."""

import contextlib
import time
from collections.abc import Callable
from pathlib import Path
from typing import Self

import yaml
from e2e.volcano import build, charts
from e2e.volcano.cleanup import QUEUES
from e2e.volcano.manager import VolcanoManager
from e2e.volcano.nodes import create_nodes, running_kubelets
from testkit.live.manifests import a_pod
from testkit.servers.client import PODS, ApiError
from testkit.servers.controlplane import LOOPBACK, ControlPlane, ServerProcess, free_ports
from testkit.servers.scheduler import COMMAND, LEADING

BERTH = "berth"
OPERATOR = "berth-operator"
VOLCANO = "volcano"
# The specs need only these controllers. Without the node lifecycle controller, nodes need no heartbeats.
CONTROLLERS = "namespace,garbagecollector,deployment,replicaset,replicationcontroller,job,resourcequota"
START_TIMEOUT_S = 300.0  # several control planes start at once, possibly on two cores
POLL_S = 0.5  # short compared with the startup time of a component


class VolcanoCluster:
    """A context manager for the cluster. On entry, the scheduler is ready.

    Args:
        assets: the folder with the control plane's binaries.
        scheduler: ``BERTH`` or ``VOLCANO``.
        logs: an existing folder for the components' logs.
        topology: whether the cluster is for the hypernode suite.
    """

    def __init__(self, assets: Path, scheduler: str, logs: Path, *, topology: bool) -> None:
        self.plane = ControlPlane(assets, deadline_s=START_TIMEOUT_S)
        for account in (BERTH, OPERATOR):
            self.plane.add_user(_user(account), ["system:serviceaccounts"])
        self._scheduler = scheduler
        self._logs = logs
        self._topology = topology
        self._processes: list[ServerProcess] = []
        self._stack = contextlib.ExitStack()

    def __enter__(self) -> Self:
        try:
            self._start()
        except BaseException:
            self._stack.close()
            raise
        return self

    def __exit__(self, *exc_info: object) -> None:
        self._stack.close()

    def check(self) -> None:
        """Raise the error of any component that has stopped."""
        for process in self._processes:
            process.check()
        if self._kubelets.done():
            self._kubelets.result()

    def sync_scheduler_config(self) -> None:
        """Copy the ConfigMap of Volcano's scheduler to its file, as a kubelet would."""
        if self._scheduler != VOLCANO:
            return
        text = self.api.get(charts.SCHEDULER_CONFIG_MAP)["data"][charts.SCHEDULER_CONFIG_KEY]
        if not self._volcano_config.exists() or self._volcano_config.read_text(encoding="utf-8") != text:
            staged = self.plane.folder / "staged.conf"
            staged.write_text(text, encoding="utf-8")
            staged.replace(self._volcano_config)

    @property
    def _volcano_config(self) -> Path:
        # The scheduler reloads whenever any file in this folder changes, so the file has its own folder.
        return self.plane.folder / "scheduler" / charts.SCHEDULER_CONFIG_KEY

    def _start(self) -> None:
        plane = self._stack.enter_context(self.plane)
        self.api = plane.client()
        self._kubelets = self._stack.enter_context(running_kubelets(plane))
        VolcanoManager(plane).install_definitions()
        create_nodes(self.api, topology=self._topology)
        plane.start_controller_manager(f"--controllers={CONTROLLERS}")
        self._processes += [plane.process(name) for name in plane.pids]
        self._start_webhooks()
        flags = f"--kubeconfig={plane.admin_kubeconfig}", "--leader-elect=false"
        self._spawn("kube-scheduler", plane.assets / "kube-scheduler", *flags, "--secure-port=0")
        release = f"KUBE_POD_NAMESPACE={charts.NAMESPACE}", f"HELM_RELEASE_NAME={charts.RELEASE}"
        self._spawn("volcano-controllers", "env", *release, build.MANAGER.ensure(), *flags)
        if self._scheduler == BERTH:
            self._start_berth()
        else:
            self._start_volcano_scheduler(*flags)
        self._wait("the default Queue", lambda: self.api.get(f"{QUEUES}/default").get("status", {}).get("state"))

    def _start_webhooks(self) -> None:
        (port,) = free_ports(1)
        url = f"https://{LOOPBACK}:{port}"
        objects = charts.volcano_objects()
        self.api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": charts.NAMESPACE}})
        for item in objects:
            for webhook in item.get("webhooks", ()):
                webhook["clientConfig"] = {"url": url + webhook["clientConfig"]["service"]["path"]}
            if "webhooks" in item or item["kind"] == "ConfigMap":
                self.api.create(item)
        args = charts.container_args(objects, f"{charts.RELEASE}-admission")
        certificate = self.plane.ca_file  # the API server's serving certificate is valid for any loopback port
        self._spawn(
            "volcano-webhooks",
            build.WEBHOOK.ensure(),
            *(flag for flag in args if flag.startswith("--enabled-admission=")),
            f"--kubeconfig={self.plane.admin_kubeconfig}",
            f"--listen-address={LOOPBACK}",
            f"--port={port}",
            f"--webhook-url={url}",
            f"--ca-cert-file={certificate}",
            f"--tls-cert-file={certificate}",
            f"--tls-private-key-file={certificate.with_suffix('.key')}",
        )
        self._wait("the webhooks", lambda: self.api.post(PODS, a_pod("probe"), {"dryRun": "All"}))

    def _start_berth(self) -> None:
        """Install the chart, and run its two Deployments as local processes under their service accounts."""
        objects = charts.berth_objects(topology=self._topology)
        for item in objects:
            if item["kind"] not in ("Deployment", "CustomResourceDefinition"):
                self.api.create(item)
        config = yaml.safe_load(charts.find(objects, "ConfigMap", BERTH)["data"]["config.yaml"])
        config["clientConnection"]["kubeconfig"] = str(self.plane.kubeconfig_for(_user(BERTH)))
        config_file = self._logs / "berth.yaml"
        config_file.write_text(yaml.safe_dump(config), encoding="utf-8")
        kubeconfig = self.plane.kubeconfig_for(_user(OPERATOR))
        args = *charts.container_args(objects, OPERATOR), "--unready-file="  # no file in the host's /dev/shm
        self._spawn(OPERATOR, COMMAND, *args, f"--kubeconfig={kubeconfig}")
        flags = [flag for flag in charts.container_args(objects, BERTH) if not flag.startswith("--config=")]
        scheduler = self._spawn(BERTH, COMMAND, *flags, f"--config={config_file}", "--secure-port=0", "--v=2")
        self._wait("Berth's lease", lambda: LEADING in scheduler.log.read_text(encoding="utf-8"))

    def _start_volcano_scheduler(self, *flags: str) -> None:
        self._volcano_config.parent.mkdir()
        self.sync_scheduler_config()
        command = "env", f"DEBUG_SOCKET_DIR={self.plane.folder}", build.SCHEDULER.ensure()
        self._spawn("volcano-scheduler", *command, *flags, f"--scheduler-conf={self._volcano_config}")

    def _spawn(self, name: str, *command: str | Path) -> ServerProcess:
        process = ServerProcess(name, list(map(str, command)), self._logs / f"{name}.log", self.plane.process_group)
        self._processes.append(process)
        self._stack.callback(process.kill)
        return process

    def _wait(self, subject: str, is_ready: Callable[[], object]) -> None:
        deadline_s = time.monotonic() + START_TIMEOUT_S
        while time.monotonic() < deadline_s:
            self.check()
            with contextlib.suppress(ApiError):
                if is_ready():
                    return
            time.sleep(POLL_S)
        raise TimeoutError(f"timed out waiting for {subject}; the logs are in {self._logs}")


def _user(account: str) -> str:
    return f"system:serviceaccount:{charts.BERTH_NAMESPACE}:{account}"
