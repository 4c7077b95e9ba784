"""The kinds of API objects that the scheduler reads.

Pods and nodes are always watched, and plugins read them from the node table. Other kinds are watched only if a plugin
lists them in its `kinds`. Plugins can register event handlers only for those other kinds.
"""

from typing import Final

from berth.api.dra import DeviceClass, DeviceTaintRule, ResourceClaim, ResourceSlice
from berth.api.node import Node
from berth.api.pod import Pod
from berth.api.policy import PodDisruptionBudget
from berth.api.storage import (
    CsiDriver,
    CsiNode,
    CsiStorageCapacity,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
    VolumeAttachment,
)
from berth.api.workloads import Namespace, ReplicaSet, ReplicationController, Service, StatefulSet
from berth.core.cluster.stores.objects import Kind

POD: Final = Kind("Pod", Pod, "v1", "pods", field_selector="status.phase!=Succeeded,status.phase!=Failed")
NODE: Final = Kind("Node", Node, "v1", "nodes")

NAMESPACE: Final = Kind("Namespace", Namespace, "v1", "namespaces")
SERVICE: Final = Kind("Service", Service, "v1", "services")
REPLICATION_CONTROLLER: Final = Kind("ReplicationController", ReplicationController, "v1", "replicationcontrollers")
REPLICA_SET: Final = Kind("ReplicaSet", ReplicaSet, "apps/v1", "replicasets", "apps/ReplicaSet")
STATEFUL_SET: Final = Kind("StatefulSet", StatefulSet, "apps/v1", "statefulsets", "apps/StatefulSet")

POD_DISRUPTION_BUDGET: Final = Kind("PodDisruptionBudget", PodDisruptionBudget, "policy/v1", "poddisruptionbudgets")

PERSISTENT_VOLUME: Final = Kind("PersistentVolume", PersistentVolume, "v1", "persistentvolumes", "PersistentVolume")
PERSISTENT_VOLUME_CLAIM: Final = Kind(
    "PersistentVolumeClaim", PersistentVolumeClaim, "v1", "persistentvolumeclaims", "PersistentVolumeClaim"
)
STORAGE_CLASS: Final = Kind(
    "StorageClass", StorageClass, "storage.k8s.io/v1", "storageclasses", "storage.k8s.io/StorageClass"
)
CSI_NODE: Final = Kind("CSINode", CsiNode, "storage.k8s.io/v1", "csinodes", "storage.k8s.io/CSINode")
CSI_DRIVER: Final = Kind("CSIDriver", CsiDriver, "storage.k8s.io/v1", "csidrivers", "storage.k8s.io/CSIDriver")
CSI_STORAGE_CAPACITY: Final = Kind(
    "CSIStorageCapacity",
    CsiStorageCapacity,
    "storage.k8s.io/v1",
    "csistoragecapacities",
    "storage.k8s.io/CSIStorageCapacity",
)
VOLUME_ATTACHMENT: Final = Kind(
    "VolumeAttachment", VolumeAttachment, "storage.k8s.io/v1", "volumeattachments", "storage.k8s.io/VolumeAttachment"
)

RESOURCE_CLAIM: Final = Kind(
    "ResourceClaim", ResourceClaim, "resource.k8s.io/v1", "resourceclaims", "resource.k8s.io/ResourceClaim"
)
RESOURCE_SLICE: Final = Kind(
    "ResourceSlice", ResourceSlice, "resource.k8s.io/v1", "resourceslices", "resource.k8s.io/ResourceSlice"
)
DEVICE_CLASS: Final = Kind(
    "DeviceClass", DeviceClass, "resource.k8s.io/v1", "deviceclasses", "resource.k8s.io/DeviceClass"
)
DEVICE_TAINT_RULE: Final = Kind(
    "DeviceTaintRule",
    DeviceTaintRule,
    "resource.k8s.io/v1",
    "devicetaintrules",
    "resource.k8s.io/DeviceTaintRule",
    older_versions=("resource.k8s.io/v1beta2", "resource.k8s.io/v1alpha3"),
)
