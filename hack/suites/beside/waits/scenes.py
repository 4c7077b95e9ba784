"""The scenes by their names, and the play of one scene with one cast."""

import subprocess
import time
import traceback
from collections.abc import Callable
from http.client import HTTPException
from pathlib import Path

import msgspec
from hack.suites.beside.casts import Cast
from hack.suites.beside.waits import bursts, full_pools, queues, rushes, week
from hack.suites.beside.waits.arena import Arena, an_arena
from hack.suites.beside.waits.results import Observation, Result, waits_of
from testkit.servers.client import ApiError
from testkit.servers.controlplane import ControlPlaneError
from testkit.servers.scheduler import SchedulerError

SCENES: dict[str, Callable[[Arena], Observation]] = {
    "alike": bursts.alike,
    "distinct": bursts.distinct,
    "apps": bursts.apps,
    "requests": bursts.requests,
    "stream": bursts.stream,
    "packing": bursts.packing,
    "tight": full_pools.tight,
    "pool": full_pools.pool,
    "replicas": full_pools.replicas,
    "queue": queues.queue,
    "third": queues.third,
    "volcano": queues.volcano,
    "campus": rushes.campus,
    "daemonsets": rushes.daemonsets,
    "week": week.week,
}
_BREAKDOWNS = (SchedulerError, ControlPlaneError, ApiError, HTTPException, OSError, subprocess.CalledProcessError)


def play(assets: Path, name: str, cast: Cast, overload: int) -> Result:
    """Play a scene. A play that breaks down gives a failed result, so that the other plays' figures are not lost."""
    start_s = time.monotonic()
    try:
        with an_arena(assets, cast, overload) as arena:
            result = _measure(arena, name, cast)
    except _BREAKDOWNS as error:
        traceback.print_exception(error)
        result = Result(scene=name, cast=cast, shortfall=f"the play broke down: {str(error).partition('\n')[0]}")
    return msgspec.structs.replace(result, took_s=time.monotonic() - start_s)


def _measure(arena: Arena, name: str, cast: Cast) -> Result:
    seen = SCENES[name](arena)
    end_s = time.monotonic()
    return Result(
        scene=name,
        cast=cast,
        cpu_s=arena.used_cpu_s(),
        num_preempted=len(arena.kubelets.evicted),
        waits=waits_of(seen.measured, end_s),
        uncontested_waits=waits_of(seen.uncontested, end_s),
        rejections=[f"{it.name} on {it.node}" for it in arena.kubelets.all_lives if it.was_refused],
        hidden_wait=arena.hidden_waits.finding,
        shortfall=seen.shortfall,
        remark=seen.remark,
        num_placeholders_left=arena.delete_own_pods(),  # comes last, because it ends the waits
    )
