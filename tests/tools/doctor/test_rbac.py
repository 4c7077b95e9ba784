"""The least rights follow the configuration, and agree with those of the chart."""

import json
from itertools import product
from pathlib import Path

import pytest
import yaml
from e2e import helm
from e2e.helm import CHART
from hack.manifests import DEPLOY
from testkit.builders.config import names, with_profile
from testkit.drivers.bundled_plugins import example
from testkit.live.pod_groups import COSCHEDULING_PROFILE, BuiltInGroups
from testkit.live.quotas import quota_profile

from berth.cli.commands.doctor import doctor


def granted(manifests: str) -> set[tuple[str, ...]]:
    return {
        (*each, role["metadata"].get("namespace", ""), *rule.get("resourceNames", ()))
        for role in filter(None, yaml.safe_load_all(manifests))
        for rule in role.get("rules", ())
        for each in product(rule["verbs"], rule["resources"], rule["apiGroups"])
    }


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "flags"), [("second-scheduler", []), ("replacement", ["--placeholder-namespace="])])
def test_the_default_configuration_needs_the_rights_of_the_chart(
    mode: str, flags: list[str], capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    manifests = (DEPLOY / mode / "berth.yaml").read_text("utf-8").replace("[kube-scheduler", "[berth")
    (data,) = (each["data"] for each in yaml.safe_load_all(manifests) if each and each["kind"] == "ConfigMap")
    config = tmp_path / "config.yaml"
    config.write_text(data["config.yaml"], "utf-8")
    # For the lookup, the chart binds an existing role.
    common = ["--rbac", f"--config={config}", "--authentication-skip-lookup", "--leader-elect-resource-name=berth"]
    assert doctor([*common, *flags]) == 0
    assert granted(capsys.readouterr().out) == granted(manifests)


def test_the_caller_account_and_its_policy_are_those_of_the_chart(capsys: pytest.CaptureFixture[str]) -> None:
    def caller_objects(manifests: str) -> dict[str, object]:
        found = {}
        for each in yaml.load_all(manifests, yaml.CSafeLoader):
            metadata = each.pop("metadata")
            if metadata["name"].endswith("caller"):
                assert each.get("spec", {}).pop("policyName", metadata["name"]) == metadata["name"]
                found[each["kind"]] = each, metadata.get("namespace") and (metadata["namespace"], metadata["name"])
        return found

    assert doctor(["--rbac"]) == 0
    printed = caller_objects(capsys.readouterr().out)
    assert printed["ServiceAccount"][1] == ("kube-system", "kube-scheduler-caller")
    assert len(printed) == 3
    assert printed == caller_objects((DEPLOY / "replacement" / "berth.yaml").read_text("utf-8"))


WITH_GROUPS = {
    "built in": {"podGroups": {"builtIn": True}},
    "by flags": {"extraArgs": [BuiltInGroups().gates_flag("TopologyAwareWorkloadScheduling", "CompositePodGroup")]},
    "Volcano's profile": {"volcanoProfile": True},
    "Volcano's queues": {"quotas": {"from": "Volcano"}},
    "Volcano's queues by a profile": {"config": {"profiles": [quota_profile(queuesFrom="Volcano")]}},
    "ElasticQuota": {"quotas": {"from": "ElasticQuota"}},
    "quotas without past use": {"quotas": {"from": "ElasticQuota", "halfLife": "0s"}},
    "HyperNodes": {"topology": {"enabled": True}},
    "levels from labels": {"topology": {"levels": ["rack"]}},
    "Kueue": {"podGroups": {"kueue": True}},
    "Coscheduling by a profile": {"config": {"profiles": [COSCHEDULING_PROFILE]}},
    "Coscheduling by both": {"podGroups": {"coscheduling": True}, "config": {"profiles": [COSCHEDULING_PROFILE]}},
    "Coscheduling added to profiles": {
        "podGroups": {"coscheduling": True},
        "config": {"profiles": [{"plugins": {"multiPoint": {"enabled": names("PodState")}}}]},
    },
}


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("values", WITH_GROUPS.values(), ids=WITH_GROUPS)
def test_pod_groups_and_quotas_need_the_rights_of_the_chart(
    values: object, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "values").write_text(json.dumps(values))
    options = (f"--values={tmp_path}/values", "--set=operator.enabled=false", "--kube-version=1.37.0", "--no-hooks")
    text = helm.render(CHART, "berth", "kube-system", *options)
    found = {each["kind"]: each for each in yaml.safe_load_all(text) if each["metadata"]["name"] == "berth"}
    (tmp_path / "config").write_text(found["ConfigMap"]["data"]["config.yaml"])
    flags = found["Deployment"]["spec"]["template"]["spec"]["containers"][0]["args"]
    assert doctor(["--rbac", "--authentication-skip-lookup", *flags, f"--config={tmp_path}/config"]) == 0
    assert granted(capsys.readouterr().out) == granted(text)


def test_features_that_are_off_need_no_rights(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    plugins = {"multiPoint": {"disabled": names("*"), "enabled": names("PrioritySort", "DefaultBinder")}}
    (tmp_path / "config").write_text(json.dumps(with_profile(plugins=plugins)))
    doctor(
        ["--rbac", f"--config={tmp_path}/config", "--secure-port=0", "--leader-elect=false", "--placeholder-namespace="]
    )
    rights = granted(capsys.readouterr().out)
    assert {right[1] for right in rights} == {"pods", "nodes", "pods/binding", "pods/status", "events"}
    assert "delete" not in {right[0] for right in rights}


@pytest.mark.slow
def test_bundled_plugins_need_the_rights_on_their_page(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    plugins = {"multiPoint": {"enabled": names("TargetLoadPacking", "PreemptionToleration")}}
    (tmp_path / "config").write_text(json.dumps(with_profile(plugins=plugins)))
    doctor(["--rbac"])
    usual = granted(capsys.readouterr().out)
    doctor(["--rbac", f"--config={tmp_path}/config"])
    documented = {"metadata": {}, "rules": example("values")["rbac"]["extraRules"]}
    assert granted(capsys.readouterr().out) - usual == granted(json.dumps(documented))
