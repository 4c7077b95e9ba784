"""The chart's CRDs, applied as Argo CD does over the real ones of the pinned Volcano and scheduler-plugins.

The objects are generated from the real schemas, so a field that a newly pinned release adds is tested too.
"""

import copy
import json
import subprocess
from http import HTTPStatus
from pathlib import Path

import pytest
import yaml
from e2e import gobuild, helm
from e2e.coscheduling.build import HERE as COSCHEDULING
from e2e.volcano.build import MANAGER
from testkit.servers.client import ApiError
from testkit.servers.clusters import RealCluster
from testkit.servers.controlplane import ControlPlane

# CI downloads neither project. tests/charts/test_definitions.py has the same rules.
pytestmark = [pytest.mark.repeated, pytest.mark.any_version, pytest.mark.timeout(300)]

CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
ALL_DEFINITIONS = (
    "--set=podGroups.volcano=true,podGroups.coscheduling=true,quotas.from=ElasticQuota,topology.enabled=true"
)
SYNCS = {
    "client-side": ("apply",),
    "server-side": ("apply", "--server-side", "--force-conflicts", "--field-manager=argocd-controller"),
    "by replacement": ("replace",),
}
NEW_FIELD = "ofALaterRelease"
SELECTORS = ("exactMatch", "regexMatch", "labelMatch")


@pytest.fixture(scope="module")
def originals():
    """The real definitions by name, each with one more field at every level, as a later release may have."""
    pins = COSCHEDULING / f"go-{gobuild.minors(COSCHEDULING)[-1]}.mod"
    command = ["go", "mod", "download", f"-modfile={pins}", "-json", "sigs.k8s.io/scheduler-plugins"]
    plugins = json.loads(subprocess.check_output(command, cwd=COSCHEDULING, env=gobuild.go_environment(pins)))["Dir"]
    files = [*MANAGER.sources().glob("config/crd/volcano/bases/*"), *Path(plugins).glob("config/crd/bases/*")]
    found = {}
    for file in files:
        if file.name.startswith(("scheduling.", "topology.volcano.")):
            definition = yaml.load(file.read_text("utf-8"), yaml.CSafeLoader)
            add_new_fields(version_of(definition)["schema"]["openAPIV3Schema"])
            found[definition["metadata"]["name"]] = definition
    return found


def version_of(definition):
    (version,) = definition["spec"]["versions"]
    return version


def add_new_fields(schema):
    for inner in schema.get("properties", {}).values():
        add_new_fields(inner.get("items", inner))
    if "properties" in schema:
        schema["properties"][NEW_FIELD] = {"type": "string"}


def example(schema, *, is_full):
    """A valid value. Unless *is_full*, it lacks the fields that have a default."""
    if "additionalProperties" in schema:
        return {"a": example(schema["additionalProperties"], is_full=is_full)}
    if "properties" in schema:
        wanted = {name: inner for name, inner in schema["properties"].items() if is_full or "default" not in inner}
        return {name: example(inner, is_full=is_full) for name, inner in wanted.items()}
    if "items" in schema:
        item = example(schema["items"], is_full=is_full)
        if isinstance(item, dict) and "selector" in item:  # a member of a HyperNode may have only one selector
            return [{**item, "selector": {key: item["selector"][key] for key in (one, NEW_FIELD)}} for one in SELECTORS]
        return [item]
    return scalar(schema)


def scalar(schema):
    if "enum" in schema:
        return schema["enum"][-1]
    if schema.get("x-kubernetes-int-or-string"):
        return "1500m"
    if schema.get("format") == "date-time":
        return "2026-01-02T03:04:05Z"
    return {"string": "a", "integer": 2, "boolean": False, "object": {}}[schema["type"]]


def mistyped(value, path=""):
    """Yield copies of *value* in which one field has a type that a Go client cannot decode, with that field's path."""
    if path:
        yield path, "text" if isinstance(value, bool) else True
    if isinstance(value, dict | list):
        for key in value.keys() - {NEW_FIELD} if isinstance(value, dict) else range(len(value)):
            for where, wrong in mistyped(value[key], f"{path}.{key}"):
                changed = copy.copy(value)
                changed[key] = wrong
                yield where, changed


