"""Scenes in which kube-scheduler's rate limit gives it a backlog, in a mostly empty cluster."""

import itertools
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor

from hack.suites.beside.waits.arena import Arena, frozen
from hack.suites.beside.waits.objects import CRITICAL, FOREIGN, HIGH, OWN, Pool, a_replica, a_task
from hack.suites.beside.waits.results import Observation, backlog_shortfall
from testkit.live.background import repeated
from testkit.live.shared_nodes import THEIRS
from testkit.servers.scheduler import SchedulerProcess

from berth.api.json_objects import JsonObject

PRIORITIES = {"plain": {}, "high": HIGH, "critical": CRITICAL}
MIN_BACKLOG = 100  # pods; two seconds of kube-scheduler's writes
_SHARED = Pool("shared", 200, 32)
_DEDICATED = Pool("dedicated", 10, 32, is_dedicated=True)
_PROBES = {**PRIORITIES, "dedicated": _DEDICATED.required}
_NUM_PODS = 2000
_HEAD_START = 1000  # pods; the backlog then lasts while the others are created, even on a busy machine
_WHOLE_BURST_S = 90.0  # a limit; 2000 pods take 40 s
_SAMPLE_S = 12.0  # three pods of each kind
_STREAM_PODS_PER_S = 55  # a little more than kube-scheduler binds


def probe_burst(
    arena: Arena, first: SchedulerProcess, pods: Sequence[JsonObject], kinds: Mapping[str, JsonObject], limit_s: float
) -> str:
    """Give kube-scheduler the *pods*, and create Berth's until all were tried. Returns the backlog's shortfall."""
    with frozen(first):
        arena.submit(*pods[:_HEAD_START])
    with ThreadPoolExecutor(1) as background:
        rest = background.submit(arena.submit, *pods[_HEAD_START:])
        arena.scene.until("kube-scheduler binds again", lambda: any(each.node for each in arena.lives(FOREIGN)))
        arena.probe(kinds, limit_s, lambda: rest.done() and not arena.untried(FOREIGN))
        rest.result()
    arena.give_time(lambda: not arena.untried(OWN))
    return backlog_shortfall(arena.lives(OWN), arena.lives(FOREIGN), MIN_BACKLOG)


def _harmless_burst(arena: Arena, pod_of: Callable[[int], JsonObject], limit_s: float) -> Observation:
    arena.add(_SHARED, _DEDICATED)
    pods = [pod_of(number) for number in range(_NUM_PODS)]
    shortfall = probe_burst(arena, arena.start_schedulers(), pods, _PROBES, limit_s)
    return Observation(arena.lives(OWN), arena.lives(OWN), shortfall)


def alike(arena: Arena) -> Observation:
    """2000 equal pods take 8 % of 200 nodes."""
    return _harmless_burst(arena, lambda number: a_replica(number, "250m"), _WHOLE_BURST_S)


def distinct(arena: Arena) -> Observation:
    """As `alike`, but no two pods have the same labels."""
    return _harmless_burst(arena, lambda number: a_task(number, "250m"), _WHOLE_BURST_S)


def apps(arena: Arena) -> Observation:
    """As `alike`, but the pods belong to 200 applications. Only the start of the burst is played."""
    return _harmless_burst(arena, lambda number: a_replica(number, "250m", f"app-{number // 10}"), _SAMPLE_S)


def requests(arena: Arena) -> Observation:
    """As `distinct`, but no two pods have the same requests, as with a recommender that sizes each pod."""

    def pod_of(number: int) -> JsonObject:
        return a_task(number, f"{100 + number % 300}m", memory=f"{100 + number}Mi")

    return _harmless_burst(arena, pod_of, _WHOLE_BURST_S)


def packing(arena: Arena) -> Observation:
    """kube-scheduler packs, so its 1000 pods fill 16 of 100 nodes. Nobody else knows which before their bindings."""
    arena.add(Pool("shared", 100, 32), _DEDICATED)
    scoring = {"name": "NodeResourcesFit", "args": {"scoringStrategy": {"type": "MostAllocated"}}}
    balance = {"score": {"disabled": [{"name": "NodeResourcesBalancedAllocation"}]}}  # it would spread the pods again
    first = arena.start_schedulers(profiles=[{"schedulerName": THEIRS, "plugins": balance, "pluginConfig": [scoring]}])
    pods = [a_task(number, "500m") for number in range(1000)]
    kinds = {name: spec for name, spec in _PROBES.items() if name != "critical"}  # such a pod waits for no backlog
    shortfall = probe_burst(arena, first, pods, kinds, _WHOLE_BURST_S)
    num_used = len({each.node for each in arena.lives(FOREIGN)})
    if num_used > 50:
        shortfall = f"kube-scheduler did not pack: it used {num_used} nodes"
    return Observation(arena.lives(OWN), arena.lives(f"{OWN}dedicated"), shortfall)


def stream(arena: Arena) -> Observation:
    """Pods arrive as fast as kube-scheduler binds them, so its backlog never ends."""
    arena.add(_SHARED, _DEDICATED)
    first = arena.start_schedulers()
    pods = (a_task(number, "250m") for number in itertools.count())
    with frozen(first):
        arena.submit(*itertools.islice(pods, _HEAD_START))
    with repeated(lambda: arena.create(itertools.islice(pods, _STREAM_PODS_PER_S)), 1.0):
        arena.probe(_PROBES, _SAMPLE_S)
        arena.give_time(lambda: not arena.pending(OWN))
    own = arena.lives(OWN)
    return Observation(own, own, backlog_shortfall(own, arena.lives(FOREIGN), MIN_BACKLOG))
