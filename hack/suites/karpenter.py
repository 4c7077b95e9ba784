"""Berth beside the real Karpenter: `make karpenter`. The first run builds Karpenter with Go.

Each case has its own namespace and node pool, and counts the nodes that were bought. The cases run side by side,
because they mostly wait. All run in a network namespace of their own, so the suite needs root.
"""

import argparse
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from e2e.controlplane import build
from e2e.karpenter.build import KARPENTER
from e2e.karpenter.cloud import a_node_pool, running_cloud
from e2e.volcano.manager import install_definitions
from testkit.live.pod_groups import VolcanoGroups
from testkit.live.quotas import GPU, a_quota, a_team_pod, in_namespace, install_quota_crd, quota_profile
from testkit.servers.client import object_path
from testkit.servers.controlplane import ControlPlane
from testkit.servers.scheduler import SchedulerProcess

PATIENCE_S = 60  # the pause that follows is twice as long, and Karpenter needs about 60 s to remove a node
EVICTION_DELAY_S = 40
QUIET_S = 30  # Karpenter buys within 10 s
DEADLINE_S = 240
RACK = "example.com/rack"
VOLCANO = VolcanoGroups()
VOLCANO_DEFINITIONS = Path(__file__).resolve().parents[2] / "deploy" / "volcano-crds.yaml"


class Team:
    """The objects of one case, which all have its *name*."""

    def __init__(self, plane, name):
        self.api = plane.client()
        self.name = name
        self.bought = set()
        self.api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})

    def pool(self, most_nodes=20):
        self.api.create(a_node_pool(self.name, most_nodes))

    def pod(self, name, asked=8, group="", **fields):
        pod = a_team_pod(self.name, name, asked, nodeSelector={"team": self.name}, **fields)
        return self.api.create(VOLCANO.join(pod, group) if group else pod)

    def gang(self, size, annotations=None, **spec):
        group = in_namespace(self.name, VOLCANO.group("gang", size, **spec))
        group["metadata"]["annotations"] = annotations
        self.api.create(group)
        return [self.pod(f"member-{number}", group="gang") for number in range(size)]

    def nodes(self):
        """Count the nodes that are paid for now."""
        claims = self.api.items("/apis/karpenter.sh/v1/nodeclaims", {"labelSelector": f"team={self.name}"})
        self.bought.update(each["metadata"]["name"] for each in claims)
        return len(claims)

    def running(self):
        pods = self.api.items(f"/api/v1/namespaces/{self.name}/pods", {"fieldSelector": "status.phase=Running"})
        return sorted(each["metadata"]["name"] for each in pods)

    def until(self, what, is_so):
        end_s = time.monotonic() + DEADLINE_S
        while not is_so():
            assert time.monotonic() < end_s, f"waited in vain for {what}; {self.nodes()} nodes, {self.running()} run"
            self.nodes()
            time.sleep(1)

    def has_bought(self, wanted):
        """Check the number of all nodes so far, after some time in which more could come."""
        end_s = time.monotonic() + QUIET_S
        self.until("the time", lambda: time.monotonic() > end_s)
        assert len(self.bought) == wanted, f"{len(self.bought)} nodes were bought, not {wanted}"


def plain_pods(team):
    team.pool()
    for number in range(3):
        team.pod(f"pod-{number}")
    team.until("three pods", lambda: len(team.running()) == 3)
    team.has_bought(3)


def gang(team):
    team.pool()
    team.gang(4)
    team.until("four members", lambda: len(team.running()) == 4)
    team.has_bought(4)


def unequal_jobs_under_a_limit(team):
    team.pool()
    team.api.create(a_quota(team.name, limit=16))
    time.sleep(1)  # so that Berth knows the quota before the pods
    for number in range(10):
        team.pod(f"job-{number}", {GPU: 8, "memory": f"{number + 1}Gi"})
    team.until("two jobs", lambda: len(team.running()) == 2)
    team.has_bought(2)


