"""kube-apiserver's defaults for pods and pod templates.

Defaults are set in place, so the caller must own the object. Defaults that depend on other objects, such as the
priority, are set in `admission`.

Source: k8s pkg/apis/core/v1/defaults.go; pkg/registry/core/pod/strategy.go;
plugin/pkg/admission/defaulttolerationseconds.
"""

from collections.abc import Iterator
from typing import Final

from berth.api.json_objects import JsonObject, items, section
from berth.api.pod_templates import complete_container_requests, complete_pod_level_requests
from berth.simulated.apiserver.kinds.disabled_features import is_on
from berth.simulated.apiserver.kinds.quantities import amount, canonical

CONTAINER_LISTS: Final = ("initContainers", "containers", "ephemeralContainers")
_TOLERATION_S: Final = 300  # kube-apiserver's default for the two taints below
_NODE_PROBLEMS: Final = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
_PROBES: Final = ("livenessProbe", "readinessProbe", "startupProbe")
_HOOKS: Final = ("postStart", "preStop")
_FILE_MODE: Final = 0o644
_FILE_VOLUMES: Final = ("secret", "configMap", "downwardAPI", "projected")
_TOKEN_LIFE_S: Final = 3600  # kube-apiserver's default for a projected token
_QOS_RESOURCES: Final = ("cpu", "memory")


def complete_spec(spec: JsonObject) -> None:
    """Set the defaults that pods and pod templates share."""
    spec.setdefault("restartPolicy", "Always")
    spec.setdefault("terminationGracePeriodSeconds", 30)
    spec.setdefault("dnsPolicy", "ClusterFirst")
    spec.setdefault("securityContext", {})
    spec.setdefault("schedulerName", "default-scheduler")
    if account := spec.get("serviceAccountName") or spec.get("serviceAccount"):
        spec["serviceAccountName"] = spec["serviceAccount"] = account
    for container in containers(spec):
        _complete_container(container)
    for volume in items(spec, "volumes"):
        _complete_volume(volume)


def containers(spec: JsonObject) -> Iterator[JsonObject]:
    """The init, regular and ephemeral containers of a pod."""
    for name in CONTAINER_LISTS:
        yield from items(spec, name)


def _complete_container(container: JsonObject) -> None:
    image = container.get("image", "")
    _, _, tag = image.rpartition("/")[2].partition(":")
    if "@" not in image and tag in ("", "latest"):
        container.setdefault("imagePullPolicy", "Always")
    container.setdefault("imagePullPolicy", "IfNotPresent")
    container.setdefault("terminationMessagePath", "/dev/termination-log")
    container.setdefault("terminationMessagePolicy", "File")
    container.setdefault("resources", {})
    for port in items(container, "ports"):
        port.setdefault("protocol", "TCP")
    for name in _PROBES:
        if probe := section(container, name):
            _complete_probe(probe)
    for variable in items(container, "env"):
        _complete_field_reference(section(variable, "valueFrom"))
    for hook in _HOOKS:
        _complete_action(section(section(container, "lifecycle"), hook))


def _complete_field_reference(source: JsonObject) -> None:
    if reference := section(source, "fieldRef"):
        reference.setdefault("apiVersion", "v1")
    if reference := section(source, "resourceFieldRef"):
        reference.setdefault("divisor", "0")


def _complete_probe(probe: JsonObject) -> None:
    for name, value in (("timeoutSeconds", 1), ("periodSeconds", 10), ("successThreshold", 1), ("failureThreshold", 3)):
        probe[name] = probe.get(name) or value
    _complete_action(probe)


def _complete_action(handler: JsonObject) -> None:
    if action := handler.get("grpc"):
        action["service"] = action.get("service") or ""
    if action := handler.get("httpGet"):
        action.setdefault("path", "/")
        action.setdefault("scheme", "HTTP")


def _complete_volume(volume: JsonObject) -> None:
    if set(volume) <= {"name"}:
        volume["emptyDir"] = {}
    for name in _FILE_VOLUMES:
        if name in volume:
            volume[name].setdefault("defaultMode", _FILE_MODE)
    for source in (volume, *items(section(volume, "projected"), "sources")):
        for file in items(section(source, "downwardAPI"), "items"):
            _complete_field_reference(file)
        if token := source.get("serviceAccountToken"):
            token.setdefault("expirationSeconds", _TOKEN_LIFE_S)
    if (path := volume.get("hostPath")) is not None:
        path.setdefault("type", "")
    if claim := section(section(section(volume, "ephemeral"), "volumeClaimTemplate"), "spec"):
        claim.setdefault("volumeMode", "Filesystem")


def complete_pod_spec(spec: JsonObject, minor: str) -> None:
    """Set the defaults that templates do not get: requests, host ports, tolerations and the probes' protocol."""
    if spec["terminationGracePeriodSeconds"] < 0:
        spec["terminationGracePeriodSeconds"] = 1
    spec.setdefault("enableServiceLinks", True)
    for container in (*items(spec, "initContainers"), *items(spec, "containers")):
        complete_container_requests(container)
        if spec.get("hostNetwork"):
            for port in items(container, "ports"):
                port.setdefault("hostPort", port.get("containerPort"))
    _add_tolerations(spec)
    if is_on(minor, "H2CContainerProbe"):
        for container in containers(spec):
            _set_http_protocol(container)


