import gzip
import io
import json
from pathlib import Path

import pytest
import yaml
from testkit.worlds import a_workload, ended

from berth.api.json_objects import without
from berth.simulated.worlds.simulated_cluster import SimulatedCluster
from berth.simulated.worlds.snapshot import InputError
from berth.testing import a_node
from berth.testing.world_config import world_config
from berth.tools.sources.files import read_files

PODS = [{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "default"}} for name in "ab"]
LIST = {"apiVersion": "v1", "kind": "List", "items": PODS, "metadata": {"resourceVersion": ""}}
TEXT = yaml.safe_dump_all(PODS)
HELM_TEST = "apiVersion: v1\nkind: Pod\nmetadata: {name: t, annotations: {helm.sh/hook: test}}\n"
LOG = "==== START logs for container c of pod default/a ====\n{\0 kind: Pod==== END logs for container c ===="
FORMS = {
    "documents": TEXT.encode(),
    "a list": yaml.safe_dump(LIST).encode(),
    "JSON with tabs": json.dumps(LIST, indent="\t").encode(),
    "JSON lines": "\n".join(map(json.dumps, PODS)).encode(),
    "a JSON array": json.dumps(PODS).encode(),
    "a raw list": json.dumps(
        LIST | {"kind": "PodList", "items": [without(it, "kind", "apiVersion") for it in PODS]}
    ).encode(),
    "Notepad": TEXT.replace("\n", "\r\n").encode("utf-8-sig"),
    "PowerShell": json.dumps(LIST).encode("utf-16"),
    "Latin-1": f"# Größe\n{TEXT}".encode("latin-1"),
    "cluster-info dump": f"{json.dumps(PODS[0])}\n{LOG}\n{json.dumps(PODS[1])}\n{LOG[:70]}".encode(),
    "cluster-info dump in YAML": TEXT.replace("---", f"{LOG}\n---").encode(),
    "helm install --dry-run": f"NAME: a\nHOOKS:\n---\n{HELM_TEST}MANIFEST:\n---\n{TEXT}NOTES:\n1. a: b: c".encode(),
    "a chart from a registry": f"Pulled: example.com/a:1\nDigest: sha256:00\n---\n{TEXT}".encode(),
    "a warning of kubectl": f"Warning: v1 Endpoints is deprecated\n{json.dumps(LIST)}".encode(),
    "gzip": gzip.compress(TEXT.encode()),
    "Helm": f"---\n# Source: empty.yaml\n---\n{TEXT.replace('default', '')}---\n{HELM_TEST}".encode(),
}
POD = "apiVersion: v1\nkind: Pod\nmetadata: {name: a%s}\nspec: {containers: [{name: c, image: i, %s}]}\n"
BOMB = "a0: &a0 [x]\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}, *a{n}]\n" for n in range(40))


@pytest.mark.parametrize("form", FORMS)
def test_each_form_gives_the_same_objects(form: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "pods.yaml").write_bytes(FORMS[form])
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(FORMS[form])))
    for source in (tmp_path / "pods.yaml", tmp_path, "-"):
        assert read_files([str(source)]).objects == PODS


def test_a_support_bundle_may_have_other_files_and_the_same_pod_twice(tmp_path: Path) -> None:
    objects = ended(a_node(), a_workload("Deployment", "app")).snapshot().objects
    files = {
        "namespaces/default/core/all.yaml": yaml.safe_dump(LIST | {"items": objects}),
        "namespaces/default/pods/app/app.yaml": yaml.safe_dump_all(it for it in objects if it["kind"] == "Pod"),
        "namespaces/empty/core/pods.yaml": "apiVersion: v1\nkind: PodList\nitems: null\n",
        "namespaces/default/pods/app/logs/current.log": "{{ apiVersion",
        "etcd_info/health.json": "no JSON: [",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    world = ended(*read_files([tmp_path]).objects)
    assert (len(world.all("Pod")), world.history) == (1, [])


def test_workloads_that_were_exported_without_pods_are_created(tmp_path: Path) -> None:
    objects = ended(a_node(), a_workload("Deployment", "app", replicas=2)).snapshot().objects
    (tmp_path / "a.json").write_text(json.dumps([each for each in objects if each["kind"] != "Pod"]))
    assert len(ended(*read_files([tmp_path]).objects).cluster.placed_pods()) == 2


@pytest.mark.sampled(all_in_ci=True)
@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("NAME READY\nweb 1/1\n", "1: want a Kubernetes object, as from kubectl get -o yaml"),
        ("a: b\nc: {{ .Values.c }}\n", "2: not valid YAML.*helm template"),
        ('{"kind":\n"List", "items": [}', "2: not valid YAML or JSON"),
        ("", " .*empty"),
        ("Name:         web\nLabels:  a: b: c", "1: .*kubectl describe"),
        ("<!DOCTYPE html>", "1: .*a web page"),
        ('{"kind": "List",\n"items": [{"kind": "Po', "2: .*cut off"),
        ("a: b\n{{- if .Values.c }}\nc: d\n", "\\d: .*helm template"),
        ("apiVersion: kustomize.config.k8s.io/v1beta1\nresources: [a]", "1: .*kubectl kustomize"),
        ("apiVersion: app/v1\nkind: Deploymnet\nmetadata: {name: a}", "1: .*want Deployment of apps/v1"),
        ("a:\n\tb: c", "2: .*not tabs"),
        (HELM_TEST * 2, "5: .*want a line with --- between"),
        (TEXT.replace("Pod", "pod"), "1: v1 has no kind pod: want Pod of v1"),
        (TEXT.replace("Pod", "\uff30\uff4f\uff44"), "1: .*want Pod of v1"),
        ("kind: KubeSchedulerConfiguration", "1: .*--config"),
        (
            POD % ("", "resources: {requests: {cpu: 2 cores}}"),
            r"1: Pod default/a: spec.containers\[0\].*cpu: .*'2 cores'",
        ),
        (POD % (", uid: u", "resources: {requests: {memory: 1GB}}"), "1: Pod default/a: .*memory: .*'1GB'"),
        ("\n\n" + POD % (", labels: {v: 1}", ""), "3: Pod default/a: metadata.labels.v: .*string, got 1"),
        pytest.param("[" * 5000, "1: .*nest", id="deep"),
        pytest.param(BOMB, ".*aliases stand for more", id="aliases"),
    ],
)
def test_an_error_names_place_rule_and_value(text: str, error: str, tmp_path: Path) -> None:
    (tmp_path / "a.yaml").write_text(text)
    with pytest.raises(InputError, match=rf"a\.yaml:{error}"):
        SimulatedCluster(read_files([tmp_path / "a.yaml"]), world_config((), {}, None, None, {}))


def test_gzip_data_that_passes_the_checksum_of_a_tar_header_is_no_archive(tmp_path):
    data = bytearray(gzip.compress(TEXT.encode().ljust(2**20), mtime=0))
    assert not any(data[148:156])  # tar reads this as a checksum of 0, and allows a sum of signed bytes
    lacking = -256 - sum(memoryview(data[:512]).cast("b"))
    for index in range(4, 10):  # the time, and two fields that readers ignore
        old = int.from_bytes(data[index : index + 1], signed=True)
        new = max(-128, min(127, old + lacking))
        data[index] = new % 256
        lacking -= new - old
    assert lacking == 0
    (tmp_path / "a.gz").write_bytes(data)
    assert read_files([tmp_path / "a.gz"]).objects == PODS
