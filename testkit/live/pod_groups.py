"""Pod groups as JSON in all forms, and the flags that turn the built-in API on."""

import dataclasses
from pathlib import Path
from typing import Any, Self

import yaml
from testkit.live.manifests import a_pod
from testkit.servers.client import ApiClient, collection_path

from berth.api.json_objects import JsonObject

GROUP_LABEL = "scheduling.x-k8s.io/pod-group"
COSCHEDULING_PROFILE = {
    "plugins": {
        "multiPoint": {"enabled": [{"name": "Coscheduling"}]},
        "queueSort": {"enabled": [{"name": "Coscheduling"}], "disabled": [{"name": "*"}]},
    }
}
VOLCANO_PROFILE = {"plugins": {"multiPoint": {"enabled": [{"name": "VolcanoGangs"}]}}}
_CRD = Path(__file__).parents[2] / "deploy" / "podgroups-crd.yaml"
_VERSIONS = {"1.36": ("v1alpha2",), "1.37": ("v1beta1", "v1alpha3"), "1.38": ("v1beta1",)}
_GATES = {
    "1.36": ("GenericWorkload", "GangScheduling", "WorkloadAwarePreemption"),
    "1.37": ("GenericWorkload",),
    "1.38": ("GenericWorkload",),
}
_OPTIONAL_IN_ALL = ("TopologyAwareWorkloadScheduling", "DRAWorkloadResourceClaims")
_OPTIONAL = {
    "1.36": _OPTIONAL_IN_ALL,
    "1.37": (*_OPTIONAL_IN_ALL, "PodGroupPreemptionPolicy", "CompositePodGroup"),
    "1.38": (*_OPTIONAL_IN_ALL, "CompositePodGroup"),
}


@dataclasses.dataclass(frozen=True, slots=True)
class BuiltInGroups:
    """The PodGroups of `scheduling.k8s.io` in one Kubernetes minor."""

    minor: str = "1.37"

    @staticmethod
    def exist_in(minor: str) -> bool:
        return minor in _VERSIONS

    @classmethod
    def of(cls, api: ApiClient) -> Self:
        return cls("{major}.{minor}".format_map(api.get("/version")))

    @property
    def api_version(self) -> str:
        return f"scheduling.k8s.io/{_VERSIONS[self.minor][0]}"

    @property
    def path(self) -> str:
        return f"/apis/{self.api_version}/namespaces/default/podgroups"

    @property
    def composite_api_version(self) -> str:
        return f"scheduling.k8s.io/{_VERSIONS[self.minor][-1]}"

    @property
    def composites_path(self) -> str:
        return f"/apis/{self.composite_api_version}/namespaces/default/compositepodgroups"

    @property
    def condition_type(self) -> str:
        return "PodGroupScheduled" if self.minor == "1.36" else "PodGroupInitiallyScheduled"

    def gates(self, *more: str) -> tuple[str, ...]:
        """The gates of gangs and their preemption, and *more*."""
        return (*_GATES[self.minor], *more)

    def gates_flag(self, *more: str) -> str:
        return "--feature-gates=" + ",".join(f"{gate}=true" for gate in self.gates(*more))

    def apiserver_flags(self) -> list[str]:
        """The flags with which the API server serves every version and every field."""
        served = ",".join(f"scheduling.k8s.io/{version}=true" for version in _VERSIONS[self.minor])
        return [f"--runtime-config={served}", self.gates_flag(*_OPTIONAL[self.minor])]

    def group(
        self, name: str, min_count: int | None, *, topology_key: str = "", disrupt_all: bool = False, **spec: Any
    ) -> JsonObject:
        """A gang. If *min_count* is None, the policy is `basic`."""
        spec["schedulingPolicy"] = {"basic": {}} if min_count is None else {"gang": {"minCount": min_count}}
        if topology_key:
            spec["schedulingConstraints"] = {"topology": [{"key": topology_key}]}
        if disrupt_all:
            spec["disruptionMode"] = "PodGroup" if self.minor == "1.36" else {"all": {}}
        return _pod_group(self.api_version, name, spec)

    def join(self, pod: JsonObject, group: str) -> JsonObject:
        return {**pod, "spec": {**pod["spec"], "schedulingGroup": {"podGroupName": group}}}


class CustomGroups:
    """The PodGroups of the plugin Coscheduling. Their CRD has to be installed."""

    api_version = "scheduling.x-k8s.io/v1alpha1"
    path = f"/apis/{api_version}/namespaces/default/podgroups"

    def group(self, name: str, min_count: int, **spec: Any) -> JsonObject:
        return _pod_group(self.api_version, name, {"minMember": min_count, **spec})

    def join(self, pod: JsonObject, group: str) -> JsonObject:
        labels = {**pod["metadata"].get("labels", {}), GROUP_LABEL: group}
        return {**pod, "metadata": {**pod["metadata"], "labels": labels}}


class VolcanoGroups:
    """The PodGroups of the plugin VolcanoGangs. Their CRD has to be installed."""

    api_version = "scheduling.volcano.sh/v1beta1"
    path = f"/apis/{api_version}/namespaces/default/podgroups"

    def __init__(self, annotation: str = "scheduling.k8s.io/group-name") -> None:
        self.annotation = annotation

    def group(self, name: str, min_count: int, **spec: Any) -> JsonObject:
        return _pod_group(self.api_version, name, {"minMember": min_count, **spec})

    def queue(self, name: str, annotations: dict[str, str] | None = None, **spec: Any) -> JsonObject:
        metadata = {"name": name, "annotations": annotations or {}}
        return {"apiVersion": self.api_version, "kind": "Queue", "metadata": metadata, "spec": spec}

    def join(self, pod: JsonObject, group: str) -> JsonObject:
        annotations = {**pod["metadata"].get("annotations", {}), self.annotation: group}
        return {**pod, "metadata": {**pod["metadata"], "annotations": annotations}}


GroupForm = BuiltInGroups | CustomGroups | VolcanoGroups


def members(form: GroupForm, group: str, count: int, **fields: Any) -> list[JsonObject]:
    """The pods GROUP-0, GROUP-1 and so on. *fields* go to `a_pod`."""
    return [form.join(a_pod(f"{group}-{number}", **fields), group) for number in range(count)]


def install_crd(api: ApiClient) -> None:
    """Returns when the custom resource is served."""
    crd = yaml.safe_load(_CRD.read_text(encoding="utf-8"))
    if all(each["metadata"]["name"] != crd["metadata"]["name"] for each in api.items(collection_path(crd))):
        api.create(crd)
    api.wait_for(f"/apis/{CustomGroups.api_version}", lambda found: bool(found["resources"]))
    api.wait_for(CustomGroups.path, lambda _: True)


def refusal_of_bindings(pod_name: str) -> list[JsonObject]:
    """An admission policy that refuses to bind one pod. It takes effect about a second after its creation."""
    head = {"apiVersion": "admissionregistration.k8s.io/v1", "metadata": {"name": pod_name}}
    rule = {"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods/binding"]}
    check = {"expression": f"request.name != '{pod_name}'", "message": "this pod may not run"}
    policy = {"matchConstraints": {"resourceRules": [rule]}, "validations": [check]}
    binding = {"policyName": pod_name, "validationActions": ["Deny"]}
    return [
        {**head, "kind": "ValidatingAdmissionPolicy", "spec": policy},
        {**head, "kind": "ValidatingAdmissionPolicyBinding", "spec": binding},
    ]


def _pod_group(api_version: str, name: str, spec: JsonObject) -> JsonObject:
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": api_version, "kind": "PodGroup", "metadata": metadata, "spec": spec}
