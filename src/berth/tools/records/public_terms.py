"""Lists the texts that `--hide-names` keeps. Every text that is not listed here is replaced.

A text belongs here if Kubernetes, Berth or a well-known project defines it, so that it says nothing about a cluster's
owner. Code that gives a text a meaning must add it, or the text loses that meaning in a hidden dump.
"""

import re
from collections.abc import Iterable, Iterator
from typing import Any, Final, get_args

import msgspec.inspect

from berth.api import kueue, topology, volcano
from berth.api.job_operators import CUSTOM_KINDS, MEMBER_ROLES, OPERATORS, READ_LABELS
from berth.api.owner_groups import NAME_PREFIX
from berth.api.placeholders import PLACEHOLDER
from berth.api.spread_wait import RELAX_SPREAD_ANNOTATION
from berth.core.config import plugin_args
from berth.core.config.types import MULTI_POINT, KubeSchedulerConfiguration
from berth.core.config.versions import ROWS
from berth.tools.records.encoding import DIGEST_ANNOTATION, PRESERVED_ANNOTATIONS
from berth.tools.records.lines import KINDS, Line


def word_set(text: str) -> frozenset[str]:
    return frozenset(text.split())


def schema_words(types: Iterable[Any]) -> frozenset[str]:
    """Return the field names and the `Literal` or `Enum` texts of *types*, and of all types inside them."""
    seen = set[int]()

    def words(info: Any) -> Iterator[str]:
        if id(info) in seen:
            return
        seen.add(id(info))
        if isinstance(info, msgspec.inspect.Field):
            yield info.encode_name
        elif isinstance(info, msgspec.inspect.LiteralType):
            yield from map(str, info.values)
        elif isinstance(info, msgspec.inspect.EnumType):
            yield from (str(each.value) for each in info.cls)
        if isinstance(info, msgspec.Struct):
            info = [getattr(info, name) for name in info.__struct_fields__]
        if isinstance(info, list | tuple):
            for each in info:
                if isinstance(each, msgspec.Struct | tuple):
                    yield from words(each)

    return frozenset(words(msgspec.inspect.multi_type_info(tuple(types))))


_ARGUMENT_TYPES: Final = [each for each in vars(plugin_args).values() if isinstance(each, msgspec.StructMeta)]
# The fields of the manifests in a dump, for which Berth has no types.
_MANIFEST_FIELDS: Final = word_set("""
    action activeDeadlineSeconds apiGroup args attributes available availableReplicas backoffLimit backoffLimitPerIndex
    collisionCount completedIndexes completionMode completionTime containerName costs currentNumberScheduled
    currentReplicas currentRevision dataSource dataSourceRef defaultRequest desiredHealthy desiredNumberScheduled
    expectedPods failedIndexes fullyLabeledReplicas globalDefault handler lastUpdateTime managedBy manualSelector
    maxFailedIndexes maxLimitRequestRatio maxSurge maxUnavailable minAvailable minReadySeconds numberAvailable
    numberMisscheduled numberReady numberUnavailable onExitCodes onPodConditions ordinals partition paused
    persistentVolumeClaimRetentionPolicy podFailurePolicy podFixed podReplacementPolicy progressDeadlineSeconds ready
    readyReplicas revisionHistoryLimit rollingUpdate rules runtimeClassName scheduling serviceName start strategy
    succeeded succeededCount succeededIndexes successPolicy template terminating terminatingReplicas topologyPolicies
    ttlSecondsAfterFinished unavailableReplicas uncountedTerminatedPods unhealthyPodEvictionPolicy updateRevision
    updateStrategy updatedNumberScheduled updatedReplicas usage volumeClaimTemplate volumeClaimTemplates whenDeleted
    whenScaled zones
""")
# The fields that Berth's types leave untyped: the affinities and clusters of Volcano's queues.
_UNTYPED_FIELDS: Final = word_set("nodeGroupAffinity nodeGroupAntiAffinity")
FIELDS: Final = frozenset(
    {
        *schema_words([*(kind.type for kind in KINDS.values()), KubeSchedulerConfiguration, *_ARGUMENT_TYPES]),
        *(word for line in get_args(Line) for word in schema_words([line])),
        *(point for row in ROWS for point in row.extension_points),
        MULTI_POINT,
        *_MANIFEST_FIELDS,
        *_UNTYPED_FIELDS,
    }
)
"""The names of the fields of objects, lines and configurations."""

SELECTOR_GROUP: Final = "berth.dev/selectorGroup"
"""The device attribute that `hidden_selectors` adds."""

