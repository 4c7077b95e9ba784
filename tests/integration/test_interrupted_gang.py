"""A gang whose bindings an outage interrupts, on a real API server."""

from contextlib import ExitStack

import pytest
from hack.suites.chaos.faults import FaultPlan
from hack.suites.chaos.proxy import ChaosProxy
from testkit.live.manifests import a_node, a_pod
from testkit.live.pod_groups import members

pytestmark = [pytest.mark.real, pytest.mark.any_version]


class OutageAtFirstBinding(FaultPlan):
    """Cuts the first binding, and all requests after it."""

    def of_request(self, verb, resource):
        if resource == "pods/binding" and not self.counts:
            self.isolated = True
            self.severed = frozenset({"pods"})
        return super().of_request(verb, resource)


@pytest.mark.repeated  # it waits 35 s for the bindings that are in doubt
def test_a_gang_avoids_the_nodes_that_were_deleted_or_filled_during_an_outage(group_scene, built_in):
    scene = group_scene
    scene.create(*(a_node(f"n{number}", cpu="4") for number in range(3)))
    plan = OutageAtFirstBinding(1)
    with ChaosProxy(scene.api.server, plan) as proxy, ExitStack() as stack:
        stack.callback(scene.close)  # before the proxy
        kubeconfig = proxy.kubeconfig(scene.folder / "proxy", scene.api.token)
        scene.start_scheduler(built_in.gates_flag(), kubeconfig=kubeconfig).wait_synced()
        gang = members(built_in, "g", 3, cpu="3")
        scene.create(built_in.group("g", 3), *gang)
        scene.until("the first binding is cut", lambda: plan.counts)
        proxy.isolate()
        scene.api.delete("/api/v1/nodes/n0")
        scene.create(a_pod("filler", cpu="3", nodeName="n1"), a_node("n3", cpu="4"), a_node("n4", cpu="4"))
        plan.heal()
        nodes = scene.bound(*(each["metadata"]["name"] for each in gang), deadline_s=90)
    del nodes["filler"]
    assert sorted(nodes.values()) == ["n2", "n3", "n4"]
