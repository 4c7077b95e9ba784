"""`SparkSubmit`: a job of the real Spark. Its driver runs on this machine, in place of its pod. No executor runs."""

import os
import signal
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from e2e.operators.spark import spark_home
from hack.suites.operators.real_stage import RealStage
from testkit.operators.orders import Order
from testkit.operators.stage import Job, is_ready
from testkit.servers.controlplane import LOOPBACK

from berth.api.json_objects import JsonObject

_PROGRAM: Final = "examples/src/main/python/pi.py"
_ON_THIS_MACHINE: Final = {
    "spark.driver.host": LOOPBACK,
    "spark.driver.bindAddress": LOOPBACK,
    "spark.driver.port": "0",
    "spark.driver.blockManager.port": "0",
    "spark.ui.enabled": "false",
}


class SparkSubmit(Job):
    """Submits a job with a file of *properties*, and further *settings*. Call `finish` in any case."""

    stage: RealStage

    def __init__(self, stage: RealStage, order: Order, properties: Path, settings: Mapping[str, str]) -> None:
        super().__init__(stage, order)
        self._home = spark_home()
        self._driver: subprocess.Popen[bytes] | None = None
        own = {
            "spark.executor.instances": str(order.workers),
            "spark.kubernetes.executor.podNamePrefix": order.name,
            "spark.kubernetes.namespace": order.team,
            "spark.kubernetes.submission.waitAppCompletion": "false",
        }
        submission = self._start("cluster", properties, {**own, **settings}, f"local:///opt/spark/{_PROGRAM}")
        assert submission.wait() == 0, f"spark-submit has failed\n{self._log.read_text(encoding='utf-8')[-3000:]}"

    @property
    def _log(self) -> Path:
        return self.stage.plane.folder / f"spark-{self.order.name}.log"

    def _start(self, mode: str, properties: Path, settings: Mapping[str, str], program: str) -> subprocess.Popen[bytes]:
        plane = self.stage.plane
        command = [
            *(str(self._home / "bin/spark-submit"), f"--master=k8s://{plane.server}", f"--deploy-mode={mode}"),
            *(f"--name={self.order.name}", f"--properties-file={properties}"),
            *(f"--conf={key}={value}" for key, value in settings.items()),
            program,
        ]
        environment = {
            "KUBECONFIG": str(plane.admin_kubeconfig),
            "SPARK_HOME": str(self._home),
            "SPARK_LOCAL_IP": LOOPBACK,
            "SPARK_LOCAL_DIRS": str(plane.folder),
            "PYSPARK_DRIVER_PYTHON": sys.executable,
        }
        with self._log.open("ab") as log:
            return subprocess.Popen(
                command, env=os.environ | environment, stdout=log, stderr=log, start_new_session=True
            )

    def with_role(self, role: str) -> list[JsonObject]:
        return [pod for pod in self.pods() if pod["metadata"]["labels"]["spark-role"] == role]

    def work(self) -> None:
        """Do what the driver's container does: start Spark with the properties in its ConfigMap."""
        if self._driver is None and (pod := next(filter(is_ready, self.with_role("driver")), None)):
            (name,) = (volume["configMap"]["name"] for volume in pod["spec"]["volumes"] if "configMap" in volume)
            config_map = self.stage.api.get(f"/api/v1/namespaces/{self.order.team}/configmaps/{name}")
            properties = self.stage.plane.folder / f"{name}.properties"
            properties.write_text(config_map["data"]["spark.properties"], encoding="utf-8")
            settings = {**_ON_THIS_MACHINE, "spark.kubernetes.submitInDriver": "false"}
            self._driver = self._start("client", properties, settings, str(self._home / _PROGRAM))

    def change(self, order: Order) -> None:
        raise NotImplementedError("a submitted job cannot be changed")

    def suspend(self, *, is_suspended: bool) -> None:
        raise NotImplementedError("a submitted job cannot be suspended")

    def finish(self) -> None:
        if self._driver:
            os.killpg(self._driver.pid, signal.SIGKILL)  # Java, and the Python that it has started
            self._driver.wait()
