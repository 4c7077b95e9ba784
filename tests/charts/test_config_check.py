"""The hook that checks new files before an upgrade: when it exists, how its pod runs, and that it agrees with Berth."""

import pytest
import yaml
from e2e import helm
from e2e.helm import CHART

from berth.cli.flags.parsers.config import RUN_FLAGS
from berth.cli.flags.scheduler_flags import parse_flags
from berth.cli.main import main
from berth.core.config.field_errors import ConfigError
from berth.core.config.releases import MINORS
from berth.tools.configs.checked_config import check_config
from berth.tools.configs.config_loading import load_config

pytestmark = pytest.mark.slow

HOOK = "berth-check-config"
CUSTOM = {"config": {"percentageOfNodesToScore": 50}}


@pytest.fixture
def render(tmp_path):
    def rendering(values, version="1.37.0"):
        file = tmp_path / "values.yaml"
        file.write_text(yaml.safe_dump(values), encoding="utf-8")
        flags = f"--values={file}", f"--kube-version={version}", "--api-versions=apps/v1/Deployment"
        documents = yaml.load_all(helm.render(CHART, "berth", "kube-system", *flags), yaml.CSafeLoader)
        return {(each["kind"], each["metadata"]["name"]): each for each in documents if each}

    return rendering


def pods_of(found):
    """The pod templates of the hook and of the scheduler."""
    return [found[key]["spec"]["template"] for key in (("Job", HOOK), ("Deployment", "berth"))]


HAS_HOOK = {
    "the defaults": ({}, False),
    "a replacement with another name": ({"mode": "replacement", "fullnameOverride": "other"}, False),
    "values that are not in the files": ({"replicaCount": 3, "extraArgs": ["--v=2"]}, False),
    "a field of the configuration": (CUSTOM, True),
    "another rate": ({"config": {"clientConnection": {"qps": 5}}}, True),
    "a value that becomes a plugin's argument": ({"topology": {"levels": ["rack"]}}, True),
    "a plugin file": ({"plugins": {"files": {"mine.py": ""}}}, True),
    "a ConfigMap of plugins": ({"plugins": {"configMap": "mine"}}, True),
    "the check is turned off": (CUSTOM | {"checkConfig": False}, False),
}


@pytest.mark.parametrize(("values", "has_hook"), HAS_HOOK.values(), ids=HAS_HOOK)
def test_only_custom_files_get_a_hook_and_only_before_an_upgrade(values, has_hook, render):
    hooks = {key: each["metadata"].get("annotations", {}).get("helm.sh/hook") for key, each in render(values).items()}
    wanted = {("ConfigMap", HOOK): "pre-upgrade", ("Job", HOOK): "pre-upgrade"} if has_hook else {}
    assert {key: hook for key, hook in hooks.items() if hook} == wanted


def test_the_pod_has_the_schedulers_environment_but_no_token_and_no_reason_to_preempt(render):
    values = yaml.safe_load((CHART.parents[1] / "tests/charts/values/most.yaml").read_text("utf-8"))
    values |= {"nodeSelector": {"pool": "system"}, "plugins": {"files": {"mine.py": "pass\n"}, "configMap": "more"}}
    values["affinity"]["podAntiAffinity"] = {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "a"}]}
    found = render(values)
    hook, scheduler = (each["spec"] for each in pods_of(found))
    for field in ("imagePullSecrets", "securityContext", "nodeSelector", "tolerations"):
        assert hook[field] == scheduler[field]
    for field in ("image", "imagePullPolicy", "env", "securityContext", "volumeMounts"):
        assert hook["containers"][0][field] == scheduler["containers"][0][field]
    assert str(hook["volumes"]) == str(scheduler["volumes"]).replace("'berth'", repr(HOOK))
    assert found["ConfigMap", HOOK]["data"] == found["ConfigMap", "berth"]["data"]
    assert hook["affinity"] == {"nodeAffinity": scheduler["affinity"]["nodeAffinity"]}
    assert hook["automountServiceAccountToken"] is False
    assert not hook.keys() & {"serviceAccountName", "priorityClassName", "schedulerName"}
    limits = scheduler["containers"][0]["resources"]["limits"]
    assert hook["containers"][0]["resources"] == {"requests": {"cpu": "0", "memory": "0"}, "limits": limits}


