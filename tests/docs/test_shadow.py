"""The examples, the ClusterRole and the Job of the page on `berth shadow` fit the command."""

import re

import pytest
import yaml
from hack.pages.parts.commands import PARSERS
from hack.pages.parts.markdown import DOCS
from testkit.builders.versioned import configuration, features
from testkit.shadow.replay import config, replay

from berth.core.cluster.stores.kinds import NODE, POD
from berth.core.config.releases import MINORS
from berth.core.scheduler import Scheduler
from berth.tools.shadow.report_text import report_text

EXAMPLES = DOCS.parent / "examples" / "shadow"
CAPTURED = DOCS.parent / "tests/tools/shadow/captured"
PACK = DOCS.parent / "src/berth/tools/sources/example_files/pack.yaml"


def watched_permissions(minor):
    scheduler = Scheduler(configuration(minor, None), features(minor))
    return {
        (verb, kind.group_version.rpartition("/")[0], kind.plural)
        for kind in (NODE, POD, *scheduler.kinds)
        for verb in ("list", "watch")
    }


def test_the_role_grants_exactly_the_watches_of_the_supported_versions():
    role = yaml.safe_load((EXAMPLES / "role.yaml").read_text("utf-8"))
    granted = {
        (verb, group, resource)
        for rule in role["rules"]
        for verb in rule["verbs"]
        for group in rule["apiGroups"]
        for resource in rule["resources"]
    }
    assert granted == set().union(*map(watched_permissions, MINORS))


def test_the_configurations_for_providers_load_and_pack_pods():
    page = (DOCS / "tools" / "shadow.md").read_text("utf-8")
    names = re.findall(r"`examples/shadow/configs/(\S+)`", page)
    assert names == ["gke.yaml", "openshift.yaml"]
    for name in names:
        args = config(EXAMPLES / "configs" / name).config.profiles[-1].args_by_plugin()["NodeResourcesFit"]
        assert args.scoring_strategy.type == "MostAllocated"


@pytest.mark.slow
def test_the_command_prints_the_examples_for_captured_traffic():
    page = (DOCS / "tools" / "shadow.md").read_text("utf-8")
    examples = re.findall(r"```console\n\$ berth shadow .*?\n(.*?)```", page, re.DOTALL)
    reports = (
        replay(CAPTURED / "controllers-no-default-spreading.jsonl.gz"),
        replay(CAPTURED / "ordinary.jsonl.gz", "default", PACK),
    )
    for example, report in zip(examples, reports, strict=True):
        assert example.replace("…\n", "") in "\n".join(report_text(report))


def test_the_command_of_the_job_is_well_formed():
    *_, job = yaml.safe_load_all((EXAMPLES / "job.yaml").read_text("utf-8"))
    (container,) = job["spec"]["template"]["spec"]["containers"]
    command, *flags = container["args"]
    assert PARSERS[command]().parse_known_args(flags)[1] == []
