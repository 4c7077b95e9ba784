"""Lists which custom resources of well-known operators result in pods.

A table is needed because names and fields are unreliable. NVIDIA's ClusterPolicy starts DaemonSets and Kyverno's does
not. KServe's runtimes declare containers that only run once a model uses them. For an unlisted kind, the best heuristic
is whether the object has a pod template.
"""

from typing import Any, Final

from berth.api.job_operators import API_VERSIONS, CUSTOM_KINDS, OPERATORS
from berth.api.json_objects import JsonObject

# By API group, the kinds whose objects make an operator create pods at once. The group's other kinds create none.
_WITH_PODS: Final = {
    "acid.zalan.do": "postgresql",
    "agones.dev": "Fleet GameServer GameServerSet",
    "apps.kruise.io": "CloneSet StatefulSet DaemonSet BroadcastJob UnitedDeployment",
    "apps.openshift.io": "DeploymentConfig",
    "argoproj.io": "Application ApplicationSet ArgoCD EventBus EventSource Rollout Sensor Workflow Experiment",
    "ceph.rook.io": "CephCluster CephFilesystem CephNFS CephObjectStore CephRBDMirror CephFilesystemMirror",
    "elasticsearch.k8s.elastic.co": "Elasticsearch",
    "helm.cattle.io": "HelmChart",
    "helm.toolkit.fluxcd.io": "HelmRelease",
    "install.istio.io": "IstioOperator",
    "kafka.strimzi.io": "Kafka KafkaBridge KafkaConnect KafkaMirrorMaker2 KafkaNodePool",
    "keda.sh": "ScaledJob",
    "kibana.k8s.elastic.co": "Kibana",
    "kubevirt.io": "KubeVirt VirtualMachine VirtualMachineInstance VirtualMachineInstanceReplicaSet",
    "kustomize.toolkit.fluxcd.io": "Kustomization",
    "monitoring.coreos.com": "Alertmanager Prometheus PrometheusAgent ThanosRuler",
    "nvidia.com": "ClusterPolicy NVIDIADriver",
    "opentelemetry.io": "OpenTelemetryCollector OpAMPBridge TargetAllocator",
    "postgresql.cnpg.io": "Cluster Pooler",
    "rabbitmq.com": "RabbitmqCluster",
    "serving.knative.dev": "Configuration Revision Service",
    "serving.kserve.io": "InferenceGraph InferenceService LLMInferenceService LocalModelCache",
    "tekton.dev": "PipelineRun TaskRun",
    **{each.group: " ".join(kind.name for kind in each.kinds) for each in OPERATORS if not each.has_other_kinds},
}
# Groups, with their subgroups, whose objects create no lasting pods.
_WITHOUT_PODS: Final = (
    *("autoscaling.k8s.io", "bitnami.com", "cert-manager.io", "cilium.io", "external-secrets.io", "gatekeeper.sh"),
    *("internal.knative.dev", "istio.io", "karpenter.k8s.aws", "karpenter.sh", "kueue.x-k8s.io", "kyverno.io"),
    *("metallb.io", "nfd.k8s-sigs.io", "route.openshift.io", "secrets-store.csi.x-k8s.io", "security.openshift.io"),
    *("snapshot.storage.k8s.io", "source.toolkit.fluxcd.io", "traefik.containo.us", "traefik.io"),
)
# Single kinds, of groups whose other kinds are not known.
_SINGLE: Final = {
    **{(each.group, kind.name): True for each in OPERATORS if each.has_other_kinds for kind in each.kinds},
    ("kubeflow.org", "Notebook"): True,
    **{
        ("gateway.networking.k8s.io", kind): False  # a Gateway gets pods from some implementations only
        for kind in ("GatewayClass", "GRPCRoute", "HTTPRoute", "ReferenceGrant", "TCPRoute", "TLSRoute", "UDPRoute")
    },
    ("", "DeploymentConfig"): True,  # old manifests of OpenShift have it in the core group
    ("cloud.google.com", "BackendConfig"): False,
}


def job_reference(word: str, name: str) -> JsonObject | None:
    """Resolve a command-line kind such as ``rayjobs`` or ``lws`` to a reference to the object *name*.

    Return None if *word* is not the kind of a well-known job.
    """
    for kind, version in API_VERSIONS.items():
        if word.partition(".")[0] in (kind.lower(), f"{kind.lower()}s", *CUSTOM_KINDS[kind].short_names):
            return {"apiVersion": version, "kind": kind, "name": name}
    return None


def creates_pods(group: str, kind: str) -> bool | None:
    """Return whether an object of this custom kind makes an operator create pods, or None if the kind is unknown."""
    if group in _WITH_PODS:
        return kind in _WITH_PODS[group].split()
    if any(f".{group}".endswith(f".{each}") for each in _WITHOUT_PODS):
        return False
    return _SINGLE.get((group, kind))


def has_pod_template(obj: JsonObject) -> bool:
    """Return whether an object has the spec of a pod at any depth: ``containers``, of which one names an image."""
    parts: list[Any] = [obj.get("spec")]
    while parts:
        match parts.pop():
            case {"containers": [*containers]} if any(
                isinstance(each, dict) and "image" in each for each in containers
            ):
                return True
            case dict() as part:
                parts += part.values()
            case list() as part:
                parts += part
    return False
