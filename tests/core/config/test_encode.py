import json

import pytest
import yaml
from testkit.builders.config import a_document, decoded, default_gates, names, with_profile

from berth.core.config.document import Document
from berth.core.config.encode import encode_config, to_yaml
from berth.core.config.load import default_config
from berth.core.config.types import API_VERSION, KIND
from berth.core.config.versions import ROWS, VersionRow


@pytest.mark.parametrize("row", ROWS, ids=repr)
def test_the_defaults_read_back_as_they_were_written(row: VersionRow) -> None:
    config = default_config(row, default_gates(row))
    assert decoded(Document(to_yaml(config).encode()).value, minor=row.minor) == config


def test_a_changed_configuration_reads_back() -> None:
    config = decoded(
        a_document(
            parallelism=4,
            clientConnection={"qps": 12.5, "kubeconfig": "/etc/k"},
            leaderElection={"leaderElect": False, "retryPeriod": "1500ms"},
            enableContentionProfiling=False,
            profiles=[
                {"schedulerName": "a", "percentageOfNodesToScore": 0},
                {
                    "schedulerName": "b",
                    "plugins": {
                        "multiPoint": {"disabled": names("ImageLocality", "NodePorts"), "enabled": names("NodePorts")},
                        "score": {"disabled": names("*"), "enabled": [{"name": "NodeAffinity", "weight": 9}]},
                    },
                    "pluginConfig": [{"name": "InterPodAffinity", "args": {"hardPodAffinityWeight": 0}}],
                },
            ],
            extenders=[
                {"urlPrefix": "http://a", "filterVerb": "f", "httpTimeout": "1m", "tlsConfig": {"insecure": True}},
                {"urlPrefix": "http://b", "managedResources": [{"name": "example.com/a", "ignoredByScheduler": True}]},
            ],
        )
    )
    again = decoded(Document(to_yaml(config).encode()).value)
    assert encode_config(again) == encode_config(config)
    assert again.extenders == config.extenders
    assert [profile.plugins for profile in again.profiles] == [profile.plugins for profile in config.profiles]
    assert [profile.args_by_plugin() for profile in again.profiles] == [
        profile.args_by_plugin() for profile in config.profiles
    ]


def test_the_object_has_the_form_that_tools_expect() -> None:
    document = encode_config(default_config(ROWS[0], default_gates(ROWS[0])))
    assert (document["apiVersion"], document["kind"]) == (API_VERSION, KIND)
    assert document["leaderElection"]["leaseDuration"] == "15s"
    assert document["clientConnection"]["qps"] == 50
    assert isinstance(document["clientConnection"]["qps"], int)
    (profile,) = document["profiles"]
    assert profile["plugins"]["filter"] == {}
    assert profile["plugins"]["multiPoint"]["enabled"][4] == {"name": "TaintToleration", "weight": 3}
    assert profile["pluginConfig"][2] == {
        "name": "InterPodAffinity",
        "args": {
            "apiVersion": API_VERSION,
            "kind": "InterPodAffinityArgs",
            "hardPodAffinityWeight": 1,
            "ignorePreferredTermsOfExistingPods": False,
        },
    }
    assert json.loads(json.dumps(document)) == document
    assert "&id" not in to_yaml(default_config(ROWS[0], default_gates(ROWS[0]))), "no YAML anchors"


def test_only_enabled_plugins_arguments_are_written_by_name() -> None:
    config = decoded(
        with_profile(
            plugins={"multiPoint": {"disabled": names("*"), "enabled": names("Zeta", "NodeAffinity")}},
            pluginConfig=[
                {"name": "Zeta", "args": {"any": "thing"}},
                {"name": "VolumeBinding", "args": {"bindTimeoutSeconds": 3}},
            ],
        )
    )
    (profile,) = yaml.safe_load(to_yaml(config))["profiles"]
    assert [entry["name"] for entry in profile["pluginConfig"]] == ["NodeAffinity", "Zeta"]
    assert profile["pluginConfig"][1]["args"] == {"any": "thing"}


@pytest.mark.parametrize("name", ["1e3", "0o17", "08", "n"])
def test_a_name_that_kubernetes_would_not_read_as_text_is_quoted(name: str) -> None:
    assert f"schedulerName: '{name}'" in to_yaml(decoded(a_document(profiles=[{"schedulerName": name}])))
