from berth.v1 import Permission, Plugin


class Stamp(Plugin):
    binds = Permission("v1", "pods/binding", "create")

    def bind(self, pod, node_name):
        meta = pod.metadata
        annotations = {"example.com/bound-at": str(int(self.now()))}
        binding = {
            "metadata": {"name": meta.name, "uid": meta.uid, "annotations": annotations},
            "target": {"name": node_name},
        }
        self.api.create(f"/api/v1/namespaces/{meta.namespace}/pods/{meta.name}/binding", binding)
