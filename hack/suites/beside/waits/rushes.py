"""Scenes with the real controllers, in which many pods want the same few nodes at once."""

import time

from hack.suites.beside.waits.arena import Arena
from hack.suites.beside.waits.objects import FOREIGN, LOW, OWN, Pool, a_workload
from hack.suites.beside.waits.results import Observation
from msgspec.structs import replace
from testkit.live.manifests import a_pod
from testkit.servers.client import NODES

_NUM_USERS = 30
_NUM_BALLOONS = 36
_LOGIN_EVERY_S = 0.3
_BACKOFF_S = 2.0  # for the first backoff of the waiting pods to end, so that they react to a new node at once
_NODE_EVERY_S = 2.0  # each node is a race of its own


def campus(arena: Arena) -> Observation:
    """30 users log in within 9 s, as in JupyterHub. 26 of them must preempt a pod that only keeps a node warm."""
    nodes = Pool("shared", 4, 10)
    arena.add(nodes)
    arena.start_controllers()
    arena.start_schedulers()
    balloon = a_pod(f"{OWN}balloon", cpu="1", **arena.ours, **LOW)
    arena.create([a_workload("StatefulSet", balloon, replicas=_NUM_BALLOONS, podManagementPolicy="Parallel")])
    arena.scene.until("the balloons run", lambda: sum(bool(it.node) for it in arena.lives(OWN)) >= _NUM_BALLOONS)
    arena.create([a_workload("DaemonSet", a_pod(f"{FOREIGN}image-puller"))])
    for number in range(_NUM_USERS):
        arena.submit(a_pod(f"{OWN}user-{number}", cpu="1", labels={"user": str(number)}, **arena.ours))
        time.sleep(_LOGIN_EVERY_S)
    arena.give_time(lambda: not arena.pending(f"{OWN}user"))
    users = arena.lives(f"{OWN}user")
    return Observation(users, users, "" if arena.kubelets.evicted else "no rush: no pod was preempted")


def daemonsets(arena: Arena) -> Observation:
    """Five new nodes become ready in turn. Berth's waiting tasks could fill each, but a DaemonSet needs CPUs too.

    The waits run from the moment at which a task's node became ready.
    """
    fresh = Pool("fresh", 5, 4, is_dedicated=True)  # no pod tolerates the taint, which stands for a node's start
    selector = {"nodeSelector": {"pool": fresh.name}}
    arena.add(fresh)
    arena.start_controllers()
    arena.start_schedulers()
    num_tasks = 2 * fresh.num_nodes * fresh.cpus  # with spares, because the Job replaces lost tasks only after a delay
    agent = a_pod(f"{FOREIGN}agent", cpu="500m", priorityClassName="system-node-critical", **selector)
    task = a_pod(f"{OWN}task", cpu="1", **arena.ours, **selector)
    arena.create([a_workload("DaemonSet", agent), a_workload("Job", task, parallelism=num_tasks, backoffLimit=1000)])
    arena.scene.until("the tasks wait", lambda: len(arena.lives(OWN)) >= num_tasks and not arena.untried(OWN))
    time.sleep(_BACKOFF_S)
    ready_s = {}
    for name in fresh.node_names():
        ready_s[name] = time.monotonic()
        arena.scene.api.patch(f"{NODES}/{name}", {"spec": {"taints": None}})
        time.sleep(_NODE_EVERY_S)

    def unused_nodes() -> set[str]:
        return ready_s.keys() - ({it.node for it in arena.lives(OWN)} & {it.node for it in arena.lives(FOREIGN)})

    arena.give_time(lambda: not unused_nodes())
    shortfall = f"no race: only one side used {', '.join(sorted(unused_nodes()))}" if unused_nodes() else ""
    tasks = [replace(it, created_s=max(it.created_s, ready_s[it.node])) for it in arena.lives(OWN) if it.node]
    overcommitted = {each.node for each in arena.kubelets.all_lives if each.was_refused}
    return Observation(tasks, shortfall=shortfall, remark=f"{len(overcommitted)} of {len(ready_s)} nodes overcommitted")