def test_the_pod_is_no_replica_and_no_policy_sends_it_to_berth(render):
    found = render(CUSTOM)
    labels = pods_of(found)[0]["metadata"]["labels"]
    assert not labels.keys() & found["Deployment", "berth"]["spec"]["selector"]["matchLabels"].keys()
    assert "berth.dev/own-pod" in labels


def test_each_flag_that_the_command_takes_is_passed_on(render):
    flags = [f"--{name}=value" for name in RUN_FLAGS]
    hook, _ = pods_of(render(CUSTOM | {"extraArgs": ["--v", "2", "--ui", *flags]}))
    assert hook["spec"]["containers"][0]["args"] == ["config", "check", "/etc/berth/config.yaml", *flags]


PLUGIN = """
from berth.v1 import Plugin

class Mine(Plugin):
    def filter(self, pod, node):
        return None
"""
WITH_MINE = {"config": {"profiles": [{"plugins": {"multiPoint": {"enabled": [{"name": "Mine"}]}}}]}}
NEW_FIELD = {"config": {"profiles": [{"plugins": {"placementGenerate": {}}}]}}
BUILT_IN_GANGS = {"config": {"profiles": [{"plugins": {"multiPoint": {"enabled": [{"name": "GangScheduling"}]}}}]}}
NO_LEASE = {"config": {"leaderElection": {"leaseDuration": "1s"}}}
VERDICTS = {
    "a misspelt field": ({"config": {"percentageOfNodes": 5}}, "1.37.0", False),
    "a plugin": (WITH_MINE | {"plugins": {"files": {"mine.py": PLUGIN}}}, "1.37.0", True),
    "a missing plugin": (WITH_MINE, "1.37.0", False),
    "a syntax error": ({"plugins": {"files": {"mine.py": "def"}}}, "1.37.0", False),
    "a field of the cluster's version": (NEW_FIELD, "1.37.2-gke.5", True),
    "a field of a later version": (NEW_FIELD, "1.34.0", False),
    "an emulated version": (NEW_FIELD | {"extraArgs": ["--emulated_version", "1.34"]}, "1.37.0", False),
    "a cluster that is newer than Berth": (CUSTOM, "1.99.0", True),
    "the chart's gates": (BUILT_IN_GANGS | {"podGroups": {"builtIn": True}}, "1.36.0", True),
    "an unknown gate": (CUSTOM | {"extraArgs": ["--feature-gates", "Misspelt=true"]}, "1.37.0", False),
    "a lease that is too short": (NO_LEASE, "1.37.0", False),
    "a flag that makes the lease unused": (NO_LEASE | {"extraArgs": ["--leader-elect=false"]}, "1.37.0", True),
    "a boolean flag without a value": (CUSTOM | {"extraArgs": ["--leader-elect", "--v=2"]}, "1.37.0", True),
}


@pytest.mark.parametrize(("values", "version", "is_valid"), VERDICTS.values(), ids=VERDICTS)
def test_the_hook_and_the_scheduler_agree(values, version, is_valid, render, tmp_path):
    found = render(values, version)
    folder = tmp_path / "files"
    folder.mkdir()
    for name, text in found["ConfigMap", HOOK]["data"].items():
        (folder / name).write_text(text, "utf-8")
    of_hook, of_scheduler = (
        [word.replace("/etc/berth", str(folder)) for word in pod["spec"]["containers"][0]["args"]]
        for pod in pods_of(found)
    )
    assert main(of_hook) == (0 if is_valid else 1)
    if is_valid:
        check_config(load_config(parse_flags(of_scheduler)), version)
    else:
        with pytest.raises(ConfigError):
            check_config(load_config(parse_flags(of_scheduler)), version)


def test_on_a_newer_cluster_the_hook_acts_as_berths_newest_version(render):
    hook, _ = pods_of(render(CUSTOM, "1.99.0"))
    assert hook["spec"]["containers"][0]["args"][-1] == f"--emulated-version={MINORS[-1]}"
