"""Tests which pods count as the component that removes a start-up taint."""

import pytest
from testkit.live.manifests import a_node, a_pod

from berth.api.node import Node
from berth.api.pod import Pod
from berth.simulated.worlds.core_link import decoded
from berth.tools.explain.messages.startup_components import own_taints

CLOUD = "node.cloudprovider.kubernetes.io/uninitialized"
NOT_READY = "node.kubernetes.io/not-ready"
CILIUM = "node.cilium.io/agent-not-ready"
EFS = "efs.csi.aws.com/agent-not-ready"


def tainted(key, message="cni plugin not initialized"):
    node = a_node("n", taints=[{"key": key, "effect": "NoSchedule"}])
    node["status"]["conditions"] = [{"type": "Ready", "status": "False", "message": message}]
    return decoded(node, Node)


def daemon(name, image="main:1", **spec):
    pod = a_pod(f"{name}-x", **spec)
    pod["metadata"]["ownerReferences"] = [
        {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": name, "controller": True}
    ]
    pod["spec"]["containers"][0]["image"] = image
    return decoded(pod, Pod)


CASES = {
    "a cloud controller is known by its image": (CLOUD, daemon("infra", "r.io/acme-cloud-controller-manager:1"), True),
    "a CNI plugin waits for the cloud controller": (CLOUD, daemon("calico-node", hostNetwork=True), False),
    "a CNI plugin makes its node ready": (NOT_READY, daemon("kube-flannel", hostNetwork=True), True),
    "a CNI's controller needs the pod network": (NOT_READY, daemon("calico-kube-controllers"), False),
    "Cilium removes its own taint": (CILIUM, daemon("cilium"), True),
    "another image of Cilium's registry does not": (CILIUM, daemon("relay", "r.io/cilium/hubble-relay:1"), False),
    "a CSI driver removes its own taint": (EFS, daemon("efs-csi-node"), True),
    "another CSI driver does not": (EFS, daemon("ebs-csi-node"), False),
    "a taint may name its DaemonSet": ("readiness.k8s.io/scanner-ready", daemon("scanner"), True),
    "a dedicating taint is no start-up taint": ("example.com/scanner", daemon("scanner"), False),
}


@pytest.mark.parametrize(("key", "pod", "is_own"), CASES.values(), ids=CASES)
def test_only_the_component_that_removes_a_taint_owns_it(key, pod, is_own):
    assert [each.key for each in own_taints(pod, [tainted(key)])] == [key] * is_own


def test_a_cni_plugin_does_not_repair_a_node_that_is_down():
    assert not own_taints(daemon("kube-flannel", hostNetwork=True), [tainted(NOT_READY, "PLEG is not healthy")])


def test_the_taint_is_not_the_cause_if_another_node_is_open():
    assert not own_taints(daemon("acme-ccm"), [tainted(CLOUD), decoded(a_node("open"), Node)])
