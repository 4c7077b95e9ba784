"""What Berth knows of each job operator, such as KubeRay: its kinds, and the labels and annotations of its pods.

To support another operator, add a record to `OPERATORS`. Every table of operators' kinds and labels is derived from it.
"""

from collections.abc import Mapping
from typing import Final, NamedTuple

from berth.api.volcano import TASK_KEY


class MemberRoles(NamedTuple):
    """Describes how to recognize the pods of one operator, such as KubeRay, and their roles in the job.

    A field is empty if it does not apply to the operator.

    Attributes:
        label: the label key that marks the operator's pods.
        needed_task: the Volcano task of the member that the job cannot run without, such as Ray's head.
        needed_value: the value of *label* on that member, which identifies it even if a user renamed its task.
        worker_value: the value of *label* on the workers.
        group_owners: the owner kinds of PodGroups that the operator creates. Other PodGroups may contain only workers.
        late_task: the task of a member that is created once the others are ready, such as a RayJob's submitter. The
            operator includes it in `minResources`, but not in `minMember`.
        added_container: a container of the required member that the operator omits from `minResources`.
        size_annotation: the annotation with the total number of members. If `minMember` is 1, the workers are created
            once the leader is ready.
        rank_label: the label whose value is "0" on the leader.
        index_label: the label that, together with *label*, identifies a replica across restarts and updates.
    """

    label: str = ""
    needed_task: str = ""
    needed_value: str = ""
    worker_value: str = ""
    group_owners: tuple[str, ...] = ()
    late_task: str = ""
    added_container: str = ""
    size_annotation: str = ""
    rank_label: str = ""
    index_label: str = ""


NO_ROLES: Final = MemberRoles()


class CustomKind(NamedTuple):
    """A custom resource for which an operator creates pods.

    Attributes:
        version: the API version in the manual's recipes. Empty if the manual has no recipe for the kind.
        short_names: as kubectl accepts them. Files of manifests do not tell them.
        is_one_job: an object stands for a single run, so its PodGroup is as old as the job. Not so for a service.
        is_template_immutable: the API server refuses a change of the pod templates.
        replaces_deleted_pods: deleting a pod is harmless. Other kinds may count a deleted pod as failed.
        part: the kind that the operator creates for such an object, and that owns the pods.
        part_name_field: the status field with that part's name. If it is empty, the part has the object's own name.
        copies_template_once: a later change of the pod template does not reach the part.
    """

    name: str
    version: str = ""
    short_names: tuple[str, ...] = ()
    is_one_job: bool = True
    is_template_immutable: bool = False
    replaces_deleted_pods: bool = False
    part: str = ""
    part_name_field: str = ""
    copies_template_once: bool = False


class Operator(NamedTuple):
    """One operator's API group and conventions. A field is empty if it does not apply to the operator.

    Attributes:
        has_other_kinds: other projects define kinds with pods in the same API group.
        roles: only for operators whose pods reveal requirements that their PodGroups omit.
        role_by_rank: the labels that give a pod's rank, each with the label that gives its role.
        outranks_pod_index: those labels count even on the pod of a StatefulSet, which has an index of its own.
        driver_label: the key and value of the label of a pod that creates the job's other pods.
        group_key: the label that ties the pods of one group together, even without a PodGroup.
        job_label: the label with the job's name on all its pods, if a launcher does not own the workers.
        replica_label: the label with the number of a role's replica, which is part of the pod's name.
        restart_label: the label that counts the restarts of the whole job.
        leaders_first: the annotation with which the other pods are created only once a leader has a node.
        all_at_once: the annotation that cancels the effect of *leaders_first*.
    """

    group: str
    kinds: tuple[CustomKind, ...]
    has_other_kinds: bool = False
    roles: MemberRoles = NO_ROLES
    role_by_rank: Mapping[str, str] = {}
    outranks_pod_index: bool = False
    driver_label: tuple[str, str] | None = None
    group_key: str = ""
    job_label: str = ""
    replica_label: str = ""
    restart_label: str = ""
    leaders_first: str = ""
    all_at_once: str = ""


_LWS: Final = "leaderworkerset.sigs.k8s.io/"
REPLICA_TYPE: Final = "training.kubeflow.org/replica-type"

