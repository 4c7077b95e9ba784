from berth.v1 import SKIP, Args, Event, Plugin

GPU = "nvidia.com/gpu"
USER = "example.com/user"


def user_of(pod):
    return pod.metadata.labels.get(USER) if pod else None


def gpus_of(user, pods):
    return sum(pod.requests[GPU] for pod in pods if user_of(pod) == user)


class GpusPerUserArgs(Args, frozen=True):
    limit: int = 8


class GpusPerUser(Plugin):
    args: GpusPerUserArgs

    def pre_filter(self, pod):
        user = user_of(pod)
        if user is None or not pod.requests[GPU]:
            return SKIP
        nodes = self.nodes
        counts = nodes.count_pods({USER: user})
        pod.memo["used"] = sum(gpus_of(user, node.pods) for node, count in zip(nodes, counts, strict=True) if count)
        if not pod.status.nominated_node_name:  # or each pod of a sweep would evict, although only one may start
            rivals = (other for other in self.nominated if (other.spec.priority or 0) >= (pod.spec.priority or 0))
            pod.memo["used"] += gpus_of(user, rivals)

    def filter_nodes(self, pod, nodes):
        is_over = pod.memo["used"] + pod.requests[GPU] > self.args.limit
        return {"node(s) would exceed the user's limit of GPUs": [is_over] * len(nodes)}

    def remove_pod(self, pod, other, node):
        pod.memo["used"] -= gpus_of(user_of(pod), [other])

    def add_pod(self, pod, other, node):
        if other.spec.node_name:  # nominated pods are counted above
            pod.memo["used"] += gpus_of(user_of(pod), [other])

    def events_to_register(self):
        return [Event("Pod", "Delete|Update", lambda pod, old, new: user_of(old) == user_of(pod) != user_of(new))]
