"""A Prometheus on this machine that scrapes Berth as the chart's ServiceMonitor says, and has the chart's rules.

It reaches the pods through ``kubectl port-forward``, so the cluster needs neither its image nor its operator.
"""

import contextlib
import json
import subprocess
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from e2e.scenarios.cluster import SYSTEM, Object, get, kubectl, name_of, until
from e2e.scenarios.installations import SCRAPER
from testkit.servers.controlplane import LOOPBACK, free_ports


class Prometheus:
    def __init__(self, address: str) -> None:
        self._address = address

    def ask(self, path: str, **parameters: str) -> Any:
        url = f"http://{self._address}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"
        with urllib.request.urlopen(url) as answer:
            return json.load(answer)["data"]

    def values(self, query: str) -> list[float]:
        """The values that a panel would draw now."""
        values = [series["value"][1] for series in self.ask("query", query=query)["result"]]
        return [float(value) for value in values if value != "NaN"]

    def answers(self) -> bool:
        try:
            return bool(self.values("vector(1)"))
        except urllib.error.HTTPError as refusal:  # 503 while Prometheus starts
            refusal.close()  # an open response causes a warning, which fails the test
            return False
        except urllib.error.URLError:
            return False


@contextlib.contextmanager
def running(monitor: Object, rules: Object, folder: Path) -> Iterator[Prometheus]:
    """Start Prometheus for a ServiceMonitor and a PrometheusRule."""
    with contextlib.ExitStack() as stack:

        def start(*command: str) -> None:
            stack.callback(stack.enter_context(subprocess.Popen(command, cwd=folder)).terminate)

        kubectl("create", "serviceaccount", SCRAPER)
        stack.callback(kubectl, "delete", "serviceaccount", SCRAPER)
        targets = _targets(monitor)
        own_port, *ports = free_ports(1 + len(targets))
        for local, (pod, port) in zip(ports, targets, strict=True):
            start("kubectl", f"--namespace={SYSTEM}", "port-forward", f"--address={LOOPBACK}", pod, f"{local}:{port}")
        (folder / "rules.yml").write_text(json.dumps(rules["spec"]), "utf-8")
        (folder / "prometheus.yml").write_text(json.dumps(_configuration(monitor, ports)), "utf-8")
        address = f"{LOOPBACK}:{own_port}"
        start("prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=.", f"--web.listen-address={address}")
        prometheus = Prometheus(address)
        until("Prometheus answers", prometheus.answers)
        yield prometheus


def _targets(monitor: Object) -> list[tuple[str, int]]:
    """The pods and ports behind the Service that *monitor* selects."""
    labels = ",".join(f"{key}={value}" for key, value in monitor["spec"]["selector"]["matchLabels"].items())
    (service,) = get("services", f"--selector={labels}")
    found = get("endpointslices", f"--selector=kubernetes.io/service-name={name_of(service)}")[0]
    (port,) = [each["port"] for each in found["ports"] if each["name"] == monitor["spec"]["endpoints"][0]["port"]]
    return [(each["targetRef"]["name"], port) for each in found["endpoints"]]


def _configuration(monitor: Object, ports: list[int]) -> Object:
    (endpoint,) = monitor["spec"]["endpoints"]
    scrape = {
        "job_name": "service-monitor",
        "scheme": endpoint["scheme"],
        "authorization": {"credentials": kubectl("create", "token", SCRAPER).strip()},
        "tls_config": {"insecure_skip_verify": endpoint["tlsConfig"]["insecureSkipVerify"]},
        "static_configs": [{"targets": [f"{LOOPBACK}:{port}" for port in ports]}],
        "relabel_configs": [
            {"target_label": each["targetLabel"], "replacement": each["replacement"]}
            for each in endpoint["relabelings"]
        ],
    }
    intervals = {"scrape_interval": "3s", "evaluation_interval": "1s"}
    return {"global": intervals, "rule_files": ["rules.yml"], "scrape_configs": [scrape]}