def spark(team):
    team.pool()
    least = {"cpu": "5000"}  # more than the nodes of the other cases have free
    team.api.create(in_namespace(team.name, VOLCANO.group("spark", 1, minResources=least)))
    team.pod("driver", {"cpu": "2"}, "spark")
    team.until("the driver", team.running)
    for number in range(4):
        team.pod(f"executor-{number}", {"cpu": "56"}, "spark")
    team.until("the executors", lambda: len(team.running()) == 5)
    team.has_bought(4)


def gang_larger_than_the_pool(team):
    team.pool(most_nodes=4)
    team.gang(6)
    team.until("four nodes", lambda: team.nodes() == 4)
    team.until("no idle node", lambda: team.nodes() == 0)


def mistyped_rack_limit(team):
    team.pool()
    team.gang(4, {"berth.dev/topology": "required: example.com/rak"})
    team.has_bought(0)


def gang_that_lost_a_member(team):
    *_, last = team.gang(4)
    time.sleep(5)
    team.api.delete(object_path(last))
    time.sleep(5)
    team.pool()
    team.has_bought(0)


def new_node_within_the_delay(team):
    head = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "urgent"}}
    team.api.create(head | {"value": 1000})
    team.pool()
    team.pod("first")
    team.until("the first pod", team.running)
    team.pod("urgent", priorityClassName="urgent")
    team.until("the urgent pod", lambda: "urgent" in team.running())
    team.has_bought(2)
    assert team.running() == ["first", "urgent"], "the first pod was evicted"


CASES = {
    each.__name__.replace("_", "-"): each
    for each in (
        *(plain_pods, gang, unequal_jobs_under_a_limit, spark, new_node_within_the_delay),
        *(gang_larger_than_the_pool, mistyped_rack_limit, gang_that_lost_a_member),
    )
}


def play(plane, name):
    """Returns whether the case has passed."""
    team = Team(plane, name)
    try:
        CASES[name](team)
    except AssertionError as error:
        print(f"{name}: FAILED: {error}", flush=True)
        return False
    print(f"{name}: {len(team.bought)} nodes bought, {team.nodes()} left, {len(team.running())} pods run", flush=True)
    return True


def play_all(assets, names):
    profile = quota_profile("VolcanoGangs", "NetworkTopology")
    profile["pluginConfig"] = [{"name": "NetworkTopology", "args": {"levels": [RACK]}}]
    flags = ["--cluster-grows", f"--autoscaler-patience={PATIENCE_S}s", f"--eviction-delay={EVICTION_DELAY_S}s"]
    with ControlPlane(assets, node_taints=True) as plane, running_cloud(plane) as karpenter:
        install_quota_crd(plane.client())
        install_definitions(plane.client(), [VOLCANO_DEFINITIONS])
        config = {"profiles": [profile], "clientConnection": {"kubeconfig": str(plane.admin_kubeconfig)}}
        with SchedulerProcess(plane.folder, "--secure-port=0", "--leader-elect=false", *flags, config=config) as berth:
            berth.wait_synced()
            with ThreadPoolExecutor(len(names)) as pool:
                has_passed = all(list(pool.map(lambda name: play(plane, name), names)))
            print("all cases have passed" if has_passed else f"{berth.log_tail()}\n{karpenter.log_tail()}")
    return int(not has_passed)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kubernetes", default=build.DEFAULT_MINOR)
    parser.add_argument("--case", action="append", choices=list(CASES), help="all if absent")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    assets = build.ensure(options.kubernetes)
    KARPENTER.ensure()  # the builds need the network
    KARPENTER.sources()
    if not options.inside:
        return subprocess.call(["unshare", "--net", sys.executable, "-m", __spec__.name, "--inside", *sys.argv[1:]])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    return play_all(assets, options.case or list(CASES))


if __name__ == "__main__":
    sys.exit(main())
