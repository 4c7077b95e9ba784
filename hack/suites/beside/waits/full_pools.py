"""Scenes in which kube-scheduler's backlog fills nodes that Berth's pods want too. Berth must wait here."""

import time

from hack.suites.beside.waits.arena import PATIENCE_S, Arena, frozen
from hack.suites.beside.waits.bursts import MIN_BACKLOG, probe_burst
from hack.suites.beside.waits.objects import FOREIGN, HIGH, OWN, Pool, a_replica, a_task
from hack.suites.beside.waits.results import Observation, always_fitting, backlog_shortfall
from testkit.live.manifests import a_pod

_BACKLOG_LIMIT_S = 60.0  # the longest backlog here takes 20 s
_LAST_BINDINGS_S = 2.0  # for a pod that fits after a rejection
_NUM_OWN_PODS = 10


def tight(arena: Arena) -> Observation:
    """960 pods fill all 30 shared nodes. Some of Berth's pods may preempt them, and some have other nodes."""
    dedicated = Pool("dedicated", 4, 16, is_dedicated=True)
    arena.add(Pool("shared", 30, 32), dedicated)
    kinds = {"plain": {}, "high": HIGH, "anywhere": dedicated.tolerated, "dedicated": dedicated.required}
    pods = [a_task(number, "1") for number in range(960)]
    shortfall = probe_burst(arena, arena.start_schedulers(), pods, kinds, _BACKLOG_LIMIT_S)
    with_room = f"{OWN}high", f"{OWN}anywhere", f"{OWN}dedicated"
    arena.give_time(lambda: not arena.pending(*with_room))
    measured = [*arena.lives(*with_room), *always_fitting(arena.lives(f"{OWN}plain"))]
    return Observation(measured, arena.lives(f"{OWN}dedicated"), shortfall)


def pool(arena: Arena) -> Observation:
    """20 large pods, near the end of a harmless burst, fill a pool of 10 nodes."""
    small = Pool("small", 10, 8, is_dedicated=True)
    arena.add(Pool("shared", 100, 32), small)
    pods = [a_replica(number, "250m") for number in range(700)]
    pods[500:520] = [a_task(number, "4", **small.required) for number in range(500, 520)]
    with frozen(arena.start_schedulers()):
        arena.submit(*pods)
    return _compete_for(arena, small, cpu="4")


def replicas(arena: Arena) -> Observation:
    """300 equal pods fill a pool of 10 nodes, in a cluster of 160."""
    small = Pool("small", 10, 30, is_dedicated=True)
    arena.add(Pool("shared", 150, 32), small)
    with frozen(arena.start_schedulers()):
        arena.submit(*(a_replica(number, "1", **small.required) for number in range(300)))
    return _compete_for(arena, small, cpu="2")


def _compete_for(arena: Arena, small: Pool, cpu: str) -> Observation:
    """Let Berth's pods ask for the pool, once kube-scheduler has begun to bind."""
    arena.scene.until("kube-scheduler binds again", lambda: sum(bool(it.node) for it in arena.lives(FOREIGN)) > 20)
    arena.submit(*(a_pod(f"{OWN}{it}", cpu=cpu, **arena.ours, **small.required) for it in range(_NUM_OWN_PODS)))
    arena.give_time(lambda: not arena.untried(FOREIGN), _BACKLOG_LIMIT_S)
    arena.give_time(lambda: not arena.untried(OWN), PATIENCE_S)
    time.sleep(_LAST_BINDINGS_S)
    own = arena.lives(OWN)
    shortfall = backlog_shortfall(own, arena.lives(FOREIGN), MIN_BACKLOG)
    remark = f"{sum(bool(each.node) for each in own)} of {len(own)} pods bound"
    return Observation(always_fitting(own), shortfall=shortfall, remark=remark)