_RESOURCES: Final = word_set("""
    cpu memory pods storage ephemeral-storage pids swap
    amd.com/gpu aws.amazon.com/neuron google.com/tpu gpu.intel.com/i915 nvidia.com/gpu nvidia.com/gpu.shared
    volcano.sh/vgpu-cores volcano.sh/vgpu-memory volcano.sh/vgpu-memory-percentage volcano.sh/vgpu-number
""")
_NODE_LABELS: Final = word_set("""
    kubernetes.io/arch kubernetes.io/hostname kubernetes.io/os beta.kubernetes.io/arch beta.kubernetes.io/os
    node.kubernetes.io/instance-type node-role.kubernetes.io/control-plane node-role.kubernetes.io/master
    topology.kubernetes.io/region topology.kubernetes.io/zone
    failure-domain.beta.kubernetes.io/region failure-domain.beta.kubernetes.io/zone
    topology.cinder.csi.openstack.org/zone topology.ebs.csi.aws.com/zone topology.gke.io/zone
    agentpool alpha.eksctl.io/nodegroup-name cloud.google.com/gke-nodepool doks.digitalocean.com/node-pool
    eks.amazonaws.com/nodegroup karpenter.sh/nodepool kops.k8s.io/instancegroup kubernetes.azure.com/agentpool
    worker.gardener.cloud/pool nvidia.com/gpu.product metadata.name kubernetes.io/metadata.name
""")
_POD_LABELS: Final = READ_LABELS | word_set("""
    app.kubernetes.io/managed-by apps.kubernetes.io/pod-index statefulset.kubernetes.io/pod-name
    controller-revision-hash controller-uid job-name pod-template-generation pod-template-hash
    batch.kubernetes.io/controller-uid batch.kubernetes.io/job-completion-index batch.kubernetes.io/job-name
    berth.dev/placeholder berth.dev/placeholder-of jobset.sigs.k8s.io/job-index scheduling.x-k8s.io/pod-group
    kueue.x-k8s.io/managed kueue.x-k8s.io/podset kueue.x-k8s.io/queue-name
""")
_TAINTS: Final = word_set("""
    node.kubernetes.io/disk-pressure node.kubernetes.io/memory-pressure node.kubernetes.io/network-unavailable
    node.kubernetes.io/not-ready node.kubernetes.io/out-of-service node.kubernetes.io/pid-pressure
    node.kubernetes.io/unreachable node.kubernetes.io/unschedulable
    node.cloudprovider.kubernetes.io/shutdown node.cloudprovider.kubernetes.io/uninitialized
    node.cluster.x-k8s.io/uninitialized node.cilium.io/agent-not-ready agent-not-ready CriticalAddonsOnly
    karpenter.sh/disrupted karpenter.sh/disruption karpenter.sh/rebooting karpenter.sh/unregistered
    DeletionCandidateOfClusterAutoscaler ToBeDeletedByClusterAutoscaler
    status-taint.cluster-autoscaler.kubernetes.io/berth-held-for
""")
_DRIVERS: Final = word_set("""
    kubernetes.io/aws-ebs kubernetes.io/azure-disk kubernetes.io/azure-file kubernetes.io/cinder kubernetes.io/gce-pd
    kubernetes.io/no-provisioner kubernetes.io/portworx-volume kubernetes.io/vsphere-volume
    cinder.csi.openstack.org csi.vsphere.vmware.com disk.csi.azure.com ebs.csi.aws.com file.csi.azure.com
    pd.csi.storage.gke.io pxd.portworx.com gpu.nvidia.com mig.nvidia.com
""")
_SCHEDULERS: Final = word_set("""
    berth default-scheduler kai-scheduler volcano yunikorn
    gke.io/default-scheduler gke.io/optimize-utilization-scheduler
""")
_API_GROUPS: Final = frozenset(operator.group for operator in OPERATORS) | word_set("""
    apps batch policy metrics.k8s.io node.k8s.io resource.k8s.io scheduling.k8s.io storage.k8s.io topology.node.k8s.io
    topology.volcano.sh workload.codeflare.dev kubescheduler.config.k8s.io
""")
_OTHER_TERMS: Final = word_set("""
    kubernetes.io/job-controller resource.kubernetes.io/delete-protection readiness.k8s.io podgroups
    pv.kubernetes.io/provisioned-by
""")
_WHOLE_TERMS: Final = frozenset(
    {
        *(FIELDS | _RESOURCES | _NODE_LABELS | _POD_LABELS | _TAINTS | _DRIVERS | _SCHEDULERS | _API_GROUPS),
        *(_OTHER_TERMS | PRESERVED_ANNOTATIONS),
        DIGEST_ANNOTATION,
        SELECTOR_GROUP,
    }
)
TERMS: Final = _WHOLE_TERMS | {each.partition("/")[0] for each in _WHOLE_TERMS}
"""The keys, and the names of resources, drivers, schedulers and API groups, each also with its domain alone."""

