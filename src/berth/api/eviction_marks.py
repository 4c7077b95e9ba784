"""The annotations with which a pod tells autoscalers, and Berth, whether it may be evicted just to move it."""

from typing import Final

from berth.api.meta import ObjectMeta

SAFE_TO_EVICT: Final = "cluster-autoscaler.kubernetes.io/safe-to-evict"
DO_NOT_DISRUPT: Final = "karpenter.sh/do-not-disrupt"


def is_unsafe_to_evict(meta: ObjectMeta) -> bool:
    return meta.annotations.get(SAFE_TO_EVICT) == "false" or DO_NOT_DISRUPT in meta.annotations
