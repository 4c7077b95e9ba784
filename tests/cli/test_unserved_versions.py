"""Commands on a cluster that is older than the served versions: they name their rules, and read its devices."""

import json

import pytest
from testkit.fakes.http_api import Answer, FakeServer
from testkit.live.device_claims import a_device_claim, a_device_class, a_pod_with, a_slice
from testkit.live.manifests import a_node
from testkit.servers.loop_thread import LoopThread

from berth.cli.main import main
from berth.simulated.sandbox.kubeconfig import write_kubeconfig

NOTE = "API server version 1.32.3 is older than the versions served here; acting as 1.34."
UNCHECKED = "Not checked, because the resourceclaims, resourceslices and deviceclasses are unknown"


def cluster_objects(version):
    """A node with one device, and a pod whose claim wants two, in the forms of *version*."""
    node = a_node("n1")
    node["status"]["nodeInfo"] = {"kubeletVersion": "v1.32.3-eks-1"}
    pod = a_pod_with("train", "gpus")
    claim = a_device_claim("gpus", count=2)
    fields = {"attributes": {"model": {"string": "a"}}}
    if version != "v1beta2":
        request = claim["spec"]["devices"]["requests"][0]
        request.update(request.pop("exactly"))
        fields = {"basic": fields}
    if version == "v1alpha2":
        pod["spec"]["resourceClaims"] = [{"name": "gpus", "source": {"resourceClaimName": "gpus"}}]
    device_class = a_device_class(expression='device.attributes["gpu.example.com"].model == "a"')
    devices = [claim, device_class, a_slice("n1", "gpu-0", **fields)]
    objects = [node, pod, *({**each, "apiVersion": f"resource.k8s.io/{version}"} for each in devices)]
    pod["metadata"]["namespace"] = "default"
    for number, each in enumerate(objects):
        each["metadata"]["uid"] = f"uid-{number}"
    return objects


@pytest.fixture
def old_cluster(tmp_path, monkeypatch):
    """Starts an API server of 1.32 that serves devices in one version, and makes it that of the kubeconfig."""
    thread = LoopThread("old-api-server")
    thread.start()
    running = []

    def start(version):
        server = FakeServer()
        server.on("GET", "/version", Answer(body={"major": "1", "minor": "32", "gitVersion": "v1.32.3-eks-1"}))
        for each in cluster_objects(version):
            root = "/api/v1" if each["apiVersion"] == "v1" else f"/apis/{each['apiVersion']}"
            plural = each["kind"].lower() + ("es" if each["kind"].endswith("s") else "s")
            server.on("GET", f"{root}/{plural}", Answer(body={"kind": f"{each['kind']}List", "items": [each]}))
        running.append(server.running())
        thread.call(running[0].__aenter__())
        write_kubeconfig(tmp_path / "kubeconfig", server.url)
        monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))

    yield start
    thread.call(running[0].__aexit__(None, None, None))
    thread.stop()


def output(capsys, *words):
    main(list(map(str, words)))
    return " ".join("".join(capsys.readouterr()).split())


def assert_devices_are_judged_or_named(text, version):
    assert "does not exist" not in text
    assert "No source has" not in text
    if "alpha" in version:
        assert UNCHECKED in text
    else:
        assert "gpus: not allocated, waits for its pod" in text
        assert "train waits" in text


@pytest.mark.sampled(all_slow=True)
@pytest.mark.parametrize("version", ["v1beta2", "v1beta1", "v1alpha3", "v1alpha2"])
def test_a_live_cluster_and_its_dump(old_cluster, capsys, tmp_path, version):
    old_cluster(version)
    dump = tmp_path / "now.jsonl.zst"
    assert NOTE in output(capsys, "dump", "--no-leader", "-o", dump)
    assert NOTE in output(capsys, "dump", dump, "-o", tmp_path / "again.jsonl.zst")
    for source in ("live", dump, tmp_path / "again.jsonl.zst"):
        text = output(capsys, "explain", "train", source, "--no-leader")
        assert NOTE in text
        assert_devices_are_judged_or_named(text, version)
    assert NOTE in output(capsys, "simulate", dump)
    assert "served" not in output(capsys, "explain", "train", dump, "--emulated-version=1.36")


@pytest.mark.parametrize("version", ["v1beta2", "v1beta1", "v1alpha3", "v1alpha2"])
def test_files(capsys, tmp_path, version):
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps(cluster_objects(version)), encoding="utf-8")
    text = output(capsys, "explain", "train", file)
    assert "The newest kubelet is version 1.32.3, and Berth supports 1.34 to 1.38; acting as 1.37." in text
    assert_devices_are_judged_or_named(text, version)
    assert (f"ResourceClaim of resource.k8s.io/{version}" in text) == ("alpha" in version)


def test_a_claim_of_v1beta1_gets_a_device_by_its_attributes(capsys, tmp_path):
    objects = cluster_objects("v1beta1")
    objects[2]["spec"]["devices"]["requests"][0]["count"] = 1
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps(objects), encoding="utf-8")
    assert "train fits, and would go to n1" in output(capsys, "explain", "train", file)
