"""Sources and admission of worlds, against a real API server."""

import subprocess
from argparse import ArgumentParser
from pathlib import Path
from typing import Any

import pytest
from testkit.live.manifests import a_node, a_pod
from testkit.live.scene import Scene
from testkit.servers.client import collection_path, object_path
from testkit.servers.clusters import RealCluster
from testkit.worlds import a_workload, ended, waiting, world_of

from berth.api.pod import Pod
from berth.cli.flags.copy_options import copy_options
from berth.cli.flags.shared_flags import add_world_options
from berth.core.cluster.pods import PodInfo
from berth.simulated.worlds.core_link import decoded
from berth.simulated.worlds.snapshot import InputError, Snapshot
from berth.testing import an_object
from berth.tools.copies.reading import read_sources

pytestmark = pytest.mark.real


def read(cluster: RealCluster, source: str, *flags: str) -> Snapshot:
    parser = ArgumentParser()
    add_world_options(parser)
    return read_sources(copy_options(parser.parse_args([f"--kubeconfig={cluster.kubeconfig}", *flags]), [source]))


def test_lists_and_the_output_of_kubectl_give_the_same_pods(
    real_scene: Scene, real_cluster: RealCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("berth.tools.sources.live._PAGE", 2)
    for each in (a_node("n1"), a_pod("a", nodeName="n1"), a_pod("b"), a_pod("c", nodeSelector={"on": "1e3"})):
        real_scene.api.create(each)
    live = read(real_cluster, "live").objects
    for form in ("yaml", "json"):
        kubectl = [
            str(real_cluster.plane.assets / "kubectl"),
            f"--kubeconfig={real_cluster.kubeconfig}",
            f"--cache-dir={tmp_path}",
        ]
        (tmp_path / form).write_bytes(
            subprocess.check_output([*kubectl, "get", "nodes,pods,svc,ns,pc", "-A", "-o", form])
        )
        assert (
            world_of(*read(real_cluster, str(tmp_path / form)).objects).all("Pod")[2]["spec"]
            == world_of(*live).all("Pod")[2]["spec"]
        )
    assert waiting(ended(*live)) == ["c"]


def test_missing_rights_are_named(real_cluster: RealCluster) -> None:
    with pytest.raises(InputError, match=r'list all nodes and all pods.*"guest" cannot list'):
        read(real_cluster, "live", "--as=guest")
    notes = read(real_cluster, "live", "--as=system:kube-scheduler").notes
    assert any("You may not list" in each and "daemonsets" in each for each in notes)


def test_a_manifest_is_admitted_as_by_the_api_server(real_cluster: RealCluster) -> None:
    def facts(pod: Pod) -> Any:
        return PodInfo(pod).asked, pod.priority, pod.spec.node_selector, set(pod.spec.tolerations)

    limits = [{"type": "Container", "default": {"cpu": "300m"}}]
    scheduling = {"nodeSelector": {"vm": "yes"}, "tolerations": [{"key": "vm", "operator": "Exists"}]}
    rules = [
        an_object("v1", "Namespace", "ranged"),
        an_object("v1", "LimitRange", "range", namespace="ranged", spec={"limits": limits}),
        an_object(
            "node.k8s.io/v1",
            "RuntimeClass",
            "vm",
            handler="vm",
            overhead={"podFixed": {"cpu": "1"}},
            scheduling=scheduling,
        ),
    ]
    bare = {"name": "c", "image": "i"}
    limited = {**bare, "resources": {"limits": {"cpu": 0.5, "a.b/c": 1}}}
    specs = [
        {"containers": [bare], "priorityClassName": "system-cluster-critical"},
        {"containers": [limited], "runtimeClassName": "vm"},
        {"containers": [limited], "resources": {"limits": {"cpu": 2, "memory": "1Gi"}}},
    ]
    for each in rules:
        real_cluster.api.create(each)
    for spec in specs:
        pod = an_object("v1", "Pod", "p", namespace="ranged", spec=spec)
        real = real_cluster.api.post(collection_path(pod), pod, {"dryRun": "All"})
        assert facts(world_of(pod, *rules).waiting()[0]) == facts(decoded(real, Pod))
    for each in rules[1:]:
        real_cluster.api.delete(object_path(each))


def test_the_same_manifest_again_starts_no_rollout(real_cluster: RealCluster) -> None:
    container = {
        "name": "c",
        "image": "i",
        "args": [],
        "env": [
            {"name": "A", "value": ""},
            {"name": "B", "valueFrom": {"resourceFieldRef": {"resource": "limits.cpu"}}},
        ],
        "livenessProbe": {"grpc": {"port": 80}, "initialDelaySeconds": 0},
        "lifecycle": {"preStop": {"httpGet": {"port": 80}}},
    }
    volume = {"name": "v", "downwardAPI": {"items": [{"path": "p", "fieldRef": {"fieldPath": "metadata.labels"}}]}}
    empty = {"schedulerName": "", "nodeSelector": {}, "affinity": {}, "terminationGracePeriodSeconds": 0}
    manifest = a_workload(
        "Deployment", "app", replicas=0, pod={"containers": [container], "volumes": [volume], **empty}
    )
    real = real_cluster.api.post(collection_path(manifest), manifest, {"dryRun": "All"})
    assert world_of(real, manifest).all("Deployment")[0]["spec"] == real["spec"]
