"""The chart's CRDs, which a sync by Argo CD applies over those of Volcano or scheduler-plugins.

``tests/integration/test_definition_sync.py`` compares them with the originals on a real API server.
"""

import functools

import pytest
import yaml
from e2e import helm

ALL_DEFINITIONS = (
    "--set=podGroups.volcano=true,podGroups.coscheduling=true,quotas.from=ElasticQuota,topology.enabled=true"
)
GROUPS = "podgroups.scheduling.volcano.sh"
QUEUES = "queues.scheduling.volcano.sh"
NAMES = {
    GROUPS,
    QUEUES,
    "hypernodes.topology.volcano.sh",
    "podgroups.scheduling.x-k8s.io",
    "elasticquotas.scheduling.x-k8s.io",
}
BESIDE_VOLCANO = "--api-versions=batch.volcano.sh/v1alpha1"
AFTER_A_SYNC = "--api-versions=scheduling.volcano.sh/v1beta1,topology.volcano.sh/v1alpha1,scheduling.x-k8s.io/v1alpha1"

pytestmark = pytest.mark.slow


@functools.cache
def definitions(*flags):
    text = helm.render(helm.CHART, "berth", "kube-system", ALL_DEFINITIONS, "--show-only=templates/crd.yaml", *flags)
    return {each["metadata"]["name"]: each for each in yaml.load_all(text, yaml.CSafeLoader)}


def fields(schema, path):
    yield path, schema
    for name, inner in schema.get("properties", {}).items():
        yield from fields(inner, f"{path}.{name}")
    for key in schema.keys() & {"items", "additionalProperties"}:
        yield from fields(schema[key], f"{path}[]")


def all_fields(*flags):
    return {
        path: schema
        for name, definition in definitions(*flags).items()
        for version in definition["spec"]["versions"]
        for path, schema in fields(version["schema"]["openAPIV3Schema"], f"{name} ")
    }


def defaults(*flags):
    return {path: schema["default"] for path, schema in all_fields(*flags).items() if "default" in schema}


@pytest.mark.parametrize(
    "flags",
    [(AFTER_A_SYNC,), (AFTER_A_SYNC, BESIDE_VOLCANO), ("--set=crds.keep=false",)],
    ids=["after the first sync", "beside Volcano", "if Helm may delete them"],
)
def test_a_sync_prunes_no_definition(flags):
    options = {
        name: each["metadata"]["annotations"]["argocd.argoproj.io/sync-options"]
        for name, each in definitions(*flags).items()
    }
    assert options == dict.fromkeys(NAMES, "Prune=false")


def test_unknown_fields_are_kept_at_every_level():
    objects = {path: each for path, each in all_fields(AFTER_A_SYNC).items() if each.get("type") == "object"}
    keeping = {"x-kubernetes-preserve-unknown-fields", "additionalProperties"}
    assert {f"{name} .spec" for name in NAMES} <= objects.keys()
    assert [path for path, schema in objects.items() if not any(map(schema.get, keeping))] == []


SHARED_DEFAULTS = {
    f"{GROUPS} .spec.networkTopology.mode": "hard",
    f"{GROUPS} .spec.subGroupPolicy[].networkTopology.mode": "hard",
    f"{GROUPS} .spec.subGroupPolicy[].subGroupSize": 1,
    f"{GROUPS} .spec.subGroupPolicy[].minSubGroups": 0,
    f"{QUEUES} .spec.weight": 1,
    f"{QUEUES} .spec.dequeueStrategy": "traverse",
}


def test_beside_volcano_the_defaults_are_volcanos():
    assert defaults(AFTER_A_SYNC, BESIDE_VOLCANO) == SHARED_DEFAULTS | {f"{GROUPS} .spec.queue": "default"}


def test_without_volcano_a_queue_shows_open_and_a_group_leaves_the_queue_to_its_pods():
    assert defaults(AFTER_A_SYNC) == SHARED_DEFAULTS | {f"{QUEUES} .status": {}, f"{QUEUES} .status.state": "Open"}
