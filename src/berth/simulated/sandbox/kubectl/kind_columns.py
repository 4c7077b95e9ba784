"""The columns of `kubectl get` for built-in kinds. Pods are in `pod_columns`.

Source: k8s pkg/printers/internalversion/printers.go.
"""

from collections.abc import Callable
from datetime import datetime
from typing import Any, Final

import msgspec

from berth.api.json_objects import JsonObject, items, parse_time, section
from berth.simulated.controllers.volumes import class_name_of
from berth.simulated.sandbox.kubectl.ages import human, since

_ACCESS_MODES: Final = {
    "ReadWriteOnce": "RWO",
    "ReadOnlyMany": "ROX",
    "ReadWriteMany": "RWX",
    "ReadWriteOncePod": "RWOP",
}
_ROLE_PREFIX: Final = "node-role.kubernetes.io/"


class TableColumn(msgspec.Struct, frozen=True):
    """One column in the output of `kubectl get`.

    Attributes:
        name: heading.
        cell: computes the value from the stored object and the current time.
        type: `string`, `integer`, `boolean` or `date`.
        wide: whether only `-o wide` shows it.
    """

    name: str
    cell: Callable[[JsonObject, datetime], Any]
    type: str = "string"
    wide: bool = False

    def definition(self) -> JsonObject:
        """The column as a `TableColumnDefinition`."""
        return {
            "name": self.name,
            "type": self.type,
            "format": "name" if self.name == "Name" else "",
            "description": "",
            "priority": 1 if self.wide else 0,
        }


def at(path: str, missing: Any = "") -> Callable[[JsonObject, datetime], Any]:
    """Make the function that reads a cell's value at a path such as `spec.nodeName`."""
    names = path.split(".")

    def cell(obj: JsonObject, _: datetime) -> Any:
        value: Any = obj
        for name in names:
            value = value.get(name) if isinstance(value, dict) else None
        return missing if value in (None, "") else value

    return cell


def age(obj: JsonObject, now: datetime) -> str:
    return since(obj["metadata"].get("creationTimestamp"), now)


NAME: Final = TableColumn("Name", at("metadata.name"))
AGE: Final = TableColumn("Age", age)


def _counted(name: str, path: str) -> TableColumn:
    return TableColumn(name, at(path, 0), type="integer")


def _size(path: str) -> Callable[[JsonObject, datetime], int]:
    read = at(path, ())
    return lambda obj, now: len(read(obj, now))


def _containers(obj: JsonObject) -> list[JsonObject]:
    return items(section(section(section(obj, "spec"), "template"), "spec"), "containers")


def _template_columns(selector: Callable[[JsonObject, datetime], Any] | None) -> tuple[TableColumn, ...]:
    shown = (
        TableColumn("Containers", lambda obj, _: ",".join(each["name"] for each in _containers(obj)), wide=True),
        TableColumn("Images", lambda obj, _: ",".join(each["image"] for each in _containers(obj)), wide=True),
    )
    return shown if selector is None else (*shown, TableColumn("Selector", selector, wide=True))


def _label_text(labels: JsonObject) -> str:
    return ",".join(f"{key}={value}" for key, value in sorted(labels.items())) or "<none>"


def _selector_text(obj: JsonObject, _: datetime) -> str:
    selector = section(section(obj, "spec"), "selector")
    terms = [f"{key}={value}" for key, value in sorted(section(selector, "matchLabels").items())]
    for expression in items(selector, "matchExpressions"):
        values = ",".join(sorted(items(expression, "values")))
        key = expression["key"]
        operator = expression["operator"]
        if operator in ("In", "NotIn"):
            terms.append(f"{key} {operator.lower()} ({values})")
        else:
            terms.append(key if operator == "Exists" else f"!{key}")
    return ",".join(terms) or "<none>"


def _plain_selector(obj: JsonObject, _: datetime) -> str:
    return _label_text(section(section(obj, "spec"), "selector"))


