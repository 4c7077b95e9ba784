"""The kinds that a new embedded API server serves, for each minor version of Kubernetes.

`ServedResource` explains the attributes.
"""

from msgspec.structs import replace

from berth.core.config.releases import MINORS, in_force
from berth.simulated.apiserver.kinds import event_forms
from berth.simulated.apiserver.kinds.served_resources import ResourceTable, ServedResource

_ALL = ("all",)
_STATUS = ("status",)
_SCALED = ("scale", "status")

_CORE = (
    ServedResource(kind="Binding", plural="bindings", verbs=("create",)),
    ServedResource(
        kind="Pod",
        plural="pods",
        short_names=("po",),
        categories=_ALL,
        subresources=("attach", "binding", "eviction", "exec", "log", "portforward", "resize", "status"),
        generation=True,
        returns_deleted=True,
        graceful=True,
    ),
    ServedResource(
        kind="Node",
        plural="nodes",
        namespaced=False,
        short_names=("no",),
        subresources=_STATUS,
        status_on_create=True,
    ),
    ServedResource(
        kind="Namespace",
        plural="namespaces",
        namespaced=False,
        short_names=("ns",),
        subresources=("finalize", "status"),
        verbs=("create", "delete", "get", "list", "patch", "update", "watch"),
        returns_deleted=True,
    ),
    ServedResource(kind="Event", plural="events", short_names=("ev",), collection="events", create_on_update=True),
    ServedResource(kind="ConfigMap", plural="configmaps", short_names=("cm",)),
    ServedResource(kind="Secret", plural="secrets"),
    ServedResource(
        kind="Service",
        plural="services",
        short_names=("svc",),
        categories=_ALL,
        subresources=_STATUS,
        returns_deleted=True,
        create_on_update=True,
    ),
    ServedResource(
        kind="ServiceAccount",
        plural="serviceaccounts",
        short_names=("sa",),
        subresources=("token",),
        returns_deleted=True,
    ),
    ServedResource(kind="Endpoints", plural="endpoints", short_names=("ep",), create_on_update=True),
    ServedResource(
        kind="PersistentVolume",
        plural="persistentvolumes",
        namespaced=False,
        short_names=("pv",),
        subresources=_STATUS,
        returns_deleted=True,
    ),
    ServedResource(
        kind="PersistentVolumeClaim",
        plural="persistentvolumeclaims",
        short_names=("pvc",),
        subresources=_STATUS,
        returns_deleted=True,
    ),
    ServedResource(
        kind="ReplicationController",
        plural="replicationcontrollers",
        short_names=("rc",),
        categories=_ALL,
        subresources=_SCALED,
        generation=True,
    ),
    ServedResource(
        kind="ResourceQuota",
        plural="resourcequotas",
        short_names=("quota",),
        subresources=_STATUS,
        returns_deleted=True,
    ),
    ServedResource(kind="LimitRange", plural="limitranges", short_names=("limits",), create_on_update=True),
    ServedResource(kind="PodTemplate", plural="podtemplates", generation=True, returns_deleted=True),
)


def _workload(kind: str, plural: str, short: str) -> ServedResource:
    return ServedResource(
        group="apps",
        kind=kind,
        plural=plural,
        short_names=(short,),
        categories=_ALL,
        subresources=_STATUS if kind == "DaemonSet" else _SCALED,
        generation=True,
    )


_APPS = (
    _workload("Deployment", "deployments", "deploy"),
    _workload("ReplicaSet", "replicasets", "rs"),
    _workload("StatefulSet", "statefulsets", "sts"),
    _workload("DaemonSet", "daemonsets", "ds"),
    ServedResource(group="apps", kind="ControllerRevision", plural="controllerrevisions"),
    ServedResource(
        group="batch",
        kind="Job",
        plural="jobs",
        categories=_ALL,
        subresources=_STATUS,
        generation=True,
    ),
    ServedResource(
        group="batch",
        kind="CronJob",
        plural="cronjobs",
        short_names=("cj",),
        categories=_ALL,
        subresources=_STATUS,
        generation=True,
    ),
)

_POLICY = (
    ServedResource(
        group="policy",
        kind="PodDisruptionBudget",
        plural="poddisruptionbudgets",
        short_names=("pdb",),
        subresources=_STATUS,
        generation=True,
        unconditional_update=False,
    ),
    ServedResource(
        group="scheduling.k8s.io",
        kind="PriorityClass",
        plural="priorityclasses",
        namespaced=False,
        short_names=("pc",),
        generation=True,
    ),
    ServedResource(
        group="node.k8s.io", kind="RuntimeClass", plural="runtimeclasses", namespaced=False, create_on_update=True
    ),
    ServedResource(
        group="coordination.k8s.io",
        kind="Lease",
        plural="leases",
        unconditional_update=False,
        create_on_update=True,
    ),
    ServedResource(
        group="events.k8s.io",
        kind="Event",
        plural="events",
        short_names=("ev",),
        collection="events",
        create_on_update=True,
        to_stored=event_forms.to_core,
        from_stored=event_forms.from_core,
    ),
)


def _storage(
    kind: str,
    plural: str,
    short: tuple[str, ...] = (),
    subresources: tuple[str, ...] = (),
    *,
    unconditional: bool = False,
) -> ServedResource:
    return ServedResource(
        group="storage.k8s.io",
        kind=kind,
        plural=plural,
        namespaced=False,
        short_names=short,
        subresources=subresources,
        returns_deleted=True,
        unconditional_update=unconditional,
    )


