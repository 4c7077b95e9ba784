"""The manual's rule for memory covers the benchmark's figures, and the chart's values follow the rule."""

import re

import pytest
import yaml
from e2e.helm import CHART

from berth.api.quantity import value

ROOT = CHART.parents[1]
MANUAL = (ROOT / "docs/operate/production.md").read_text("utf-8")
DEFAULTS = (CHART / "values.yaml").read_text("utf-8")
RESOURCES = yaml.safe_load(DEFAULTS)["resources"]
MOST_PODS = 150_000  # that Kubernetes supports


def needed_bytes(pods, *, has_gangs=False):
    ((base, per_pod),) = re.findall(r"\*\*(\w+) plus (\w+) for each pod\*\*", MANUAL)
    (for_gangs,) = re.findall(r"With gangs and quotas, add (\w+)", MANUAL)
    return value(base) + pods * value(per_pod) + has_gangs * value(for_gangs)


def number(text):
    return int(text.replace(" ", ""))


def test_the_rule_covers_the_measured_peaks():
    (line,) = re.findall(r".*the peak during a relist.*", (ROOT / "docs/about/benchmarks.md").read_text("utf-8"))
    small, large = ((number(pods), int(mib) << 20) for mib, pods in re.findall(r"(\d+) MiB for ([\d ]+) pods", line))
    per_pod = (large[1] - small[1]) / (large[0] - small[0])
    for pods in (0, MOST_PODS):
        assert small[1] + (pods - small[0]) * per_pod <= needed_bytes(pods)


def test_the_manuals_example_and_defaults_are_true():
    ((amount, pods),) = re.findall(r"such as (\w+) for ([\d ]+) pods", MANUAL)
    assert value(amount) >= needed_bytes(number(pods))
    assert f"requests {RESOURCES['requests']['memory']}, and sets a limit of {RESOURCES['limits']['memory']}" in MANUAL


@pytest.mark.parametrize("file", ["charts/berth/values.yaml", "examples/gpus/values.yaml"])
def test_a_request_holds_for_the_pods_that_its_comment_names(file):
    text = (ROOT / file).read_text("utf-8")
    values = yaml.safe_load(text)
    (pods,) = re.findall(r"for a cluster of up to ([\d ]+) pods", text)
    needed = needed_bytes(number(pods), has_gangs=bool(values["quotas"]["from"]))
    assert value(values["resources"]["requests"]["memory"]) >= needed


def test_the_limit_holds_for_the_largest_cluster():
    assert value(RESOURCES["limits"]["memory"]) >= needed_bytes(MOST_PODS, has_gangs=True)


def test_a_rollout_fits_on_a_single_small_node():
    free = value("1200Mi")  # of a node with 2 GiB, without the system's reservations and pods
    replicas = yaml.safe_load(DEFAULTS)["replicaCount"] + 1
    assert replicas * value(RESOURCES["requests"]["memory"]) <= free