TERM_PATTERN: Final = re.compile(
    r"hugepages-\d{1,4}[KMG]i|v\d((alpha|beta)\d)?|tier-\d{1,4}|nvidia\.com/mig-\d{1,2}g\.\d{1,3}gb", re.ASCII
)
"""The sizes of huge pages and of MIG slices, API versions, and the default names of network tiers."""

TERM_AFFIX: Final = re.compile(
    r"(^(?:requests\.|limits\.|count/|attachable-volumes-|deviceclass/|deviceclass\.resource\.kubernetes\.io/)"
    r"|^(?:startup-taint|ignore-taint)\.|\.deviceclass\.resource\.k8s\.io/devices$|\.kubernetes\.io$)"
)
"""The prefixes and suffixes that give a meaning to a term which is otherwise hidden."""

GPU_MARK: Final = re.compile(r"gpu(mem|(milli)?core|tiles|monitoring)?|^(mem|(milli)?core|tiles|monitoring|mig$)")
"""The parts of a term's words by which `is_gpu` tells GPUs from other devices."""

OPERATOR_WORDS: Final = frozenset(
    word for kind in MEMBER_ROLES for word in (kind.needed_task, kind.late_task, kind.added_container) if word
)
OWNERS_GROUP: Final = rf"{NAME_PREFIX}[0-9a-f]{{8}}(?:-[0-9a-f]{{4}}){{3}}-[0-9a-f]{{12}}"  # pods find it by a uid
NAME_WORD: Final = re.compile("|".join((OWNERS_GROUP, "latest", *sorted(OPERATOR_WORDS))))
"""The words that stay in every text: generated PodGroup names, the default tag of images, and Ray's roles."""

NAMES: Final = frozenset({PLACEHOLDER, "no-imds-data", "system-cluster-critical", "system-node-critical"})
"""The whole names that have a meaning, such as the scheduling gate by which a placeholder pod is recognized."""

QUEUES: Final = frozenset({volcano.ROOT_QUEUE, volcano.DEFAULT_QUEUE})
POD_SETS: Final = word_set("dataset-initializer driver launcher model-initializer submitter")

_TRUTHS: Final = word_set("true True TRUE t T false False FALSE f F")
_SYSTEMS: Final = word_set("linux windows amd64 arm64")
# These values are also common names, so they stay only under their key.
LABEL_VALUES: Final = {
    **{kind.label: frozenset({kind.needed_value, kind.worker_value}) for kind in MEMBER_ROLES},
    **{f"{prefix}kubernetes.io/{key}": _SYSTEMS for prefix in ("", "beta.") for key in ("os", "arch")},
    **dict.fromkeys((volcano.QUEUE_ANNOTATION, volcano.ADMITTED_ANNOTATION), QUEUES),
    **dict.fromkeys(
        word_set("""
            alpha.jobset.sigs.k8s.io/node-selector berth.dev/elastic berth.dev/gang berth.dev/late-members-elsewhere
            cluster-autoscaler.kubernetes.io/safe-to-evict karpenter.sh/do-not-disrupt
            kueue.x-k8s.io/managed kueue.x-k8s.io/pod-group-fast-admission volcano.sh/preemptable
            resource.kubernetes.io/extended-resource-claim storageclass.kubernetes.io/is-default-class
        """),
        _TRUTHS,
    ),
    **dict.fromkeys(("pv.kubernetes.io/bind-completed", "pv.kubernetes.io/bound-by-controller"), word_set("yes")),
    "app.kubernetes.io/managed-by": word_set("berth-operator"),
    "berth.dev/partly-bound": word_set("Evict Keep"),
    kueue.POD_SET_LABEL: POD_SETS,
    PLACEHOLDER: _TRUTHS | {"no-node"},
}
"""The values that stay, by the key of their label or annotation."""

