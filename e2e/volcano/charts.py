"""Renders the Helm charts of Volcano and Berth with the values that the suites need."""

import re
from pathlib import Path

import yaml
from e2e import helm
from e2e.volcano.build import MANAGER

from berth.api.json_objects import JsonObject

# The specs that edit the scheduler's configuration hard-code these names.
RELEASE = "integration"
NAMESPACE = "volcano-system"
SCHEDULER_CONFIG_KEY = "volcano-scheduler-ci.conf"
CONFIG_MAPS = f"/api/v1/namespaces/{NAMESPACE}/configmaps"
SCHEDULER_CONFIG_MAP = f"{CONFIG_MAPS}/{RELEASE}-scheduler-configmap"

BERTH_NAMESPACE = "kube-system"
# These are the values of the migration guide. Preemption stays on, because the suites configure Volcano to preempt.
MIGRATION_VALUES = "volcanoProfile=true,quotas.from=Volcano"


def volcano_objects() -> list[JsonObject]:
    """Render the chart in Volcano's module, with the webhooks that Volcano's own test script enables."""
    sources = MANAGER.sources()
    script = (sources / "hack/run-e2e-kind.sh").read_text(encoding="utf-8")
    webhooks = re.findall(r'enabled_admissions: (".+")', script)[-1]
    return _render(
        sources / "installer/helm/chart/volcano",
        RELEASE,
        NAMESPACE,
        f"--set=basic.scheduler_config_file=config/{SCHEDULER_CONFIG_KEY}",
        f"--set-json=custom.enabled_admissions={webhooks}",
    )


def berth_objects(*, topology: bool) -> list[JsonObject]:
    values = f"{MIGRATION_VALUES},topology.enabled=true" if topology else MIGRATION_VALUES
    return _render(helm.CHART, "berth", BERTH_NAMESPACE, f"--set={values}")


def find(objects: list[JsonObject], kind: str, name: str) -> JsonObject:
    (found,) = [each for each in objects if (each["kind"], each["metadata"]["name"]) == (kind, name)]
    return found


def container_args(objects: list[JsonObject], deployment: str) -> list[str]:
    return list(find(objects, "Deployment", deployment)["spec"]["template"]["spec"]["containers"][0]["args"])


def _render(chart: Path, release: str, namespace: str, *flags: str) -> list[JsonObject]:
    return [each for each in yaml.load_all(helm.render(chart, release, namespace, *flags), yaml.CSafeLoader) if each]
