"""The list of the queues' namespaces, which the chart's admission policies take as their parameter.

The list consists of two annotations of a ServiceAccount that has no other use. Its namespace and name come from the
Lease. A ConfigMap would not work: once the last binding with that kind of parameter is deleted, as in an emergency
stop, the API server stops watching ConfigMaps until it restarts, and applies the old list to a later binding
(kubernetes/kubernetes#130887). The API server watches all ServiceAccounts in any case.
"""

from collections.abc import Iterable
from typing import Final

from berth.api.meta import ApiStruct, ObjectMeta

NAMESPACES_ANNOTATION: Final = "berth.dev/queue-namespaces"
PRIORITY_ANNOTATION: Final = "berth.dev/default-priority"


class NamespaceList(ApiStruct, frozen=True):
    """The ServiceAccount that holds the list."""

    metadata: ObjectMeta

    @property
    def namespaces(self) -> frozenset[str]:
        return frozenset(self.metadata.annotations.get(NAMESPACES_ANNOTATION, "").split())


def list_name(lease_name: str) -> str:
    return f"{lease_name}-queue-namespaces"


def lists_path(namespace: str) -> str:
    return f"/api/v1/namespaces/{namespace}/serviceaccounts"


def list_annotations(namespaces: Iterable[str], default_priority: int) -> dict[str, str]:
    return {NAMESPACES_ANNOTATION: " ".join(sorted(namespaces)), PRIORITY_ANNOTATION: str(default_priority)}
