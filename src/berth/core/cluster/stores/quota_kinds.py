"""The resources that quotas read: Volcano's Queue, scheduler-plugins' ElasticQuota, and the default PriorityClass."""

from typing import Final

from berth.api import volcano
from berth.api.groups import PriorityClass
from berth.api.quotas import ElasticQuota
from berth.api.volcano import VolcanoQueue
from berth.core.cluster.stores.objects import Kind, Objects

VOLCANO_QUEUE: Final = Kind(
    "Queue.scheduling.volcano.sh",
    VolcanoQueue,
    volcano.GROUP_VERSION,
    "queues",
    "queues.v1beta1.scheduling.volcano.sh",
    may_come_later=True,
)
ELASTIC_QUOTA: Final = Kind(
    "ElasticQuota.scheduling.x-k8s.io",
    ElasticQuota,
    "scheduling.x-k8s.io/v1alpha1",
    "elasticquotas",
    "elasticquotas.v1alpha1.scheduling.x-k8s.io",
    may_come_later=True,
)
# Quotas work without this permission, whereas gangs do not. So the two have separate kinds, with their own stores.
DEFAULT_CLASSES: Final = Kind(
    "PriorityClass/optional",
    PriorityClass,
    "scheduling.k8s.io/v1",
    "priorityclasses",
    if_forbidden="the namespaces of new queues are not protected",
)


def default_priority(objects: Objects) -> int:
    """Return the priority of a pod that names no class. Of several default classes, the API server uses the lowest."""
    return min((each.value for each in objects.list(DEFAULT_CLASSES) if each.global_default), default=0)
