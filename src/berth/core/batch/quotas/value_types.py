"""The input and the result of a quota check: the pods that start together, and the bound that they exceed."""

import enum
from types import MappingProxyType
from typing import NamedTuple

from berth.api.requests import quantity_text
from berth.core.batch.quotas.tree import TenantQueue
from berth.core.batch.quotas.usage_totals import Demand, QuotaRequest
from berth.core.cluster.gpu_model_in_cycle import ModelsOfPods
from berth.core.cluster.pods import PodInfo


class Unit(NamedTuple):
    """The input of a quota check: a pod, or gang members of one queue that are scheduled together.

    An instance is valid until the pods, their claims or their queue change.

    Attributes:
        loads: the quota request of each pod. If a gang has not started, the first also has the `minResources` for the
            pods that the job creates later, so that limits apply to the whole job. With ElasticQuotas, that is the case
            only for Volcano's PodGroups, and other groups have the amount in *unrequested_min_resources*.
        demand: the sum of *loads*.
        unrequested_min_resources: the part of the group's `minResources` that is not in *demand*. Only guarantee checks
            count this amount, because the whole gang could be reclaimed once its future pods run.
        models: the GPU model to which each pending pod is charged.
    """

    queue: TenantQueue
    pods: tuple[PodInfo, ...]
    loads: list[QuotaRequest]
    demand: Demand
    unrequested_min_resources: Demand
    models: ModelsOfPods = MappingProxyType({})


class Rule(enum.Enum):
    """The kind of quota bound that a pod or gang exceeds."""

    LIMIT = enum.auto()  # of a queue
    RESERVED = enum.auto()  # the cluster's size or an ancestor's limit, minus other queues' unused reserves
    TOTAL = enum.auto()  # the sum of all guarantees


class Excess(NamedTuple):
    """A failed quota check: *used* plus *asked* exceeds *limit* for one resource of a queue."""

    queue: TenantQueue
    resource: str
    used: int
    asked: int
    limit: int
    rule: Rule = Rule.LIMIT

    @property
    def is_for_lack_of_nodes(self) -> bool:
        """True if the bound is the size of the cluster, so that a new node helps."""
        return self.rule is Rule.RESERVED and not self.queue.path

    @property
    def numbers(self) -> str:
        used, asked, limit = (quantity_text(self.resource, amount) for amount in (self.used, self.asked, self.limit))
        return f"{used} of {limit} {self.resource} in use, {asked} more requested"