def _ready(wanted: str) -> Callable[[JsonObject, datetime], str]:
    ready = at("status.readyReplicas", 0)
    total = at(wanted, 0)
    return lambda obj, now: f"{ready(obj, now)}/{total(obj, now)}"


def _phase(obj: JsonObject, now: datetime) -> str:
    return "Terminating" if "deletionTimestamp" in obj["metadata"] else str(at("status.phase")(obj, now))


def _modes(path: str) -> Callable[[JsonObject, datetime], str]:
    read = at(path, ())
    return lambda obj, now: ",".join(_ACCESS_MODES.get(mode, mode) for mode in read(obj, now))


def _claim_of(obj: JsonObject, _: datetime) -> str:
    claim = section(section(obj, "spec"), "claimRef")
    return f"{claim.get('namespace', '')}/{claim.get('name', '')}" if claim else ""


def _node_status(obj: JsonObject, _: datetime) -> str:
    ready = [each for each in items(section(obj, "status"), "conditions") if each["type"] == "Ready"]
    words = ["Ready" if each["status"] == "True" else "NotReady" for each in ready[-1:]] or ["Unknown"]
    if section(obj, "spec").get("unschedulable"):
        words.append("SchedulingDisabled")
    return ",".join(words)


def _node_roles(obj: JsonObject, _: datetime) -> str:
    labels = section(obj["metadata"], "labels")
    roles = {key.removeprefix(_ROLE_PREFIX) for key in labels if key.startswith(_ROLE_PREFIX)}
    roles.add(labels.get("kubernetes.io/role", ""))
    return ",".join(sorted(roles - {""})) or "<none>"


def _address(kind: str) -> Callable[[JsonObject, datetime], str]:
    def cell(obj: JsonObject, _: datetime) -> str:
        addresses = items(section(obj, "status"), "addresses")
        return next((each["address"] for each in addresses if each["type"] == kind), "<none>")

    return cell


def _kernel(obj: JsonObject, _: datetime) -> str:
    info = section(section(obj, "status"), "nodeInfo")
    version = info.get("kernelVersion") or "<unknown>"
    architecture = info.get("architecture")
    return f"{version} ({architecture})" if architecture else str(version)


def _event_first_seen(obj: JsonObject, now: datetime) -> str:
    return since(obj.get("firstTimestamp") or obj.get("eventTime"), now)


def _event_last_seen(obj: JsonObject, now: datetime) -> str:
    if series := obj.get("series"):
        return since(series.get("lastObservedTime"), now)
    return since(obj["lastTimestamp"], now) if obj.get("lastTimestamp") else _event_first_seen(obj, now)


def _event_object(obj: JsonObject, _: datetime) -> str:
    target = section(obj, "involvedObject")
    kind = target.get("kind", "").lower()
    name = target.get("name")
    return f"{kind}/{name}" if name else kind


def _event_source(obj: JsonObject, _: datetime) -> str:
    source = section(obj, "source")
    component = source.get("component") or obj.get("reportingComponent", "")
    instance = source.get("host") or obj.get("reportingInstance", "")
    return f"{component}, {instance}" if instance else component


def _event_count(obj: JsonObject, _: datetime) -> int:
    return section(obj, "series").get("count") or obj.get("count") or 1


def _job_status(obj: JsonObject, _: datetime) -> str:
    true = {each["type"] for each in items(section(obj, "status"), "conditions") if each["status"] == "True"}
    for kind in ("Complete", "Failed"):
        if kind in true:
            return kind
    if "deletionTimestamp" in obj["metadata"]:
        return "Terminating"
    return next((kind for kind in ("Suspended", "FailureTarget", "SuccessCriteriaMet") if kind in true), "Running")


