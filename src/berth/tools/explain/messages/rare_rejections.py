"""The cause and the usual fix for the built-in plugins' rarer reasons, which need no look at the cluster.

A dry run and a scheduler's message use the same rows. A test fails if a built-in plugin has a reason that is explained
neither here nor by a more detailed description.
"""

import re
from typing import Final, NamedTuple

from berth.core.plugins.dynamic_resources.claims import COLLIDED
from berth.core.registry import IN_TREE


class RareRejection(NamedTuple):
    """A reason of a plugin. *pattern* finds it in a message, and the rejected nodes fill the braces of *cause*."""

    plugin: str
    pattern: str
    cause: str
    advice: str


NOT_OWNED: Final = "was not created for"
ON_COLLISION: Final = "delete neither the pod nor its claim, and follow BerthDeviceAllocatedTwice in the manual"

_DEVICES: Final = "DynamicResources"
_VOLUMES: Final = "VolumeBinding"
_OF_GANG: Final = "its workload asks for gang scheduling"

RARE_REJECTIONS: Final = tuple(
    RareRejection(*row)
    for row in (
        (
            "NodeAffinity",
            "pod affinity terms conflict",
            "each term of its node affinity demands two different node names at once",
            "give each node name in matchFields a term of its own, because all rules of one term must hold",
        ),
        (
            "NodeAffinity",
            "scheduler-enforced node affinity",
            "the profile of its scheduler excludes {nodes}, with addedAffinity",
            "use another schedulerName, or ask a cluster admin which node labels that profile requires",
        ),
        (
            "NodeName",
            "didn't match the requested node name|pod assigned to different node",
            "its spec.nodeName rules out {nodes}",
            "correct or remove spec.nodeName",
        ),
        (
            "DeferredPodScheduling",
            "resize preemption disabled",
            "its node does not let a resize preempt other pods",
            "wait for other pods on that node to end, or take back the resize",
        ),
        (
            "InterPodAffinity",
            "parsing pod: ",
            "a selector in its pod affinity or anti-affinity is invalid",
            "correct that selector, and create the pod again",
        ),
        (
            "PodTopologySpread",
            "get constraints from pod",
            "the selector of one of its spread constraints is invalid",
            "correct that selector, and create the pod again",
        ),
        (
            "NodeDeclaredFeatures",
            "didn't match Pod's required features|declared features check failed",
            "its spec uses a feature that the kubelet of {nodes} does not declare",
            "have a node added whose kubelet has these features, or do without them",
        ),
        (
            "VolumeRestrictions",
            "no available disk",
            "on {nodes}, another pod already mounts a disk that it names in spec.volumes",
            "end the other pod that uses its disk, or mount the disk read-only in both pods",
        ),
        (
            "VolumeRestrictions",
            "ReadWriteOncePod access mode",
            "another pod uses its claim, which has the access mode ReadWriteOncePod",
            "end the pod that uses its claim, or use another claim",
        ),
        (
            "NodeVolumeLimits",
            "CSI driver is not installed on the node",
            "the CSI driver of its volume is not registered on {nodes}",
            "ask a cluster admin to check that the driver's DaemonSet has a running pod there",
        ),
        (
            _VOLUMES,
            rf"PVC \S+ {NOT_OWNED} pod",
            "the name of the claim for its ephemeral volume is taken by a claim that the pod does not own",
            "rename the pod or its volume; delete the other claim only if nobody needs its data",
        ),
        (
            _VOLUMES,
            "waiting for ephemeral volume controller",
            "the claim for its ephemeral volume is not created yet",
            "if this lasts, check the namespace's ResourceQuota for storage, and that kube-controller-manager runs",
        ),
        (
            _VOLUMES,
            "bound to non-existent (pv|persistentvolume)",
            "its claim is bound to a volume that does not exist",
            "have the volume restored; a new claim would be empty",
        ),
        (
            _VOLUMES,
            r'persistentvolumeclaim "[^"]+" is being deleted',
            "its claim is being deleted",
            "first have its volume's reclaim policy set to Retain, or the data is destroyed; then recreate the claim",
        ),
        (
            "VolumeZone",
            "PersistentVolumeClaim had no name",
            "one of its volumes has an empty claimName",
            "set the claimName, and create the pod again",
        ),
        (
            "VolumeZone",
            "VolumeBindingMode not set|PersistentVolume had no name|had no pv name",
            "its claim is not bound to a volume",
            "check that the claim names a StorageClass, and that the provisioner of that class runs",
        ),
        (
            _DEVICES,
            "none of the supported fields are set",
            "an entry of its spec.resourceClaims names neither a claim nor a template",
            "set resourceClaimName or resourceClaimTemplateName there",
        ),
        (
            _DEVICES,
            "ResourceClaim not created yet",
            "its ResourceClaim is not made from its template yet",
            "if this lasts, check that the ResourceClaimTemplate exists in the pod's namespace",
        ),
        (
            _DEVICES,
            r'resourceclaim "[^"]+" is being deleted',
            "its ResourceClaim is being deleted",
            "create the claim again once the pods that use it have ended",
        ),
        (
            _DEVICES,
            rf"ResourceClaim \S+ {NOT_OWNED}",
            "its status names a ResourceClaim that belongs to another pod",
            "create the pod again, so that it gets a claim of its own",
        ),
        (
            _DEVICES,
            "takes no new pod, because another pod waits",
            "the devices of its shared claim are being freed for another pod",
            "wait until the claim's other pods have ended, or use a claim of its own",
        ),
        (
            _DEVICES,
            "is in the process of being allocated",
            "its claim is being allocated for another pod",
            "wait until that pod is bound",
        ),
        (
            _DEVICES,
            "has subrequests, but the DRAPrioritizedList",
            "its claim uses firstAvailable, which the scheduler has turned off",
            "request one class with exactly, or have the feature gate DRAPrioritizedList enabled",
        ),
        (
            _DEVICES,
            "unknown request type",
            "a request of its claim has neither exactly nor firstAvailable",
            "create the claim again with one of these fields",
        ),
        (
            _DEVICES,
            "cannot fit resource",
            "it requests an extended resource that is missing on {nodes}, and that no DeviceClass provides",
            "correct the resource's name, or have its device plugin installed",
        ),
        (
            _DEVICES,
            "cannot schedule extended resource claim",
            "an earlier attempt has left a ResourceClaim for its extended resources",
            "wait until the scheduler has deleted that claim, and tries again",
        ),
        (
            _DEVICES,
            "invalid resource pools|asks for all devices, but",
            "a DRA driver has published incomplete or invalid ResourceSlices for {nodes}",
            "if this lasts, ask a cluster admin to read the log of that driver",
        ),
        (
            _DEVICES,
            "timed out trying to allocate devices",
            "the search for its devices takes too long on {nodes}",
            "give its claims fewer requests or constraints, or have the plugin's filterTimeout raised",
        ),
        (
            _DEVICES,
            "has a mapped device and cannot be shared",
            "another pod uses its claim, whose device stands for a node's own resources and cannot be shared",
            "give each pod a claim of its own, from a ResourceClaimTemplate",
        ),
        (
            _DEVICES,
            r"node does not declare the \S+ feature",
            "its devices take a node's own resources, which the kubelet of {nodes} does not support",
            "have the kubelet's feature gate DRANodeAllocatableResources enabled",
        ),
        (
            _DEVICES,
            r"pod level \S+ for \S+ is insufficient",
            "its spec.resources do not cover its containers together with its devices",
            "raise the pod-level request or limit that the message names",
        ),
        (
            _DEVICES,
            "resourceclaim not available on the node",
            "its ResourceClaim is allocated already, and {nodes} cannot use these devices",
            "end the claim's other pods, or use a new claim",
        ),
        (_DEVICES, COLLIDED, "a device of its claim is allocated twice", ON_COLLISION),
        (
            _DEVICES,
            "(?i)CEL runtime error: no such key",
            "a selector for its devices fails on some device",
            "check device.driver first in that selector, and test with has() that an attribute exists",
        ),
        (
            _DEVICES,
            "exceeds the claim limit",
            "its claim asks for more devices than one claim may have",
            "request fewer devices, or split them among several claims",
        ),
        (
            _DEVICES,
            "a claim constraint would not be satisfied",
            "its claim asks for all devices of a node, but these do not meet the claim's constraint",
            "remove that constraint, or narrow the request's selector",
        ),
        (
            _DEVICES,
            "the DRAConsumableCapacity feature is disabled",
            "its claim uses the sharing of devices by capacity, which the scheduler has turned off",
            "request whole devices, or have the feature gate DRAConsumableCapacity enabled",
        ),
        (
            "CapacitySchedulingModels",
            "had no label for their GPU model",
            "quotas count GPUs by model, but the model's label is missing on {nodes}",
            "ask a cluster admin to label these nodes with their GPU model",
        ),
        (
            "CapacitySchedulingModels",
            "had a GPU model that the pod's quota or gang rules out",
            "its queue's quota or its gang rules out the GPU model of {nodes}",
            "wait for GPUs of a model that its queue may use, or have the queue's quota changed",
        ),
        (
            "NodeResourceTopologyMatch",
            "node has no topology data",
            "no NodeResourceTopology describes the NUMA zones of {nodes}",
            "ask a cluster admin to check that the topology exporter runs there",
        ),
        (
            "DaemonSetRoom",
            "kept room for a DaemonSet's pod",
            "resources are reserved for a DaemonSet's pod on {nodes}",
            "wait until that pod has started, or lower the request",
        ),
        (
            "VolcanoGangs",
            "waiting for Volcano's controller manager",
            f"{_OF_GANG}, but the pod has no PodGroup yet",
            "if this lasts, ask a cluster admin to check Volcano's controller manager",
        ),
        (
            "VolcanoGangs",
            "waiting for berth operator",
            f"{_OF_GANG}, but the pod has no PodGroup yet",
            "if this lasts, ask a cluster admin to check that berth operator runs",
        ),
        (
            "VolcanoGangs",
            "must be a number of pods",
            f"{_OF_GANG}, with an invalid minimum",
            "set that annotation to a number of pods",
        ),
        (
            "VolcanoGangs",
            "makes gangs only of Jobs and StatefulSets",
            f"{_OF_GANG}, but only Jobs and StatefulSets can be gangs",
            "remove that annotation and restart the rollout, or use a StatefulSet",
        ),
    )
)


def rare_rejection(message: str, plugin: str) -> RareRejection | None:
    """Return the row for the *message* of a *plugin*, or None. A user's plugin may mean something else by its words."""
    rows = (row for row in RARE_REJECTIONS if plugin in IN_TREE or plugin == row.plugin)
    return next((row for row in rows if re.search(row.pattern, message)), None)