def _set_http_protocol(container: JsonObject) -> None:
    probes = (section(container, name) for name in _PROBES)
    hooks = (section(section(container, "lifecycle"), name) for name in _HOOKS)
    for handler in (*probes, *hooks):
        if action := handler.get("httpGet"):
            action.setdefault("protocol", "HTTP1")


def add_range_defaults(spec: JsonObject, limit_range: JsonObject) -> None:
    """Fill in containers' missing limits and requests from a LimitRange. The range's bounds are not checked."""
    for rule in items(section(limit_range, "spec"), "limits"):
        if rule.get("type") != "Container":
            continue
        limits = section(rule, "max") | section(rule, "default")
        requests = section(rule, "min") | limits | section(rule, "defaultRequest")
        for container in containers(spec):
            for field, defaults in (("limits", limits), ("requests", requests)):
                if defaults:
                    container["resources"][field] = defaults | section(container["resources"], field)


def complete_pod_requests(spec: JsonObject) -> None:
    """Fill in the pod-level requests of a pod that has pod-level limits, as canonical quantities."""
    complete_pod_level_requests(spec, canonical)


def merge_label_keys(pod: JsonObject) -> None:
    """Turn `matchLabelKeys` and `mismatchLabelKeys` of a new pod into selector terms."""
    spec = pod["spec"]
    labels = section(pod["metadata"], "labels")
    for constraint in items(spec, "topologySpreadConstraints"):
        _merge_label_keys(constraint, "matchLabelKeys", "In", labels)
    for term in _affinity_terms(spec):
        _merge_label_keys(term, "matchLabelKeys", "In", labels)
        _merge_label_keys(term, "mismatchLabelKeys", "NotIn", labels)


def _add_tolerations(spec: JsonObject) -> None:
    tolerations = items(spec, "tolerations")
    added = [
        {"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": _TOLERATION_S}
        for key in _NODE_PROBLEMS
        if not any(_covers(toleration, key) for toleration in tolerations)
    ]
    if added:
        spec["tolerations"] = [*tolerations, *added]


def _covers(toleration: JsonObject, key: str) -> bool:
    return toleration.get("key") in (None, "", key) and toleration.get("effect") in (None, "", "NoExecute")


def _affinity_terms(spec: JsonObject) -> Iterator[JsonObject]:
    for kind in ("podAffinity", "podAntiAffinity"):
        affinity = section(section(spec, "affinity"), kind)
        yield from items(affinity, "requiredDuringSchedulingIgnoredDuringExecution")
        for weighted in items(affinity, "preferredDuringSchedulingIgnoredDuringExecution"):
            yield section(weighted, "podAffinityTerm")


def _merge_label_keys(term: JsonObject, field: str, operator: str, labels: JsonObject) -> None:
    selector = term.get("labelSelector")
    keys = [key for key in items(term, field) if key in labels]
    if selector is None or not keys:
        return
    added = [{"key": key, "operator": operator, "values": [labels[key]]} for key in keys]
    selector["matchExpressions"] = [*items(selector, "matchExpressions"), *added]


def first_status(pod: JsonObject, now: str) -> JsonObject:
    """The status of a pod that was just created."""
    status: JsonObject = {"phase": "Pending"}
    if items(pod["spec"], "schedulingGates"):
        condition = {
            "type": "PodScheduled",
            "status": "False",
            "lastProbeTime": None,
            "lastTransitionTime": now,
            "reason": "SchedulingGated",
            "message": "Scheduling is blocked due to non-empty scheduling gates",
        }
        status["conditions"] = [condition]
    status["qosClass"] = qos_class(pod["spec"])
    return status


def qos_class(spec: JsonObject) -> str:
    """Return the pod's QoS class: `Guaranteed`, `Burstable` or `BestEffort`.

    Source: k8s pkg/apis/core/v1/helper/qos/qos.go, `ComputePodQOS`.
    """
    resources = [container.get("resources", {}) for container in (*items(spec, "initContainers"), *spec["containers"])]
    if section(spec, "resources"):
        resources = [spec["resources"]]
    requests = [_positive(section(each, "requests")) for each in resources]
    limits = [_positive(section(each, "limits")) for each in resources]
    if not any(requests) and not any(limits):
        return "BestEffort"
    for request, limit in zip(requests, limits, strict=True):
        if set(limit) != set(_QOS_RESOURCES) or any(request.get(name, limit[name]) != limit[name] for name in limit):
            return "Burstable"
    return "Guaranteed"


def _positive(resources: JsonObject) -> JsonObject:
    amounts = {name: amount(resources[name]) for name in _QOS_RESOURCES if name in resources}
    return {name: value for name, value in amounts.items() if value > 0}
