from berth.v1 import SKIP, Event, Plugin, Watch, unresolvable

LICENCE = "example.com/licence"


def licence_of(pod):
    return pod.metadata.labels.get(LICENCE) if pod else None


class Licences(Plugin):
    licences = Watch("example.com/v1", "licences")

    def pre_filter(self, pod):
        name = licence_of(pod)
        if name is None:
            return SKIP
        licence = self.licences.get(name)
        if licence is None:
            return unresolvable(f"licence {name} does not exist")
        pod.memo["free"] = licence.spec["seats"] - self.nodes.count_pods({LICENCE: name}).sum()
        if not pod.status.nominated_node_name:  # or several pods would evict for the same seat
            rivals = (other for other in self.nominated if (other.spec.priority or 0) >= (pod.spec.priority or 0))
            pod.memo["free"] -= sum(licence_of(other) == name for other in rivals)

    def filter_nodes(self, pod, nodes):
        return {"node(s) had no free seat of the licence": [pod.memo["free"] < 1] * len(nodes)}

    def remove_pod(self, pod, other, node):
        pod.memo["free"] += licence_of(other) == licence_of(pod)

    def add_pod(self, pod, other, node):
        if other.spec.node_name:  # nominated pods are counted above
            pod.memo["free"] -= licence_of(other) == licence_of(pod)

    def events_to_register(self):
        return [
            Event(self.licences, "Add|Update", lambda pod, old, new: new.metadata.name == licence_of(pod)),
            Event("Pod", "Delete|Update", lambda pod, old, new: licence_of(old) == licence_of(pod) != licence_of(new)),
        ]
