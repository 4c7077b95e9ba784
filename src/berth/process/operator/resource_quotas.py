"""Reads ResourceQuotas and the minimums of PodGroups, and converts both to the same resource names and units.

For example, a quota's ``requests.cpu: 2`` and a PodGroup's ``cpu: 2000m`` both become 2000 thousandths of ``cpu``.
"""

import logging
import math
from collections import defaultdict

import msgspec

from berth.api.meta import ApiStruct, ObjectMeta
from berth.api.quantity import QuantityError, parse_quantity
from berth.api.quotas import Quantities
from berth.kube.errors import ForbiddenError
from berth.kube.session import Api
from berth.process.operator.resource_quota_fit import Limit
from berth.process.operator.volcano import ObservedGroup

_LOG = logging.getLogger(__name__)


class _ScopeSelector(ApiStruct, frozen=True):
    match_expressions: tuple[object, ...] = ()


class _Spec(ApiStruct, frozen=True):
    hard: Quantities = msgspec.field(default_factory=dict)
    scopes: tuple[str, ...] = ()
    scope_selector: _ScopeSelector = _ScopeSelector()


class _Status(ApiStruct, frozen=True):
    used: Quantities = msgspec.field(default_factory=dict)


class _ResourceQuota(ApiStruct, frozen=True):
    metadata: ObjectMeta
    spec: _Spec = _Spec()
    status: _Status = _Status()


class _ResourceQuotaList(ApiStruct, frozen=True):
    items: tuple[_ResourceQuota, ...] = ()


class QuotaReader:
    """Ignores input that it cannot evaluate, and logs each such problem once."""

    def __init__(self, session: Api) -> None:
        self._session = session
        self._warnings: set[str] = set()

    async def limits_by_namespace(self) -> dict[str, list[Limit]]:
        """List the current limits. Without the permission to do so, the result is empty.

        Raises:
            KubeError: the request has failed for another reason.
        """
        try:
            body = await self._session.request("GET", "/api/v1/resourcequotas")
        except ForbiddenError as error:
            self._warn_once(f"the operator may not list ResourceQuotas, so PodGroups do not wait for them: {error}")
            return {}
        limits = defaultdict(list)
        for quota in msgspec.json.decode(body, type=_ResourceQuotaList).items:
            meta = quota.metadata
            if quota.spec.scopes or quota.spec.scope_selector.match_expressions:
                # Scopes select by the fields of pods, and a waiting group has no pods.
                self._warn_once(f"ResourceQuota {meta.namespace}/{meta.name} has scopes, so no PodGroup waits for it")
                continue
            for name, hard in quota.spec.hard.items():
                if "/" in name and not name.startswith(("requests.", "count/")):
                    continue  # Kubernetes limits an extended resource only under the prefix "requests."
                used_milli = self._milli(quota.status.used.get(name, 0))
                limit = Limit(meta.name, name.removeprefix("requests."), self._milli(hard), used_milli)
                limits[meta.namespace].append(limit)
        return limits

    def minimum_milli(self, group: ObservedGroup) -> dict[str, int]:
        """Return the quota that a group needs in order to start."""
        amounts = dict.fromkeys(("pods", "count/pods"), group.min_pods) | (group.spec.min_resources or {})
        return {name.removeprefix("requests."): self._milli(amount) for name, amount in amounts.items()}

    def _milli(self, quantity: object) -> int:
        try:
            return max(0, math.ceil(parse_quantity(str(quantity)) * 1000))
        except QuantityError:
            self._warn_once(f"the invalid quantity {quantity!r:.80} counts as 0 in the check of ResourceQuotas")
            return 0

    def _warn_once(self, message: str) -> None:
        if message not in self._warnings:
            self._warnings.add(message)
            _LOG.warning("%s", message)