KUBEFLOW: Final = Operator(
    "kubeflow.org",
    (CustomKind("PyTorchJob", "v1"), CustomKind("MPIJob"), CustomKind("TFJob"), CustomKind("XGBoostJob")),
    has_other_kinds=True,
    job_label="training.kubeflow.org/job-name",
    role_by_rank={"training.kubeflow.org/replica-index": REPLICA_TYPE},
    outranks_pod_index=True,
)
TRAINER: Final = Operator("trainer.kubeflow.org", (CustomKind("TrainJob", "v1alpha1", part="JobSet"),))
JOB_SET: Final = Operator(
    "jobset.x-k8s.io",
    (CustomKind("JobSet", "v1alpha2", is_one_job=False, is_template_immutable=True),),
    job_label="jobset.sigs.k8s.io/jobset-name",
    replica_label="jobset.sigs.k8s.io/job-index",
    restart_label="jobset.sigs.k8s.io/restart-attempt",
    leaders_first="alpha.jobset.sigs.k8s.io/exclusive-topology",
    all_at_once="alpha.jobset.sigs.k8s.io/node-selector",
)
LEADER_WORKER_SET: Final = Operator(
    "leaderworkerset.x-k8s.io",
    (CustomKind("LeaderWorkerSet", "v1", ("lws",), is_one_job=False),),
    roles=MemberRoles(
        f"{_LWS}name",
        size_annotation=f"{_LWS}size",
        rank_label=f"{_LWS}worker-index",
        index_label=f"{_LWS}group-index",
    ),
    role_by_rank={f"{_LWS}worker-index": f"{_LWS}group-index"},
    outranks_pod_index=True,
    group_key=f"{_LWS}group-key",
    leaders_first=f"{_LWS}exclusive-topology",
)
VOLCANO: Final = Operator(
    "batch.volcano.sh",
    (CustomKind("Job", short_names=("vcjob", "vj"), is_template_immutable=True),),
    role_by_rank={"volcano.sh/task-index": TASK_KEY},
    job_label="volcano.sh/job-name",
)
RAY: Final = Operator(
    "ray.io",
    (
        CustomKind("RayJob", "v1", part="RayCluster", part_name_field="rayClusterName", copies_template_once=True),
        CustomKind("RayCluster", "v1", replaces_deleted_pods=True),
        CustomKind("RayService", is_one_job=False),
    ),
    roles=MemberRoles(
        "ray.io/node-type",
        needed_task="headgroup",
        needed_value="head",
        worker_value="worker",
        group_owners=("RayCluster", "RayJob"),
        late_task="submittergroup",
        added_container="autoscaler",
    ),
    role_by_rank={
        "ray.io/replica-host-index": "ray.io/worker-group-replica-name",
        "ray.io/worker-group-replica-index": "ray.io/group",
    },
)
SPARK: Final = Operator(
    "sparkoperator.k8s.io",
    (CustomKind("SparkApplication", "v1beta2", ("sparkapp",)), CustomKind("SparkConnect", is_one_job=False)),
    driver_label=("spark-role", "driver"),
)

OPERATORS: Final = (KUBEFLOW, TRAINER, JOB_SET, LEADER_WORKER_SET, VOLCANO, RAY, SPARK)
"""If a pod has the labels of several operators, the first one counts."""

CUSTOM_KINDS: Final = {kind.name: kind for operator in OPERATORS for kind in operator.kinds}
API_VERSIONS: Final = {
    kind.name: f"{operator.group}/{kind.version}" for operator in OPERATORS for kind in operator.kinds if kind.version
}
MEMBER_ROLES: Final = tuple(operator.roles for operator in OPERATORS if operator.roles.label)
READ_LABELS: Final = frozenset(
    key
    for each in OPERATORS
    for key in (each.roles.label, each.job_label, each.restart_label, *each.role_by_rank, *each.role_by_rank.values())
    if key
)
"""The operators' labels that affect scheduling."""
SIZE_ANNOTATIONS: Final = tuple(roles.size_annotation for roles in MEMBER_ROLES if roles.size_annotation)
CREATION_ORDER_ANNOTATIONS: Final = tuple(
    key for operator in OPERATORS for key in (operator.leaders_first, operator.all_at_once) if key
)