MEASURED_KEYS: Final = frozenset(
    {
        kueue.POD_GROUP_SIZE_ANNOTATION,
        topology.SEGMENT_SIZE_ANNOTATION,
        volcano.MIN_MEMBER_ANNOTATION,
        volcano.MIN_RUN_TIME_ANNOTATION,
        RELAX_SPREAD_ANNOTATION,
        *(kind.size_annotation for kind in MEMBER_ROLES if kind.size_annotation),
        "karpenter.sh/do-not-disrupt",
        "preemption-toleration.scheduling.x-k8s.io/minimum-preemptable-priority",
        "preemption-toleration.scheduling.x-k8s.io/toleration-seconds",
    }
)
"""The annotations whose value stays if it is a number or a duration."""

OBJECT_KINDS: Final = frozenset(CUSTOM_KINDS) | word_set("""
    AppWrapper CompositePodGroup CronJob DaemonSet Deployment ElasticQuota HyperNode JAXJob Job
    KubeSchedulerConfiguration LimitRange Node NodeResourceTopology PersistentVolume PersistentVolumeClaim Pod
    PodDisruptionBudget PodGroup PodMetrics PriorityClass ReplicaSet ReplicationController ResourceClaim
    ResourceClaimTemplate RuntimeClass StatefulSet VolumeSnapshot Workload Dedicated Managed Shared
""")
"""The kinds of objects, and of Azure disks."""

_CONDITIONS: Final = word_set("""
    True False Unknown Ready ContainersReady Initialized PodReadyToStartContainers PodScheduled DisruptionTarget
    PodResizePending PodResizeInProgress DiskPressure MemoryPressure NetworkUnavailable PIDPressure
    Available Progressing ReplicaFailure Complete FailureTarget SuccessCriteriaMet Suspended DisruptionAllowed
    PodGroupScheduled PodGroupInitiallyScheduled CompositePodGroupInitiallyScheduled
    Admitted QuotaReserved PodsReady Requeued Finished Rejected Retry
""")
_REASONS: Final = word_set("""
    Unschedulable SchedulingGated SchedulerError Scheduled Deferred Infeasible SchedulerEvaluationCompleted
    InvalidPodGroup RefusedByPlugin WaitingForPodGroup WaitingForQuota WaitingForWatch NewNodesDidNotHelp
    PreemptionByScheduler EvictionByEvictionAPI DeletionByPodGC DeletionByTaintManager TerminationByKubelet
    Evicted Preempted PodsReadyTimeout OutOfcpu OutOfmemory OutOfpods TopologyAffinityError UnexpectedAdmissionError
    FailedCreate FailedDelete NewReplicaSetAvailable ProgressDeadlineExceeded BackoffLimitExceeded DeadlineExceeded
""")
_STATES: Final = word_set("""
    Pending Running Succeeded Failed Bound Released Lost Scheduling Inqueue Completed Open Closed Closing
""")
_SETTINGS: Final = word_set("""
    In NotIn Exists DoesNotExist Equal Gt Lt NoSchedule PreferNoSchedule NoExecute None TCP UDP SCTP
    Always OnFailure Never Restart RestartAllContainers PreemptLowerPriority DoNotSchedule ScheduleAnyway Honor Ignore
    ReadWriteOnce ReadWriteOncePod ReadOnlyMany ReadWriteMany Filesystem Block Immediate WaitForFirstConsumer
    Retain Delete Recycle All ExactCount FromClaim FromClass NodePrepareResources NodeUnprepareResources
    RuntimeDefault Localhost Unconfined OCI Isolated ReadOnly Writable MLDSA44 MLDSA65 MLDSA87
    OrderedReady Parallel RollingUpdate Recreate OnDelete Indexed NonIndexed TerminatingOrFailed Count FailIndex FailJob
    AlwaysAllow IfHealthyBudget Container PersistentVolumeClaim Pod PodGroup Node HyperNode hard soft fifo traverse
    LeastAllocated MostAllocated RequestedToCapacityRatio System List ElasticQuota Volcano
""")
_NUMA_SETTINGS: Final = word_set("""
    topologyManagerPolicy topologyManagerScope topologyManagerMaxNUMANodes
    none best-effort restricted single-numa-node container pod
""") | {
    policy + scope
    for policy in ("SingleNUMANode", "Restricted", "BestEffort", "None")
    for scope in ("", "PodLevel", "ContainerLevel")
}
_DECLARED_FEATURES: Final = word_set("RestartAllContainersOnContainerExits UserNamespacesHostNetworkSupport") | {
    gate for row in ROWS for gate in row.gates
}
CONSTANTS: Final = _CONDITIONS | _REASONS | _STATES | _SETTINGS | _NUMA_SETTINGS | _DECLARED_FEATURES
"""The values of the fields that offer a fixed choice, such as a taint's effect."""
