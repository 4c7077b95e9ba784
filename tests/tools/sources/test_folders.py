import json
import shutil

import pytest
import yaml
from testkit.worlds import a_workload

from berth.simulated.worlds.snapshot import InputError
from berth.tools.sources.files import read_files

POD = {"metadata": {"name": "a", "namespace": "default", "uid": "u"}, "spec": {"containers": [{"name": "c"}]}}
TYPED = {"apiVersion": "v1", "kind": "Pod", **POD}
WIDGET = "apiVersion: example.com/v1\nkind: Widget\nmetadata:\n  name: w\n"
APP = yaml.safe_dump(a_workload("Deployment", "app"))


@pytest.fixture
def folder(tmp_path):
    def write(files):
        for name, text in files.items():
            (tmp_path / "in" / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / "in" / name).write_text(text)
        return tmp_path / "in"

    return write


@pytest.mark.parametrize("form", ["zip", "tar", "gztar", "bztar", "xztar"])
def test_an_archive_is_read_as_its_folder(form, folder, tmp_path):
    path = folder({"b/pods.json": json.dumps(TYPED), "a/app.yaml": APP, "a/x.log": "{{", ".git/a.yaml": APP + "["})
    archive = shutil.make_archive(tmp_path / "bundle", form, path)
    packed = read_files([archive])
    plain = read_files([path])
    assert (packed.objects, len(packed.objects)) == (plain.objects, 2)
    assert packed.notes == plain.notes == ("Skipped: 1 other file (*.log).",)


def test_an_archive_that_is_cut_off_is_named(folder, tmp_path):
    path = folder({"a.yaml": APP.ljust(600_000), "b.yaml": APP.ljust(600_000)})
    shutil.make_archive(tmp_path / "a", "tar", path)
    (tmp_path / "cut.tar").write_bytes((tmp_path / "a.tar").read_bytes()[:9000])
    with pytest.raises(InputError, match=r"cut\.tar: the archive cannot be read"):
        read_files([tmp_path / "cut.tar"])


@pytest.mark.parametrize("name", ["pods/default.json", "kube-system/pods.json", "config/pod/default/a.json"])
@pytest.mark.parametrize("content", [POD, [POD], {"metadata": {}, "items": [POD]}])
def test_the_path_tells_the_kind_of_objects_without_one(name, content, folder):
    assert read_files([folder({name: json.dumps(content)})]).objects == [TYPED]


@pytest.mark.parametrize(("link", "kinds"), [("/api/v1", ["Pod"]), ("/apis/example.com/v1", [])])
def test_a_link_tells_the_kind_before_the_path(link, kinds, folder):
    pod = POD | {"metadata": POD["metadata"] | {"selfLink": f"{link}/namespaces/default/pods/a"}}
    assert [each["kind"] for each in read_files([folder({"nodes.json": json.dumps([pod])})]).objects] == kinds


NOT_NEEDED = {
    "a redacted value": (WIDGET + "spec: ***HIDDEN***", "in/w.yaml:5"),
    "one that refers to a needed kind": (WIDGET + "  owner:\n    kind: Pod\nspec: ***", "in/w.yaml:7"),
    "one that is called like a needed kind": (WIDGET.replace("Widget", "Node") + "spec: ***", "in/w.yaml:5"),
    "a number as an annotation": (WIDGET + "  annotations: {size: 0}", "metadata.annotations.size of Widget w at"),
    "a number as a name": (WIDGET.replace("name: w", "name: 7"), "metadata of Widget at in/w.yaml:1"),
    "a secret": ("apiVersion: v1\nkind: Secret\nmetadata: {name: s}\ndata: {pin: 54321}", "data.pin of Secret"),
}


@pytest.mark.parametrize(("text", "name"), NOT_NEEDED.values(), ids=NOT_NEEDED)
def test_an_error_in_a_kind_that_is_not_needed_gets_a_note(text, name, folder):
    snapshot = read_files([folder({"w.yaml": text, "pod.json": json.dumps(TYPED)})])
    (note,) = snapshot.notes
    assert snapshot.objects == [TYPED]
    assert note.startswith(f"Skipped: 1 invalid part that scheduling does not need ({name}")
    assert "54321" not in note


def test_a_broken_custom_workload_counts_as_not_simulated(folder):
    snapshot = read_files([folder({"w.yaml": WIDGET + "spec:\n  replicas: ***"})])
    assert [each.name for each in snapshot.skipped if each.hides_pods] == ["one at in/w.yaml:6"]


REFUSED = {
    "a workload": ({"a.yaml": f"{WIDGET}---\n{APP}x: ***HIDDEN***"}, r"a\.yaml:\d+: .*redacted value"),
    "a list that is cut off": ({"pods/a.json": json.dumps([POD])[:-9]}, r"a\.json:\d: .*cut off"),
    "an internal form": ({"nodes.json": '{\n "selfLink": "/api/v1/nodes", "Items": []}'}, "old releases of kubectl"),
    "no version": ({"a.yaml": "kind: Pod\nmetadata: {name: a}"}, r"a\.yaml:1: .*apiVersion"),
    "a chart": ({"Chart.yaml": "name: a", "templates/a.yaml": "{{ include 'a' . }}"}, "in: .*got a Helm chart"),
}


@pytest.mark.parametrize(("files", "error"), REFUSED.values(), ids=REFUSED)
def test_invalid_input_that_would_lose_pods_is_an_error(files, error, folder):
    with pytest.raises(InputError, match=error):
        read_files([folder(files)])


@pytest.mark.parametrize(
    ("fields", "hides_pods"),
    [("resources: [app.yaml]", False), ("resources: [../base]", True), ("replicas: [{name: app, count: 9}]", True)],
)
def test_a_kustomization_is_named(fields, hides_pods, folder):
    (skipped,) = read_files([folder({"kustomization.yaml": fields, "app.yaml": APP})]).skipped
    assert (skipped.name, skipped.hides_pods) == ("in/kustomization.yaml", hides_pods)


def test_the_patch_of_a_kustomization_is_no_object(folder):
    files = {"kustomization.yaml": "patches: [{path: ./more.yaml}]", "more.yaml": APP.replace("app", "other")}
    assert [each["metadata"]["name"] for each in read_files([folder(files | {"app.yaml": APP})]).objects] == ["app"]


def test_two_forms_of_one_workload_get_a_note(folder):
    files = {"dev/app.yaml": APP, "prod/app.yaml": yaml.safe_dump(a_workload("Deployment", "app", replicas=9))}
    assert read_files([folder(files)]).notes[0].endswith("the last updates the others: Deployment default/app.")