def _job_completions(obj: JsonObject, _: datetime) -> str:
    spec = section(obj, "spec")
    done = section(obj, "status").get("succeeded", 0)
    if "completions" in spec:
        return f"{done}/{spec['completions']}"
    parallelism = spec.get("parallelism", 0)
    return f"{done}/1 of {parallelism}" if parallelism > 1 else f"{done}/1"


def _job_duration(obj: JsonObject, now: datetime) -> str:
    status = section(obj, "status")
    if not status.get("startTime"):
        return ""
    end = parse_time(status["completionTime"]) if status.get("completionTime") else now
    return human((end - parse_time(status["startTime"])).total_seconds())


def _last_schedule(obj: JsonObject, now: datetime) -> str:
    moment = section(obj, "status").get("lastScheduleTime")
    return since(moment, now) if moment else "<none>"


def _ports(obj: JsonObject, _: datetime) -> str:
    ports = items(section(obj, "spec"), "ports")
    shown = [f"{each['port']}:{each['nodePort']}" if each.get("nodePort") else f"{each['port']}" for each in ports]
    return ",".join(f"{text}/{each['protocol']}" for text, each in zip(shown, ports, strict=True)) or "<none>"


def _claim_state(obj: JsonObject, _: datetime) -> str:
    status = section(obj, "status")
    states = []
    if "deletionTimestamp" in obj["metadata"]:
        states.append("deleted")
    if not status.get("allocation"):
        states.append("pending" if not states else "")
    else:
        states.append("allocated")
        states.append("reserved" if items(status, "reservedFor") else "")
    return ",".join(filter(None, states))


def _group_policy(obj: JsonObject, _: datetime) -> str:
    return "Gang" if "gang" in section(section(obj, "spec"), "schedulingPolicy") else "Basic"


def _group_status(obj: JsonObject, _: datetime) -> str:
    conditions = {each["type"]: each for each in items(section(obj, "status"), "conditions")}
    if "DisruptionTarget" in conditions:
        return str(conditions["DisruptionTarget"].get("reason", ""))
    for kind in ("PodGroupInitiallyScheduled", "PodGroupScheduled"):
        if kind in conditions:
            return "Scheduled" if conditions[kind]["status"] == "True" else "Unschedulable"
    return "Pending"


def _drivers_modes(obj: JsonObject, _: datetime) -> str:
    return ",".join(items(section(obj, "spec"), "volumeLifecycleModes")) or "<none>"


_REPLICAS = (
    NAME,
    _counted("Desired", "spec.replicas"),
    _counted("Current", "status.replicas"),
    _counted("Ready", "status.readyReplicas"),
    AGE,
)

