"""The chart takes all values that the manual prints, and makes a scheduler of them that can start."""

import re
import shlex
from itertools import pairwise

import pytest
import yaml
from e2e import helm
from hack.pages.parts.markdown import CHART, DOCS
from testkit.builders.config import faults_of

PAGES = {
    str(page.relative_to(DOCS.parent)): page.read_text("utf-8").replace("\\\n", "")
    for page in (DOCS.parent / "README.md", *sorted(DOCS.rglob("*.md")))
}
# A block with a title that is not a file of values belongs to another program, or is tested as that file.
BLOCK = re.compile(r'^```yaml(?: title="\S+/values.yaml")?\n(.*?)^```', re.MULTILINE | re.DOTALL)
COMMAND = re.compile(r"^helm (?:install|upgrade) (.*?)(?:<<EOF\n((?s:.*?))\nEOF)?$", re.MULTILINE)
INLINE = re.compile(r"`--set ([\w.]+=\S+)`")
# Blocks without a kind that begin so are parts of a configuration file, of a pod, or of a RayCluster.
NOT_VALUES = {"profiles", "extenders", "spec", "workerGroupSpecs"}


def values_in(document):
    """The values in a YAML document; None if it has none."""
    if document.get("kind") == "Application":
        return document["spec"]["source"]["helm"]["valuesObject"]
    if document.get("kind") == "HelmRelease":
        return document["spec"]["values"]
    return None if "kind" in document or document.keys() <= NOT_VALUES else document


def printed_on(text):
    """Each set of values of a page, as a file's content and flags."""
    for block in BLOCK.findall(text):
        yield from ((values, []) for values in map(values_in, yaml.safe_load_all(block)) if values)
    for line, given in COMMAND.findall(text):
        words = shlex.split(line)
        flags = [f"{flag}={value}" for flag, value in pairwise(words) if flag in ("--set", "--set-json")]
        if flags or given:
            yield yaml.safe_load(given) or {}, flags
    yield from (({}, [f"--set={value}"]) for value in INLINE.findall(text))


CASES = [pytest.param(*each, id=page) for page, text in PAGES.items() for each in printed_on(text)]
CASES += [
    pytest.param(values_in(yaml.safe_load(file.read_text("utf-8"))), [], id=file.name)
    for file in sorted((DOCS.parent / "examples" / "gitops").glob("*.yaml"))
]


@pytest.mark.sampled
@pytest.mark.parametrize(("values", "flags"), CASES)
def test_the_values_give_a_valid_configuration_with_the_right_profile(values, flags, tmp_path):
    (tmp_path / "values.yaml").write_text(yaml.safe_dump(values), "utf-8")
    rendered = helm.render(CHART, "berth", "kube-system", f"--values={tmp_path / 'values.yaml'}", *flags)
    [data] = [each["data"] for each in yaml.safe_load_all(rendered) if each and "config.yaml" in each.get("data", ())]
    config = yaml.safe_load(data["config.yaml"])
    assert faults_of(config) == []
    names = {profile["schedulerName"] for profile in config["profiles"]} & {"berth", "default-scheduler"}
    assert names == {"default-scheduler" if "mode=replacement" in " ".join(flags) else "berth"}


def test_each_form_of_values_is_found():
    found = str([case.values for case in CASES])
    for word in ("volcanoProfile': True", "MostAllocated", "rbac.explainers", "podGroups.kueue", "{'registry'"):
        assert word in found
