"""The custom resource ElasticQuota, and the names under which quotas count devices.

Source: kubernetes-sigs/scheduler-plugins apis/scheduling/v1alpha1; k8s pkg/quota/v1/evaluator/core/resource_claims.go.
"""

from typing import Any, Final

import msgspec

from berth.api.meta import ApiStruct, ObjectMeta
from berth.api.requests import DEVICE_CLASS_PREFIX

_VOLCANO_CLASS_PREFIX: Final = "deviceclass/"
CLASS_RESOURCE_SUFFIX: Final = ".deviceclass.resource.k8s.io/devices"

Quantities = dict[str, Any]
"""Amounts as users wrote them. Any value is decoded, so that a bad one can be reported with its field."""


class ElasticQuotaSpec(ApiStruct, frozen=True):
    min: Quantities | None = None
    max: Quantities | None = None


class ElasticQuotaStatus(ApiStruct, frozen=True):
    used: Quantities = {}


class ElasticQuota(ApiStruct, frozen=True):
    metadata: ObjectMeta = msgspec.field(default_factory=ObjectMeta)
    spec: ElasticQuotaSpec = ElasticQuotaSpec()
    status: ElasticQuotaStatus = msgspec.field(default_factory=ElasticQuotaStatus)


def class_resource(device_class: str) -> str:
    """Return the resource under which the devices of a class count. ResourceQuota uses the same name."""
    return device_class + CLASS_RESOURCE_SUFFIX


def quota_resource(name: str) -> str:
    """Return the name under which quotas count a resource. It differs only for other names of a device class."""
    prefix = next(filter(name.startswith, (DEVICE_CLASS_PREFIX, _VOLCANO_CLASS_PREFIX)), None)
    return name if prefix is None else class_resource(name.removeprefix(prefix))
