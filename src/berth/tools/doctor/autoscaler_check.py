"""The `berth doctor` check that detects a node autoscaler, and finds settings that conflict with it."""

from collections.abc import Iterator, Mapping
from typing import Final

from berth.core.config.types import KubeSchedulerConfiguration
from berth.core.framework.profile import Profile
from berth.kube.discovery import discover
from berth.kube.errors import KubeError, NotFoundError
from berth.kube.session import Api
from berth.simulated.worlds.snapshot import InputError
from berth.tools.doctor.paged_lists import Page, list_objects

_KARPENTER: Final = "karpenter.sh/v1"
_SIGNS_OF_CLUSTER_AUTOSCALER: Final = (
    "/api/v1/namespaces/kube-system/configmaps/cluster-autoscaler-status",
    "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/cluster-autoscaler",
)
# Its chart puts both into the namespace of the release. Reading them there needs more permissions.
_SIGNS_IN_ANY_NAMESPACE: Final = {
    "/apis/coordination.k8s.io/v1/leases": "metadata.name=cluster-autoscaler",
    "/api/v1/configmaps": "metadata.name=cluster-autoscaler-status",
}


async def running_autoscaler(session: Api) -> str:
    """Return the name of the cluster's node autoscaler, or an empty string.

    Raises:
        KubeError: there is no sign of one, but not all places could be read.
        InputError: the same, if an answer was no list.
    """
    if (await discover(session, [_KARPENTER])).serves(_KARPENTER, "nodepools"):
        return "Karpenter"
    refusal: KubeError | InputError | None = None
    for path in (*_SIGNS_OF_CLUSTER_AUTOSCALER, *_SIGNS_IN_ANY_NAMESPACE):
        try:
            if await _exists(session, path):
                return "Cluster Autoscaler"
        except NotFoundError:
            continue
        except (KubeError, InputError) as error:
            refusal = refusal or error
    if refusal is not None:
        raise refusal
    return ""


async def _exists(session: Api, path: str) -> bool:
    if selector := _SIGNS_IN_ANY_NAMESPACE.get(path):
        return bool([sign async for sign in list_objects(session, path, Page[object], fieldSelector=selector)])
    await session.request("GET", path)
    return True


def warnings(name: str, config: KubeSchedulerConfiguration, profiles: Mapping[str, Profile]) -> Iterator[str]:
    """Yield a sentence for each part of the configuration that conflicts with the autoscaler *name*."""
    if not (config.autoscaler and config.autoscaler.cluster_grows):
        harm = "a job with minResources may never start, and a gang that cannot start keeps its new nodes"
        advice = "set that flag, or the chart's autoscaler.enabled"
        yield f"{name} adds nodes, but --cluster-grows is not set, so {harm}; {advice}"
    filters = {each.name: profile.traits[each.name] for profile in profiles.values() for each in profile.filter}
    for plugin, traits in sorted(filters.items()):
        if not traits.is_users or traits.skips_what_ifs:  # a rejection that ends within minutes needs no new node
            continue
        harm = "it may remove nodes that pods need, and add none for pods that the plugin rejects"
        advice = "annotate the pods so that the autoscaler does not evict them"
        if not traits.is_bundled:
            advice = f"turn the filter into a score, or {advice}"
        yield f"{name} does not know the filter of the plugin {plugin}, so {harm}; {advice}"
