from berth.v1 import SKIP, Permission, Plugin

RACK = "example.com/rack"


class RackAnnotation(Plugin):
    timeout_s = 30
    reads_nodes = Permission("v1", "nodes", "get")
    annotates_pods = Permission("v1", "pods", "patch")

    def pre_bind_pre_flight(self, pod, node_name):
        return None if RACK in pod.metadata.annotations else SKIP

    async def pre_bind(self, pod, node_name):
        node = await self.api.get(f"/api/v1/nodes/{node_name}")
        rack = node["metadata"].get("labels", {}).get(RACK, "unknown")
        path = f"/api/v1/namespaces/{pod.metadata.namespace}/pods/{pod.metadata.name}"
        await self.api.patch(path, {"metadata": {"annotations": {RACK: rack}}})
