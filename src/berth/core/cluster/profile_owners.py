"""`ProfileOwners`: which profiles of a simulated cluster stand for schedulers other than Berth."""

from collections.abc import Collection

from berth.api.pod import Pod


class ProfileOwners:
    """A copy of a cluster has profiles for other schedulers too, so that their pods get nodes.

    The sets are empty in a running scheduler. Get the instance with `Cluster.attached`.

    Attributes:
        of_kube_scheduler: the profiles that stand for kube-scheduler. It reads none of Berth's annotations and
            settings, and knows no queues.
        assumed: the profiles that no known configuration of Berth has. They may belong to any scheduler.
        admitted: the UIDs of the pending pods that exist in the real cluster. Their scheduler is final, while the
            chart's admission policy may still send a new pod in a queue's namespace to Berth.
    """

    def __init__(self, _cluster: object) -> None:
        self.of_kube_scheduler = frozenset[str]()
        self.assumed = frozenset[str]()
        self.admitted = frozenset[str]()

    def is_for_kube_scheduler(self, pod: Pod) -> bool:
        return pod.spec.scheduler_name in self.of_kube_scheduler

    def may_be_for_berth(self, pod: Pod, profiles: Collection[str]) -> bool:
        """Return False for kube-scheduler's pod, and if Berth's configuration is known and lacks the pod's profile."""
        own = set(profiles) - self.assumed
        return not self.is_for_kube_scheduler(pod) and (not own or pod.spec.scheduler_name in own)
