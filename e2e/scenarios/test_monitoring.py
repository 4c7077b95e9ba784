"""The chart's dashboard and alerts work in a real Prometheus, right after the installation."""

import functools
import json
import re
from pathlib import Path

import pytest
import yaml
from e2e import helm
from e2e.helm import CHART
from e2e.scenarios import prometheus
from e2e.scenarios.cluster import SYSTEM, until
from e2e.scenarios.installations import RELEASE, Chart
from e2e.scenarios.workloads import Workloads

ENABLED = [f"--set=metrics.{name}.enabled=true" for name in ("serviceMonitor", "prometheusRule", "dashboard")]


@pytest.mark.expects("^(important|homeless): FailedScheduling")
def test_each_panel_and_alert_has_data(chart: Chart, work: Workloads, tmp_path: Path) -> None:
    rendered = list(yaml.safe_load_all(helm.render(CHART, RELEASE, SYSTEM, *chart.values(), *ENABLED)))
    by_kind = {each["kind"]: each for each in rendered}
    (dashboard,) = [text for each in rendered for name, text in each.get("data", {}).items() if name.endswith(".json")]
    queries = [target["expr"] for panel in json.loads(dashboard)["panels"] for target in panel.get("targets", ())]
    assert queries

    with prometheus.running(by_kind["ServiceMonitor"], by_kind["PrometheusRule"], tmp_path) as server:
        until("both replicas are scraped", lambda: server.values("up") == [1, 1])
        with work.load():
            work.pod("homeless", nodeSelector={"berth-e2e": "absent"})
            work.preempt()
        names = [f"more-{number}" for number in range(150)]

        def has_data(query: str) -> bool:
            """A rate needs attempts between two scrapes, and plugins are timed in one of ten attempts."""
            values = server.values(query)
            if not values and names:
                work.pod(names.pop())
            return bool(values)

        (job,) = server.ask("label/job/values")
        rules = [rule for group in server.ask("rules")["groups"] for rule in group["rules"]]
        queries += [name for rule in rules for name in re.findall(r"([\w:]+)\{", rule["query"])]
        queries.remove("berth_pod_group_missing_members")  # only a gang that lacks members has a series
        queries.remove("kube_deployment_status_replicas_available")  # this cluster has no kube-state-metrics
        queries = [each for each in queries if not re.search("berth_(gpus|queue_)", each)]  # this cluster has neither
        for query in queries:
            until(f"{query} has data", functools.partial(has_data, query.replace("$job", job)))
        assert {rule["health"] for rule in rules} == {"ok"}

        def active() -> set[str]:
            return {alert["labels"]["alertname"] for alert in server.ask("alerts")["alerts"]}

        until("only the waiting pod raises an alert", lambda: active() == {"BerthPodsWait"})