_STORAGE = (
    _storage("StorageClass", "storageclasses", ("sc",), unconditional=True),
    _storage("CSINode", "csinodes"),
    _storage("CSIDriver", "csidrivers"),
    _storage("VolumeAttachment", "volumeattachments", (), _STATUS),
    _storage("VolumeAttributesClass", "volumeattributesclasses", ("vac",), unconditional=True),
    ServedResource(
        group="storage.k8s.io",
        kind="CSIStorageCapacity",
        plural="csistoragecapacities",
        unconditional_update=False,
    ),
)


def _device(
    kind: str, plural: str, *, namespaced: bool, status: bool = False, generation: bool = False, returns: bool = True
) -> ServedResource:
    return ServedResource(
        group="resource.k8s.io",
        kind=kind,
        plural=plural,
        namespaced=namespaced,
        subresources=_STATUS if status else (),
        generation=generation,
        returns_deleted=returns,
    )


_DEVICES = (
    _device("DeviceClass", "deviceclasses", namespaced=False, generation=True),
    _device("ResourceClaim", "resourceclaims", namespaced=True, status=True),
    _device("ResourceClaimTemplate", "resourceclaimtemplates", namespaced=True),
    _device("ResourceSlice", "resourceslices", namespaced=False, generation=True),
)
_DEVICE_TAINTS = _device(
    "DeviceTaintRule", "devicetaintrules", namespaced=False, status=True, generation=True, returns=False
)


def _rbac(kind: str, plural: str, *, namespaced: bool) -> ServedResource:
    group = "rbac.authorization.k8s.io"
    return ServedResource(group=group, kind=kind, plural=plural, namespaced=namespaced, create_on_update=True)


_RBAC = (
    _rbac("ClusterRole", "clusterroles", namespaced=False),
    _rbac("ClusterRoleBinding", "clusterrolebindings", namespaced=False),
    _rbac("Role", "roles", namespaced=True),
    _rbac("RoleBinding", "rolebindings", namespaced=True),
)


def _review(group: str, kind: str, plural: str, *, namespaced: bool = False) -> ServedResource:
    return ServedResource(group=group, kind=kind, plural=plural, namespaced=namespaced, verbs=("create",))


_REVIEWS = (
    _review("authentication.k8s.io", "TokenReview", "tokenreviews"),
    _review("authentication.k8s.io", "SelfSubjectReview", "selfsubjectreviews"),
    _review("authorization.k8s.io", "SubjectAccessReview", "subjectaccessreviews"),
    _review("authorization.k8s.io", "SelfSubjectAccessReview", "selfsubjectaccessreviews"),
    _review("authorization.k8s.io", "SelfSubjectRulesReview", "selfsubjectrulesreviews"),
    _review("authorization.k8s.io", "LocalSubjectAccessReview", "localsubjectaccessreviews", namespaced=True),
)

_DEFINITIONS = ServedResource(
    group="apiextensions.k8s.io",
    kind="CustomResourceDefinition",
    plural="customresourcedefinitions",
    namespaced=False,
    short_names=("crd", "crds"),
    categories=("api-extensions",),
    subresources=_STATUS,
    generation=True,
    unconditional_update=False,
)


def _grouping(kind: str, plural: str, version: str, *, status: bool = True) -> ServedResource:
    return ServedResource(
        group="scheduling.k8s.io",
        version=version,
        kind=kind,
        plural=plural,
        subresources=_STATUS if status else (),
        unconditional_update=False,
    )


# The resources that not all versions serve: a name, the version since which the row holds, and None after a removal.
_NEWER = (("DeviceTaintRule v1", "1.37", _DEVICE_TAINTS),)
_POD_GROUPS = (
    ("PodGroup v1alpha2", "1.36", _grouping("PodGroup", "podgroups", "v1alpha2")),
    ("PodGroup v1alpha2", "1.37", None),
    ("Workload v1alpha2", "1.36", _grouping("Workload", "workloads", "v1alpha2", status=False)),
    ("Workload v1alpha2", "1.37", None),
    ("PodGroup v1beta1", "1.37", _grouping("PodGroup", "podgroups", "v1beta1")),
    ("Workload v1beta1", "1.37", _grouping("Workload", "workloads", "v1beta1", status=False)),
    ("PodGroup v1alpha3", "1.37", _grouping("PodGroup", "podgroups", "v1alpha3")),
    ("Workload v1alpha3", "1.37", _grouping("Workload", "workloads", "v1alpha3", status=False)),
    ("CompositePodGroup v1beta1", "1.38", _grouping("CompositePodGroup", "compositepodgroups", "v1beta1")),
    ("CompositePodGroup v1alpha3", "1.37", _grouping("CompositePodGroup", "compositepodgroups", "v1alpha3")),
)


def built_in(minor: str, *, pod_groups: bool = False) -> ResourceTable:
    """Build the resource table of a new server.

    Args:
        minor: one of the served versions.
        pod_groups: whether the group API is served (off by default, as upstream).

    Raises:
        ValueError: another version.
    """
    if minor not in MINORS:
        raise ValueError(f"the embedded API server speaks {', '.join(MINORS)}, not {minor!r}")
    always = (*_CORE, *_APPS, *_POLICY, *_STORAGE, *_DEVICES, *_RBAC, *_REVIEWS, _DEFINITIONS)
    newer = in_force(minor, (*_NEWER, *_POD_GROUPS) if pod_groups else _NEWER).values()
    return ResourceTable(replace(resource, minor=minor) for resource in (*always, *newer))