COLUMNS: Final[dict[str, tuple[TableColumn, ...]]] = {
    "Node": (
        NAME,
        TableColumn("Status", _node_status),
        TableColumn("Roles", _node_roles),
        AGE,
        TableColumn("Version", at("status.nodeInfo.kubeletVersion")),
        TableColumn("Internal-IP", _address("InternalIP"), wide=True),
        TableColumn("External-IP", _address("ExternalIP"), wide=True),
        TableColumn("OS-Image", at("status.nodeInfo.osImage", "<unknown>"), wide=True),
        TableColumn("Kernel-Version", _kernel, wide=True),
        TableColumn("Container-Runtime", at("status.nodeInfo.containerRuntimeVersion", "<unknown>"), wide=True),
    ),
    "Event": (
        TableColumn("Last Seen", _event_last_seen),
        TableColumn("Type", at("type")),
        TableColumn("Reason", at("reason")),
        TableColumn("Object", _event_object),
        TableColumn("Subobject", at("involvedObject.fieldPath"), wide=True),
        TableColumn("Source", _event_source, wide=True),
        TableColumn("Message", lambda obj, _: obj.get("message", "").strip()),
        TableColumn("First Seen", _event_first_seen, wide=True),
        TableColumn("Count", _event_count, wide=True),
        TableColumn("Name", at("metadata.name"), wide=True),
    ),
    "Namespace": (NAME, TableColumn("Status", at("status.phase")), AGE),
    "Lease": (NAME, TableColumn("Holder", at("spec.holderIdentity")), AGE),
    "ConfigMap": (NAME, TableColumn("Data", lambda o, n: _size("data")(o, n) + _size("binaryData")(o, n)), AGE),
    "Secret": (NAME, TableColumn("Type", at("type")), TableColumn("Data", _size("data")), AGE),
    "ServiceAccount": (NAME, AGE),
    "Service": (
        NAME,
        TableColumn("Type", at("spec.type")),
        TableColumn("Cluster-IP", at("spec.clusterIP", "<none>")),
        TableColumn("External-IP", lambda obj, _: ",".join(items(section(obj, "spec"), "externalIPs")) or "<none>"),
        TableColumn("Port(s)", _ports),
        AGE,
        TableColumn("Selector", _plain_selector, wide=True),
    ),
    "PersistentVolume": (
        NAME,
        TableColumn("Capacity", at("spec.capacity.storage", "0")),
        TableColumn("Access Modes", _modes("spec.accessModes")),
        TableColumn("Reclaim Policy", at("spec.persistentVolumeReclaimPolicy")),
        TableColumn("Status", _phase),
        TableColumn("Claim", _claim_of),
        TableColumn("StorageClass", lambda obj, _: class_name_of(obj)),
        TableColumn("VolumeAttributesClass", at("spec.volumeAttributesClassName", "<unset>")),
        TableColumn("Reason", at("status.reason")),
        AGE,
        TableColumn("VolumeMode", at("spec.volumeMode", "<unset>"), wide=True),
    ),
    "PersistentVolumeClaim": (
        NAME,
        TableColumn("Status", _phase),
        TableColumn("Volume", at("spec.volumeName")),
        TableColumn("Capacity", at("status.capacity.storage")),
        TableColumn("Access Modes", _modes("status.accessModes")),
        TableColumn("StorageClass", lambda obj, _: class_name_of(obj)),
        TableColumn("VolumeAttributesClass", at("spec.volumeAttributesClassName", "<unset>")),
        AGE,
        TableColumn("VolumeMode", at("spec.volumeMode", "<unset>"), wide=True),
    ),
    "Deployment": (
        NAME,
        TableColumn("Ready", _ready("spec.replicas")),
        TableColumn("Up-to-date", at("status.updatedReplicas", 0)),
        TableColumn("Available", at("status.availableReplicas", 0)),
        AGE,
        *_template_columns(_selector_text),
    ),
    "ReplicaSet": (*_REPLICAS, *_template_columns(_selector_text)),
    "ReplicationController": (*_REPLICAS, *_template_columns(_plain_selector)),
    "StatefulSet": (NAME, TableColumn("Ready", _ready("spec.replicas")), AGE, *_template_columns(None)),
    "DaemonSet": (
        NAME,
        _counted("Desired", "status.desiredNumberScheduled"),
        _counted("Current", "status.currentNumberScheduled"),
        _counted("Ready", "status.numberReady"),
        _counted("Up-to-date", "status.updatedNumberScheduled"),
        _counted("Available", "status.numberAvailable"),
        TableColumn("Node Selector", lambda obj, now: _label_text(at("spec.template.spec.nodeSelector", {})(obj, now))),
        AGE,
        *_template_columns(_selector_text),
    ),
    "Job": (
        NAME,
        TableColumn("Status", _job_status),
        TableColumn("Completions", _job_completions),
        TableColumn("Duration", _job_duration),
        AGE,
        *_template_columns(_selector_text),
    ),
    "CronJob": (
        NAME,
        TableColumn("Schedule", at("spec.schedule")),
        TableColumn("Timezone", at("spec.timeZone", "<none>")),
        TableColumn("Suspend", lambda obj, now: str(at("spec.suspend", missing=False)(obj, now))),
        TableColumn("Active", _size("status.active"), type="integer"),
        TableColumn("Last Schedule", _last_schedule),
        AGE,
    ),
    "PodDisruptionBudget": (
        NAME,
        TableColumn("Min Available", lambda obj, now: str(at("spec.minAvailable", "N/A")(obj, now))),
        TableColumn("Max Unavailable", lambda obj, now: str(at("spec.maxUnavailable", "N/A")(obj, now))),
        _counted("Allowed Disruptions", "status.disruptionsAllowed"),
        AGE,
    ),
    "PriorityClass": (
        NAME,
        _counted("Value", "value"),
        TableColumn("Global-Default", at("globalDefault", missing=False), type="boolean"),
        AGE,
        TableColumn("PreemptionPolicy", at("preemptionPolicy")),
    ),
    "StorageClass": (
        NAME,
        TableColumn("Provisioner", at("provisioner")),
        TableColumn("ReclaimPolicy", at("reclaimPolicy", "Delete")),
        TableColumn("VolumeBindingMode", at("volumeBindingMode", "<unset>")),
        TableColumn("AllowVolumeExpansion", at("allowVolumeExpansion", missing=False)),
        AGE,
    ),
    "CSINode": (NAME, TableColumn("Drivers", _size("spec.drivers"), type="integer"), AGE),
    "CSIDriver": (
        NAME,
        TableColumn("AttachRequired", at("spec.attachRequired", missing=True), type="boolean"),
        TableColumn("PodInfoOnMount", at("spec.podInfoOnMount", missing=False), type="boolean"),
        TableColumn("StorageCapacity", at("spec.storageCapacity", missing=False), type="boolean"),
        TableColumn("TokenRequests", lambda _, __: "<unset>"),
        TableColumn("RequiresRepublish", at("spec.requiresRepublish", missing=False), type="boolean"),
        TableColumn("Modes", _drivers_modes),
        AGE,
    ),
    "CSIStorageCapacity": (
        NAME,
        TableColumn("StorageClassName", at("storageClassName")),
        TableColumn("Capacity", at("capacity", "<unset>")),
    ),
    "VolumeAttachment": (
        NAME,
        TableColumn("Attacher", at("spec.attacher")),
        TableColumn("PV", at("spec.source.persistentVolumeName")),
        TableColumn("Node", at("spec.nodeName")),
        TableColumn("Attached", at("status.attached", missing=False), type="boolean"),
        AGE,
    ),
    "VolumeAttributesClass": (NAME, TableColumn("DriverName", at("driverName")), AGE),
    "RuntimeClass": (NAME, TableColumn("Handler", at("handler")), AGE),
    "DeviceClass": (NAME, AGE),
    "ResourceClaim": (NAME, TableColumn("State", _claim_state), AGE),
    "ResourceClaimTemplate": (NAME, AGE),
    "ResourceSlice": (
        NAME,
        TableColumn("Node", at("spec.nodeName")),
        TableColumn("Driver", at("spec.driver")),
        TableColumn("Pool", at("spec.pool.name")),
        AGE,
    ),
    "DeviceTaintRule": (
        NAME,
        TableColumn("Key", at("spec.taint.key")),
        TableColumn("Value", at("spec.taint.value")),
        TableColumn("Effect", at("spec.taint.effect")),
        TableColumn("TimeAdded", lambda obj, now: since(at("spec.taint.timeAdded")(obj, now), now)),
        AGE,
    ),
    "PodGroup": (
        NAME,
        TableColumn("Policy", _group_policy),
        TableColumn("Workload", at("spec.workloadRef.workloadName", "<none>")),
        TableColumn("Status", _group_status),
        AGE,
    ),
    "Workload": (NAME, AGE),
    "CustomResourceDefinition": (NAME, TableColumn("Created At", at("metadata.creationTimestamp"), type="date")),
}
# For kinds without columns of their own.
PLAIN: Final = (NAME, TableColumn("Created At", at("metadata.creationTimestamp"), type="date"))
