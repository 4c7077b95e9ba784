"""Scenes in which another scheduler works through a long queue of unschedulable pods, beside nearly empty nodes."""

import itertools
import random
import time

from e2e.volcano.build import SCHEDULER
from e2e.volcano.manager import install_definitions
from hack.suites.beside.waits.arena import Arena
from hack.suites.beside.waits.bursts import MIN_BACKLOG, PRIORITIES
from hack.suites.beside.waits.kubelets import ending_after
from hack.suites.beside.waits.objects import FOREIGN, OWN, Pool, a_replica, a_task
from hack.suites.beside.waits.results import Observation, backlog_shortfall
from testkit.live.background import repeated
from testkit.live.pod_groups import VolcanoGroups
from testkit.servers.client import PODS, object_path
from testkit.servers.controlplane import ServerProcess

from berth.api.json_objects import JsonObject

_SHARED = Pool("shared", 30, 32)
_QUEUE_LENGTH = 300
_LEAD_S = 16.0  # for which a batch scheduler starts jobs before Berth's first pod, so that its pace is plain to see
_PROBE_S = 8.5  # three pods of each priority
_VOLCANO_SLOTS = 20  # jobs that the quota admits; each runs for as many seconds, so that one starts each second


def queue(arena: Arena) -> Observation:
    """330 short pods of kube-scheduler wait for a full CI pool, where about six start each second."""
    runners = Pool("runners", 4, 8, is_dedicated=True)
    arena.add(runners, Pool("shared", 20, 32))
    arena.start_schedulers()
    chance = random.Random(1)
    arena.submit(*(ending_after(chance.uniform(3, 8), a_task(it, "1", **runners.required)) for it in range(330)))
    arena.give_time(lambda: not arena.untried(FOREIGN))
    return _probe_beside_queue(arena)


def third(arena: Arena) -> Observation:
    """A played batch scheduler has marked 300 pods as over their quota, and binds one each second."""
    api = arena.scene.api
    arena.add(_SHARED)
    arena.start_schedulers()
    pods = [a_replica(number, "2", schedulerName="batch") for number in range(_QUEUE_LENGTH)]
    arena.submit(*pods)
    verdict = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "over the quota"}
    for pod in pods:
        api.patch(f"{object_path(pod)}/status", {"status": {"conditions": [verdict]}})
    placements = zip((pod["metadata"]["name"] for pod in pods), itertools.cycle(_SHARED.node_names()))

    def bind_next() -> None:
        name, node = next(placements)
        api.post(f"{PODS}/{name}/binding", {"metadata": {"name": name}, "target": {"name": node}})

    with repeated(bind_next, 1.0):
        time.sleep(_LEAD_S)
        return _probe_beside_queue(arena)


def volcano(arena: Arena) -> Observation:
    """Volcano's real scheduler has 300 jobs in a queue whose quota admits 20, and starts about one each second."""
    form = VolcanoGroups()
    arena.add(_SHARED)
    process = _start_volcano(arena)
    arena.start_schedulers()
    (team,) = arena.scene.create(form.queue("team", weight=1, capability={"cpu": str(2 * _VOLCANO_SLOTS)}))
    arena.scene.api.patch(f"{object_path(team)}/status", {"status": {"state": "Open"}})  # as its controller would

    def submit_jobs(run_s_by_number: dict[int, int]) -> None:
        pods: list[JsonObject] = []
        for number, run_s in run_s_by_number.items():
            pod = ending_after(run_s, a_task(number, "2", schedulerName="volcano"))
            pods.append(form.join(pod, f"job-{number}"))
        arena.create(form.group(f"job-{it}", 1, queue="team", minResources={"cpu": "2"}) for it in run_s_by_number)
        arena.submit(*pods)

    submit_jobs({number: number + 1 for number in range(_VOLCANO_SLOTS)})
    arena.scene.until("Volcano starts the first jobs", lambda: process.check() or not arena.pending(FOREIGN))
    submit_jobs(dict.fromkeys(range(_VOLCANO_SLOTS, _VOLCANO_SLOTS + _QUEUE_LENGTH), _VOLCANO_SLOTS))
    time.sleep(_LEAD_S)
    observation = _probe_beside_queue(arena)
    process.check()
    return observation


def _start_volcano(arena: Arena) -> ServerProcess:
    """Start only the scheduler, with the configuration of Volcano's chart. It listens on no port."""
    plane = arena.plane
    sources = SCHEDULER.sources()
    definitions = sorted(sources.glob("config/crd/volcano/bases/*.yaml"))
    install_definitions(arena.scene.api, [each for each in definitions if not each.name.startswith("batch.")])
    command = [
        *("env", f"DEBUG_SOCKET_DIR={plane.folder}", str(SCHEDULER.ensure())),
        f"--kubeconfig={plane.admin_kubeconfig}",
        f"--scheduler-conf={sources / 'installer/helm/chart/volcano/config/volcano-scheduler.conf'}",
        "--leader-elect=false",
    ]
    process = ServerProcess("volcano", command, plane.folder / "volcano.log", plane.process_group)
    arena.stack.callback(process.kill)
    return process


def _probe_beside_queue(arena: Arena) -> Observation:
    arena.probe(PRIORITIES, _PROBE_S)
    arena.give_time(lambda: not arena.pending(OWN))
    own = arena.lives(OWN)
    return Observation(own, own, backlog_shortfall(own, arena.lives(FOREIGN), MIN_BACKLOG))