class Kind:
    """The objects of one real definition."""

    def __init__(self, api, definition):
        spec = definition["spec"]
        version = version_of(definition)
        self.api = api
        self.name = definition["metadata"]["name"]
        self.schema = version["schema"]["openAPIV3Schema"]
        self.head = {"apiVersion": f"{spec['group']}/{version['name']}", "kind": spec["names"]["kind"]}
        namespace = "/namespaces/default" if spec["scope"] == "Namespaced" else ""
        self.path = f"/apis/{self.head['apiVersion']}{namespace}/{spec['names']['plural']}"
        self.status_suffix = "/status" if "status" in version["subresources"] else ""

    def wait_until_served(self):
        """The API server takes up a changed definition a moment after storing it."""
        stored = version_of(self.api.get(f"{CRDS}/{self.name}"))["schema"]["openAPIV3Schema"]
        line = json.dumps(stored["description"])
        self.api.wait_for(
            f"/openapi/v3/apis/{self.head['apiVersion']}", lambda it: line in json.dumps(it), deadline_s=60
        )
        self.api.wait_for(self.path, bool)

    def body(self, name, *, is_full=True):
        return example(self.schema, is_full=is_full) | self.head | {"metadata": {"name": name}}

    def create(self, prefix):
        """Create an object with all fields, and one that relies on the defaults. Return both as they are stored."""
        full = self.body(f"{prefix}-full")
        created = self.api.post(self.path, full)
        self.api.put(f"{self.path}/{prefix}-full{self.status_suffix}", created | {"status": full["status"]})
        sparse = self.body(f"{prefix}-sparse", is_full=False)
        del sparse["status"]
        self.api.post(self.path, sparse)
        return self.read(prefix)

    def read(self, prefix):
        return {size: self.api.get(f"{self.path}/{prefix}-{size}") | {"metadata": {}} for size in ("full", "sparse")}

    def touch(self, prefix):
        """Write the objects again, which makes pruning permanent."""
        for size in ("full", "sparse"):
            self.api.patch(f"{self.path}/{prefix}-{size}", {"metadata": {"labels": {"touched": "true"}}})

    def accepted_wrong_types(self, prefix):
        path = f"{self.path}/{prefix}-full"
        stored = self.api.get(path)
        accepted = []
        for part, suffix in (("spec", ""), ("status", self.status_suffix)):
            for where, wrong in mistyped({part: self.body("")[part]}):
                try:
                    self.api.put(path + suffix, stored | wrong, {"dryRun": "All"})
                except ApiError as error:
                    if error.status != HTTPStatus.UNPROCESSABLE_ENTITY:
                        raise
                else:
                    accepted.append(where)
        return accepted

    def interface(self):
        spec = self.api.get(f"{CRDS}/{self.name}")["spec"]
        (version,) = spec.pop("versions")
        return spec | {key: version.get(key) or None for key in ("name", "served", "storage", "subresources")}

    def columns(self):
        return {
            each["jsonPath"] for each in version_of(self.api.get(f"{CRDS}/{self.name}"))["additionalPrinterColumns"]
        }


def sync(cluster, arguments, cache):
    kubectl = [cluster.plane.assets / "kubectl", f"--kubeconfig={cluster.kubeconfig}", f"--cache-dir={cache}"]
    apis = subprocess.check_output([*kubectl, "api-versions"], text=True).split()
    flags = ALL_DEFINITIONS, f"--api-versions={','.join(apis)}", "--show-only=templates/crd.yaml"
    manifests = helm.render(helm.CHART, "berth", "kube-system", *flags)
    subprocess.run([*kubectl, *arguments, "--filename=-"], input=manifests, text=True, check=True)


@pytest.mark.parametrize("arguments", SYNCS.values(), ids=SYNCS)
def test_a_sync_changes_nothing_for_the_objects_and_their_controllers(arguments, originals, envtest_assets, tmp_path):
    with ControlPlane(envtest_assets) as plane:
        cluster = RealCluster(plane)
        api = cluster.api
        jobs = MANAGER.sources() / "config/crd/volcano/bases/batch.volcano.sh_jobs.yaml"
        for definition in (*originals.values(), yaml.load(jobs.read_text("utf-8"), yaml.CSafeLoader)):
            api.create(definition)
        api.wait_for("/apis/batch.volcano.sh/v1alpha1", bool)
        kinds = [Kind(api, definition) for definition in originals.values()]
        assert len(kinds) == 5
        before = {}
        for kind in kinds:
            kind.wait_until_served()
            before[kind] = kind.create("old"), kind.interface(), kind.columns()

        sync(cluster, arguments, tmp_path)

        for kind, (objects, interface, columns) in before.items():
            kind.wait_until_served()
            kind.touch("old")
            assert kind.read("old") == objects
            assert kind.create("new") == objects
            assert kind.accepted_wrong_types("old") == []
            assert kind.interface() == interface
            assert kind.columns() >= columns
