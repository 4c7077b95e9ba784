"""Selects specs of the suite by regular expressions on their full names."""

import dataclasses

from testkit.live.pod_groups import BuiltInGroups

FOCUS = r"\[sig-scheduling\]"
SKIP = "OffByDefault"  # specs that need feature gates that are off by default


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Selection:
    """Specs that match *focus* and do not match *skip*. With *groups*, their cluster has that API turned on."""

    focus: str = FOCUS
    skip: str = SKIP
    groups: BuiltInGroups | None = None


def group_specs(minor: str) -> Selection:
    """The specs of pod groups. They get a cluster of their own, so that the others run with the default gates."""
    return Selection(focus=rf"{FOCUS}.*\[FeatureGate:GenericWorkload\]", skip="^$", groups=BuiltInGroups(minor))


# Every release has to pass these conformance specs. One is left out, because it waits five minutes to check that a pod
# stays pending.
QUICK = Selection(focus=rf"{FOCUS}.*\[Conformance\]", skip=rf"{SKIP}|one using 0\.0\.0\.0 hostIP")

# Other groups' specs that pass with kube-scheduler on hollow nodes. Left out are those that look into containers, or
# rely on an image that cannot be pulled.
_JOBS = (
    "remove pods when job is deleted",
    "run a job to completion when tasks succeed",
    "run a job to completion with CPU",
    "not create pods when created in suspend",
    "create pods for an Indexed job with completion",
    "create pods with completion indexes",
    "apply changes to a job status",
    "manage the lifecycle",
    "allow to delegate",
)
_STATEFUL_SETS = (
    "have a working scale subresource",
    "list, patch and delete",
    "Status endpoints",
    "MinReadySeconds should",
    "StartOrdinal",
    "Non-retain",
)
_STORAGE = (
    "PV Protection",
    "PVC Protection",
    "PersistentVolumes CSI",
    "CSIStorageCapacity",
    "CSINodes",
    "CSIInlineVolumes",
    "StorageClasses",
    "VolumeAttachment",
    "VolumeAttributesClass",
    "Ephemeralstorage",
)
_ON_CONTAINERS = ("serve a basic image", "proportional scaling", "rollback without unnecessary", "load-balancer")
WIDE = Selection(
    focus="|".join(
        (
            r"\[DRA\] (control plane|CRUD)",
            r"\[sig-apps\] (Deployment|ReplicaSet|Daemon set)",
            rf"\[sig-apps\] Job should ({'|'.join(_JOBS)})",
            rf"\[sig-apps\] StatefulSet .*({'|'.join(_STATEFUL_SETS)})",
            rf"\[sig-storage\] ({'|'.join(_STORAGE)})",
        )
    ),
    skip="|".join((SKIP, *_ON_CONTAINERS)),
)
