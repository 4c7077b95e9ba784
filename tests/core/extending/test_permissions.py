"""A plugin's declared permissions, as `berth doctor --rbac` prints them."""

import json

import pytest
import yaml
from testkit.builders.config import names, with_profile

from berth.cli.commands.doctor import doctor
from berth.core.extending.views import UsageError
from berth.v1 import Permission

PLUGIN = """
from berth.v1 import Permission, Plugin

class _Base(Plugin):
    annotates = Permission("v1", "pods", "patch")
    replaced = Permission("v1", "secrets", "get")

class Mine(_Base):
    replaced = None
    permissions = ["an attribute of an older plugin"]
    jobs = [Permission("batch/v1", "jobs/status", "get", "patch")]

    def __init__(self):
        self.seats = Permission("v1", "configmaps", "get", namespace="team", name=self.args["map"])

    def pre_filter(self, pod):
        pass
"""


@pytest.fixture
def rbac(tmp_path, capsys):
    def run(code, *enabled):
        (tmp_path / "mine.py").write_text(code)
        plugins = {"multiPoint": {"enabled": names(*enabled)}}
        args = [{"name": name, "args": {"map": "seats"}} for name in enabled]
        (tmp_path / "config").write_text(json.dumps(with_profile(plugins=plugins, pluginConfig=args)))
        doctor(["--rbac", f"--config={tmp_path}/config", f"--plugin-dir={tmp_path}"])
        return capsys.readouterr()

    return run


def rules(manifests):
    return {
        (role["metadata"].get("namespace", ""), *rule["apiGroups"], resource, verb, *rule.get("resourceNames", ()))
        for role in yaml.load_all(manifests, yaml.CSafeLoader)
        for rule in role.get("rules", ())
        for resource in rule["resources"]
        for verb in rule["verbs"]
    }


def test_an_enabled_plugin_adds_exactly_its_permissions(rbac):
    assert rules(rbac(PLUGIN, "Mine").out) - rules(rbac(PLUGIN).out) == {
        ("", "", "pods", "patch"),
        ("", "batch", "jobs/status", "get"),
        ("", "batch", "jobs/status", "patch"),
        ("team", "", "configmaps", "get", "seats"),
    }


def test_an_error_has_the_line_the_value_and_the_rule(rbac):
    error = rbac(PLUGIN.replace('"pods", "patch"', '"pods", "pach"'), "Mine").err
    assert "Permission() got the verb 'pach': want one of get, " in error
    assert 'did you mean "patch"? (mine.py:5)' in error


@pytest.mark.parametrize(
    ("arguments", "keywords", "message"),
    [
        (("", "pods", "get"), {}, "the API version ''"),
        (("volcano.sh", "jobs", "get"), {}, "the API version 'volcano.sh'"),
        (("v1", "Pod", "get"), {}, "the resource 'Pod'"),
        (("v1", "*", "get"), {}, r"the resource '\*'"),
        (("v1", ["pods"], "get"), {}, r"the resource \['pods'\]"),
        (("v1", "pods"), {}, "no verb for pods"),
        (("v1", "pods", "*"), {}, r"the verb '\*'"),
        (("v1", "pods", ["get"]), {}, "an argument of its own"),
        (("v1", "pods", "get"), {"namespace": "a,b"}, "the namespace 'a,b'"),
        (("v1", "pods", "get"), {"name": "team/web"}, "the name 'team/web'"),
        (("v1", "pods", "create"), {"name": "web"}, "that verb without a name"),
    ],
)
def test_a_declaration_that_rbac_cannot_grant_narrowly_is_rejected(arguments, keywords, message):
    with pytest.raises(UsageError, match=message):
        Permission(*arguments, **keywords)
