"""A real API server accepts the chart's output for each file in ``values/``, and knows each field of it."""

from pathlib import Path

import pytest
import yaml
from e2e import helm
from e2e.helm import CHART
from testkit.servers.client import ApiClient, collection_path

FILES = sorted(Path(__file__).with_name("values").iterdir())


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_all_objects_pass_strict_validation(file: Path, real_api: ApiClient) -> None:
    with_hooks = ("--kube-version=1.37.0", "--api-versions=apps/v1/Deployment")
    manifests = list(yaml.safe_load_all(helm.render(CHART, "strict", "kube-system", f"--values={file}", *with_hooks)))
    kinds = {each["kind"] for each in manifests}
    assert "Deployment" in kinds
    names = {each["metadata"]["name"] for each in manifests}
    assert ("strict-berth-release-holds" in names) == ("CronJob" in kinds)
    for each in manifests:
        if "namespace" in each["metadata"]:  # a dry run does not create that of placeholders
            each["metadata"]["namespace"] = "kube-system"
        real_api.post(collection_path(each), each, {"dryRun": "All", "fieldValidation": "Strict"})
